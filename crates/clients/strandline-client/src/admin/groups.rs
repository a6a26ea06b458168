//! Lists, describes and deletes consumer groups, and resets their offsets.

use model::{Offset, Timestamp};
use rpc::v1;
use rpc::v1::reset_offsets_request::To;

use super::Admin;
use crate::call_error::CallError;
use crate::consumer::{read_partitions, read_topic_partition};
use crate::refusal::Refusal;
use crate::topic_partition::TopicPartition;
use crate::unary::{Groups, RetryPolicy};
use crate::wire::{self, Problem};

/// Summary of a consumer group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupListing {
    /// The group name.
    pub group: String,
    /// `empty`, `stable`, `reconciling` …
    pub state: String,
    /// `consumer` or `classic`, or empty if such a group has no members; `share` for a share group.
    pub protocol: String,
    /// Number of members.
    pub members: u64,
}

/// The groups of a cluster.
#[derive(Clone, Debug)]
pub struct GroupListings {
    /// Sorted by name.
    pub groups: Vec<GroupListing>,
    /// Errors that may have left the list incomplete.
    pub problems: Vec<Refusal>,
}

/// A consumer group.
#[derive(Clone, Debug)]
pub struct GroupDescription {
    /// The group's summary.
    pub listing: GroupListing,
    /// Incremented by each new assignment.
    pub generation: u64,
    /// The partition assignment strategy.
    pub assignor: String,
    /// The members, by id.
    pub members: Vec<GroupMember>,
    /// Every partition of the topics in which a member has an assignment, or the group a committed offset.
    pub partitions: Vec<GroupPartition>,
}

/// A member of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMember {
    /// The member id.
    pub member: String,
    /// The static instance id, which survives restarts; empty if unset.
    pub instance: String,
    /// The id that the client reports.
    pub client_id: String,
    /// The client's host.
    pub client_host: String,
    /// The assigned partitions.
    pub assigned: Vec<TopicPartition>,
}

/// A group's progress in one partition.
#[derive(Clone, Debug)]
pub struct GroupPartition {
    /// The partition.
    pub partition: TopicPartition,
    /// The committed offset, at which the group resumes; `None` if there is none.
    pub committed: Option<Offset>,
    /// The partition's end offset (exclusive); `None` if unknown.
    pub end: Option<Offset>,
    /// Number of records left to read; `None` if unknown.
    pub lag: Option<u64>,
    /// Age of the first unread record, in seconds.
    pub lag_seconds: Option<f64>,
    /// The assigned member; empty if unassigned.
    pub member: String,
    /// Why a value is unknown.
    pub problem: Option<Refusal>,
}

/// The target of an offset reset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResetTo {
    /// The first available record.
    Earliest,
    /// The end of the partition.
    Latest,
    /// This offset, or the nearest available one.
    Offset(Offset),
    /// The first record with this timestamp or a later one.
    Time(Timestamp),
    /// This many records forward, or backward if negative.
    Shift(i64),
}

/// The result of an offset reset for one partition.
#[derive(Clone, Debug)]
pub struct ResetOffset {
    /// The partition.
    pub partition: TopicPartition,
    /// The previously committed offset.
    pub before: Option<Offset>,
    /// The new offset (in a dry run, the planned one), or the error.
    pub outcome: Result<Offset, Refusal>,
}

impl Admin {
    /// Lists all consumer groups.
    pub async fn list_groups(&self) -> Result<GroupListings, CallError> {
        let request = v1::ListGroupsRequest {};
        let answer = self.idempotent(request, Groups::list_groups).await?;
        let groups: Result<_, Problem> = answer.groups.into_iter().map(read_listing).collect();
        Ok(GroupListings {
            groups: self.client.checked(groups)?,
            problems: answer.errors.into_iter().map(Refusal::from).collect(),
        })
    }

    /// Returns a group's members, committed offsets and lag.
    pub async fn describe_group(&self, group: &str) -> Result<GroupDescription, CallError> {
        let group = group.to_owned();
        let request = v1::DescribeGroupRequest { group };
        let answer = self.idempotent(request, Groups::describe_group).await?;
        self.client.checked(read_group(answer))
    }

    /// Resets the committed offsets of a group without members. A topic with an empty partition list selects all its
    /// partitions; empty `partitions` selects every topic with a committed offset. `dry_run` changes nothing,
    /// and returns the errors that the reset would get.
    ///
    /// Per-partition errors are in the result.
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
        // A shift is not idempotent.
        let repeat = match to {
            ResetTo::Shift(_) if !dry_run => RetryPolicy::IfNotDone,
            _ => RetryPolicy::Always,
        };
        let answer = self
            .client
            .call(repeat, request, Groups::reset_offsets)
            .await?;
        let read = |one: v1::ResetResult| {
            Ok(ResetOffset {
                partition: read_topic_partition(&one.topic, one.partition)?,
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
        self.client
            .checked(answer.results.into_iter().map(read).collect())
    }

    /// Deletes a group without members, and its committed offsets.
    pub async fn delete_group(&self, group: &str) -> Result<(), CallError> {
        let group = group.to_owned();
        let request = v1::DeleteGroupRequest { group };
        let deleted = self.at_most_once(request, Groups::delete_group).await;
        deleted.map(drop)
    }
}

pub(super) fn read_listing(info: v1::GroupInfo) -> Result<GroupListing, Problem> {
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
            partition: read_topic_partition(&one.topic, one.partition)?,
            committed: offset("committed", one.committed)?,
            end: offset("end", one.end)?,
            lag: wire::known_count("lag", one.lag)?,
            lag_seconds: one.lag_seconds,
            member: one.member,
            problem: one.error.map(Refusal::from),
        })
    };
    Ok(GroupDescription {
        listing: read_listing(answer.info.ok_or("the group is missing")?)?,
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
