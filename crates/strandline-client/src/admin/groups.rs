//! Shows consumer groups, has them go on elsewhere, deletes them.

use model::{Offset, Timestamp};
use rpc::v1;
use rpc::v1::reset_offsets_request::To;

use super::Admin;
use crate::call_error::CallError;
use crate::calling::{Groups, Repeat};
use crate::consumer::{place, read_partitions};
use crate::refusal::Refusal;
use crate::topic_partition::TopicPartition;
use crate::wire::{self, Problem};

/// A consumer group in a few words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupListing {
    /// Its name.
    pub group: String,
    /// `empty`, `stable`, `reconciling` …
    pub state: String,
    /// `consumer` or `classic`; empty where it has no members.
    pub protocol: String,
    /// How many members it has.
    pub members: u64,
}

/// The groups of a cluster.
#[derive(Clone, Debug)]
pub struct GroupListings {
    /// Sorted by name.
    pub groups: Vec<GroupListing>,
    /// Why some may be missing.
    pub problems: Vec<Refusal>,
}

/// A consumer group.
#[derive(Clone, Debug)]
pub struct GroupDescription {
    /// In a few words.
    pub listing: GroupListing,
    /// Counts its assignments.
    pub generation: u64,
    /// How partitions are shared out.
    pub assignor: String,
    /// Its members, by id.
    pub members: Vec<GroupMember>,
    /// Each partition that a member has, or for which anything is committed.
    pub partitions: Vec<GroupPartition>,
}

/// A member of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMember {
    /// Its id.
    pub member: String,
    /// The name that outlives its runs; empty: none.
    pub instance: String,
    /// What the client calls itself.
    pub client_id: String,
    /// Where it is.
    pub client_host: String,
    /// What it reads.
    pub assigned: Vec<TopicPartition>,
}

/// How far a group is in a partition.
#[derive(Clone, Debug)]
pub struct GroupPartition {
    /// Which one.
    pub partition: TopicPartition,
    /// Where the group goes on; `None`: nothing is committed.
    pub committed: Option<Offset>,
    /// Behind the last record; `None` where nobody could say.
    pub end: Option<Offset>,
    /// How many records are to be read; `None` where nobody could say.
    pub lag: Option<u64>,
    /// How long the first of them has waited, in seconds.
    pub lag_seconds: Option<f64>,
    /// Who has it; empty: nobody.
    pub member: String,
    /// Why something is not known.
    pub problem: Option<Refusal>,
}

/// Where a group is to go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResetTo {
    /// At the first record there is.
    Earliest,
    /// Behind the last one.
    Latest,
    /// At this offset, or the nearest there is.
    Offset(Offset),
    /// At the first record of this time or later.
    Time(Timestamp),
    /// So many records further on, or back.
    Shift(i64),
}

/// Where a group goes on in a partition.
#[derive(Clone, Debug)]
pub struct ResetOffset {
    /// Which one.
    pub partition: TopicPartition,
    /// What was committed before.
    pub before: Option<Offset>,
    /// What is now, or would be; or why not.
    pub outcome: Result<Offset, Refusal>,
}

impl Admin {
    /// All consumer groups.
    ///
    /// # Errors
    /// [`CallError`].
    pub async fn list_groups(&self) -> Result<GroupListings, CallError> {
        let request = v1::ListGroupsRequest {};
        let answer = self
            .client
            .call(Repeat::Always, request, Groups::list_groups)
            .await?;
        let groups: Result<_, Problem> = answer.groups.into_iter().map(read_listing).collect();
        Ok(GroupListings {
            groups: groups.map_err(|problem| self.client.malformed(problem))?,
            problems: answer.errors.into_iter().map(Refusal::from).collect(),
        })
    }

    /// One group: its members, what it has committed, how far it is behind.
    ///
    /// # Errors
    /// [`CallError`].
    pub async fn describe_group(&self, group: &str) -> Result<GroupDescription, CallError> {
        let group = group.to_owned();
        let request = v1::DescribeGroupRequest { group };
        let answer = self
            .client
            .call(Repeat::Always, request, Groups::describe_group)
            .await?;
        read_group(answer).map_err(|problem| self.client.malformed(problem))
    }

