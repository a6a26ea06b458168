//! Shows groups.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use model::{GroupName, MemberId};

use super::consumer::MemberSettings;
use super::group::{Group, GroupProtocol, GroupState};
use super::offsets::Committed;
use super::request::{Desk, Request};
use super::round::{Place, Round};
use crate::GroupError;

/// A group in a few words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupListing {
    /// Its name.
    pub group: GroupName,
    /// What it is up to.
    pub state: GroupState,
    /// What its members speak; `None` where it has none.
    pub protocol: Option<GroupProtocol>,
    /// The same, or what its last members spoke.
    pub kind: GroupProtocol,
    /// What they share out, in Kafka's words: `consumer` or `connect`; empty where it never had any.
    pub protocol_type: String,
    /// How many members it has.
    pub members: usize,
}

/// A group with its members and what it has committed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupDescription {
    /// In a few words.
    pub listing: GroupListing,
    /// Its epoch; a classic group's generation.
    pub epoch: u32,
    /// How partitions are shared out: an assignor of the coordinator's, or the protocol of a classic group's members.
    pub assignor: Option<String>,
    /// The coordinator's assignor, as it was set last.
    pub last_assignor: &'static str,
    /// By id.
    pub members: BTreeMap<MemberId, MemberDescription>,
    /// What it has committed, by partition.
    pub committed: BTreeMap<Place, Committed>,
}

/// A member of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberDescription {
    /// What it has said of itself. What members of a classic group subscribe to, only they know.
    pub settings: MemberSettings,
    /// The epoch at which it was last given anything; a classic group's generation.
    pub epoch: u32,
    /// What nobody else may process, partitions that it is to give up among them; not known of members of a classic group, who tell each other in words of their own.
    pub assigned: BTreeSet<Place>,
    /// What it shall have in the end.
    pub target: BTreeSet<Place>,
    /// Whether it speaks the classic protocol.
    pub is_classic: bool,
    /// What a member of a classic group has told the leader, in the protocol that all speak.
    pub told: Bytes,
    /// What the leader has given it.
    pub given: Bytes,
}

/// Shows a group.
#[derive(Clone, Debug)]
pub(crate) struct DescribeGroup {
    pub(crate) group: GroupName,
}

impl Request for DescribeGroup {
    type Answer = GroupDescription;
    const IS_READ: bool = true;

    fn group(&self) -> &GroupName {
        &self.group
    }

    fn decide(&mut self, desk: &mut Desk<'_, '_>) -> Option<Result<Self::Answer, GroupError>> {
        let name = &self.group;
        let Some(kept) = desk.round.kept(name) else {
            return Some(Err(GroupError::UnknownGroup {
                group: name.clone(),
            }));
        };
        let group = &kept.group;
        let offsets = kept.offsets.iter();
        let committed = offsets.filter_map(|(of, one)| Some((desk.round.place(of)?, one.clone())));
        Some(Ok(GroupDescription {
            listing: listing(name, group),
            epoch: group.epoch,
            assignor: assignor(group),
            last_assignor: group.consumer.assignor.as_str(),
            members: members(group, desk.round),
            committed: committed.collect(),
        }))
    }
}

/// A group in a few words.
pub(super) fn listing(name: &GroupName, group: &Group) -> GroupListing {
    GroupListing {
        group: name.clone(),
        state: group.state(),
        protocol: group.protocol(),
        kind: group.kind(),
        protocol_type: match group.protocol() {
            Some(GroupProtocol::Consumer) => "consumer".to_owned(),
            _ => group.classic.protocol_type.clone(),
        },
        members: group.members().count(),
    }
}

fn assignor(group: &Group) -> Option<String> {
    match group.protocol()? {
        GroupProtocol::Consumer => Some(group.consumer.assignor.as_str().to_owned()),
        GroupProtocol::Classic => group.classic.protocol.clone(),
    }
}

fn members(group: &Group, round: &Round<'_>) -> BTreeMap<MemberId, MemberDescription> {
    let consumer = group.consumer.members.iter().map(|(id, one)| {
        let places = |of: &super::PartitionId| round.place(of);
        let described = MemberDescription {
            settings: one.settings.clone(),
            epoch: one.epoch,
            assigned: one.owned().filter_map(places).collect(),
            target: one.target.iter().filter_map(places).collect(),
            is_classic: group.classic.members.contains_key(id),
            ..MemberDescription::default()
        };
        (id.clone(), described)
    });
    let protocol = group.classic.protocol.as_deref().unwrap_or_default();
    let classic = group.classic.members.iter().map(|(id, one)| {
        let described = MemberDescription {
            settings: one.settings(BTreeSet::new()),
            is_classic: true,
            epoch: group.epoch,
            told: one.metadata(protocol),
            given: one.assignment.clone(),
            ..MemberDescription::default()
        };
        (id.clone(), described)
    });
    // Of a member that stands among both, the later one counts.
    classic.chain(consumer).collect()
}
