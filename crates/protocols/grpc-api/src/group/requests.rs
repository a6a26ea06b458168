//! Validates group requests.

use std::collections::BTreeSet;
use std::time::Duration;

use broker::{
    CommitOffsets, Committer, GroupHeartbeat, JoinGroup, MemberSettings, NamedPartition, NewOffset,
    SESSION_TIMEOUT, ServerAssignor, TopicSubscription,
};
use model::{GroupName, MemberId, TopicName};
use rpc::{InvalidField, v1};
use tokio::time::Instant;

use super::routing::GroupRpcCall;

/// Default time for a member to release revoked partitions.
const REBALANCE_TIMEOUT_MS: u32 = 60_000;

/// Limit on a member's instance id, client id and pattern.
const TEXT_BYTES_MAX: usize = 512;

/// The most topics that a member may name.
const TOPICS_MAX: usize = 10_000;

/// The most partitions that a request may name: as many as a cluster may have.
const PARTITIONS_MAX: usize = 200_000;

pub(super) fn new_member() -> String {
    uuid::Uuid::new_v4().to_string()
}

pub(super) fn join(call: &GroupRpcCall<v1::JoinGroupRequest>) -> Result<JoinGroup, v1::Error> {
    let request = &call.message;
    if request.topics.is_empty() && request.pattern.is_empty() {
        return Err(InvalidField::missing("topics", "at least one topic, or a pattern").into());
    }
    if request.topics.len() > TOPICS_MAX {
        let expected = format!("at most {TOPICS_MAX} topics, or a pattern");
        return Err(InvalidField::new("topics", request.topics.len(), expected).into());
    }
    let assignor = match request.assignor.as_str() {
        "" => None,
        name => Some(
            ServerAssignor::of_name(name)
                .ok_or_else(|| InvalidField::new("assignor", name, "`uniform` or `range`"))?,
        ),
    };
    let topics: Result<BTreeSet<_>, _> = request
        .topics
        .iter()
        .map(|name| TopicName::new(name))
        .collect();
    let session_timeout = rpc::millis("session_timeout_ms", request.session_timeout_ms)?;
    let rebalance_timeout = rpc::millis("rebalance_timeout_ms", request.rebalance_timeout_ms)?;
    let settings = MemberSettings {
        instance: text("instance", &request.instance)?,
        client_id: text("client_id", &request.client_id)?.unwrap_or_default(),
        client_host: call.client_host.clone(),
        subscription: TopicSubscription {
            topics: topics?,
            pattern: text("pattern", &request.pattern)?,
        },
        session_timeout_ms: millis_or(session_timeout, SESSION_TIMEOUT.as_millis() as u32),
        rebalance_timeout_ms: millis_or(rebalance_timeout, REBALANCE_TIMEOUT_MS),
    };
    let group = GroupName::new(&request.group)?;
    let member = MemberId::new(&request.member)?;
    Ok(JoinGroup::new(group, member, settings, assignor))
}

pub(super) fn heartbeat(
    call: &GroupRpcCall<v1::HeartbeatRequest>,
) -> Result<GroupHeartbeat, v1::Error> {
    let request = &call.message;
    let wait = rpc::millis("max_wait_ms", request.max_wait_ms)?;
    let held: BTreeSet<NamedPartition> = topic_partitions("holds", &request.holds)?
        .into_iter()
        .collect();
    Ok(GroupHeartbeat::new(
        GroupName::new(&request.group)?,
        MemberId::new(&request.member)?,
        generation(request.generation)?,
        held,
        Instant::now() + call.deadline.cap(wait),
    ))
}

pub(crate) fn commit(request: &v1::CommitOffsetsRequest) -> Result<CommitOffsets, v1::Error> {
    if request.offsets.is_empty() {
        return Err(InvalidField::missing("offsets", "at least one offset").into());
    }
    let by = match request.member.as_str() {
        "" => None,
        member => Some(Committer {
            member: MemberId::new(member)?,
            instance: None,
            epoch: generation(request.generation)?,
            must_own: true,
        }),
    };
    let one = |(index, wanted): (usize, &v1::CommitOffset)| {
        let within = |error: InvalidField| error.within(format_args!("offsets[{index}]"));
        let epoch = |epoch: i32| {
            u32::try_from(epoch).map_err(|_| InvalidField::new("leader_epoch", epoch, "0 or more"))
        };
        let new = NewOffset {
            offset: Some(rpc::offset("offset", wanted.offset).map_err(within)?),
            leader_epoch: wanted.leader_epoch.map(epoch).transpose().map_err(within)?,
            metadata: wanted.metadata.clone(),
        };
        let partition = rpc::partition("partition", wanted.partition).map_err(within)?;
        Ok(((TopicName::new(&wanted.topic)?, partition), new))
    };
    let offsets: Result<_, v1::Error> = request.offsets.iter().enumerate().map(one).collect();
    Ok(CommitOffsets {
        group: GroupName::new(&request.group)?,
        by,
        offsets: offsets?,
    })
}

/// Flattens per-topic lists into (topic, partition) pairs, each once: a repetition would copy an offset's metadata.
pub(crate) fn topic_partitions(
    field: &str,
    topics: &[v1::TopicPartitions],
) -> Result<Vec<NamedPartition>, v1::Error> {
    let (mut partitions, mut seen) = (Vec::new(), BTreeSet::new());
    for (index, of) in topics.iter().enumerate() {
        let topic = TopicName::new(&of.topic)?;
        for partition in &of.partitions {
            let partition = rpc::partition("partitions", *partition);
            let partition =
                partition.map_err(|error| error.within(format_args!("{field}[{index}]")))?;
            if seen.insert((&of.topic, partition)) {
                partitions.push((topic.clone(), partition));
            }
            if partitions.len() > PARTITIONS_MAX {
                let expected = format!("at most {PARTITIONS_MAX} partitions");
                return Err(InvalidField::new(field, partitions.len(), expected).into());
            }
        }
    }
    Ok(partitions)
}

fn generation(generation: i32) -> Result<u32, InvalidField> {
    let expected = "the newest generation that the member received";
    u32::try_from(generation).map_err(|_| InvalidField::new("generation", generation, expected))
}

fn millis_or(requested: Duration, default: u32) -> u32 {
    match u32::try_from(requested.as_millis()).unwrap_or(u32::MAX) {
        0 => default,
        millis => millis,
    }
}

fn text(field: &str, text: &str) -> Result<Option<String>, InvalidField> {
    match text.len() {
        0 => Ok(None),
        1..=TEXT_BYTES_MAX => Ok(Some(text.to_owned())),
        _ => Err(InvalidField::new(
            field,
            text,
            format!("at most {TEXT_BYTES_MAX} bytes"),
        )),
    }
}