    /// Has a group without members go on elsewhere: in some partitions of some topics (none named: all of the topic), or, where
    /// nothing is named, wherever it has committed anything. With `dry_run` nothing is changed.
    ///
    /// # Errors
    /// [`CallError`]; what failed for single partitions stands in the result.
    pub async fn reset_offsets(
        &self,
        group: &str,
        partitions: impl IntoIterator<Item = (String, Vec<i32>)>,
        to: ResetTo,
        dry_run: bool,
    ) -> Result<Vec<ResetOffset>, CallError> {
        let partitions = partitions.into_iter();
        let request = v1::ResetOffsetsRequest {
            group: group.to_owned(),
            partitions: partitions
                .map(|(topic, partitions)| v1::TopicPartitions { topic, partitions })
                .collect(),
            to: Some(match to {
                ResetTo::Earliest => To::Earliest(v1::ResetToEarliest {}),
                ResetTo::Latest => To::Latest(v1::ResetToLatest {}),
                ResetTo::Offset(offset) => To::Offset(rpc::wire_offset(offset)),
                ResetTo::Time(time) => To::TimestampMs(time.as_millis()),
                ResetTo::Shift(shift) => To::Shift(shift),
            }),
            dry_run,
        };
        // A shift that was made would be made again.
        let repeat = match to {
            ResetTo::Shift(_) if !dry_run => Repeat::IfNotDone,
            _ => Repeat::Always,
        };
        let answer = self
            .client
            .call(repeat, request, Groups::reset_offsets)
            .await?;
        let read = |one: v1::ResetResult| {
            Ok(ResetOffset {
                partition: place(&one.topic, one.partition)?,
                before: one
                    .before
                    .map(|offset| wire::offset("before", offset))
                    .transpose()?,
                outcome: match one.error {
                    Some(error) => Err(Refusal::from(error)),
                    None => Ok(wire::offset("offset", one.offset)?),
                },
            })
        };
        let read: Result<_, Problem> = answer.results.into_iter().map(read).collect();
        read.map_err(|problem| self.client.malformed(problem))
    }

    /// Deletes a group without members, and what it has committed.
    ///
    /// # Errors
    /// [`CallError`].
    pub async fn delete_group(&self, group: &str) -> Result<(), CallError> {
        let group = group.to_owned();
        let request = v1::DeleteGroupRequest { group };
        let deleted = self
            .client
            .call(Repeat::IfNotDone, request, Groups::delete_group)
            .await;
        deleted.map(drop)
    }
}

fn read_listing(info: v1::GroupInfo) -> Result<GroupListing, Problem> {
    Ok(GroupListing {
        group: info.group,
        state: info.state,
        protocol: info.protocol,
        members: wire::count("members", info.members.into())?,
    })
}

fn read_group(answer: v1::DescribeGroupResponse) -> Result<GroupDescription, Problem> {
    let member = |one: v1::GroupMember| {
        Ok(GroupMember {
            member: one.member,
            instance: one.instance,
            client_id: one.client_id,
            client_host: one.client_host,
            assigned: read_partitions(one.assigned)?.into_iter().collect(),
        })
    };
    let partition = |one: v1::GroupPartition| {
        let offset =
            |name, offset: Option<i64>| offset.map(|offset| wire::offset(name, offset)).transpose();
        Ok(GroupPartition {
            partition: place(&one.topic, one.partition)?,
            committed: offset("committed", one.committed)?,
            end: offset("end", one.end)?,
            lag: one.lag.map(|lag| wire::count("lag", lag)).transpose()?,
            lag_seconds: one.lag_seconds,
            member: one.member,
            problem: one.error.map(Refusal::from),
        })
    };
    Ok(GroupDescription {
        listing: read_listing(answer.info.ok_or("there is no group in it")?)?,
        generation: wire::count("generation", answer.generation.into())?,
        assignor: answer.assignor,
        members: answer
            .members
            .into_iter()
            .map(member)
            .collect::<Result<_, Problem>>()?,
        partitions: answer
            .partitions
            .into_iter()
            .map(partition)
            .collect::<Result<_, Problem>>()?,
    })
}
