//! Describes groups.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use model::{GroupName, MemberId};

use super::classic::embedded::{CONSUMER_TYPE, decode_assignment};
use super::consumer::MemberSettings;
use super::group::{GroupProtocol, GroupRecord, GroupState};
use super::offsets::OffsetAndMetadata;
use super::request::{CoordinatorRequest, DecisionContext, GroupDecision};
use super::round::{CoordinatorRound, NamedPartition};
use crate::GroupError;

/// A group's summary.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupOverview {
    pub group: GroupName,
    pub state: GroupState,
    /// `None` for an empty group.
    pub protocol: Option<GroupProtocol>,
    /// The protocol of the current members, or else of the last ones.
    pub kind: GroupProtocol,
    /// `consumer`, `connect` or `share`; empty if the group never had members.
    pub protocol_type: String,
    pub members: usize,
}

/// A group with its members and committed offsets.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupDetails {
    pub listing: GroupOverview,
    /// The group epoch, or a classic group's generation.
    pub epoch: u32,
    /// The server-side assignor, or a classic group's selected protocol.
    pub assignor: Option<String>,
    /// The coordinator's assignor, as it was set last.
    pub last_assignor: &'static str,
    pub members: BTreeMap<MemberId, MemberDescription>,
    pub committed: BTreeMap<NamedPartition, OffsetAndMetadata>,
}

/// A member of a group.
#[allow(missing_docs)]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberDescription {
    /// The subscription is empty in a classic group.
    pub settings: MemberSettings,
    /// The member epoch, or a classic group's generation.
    pub epoch: u32,
    /// The owned partitions, including those being revoked. Empty in a share group, and in a classic group whose
    /// members are no consumers.
    pub assigned: BTreeSet<NamedPartition>,
    /// The target assignment.
    pub target: BTreeSet<NamedPartition>,
    pub is_classic: bool,
    /// A classic member's metadata for the selected protocol.
    pub classic_metadata: Bytes,
    /// A classic member's assignment from the leader.
    pub classic_assignment: Bytes,
}

/// Reads one group, with its members and offsets.
#[derive(Clone, Debug)]
pub struct DescribeGroup {
    /// Its name.
    pub group: GroupName,
}

impl CoordinatorRequest for DescribeGroup {
    type Answer = GroupDetails;
    const IS_READ: bool = true;

    fn group(&self) -> &GroupName {
        &self.group
    }

    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> GroupDecision<Self::Answer> {
        let name = &self.group;
        let Some(kept) = context.round.stored(name) else {
            let group = name.clone();
            return Err(GroupError::UnknownGroup { group });
        };
        let group = &kept.group;
        let offsets = kept.offsets.iter();
        let committed =
            offsets.filter_map(|(of, one)| Some((context.round.named_partition(of)?, one.clone())));
        Ok(Some(GroupDetails {
            listing: listing(name, group),
            epoch: group.epoch,
            assignor: assignor(group),
            last_assignor: group.consumer.assignor.as_str(),
            members: members(group, context.round),
            committed: committed.collect(),
        }))
    }
}

pub(crate) fn listing(name: &GroupName, group: &GroupRecord) -> GroupOverview {
    GroupOverview {
        group: name.clone(),
        state: group.state(),
        protocol: group.protocol(),
        kind: group.kind(),
        protocol_type: match group.protocol() {
            _ if group.is_share() => "share".to_owned(),
            Some(GroupProtocol::Consumer) => "consumer".to_owned(),
            _ => group.classic.protocol_type.clone(),
        },
        members: group.members().count(),
    }
}

fn assignor(group: &GroupRecord) -> Option<String> {
    match group.protocol()? {
        GroupProtocol::Consumer | GroupProtocol::Share => {
            Some(group.consumer.assignor.as_str().to_owned())
        }
        GroupProtocol::Classic => group.classic.protocol.clone(),
    }
}

fn members(
    group: &GroupRecord,
    round: &CoordinatorRound<'_>,
) -> BTreeMap<MemberId, MemberDescription> {
    let consumer = group.consumer.members.iter().map(|(id, one)| {
        let named = |of: &super::PartitionId| round.named_partition(of);
        let described = MemberDescription {
            settings: one.settings.clone(),
            epoch: one.epoch,
            assigned: one.owned().filter_map(named).collect(),
            target: one.target.iter().filter_map(named).collect(),
            is_classic: group.classic.members.contains_key(id),
            ..MemberDescription::default()
        };
        (id.clone(), described)
    });
    let protocol = group.classic.protocol.as_deref().unwrap_or_default();
    let has_consumers = group.classic.protocol_type == CONSUMER_TYPE;
    let classic = group.classic.members.iter().map(|(id, one)| {
        let assigned = has_consumers.then(|| decode_assignment(&one.assignment));
        let mut assigned = assigned.flatten().unwrap_or_default();
        assigned.retain(|named| round.partition(named).is_some());
        let described = MemberDescription {
            assigned,
            settings: one.settings(BTreeSet::new()),
            is_classic: true,
            epoch: group.epoch,
            classic_metadata: one.metadata(protocol),
            classic_assignment: one.assignment.clone(),
            ..MemberDescription::default()
        };
        (id.clone(), described)
    });
    // For a member in both maps, the consumer entry wins.
    classic.chain(consumer).collect()
}
