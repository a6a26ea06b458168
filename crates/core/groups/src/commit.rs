//! Commits offsets.

use model::{GroupName, MemberId, Offset};

use super::classic::ClassicPhase;
use super::classic::join::check_instance;
use super::group::{GroupProtocol, GroupRecord};
use super::membership::unknown_member;
use super::offsets::{COMMIT_METADATA_BYTES_MAX, OffsetAndMetadata};
use super::pending_offsets::OffsetUpdates;
use super::request::{CoordinatorRequest, DecisionContext, GroupDecision};
use super::round::{CoordinatorRound, NamedPartition};
use super::share::check_not_share;
use crate::{CommitError, GroupError};

/// Commits offsets; each partition succeeds or fails independently.
#[derive(Clone, Debug)]
pub struct CommitOffsets {
    /// Created if missing.
    pub group: GroupName,
    /// `None` for a commit from outside the group, which must then be empty.
    pub by: Option<Committer>,
    /// At least one.
    pub offsets: Vec<(NamedPartition, NewOffset)>,
}

/// A member that commits.
#[derive(Clone, Debug)]
pub struct Committer {
    /// Its id.
    pub member: MemberId,
    /// The static instance id of a classic member.
    pub instance: Option<String>,
    /// The member epoch, or the generation in a classic group.
    pub epoch: u32,
    /// Whether the member must have owned the partitions since `epoch` or earlier. Kafka's clients must only if `epoch` is
    /// not the current one (KIP-1251).
    pub must_own: bool,
}

/// An offset to be committed. A lower one than before is legal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewOffset {
    /// The first offset that is not processed yet. `None` deletes the committed offset.
    pub offset: Option<Offset>,
    /// The leader epoch of the last processed record, where the consumer knows.
    pub leader_epoch: Option<u32>,
    /// Opaque to the broker; at most [`COMMIT_METADATA_BYTES_MAX`] bytes.
    pub metadata: String,
}

impl CoordinatorRequest for CommitOffsets {
    /// In the order of the offsets.
    type Answer = Vec<Result<(), CommitError>>;

    fn group(&self) -> &GroupName {
        &self.group
    }

    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> GroupDecision<Self::Answer> {
        let mut updates = OffsetUpdates::new();
        let results = self.collect(context.round, &mut updates, false)?;
        context
            .round
            .supersede_pending(&self.group, &|of, _| updates.contains_key(of));
        context.round.update_offsets(&self.group, updates);
        Ok(Some(results))
    }
}

impl CommitOffsets {
    /// Checks the offsets, reserves their memory and adds the accepted ones to `updates`.
    pub(crate) fn collect(
        &self,
        round: &mut CoordinatorRound<'_>,
        updates: &mut OffsetUpdates,
        is_pending: bool,
    ) -> Result<Vec<Result<(), CommitError>>, GroupError> {
        check_not_share(round, &self.group)?;
        self.check_committer(round, is_pending)?;
        round.check_capacity(&self.group, 0)?;
        let (stored, mut is_first) = (round.stored(&self.group), true);
        let results = self.offsets.iter().map(|(named, new)| {
            let id = self.check(round, named, new)?;
            let kept = new.offset.map(|offset| OffsetAndMetadata {
                offset,
                leader_epoch: new.leader_epoch,
                metadata: new.metadata.clone(),
                at: round.time,
            });
            let (topic, partition) = named.clone();
            let budget = &mut round.offset_budget;
            if is_pending && let Err(limit) = budget.reserve_pending(kept.as_ref()) {
                return Err(CommitError::TooManyPending {
                    topic,
                    partition,
                    limit,
                });
            }
            if let Some(kept) = &kept {
                let reserved = budget.reserve(stored, (&id, kept), is_first);
                reserved.map_err(|limit| CommitError::OverBudget {
                    topic,
                    partition,
                    limit,
                })?;
                is_first = false;
            }
            updates.insert(id, kept);
            Ok(())
        });
        Ok(results.collect())
    }

    fn check_committer(
        &self,
        round: &CoordinatorRound<'_>,
        is_pending: bool,
    ) -> Result<(), GroupError> {
        let group = round.group(&self.group);
        let name = || self.group.clone();
        let Some(by) = &self.by else {
            return match group {
                Some(group) if !group.is_empty() && !is_pending => {
                    Err(GroupError::HasMembers { group: name() })
                }
                _ => Ok(()),
            };
        };
        let unknown = || unknown_member(&self.group, &by.member);
        let group = group.ok_or_else(unknown)?;
        check_instance(&self.group, group, by.instance.as_deref(), &by.member)?;
        let current = match group.protocol() {
            Some(GroupProtocol::Consumer) => {
                group.consumer.members.get(&by.member).map(|one| one.epoch)
            }
            Some(GroupProtocol::Classic) if group.classic.members.contains_key(&by.member) => {
                Some(group.epoch)
            }
            _ => None,
        };
        let current = current.ok_or_else(unknown)?;
        let is_classic = group.classic.members.contains_key(&by.member);
        let is_completing = is_classic && group.classic.phase == ClassicPhase::Completing;
        if is_completing && by.epoch == current && !is_pending {
            return Err(GroupError::RebalanceInProgress { group: name() });
        }
        let has_owned_all = || {
            let member = group.consumer.members.get(&by.member);
            let offsets = self.offsets.iter();
            offsets
                .filter_map(|(named, _)| round.partition(named))
                .all(|id| {
                    let since = member.and_then(|member| member.owned_since(&id));
                    since.is_some_and(|since| since <= by.epoch)
                })
        };
        // An older member epoch is valid for partitions that have not moved. With `must_own` each fails by itself.
        let is_stale = match is_classic {
            true => !group.is_generation_of(&by.member, by.epoch),
            false => by.epoch > current || (by.epoch < current && !by.must_own && !has_owned_all()),
        };
        if is_stale {
            return Err(GroupError::StaleGeneration {
                group: name(),
                member: by.member.clone(),
                generation: by.epoch,
                current,
                protocol: match is_classic {
                    true => GroupProtocol::Classic,
                    false => GroupProtocol::Consumer,
                },
            });
        }
        Ok(())
    }

    fn check(
        &self,
        round: &CoordinatorRound<'_>,
        named: &NamedPartition,
        new: &NewOffset,
    ) -> Result<super::PartitionId, CommitError> {
        let (topic, partition) = named.clone();
        if new.metadata.len() > COMMIT_METADATA_BYTES_MAX {
            let bytes = new.metadata.len();
            return Err(CommitError::MetadataTooLarge {
                topic,
                partition,
                bytes,
            });
        }
        let Some(id) = round.partition(named) else {
            return Err(CommitError::UnknownPartition { topic, partition });
        };
        let Some(by) = self.by.as_ref().filter(|by| by.must_own) else {
            return Ok(id);
        };
        let group = round.group(&self.group);
        if group.and_then(GroupRecord::protocol) != Some(GroupProtocol::Consumer) {
            return Ok(id);
        }
        let member = group.and_then(|group| group.consumer.members.get(&by.member));
        match member.and_then(|member| member.owned_since(&id)) {
            Some(since) if since <= by.epoch => Ok(id),
            Some(since) => Err(CommitError::StaleGeneration {
                topic,
                partition,
                generation: by.epoch,
                since,
            }),
            None => Err(CommitError::NotOwned {
                topic,
                partition,
                member: by.member.clone(),
            }),
        }
    }
}
