//! Returns committed offsets.

pub(super) mod librdkafka;

use std::collections::{BTreeMap, HashSet};

use broker::{CommittedOffset, FetchOffsets, StableOffsets};
use kafka_wire::ErrorCode;
use kafka_wire::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
    OffsetFetchResponse, OffsetFetchResponseGroup, OffsetFetchResponsePartition,
    OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
use model::GroupName;
use model::access::{Operation, Resource};
use tokio::time::Instant;

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::{failure, numbers, rights};

/// First version with several groups per request.
const SEVERAL_SINCE: i16 = 8;

/// First version with topic ids.
const IDS_SINCE: i16 = 10;

/// First version with a group-level error code.
const CODE_OF_GROUP_SINCE: i16 = 2;

type OffsetFetchTopics = Vec<(String, Vec<i32>)>;

type OffsetsByTopic = BTreeMap<String, BTreeMap<i32, OffsetFetchResponsePartition>>;

#[derive(Clone, Copy)]
struct OffsetLookup {
    requires_stable: bool,
    /// Set if a coordinator on another broker is asked.
    forwards_until: Option<Instant>,
}

impl KafkaHandler for OffsetFetchRequest {
    async fn handle(self, call: &KafkaRequestContext) -> OffsetFetchResponse {
        respond(self, None, call).await
    }
}

async fn respond(
    request: OffsetFetchRequest,
    forwards_until: Option<Instant>,
    call: &KafkaRequestContext,
) -> OffsetFetchResponse {
    let lookup = OffsetLookup {
        requires_stable: request.require_stable,
        forwards_until,
    };
    if call.version < SEVERAL_SINCE {
        return one(request, lookup, call).await;
    }
    rights::allow_empty(call, &request.groups);
    let mut groups = Vec::new();
    let mut seen = HashSet::new();
    for group in request.groups {
        if seen.insert(group.group_id.clone()) {
            groups.push(of_group(group, lookup, call).await);
        }
    }
    OffsetFetchResponse {
        groups,
        ..OffsetFetchResponse::default()
    }
}

async fn of_group(
    group: OffsetFetchRequestGroup,
    lookup: OffsetLookup,
    call: &KafkaRequestContext,
) -> OffsetFetchResponseGroup {
    let group_name = match rights::group(call, Operation::Describe, &group.group_id) {
        Ok(name) => name,
        Err(refusal) => {
            return OffsetFetchResponseGroup {
                group_id: group.group_id,
                topics: Vec::new(),
                error_code: refusal.code.into(),
            };
        }
    };
    let by_id = call.version >= IDS_SINCE;
    let (mut topics, mut asked_ids) = (Vec::new(), BTreeMap::new());
    let mut named = |topic: OffsetFetchRequestTopics| {
        if !by_id {
            return Some((topic.name, topic.partition_indexes));
        }
        match rights::topic_of_id(call, Operation::Describe, topic.topic_id) {
            Ok(name) => {
                asked_ids.insert(name.to_string(), topic.topic_id);
                return Some((name.to_string(), topic.partition_indexes));
            }
            Err(refusal) => topics.push(refused(
                topic.topic_id,
                topic.partition_indexes,
                refusal.code,
            )),
        }
        None
    };
    let asked = (group.topics).map(|asked| asked.into_iter().filter_map(&mut named).collect());
    let found = find(group_name, asked, lookup, call).await;
    if by_id && lookup.forwards_until.is_some() {
        // The coordinator answers by name, and may know a newer topic.
        call.broker.refresh_metadata().await;
    }
    let code = found.as_ref().err().copied().unwrap_or(ErrorCode::None);
    for (name, partitions) in found.unwrap_or_default() {
        let id = numbers::topic(&name)
            .ok()
            .and_then(|name| Some(*call.broker.id_of_topic(&name)?.as_bytes()));
        if let Some(&deleted) = asked_ids.get(&name).filter(|asked| id != Some(**asked)) {
            topics.push(refused(
                deleted,
                partitions.into_keys().collect(),
                ErrorCode::UnknownTopicId,
            ));
        } else if id.is_some() || !by_id {
            topics.push(OffsetFetchResponseTopics {
                name,
                topic_id: id.unwrap_or_default(),
                partitions: partitions.into_values().collect(),
            });
        }
    }
    OffsetFetchResponseGroup {
        group_id: group.group_id,
        topics,
        error_code: code.into(),
    }
}

fn refused(topic_id: [u8; 16], partitions: Vec<i32>, code: ErrorCode) -> OffsetFetchResponseTopics {
    OffsetFetchResponseTopics {
        name: String::new(),
        topic_id,
        partitions: partitions.into_iter().map(|it| blank(it, code)).collect(),
    }
}

/// Handles the single-group versions.
async fn one(
    request: OffsetFetchRequest,
    lookup: OffsetLookup,
    call: &KafkaRequestContext,
) -> OffsetFetchResponse {
    let asked = request.topics.map(|topics| {
        let pair = |topic: OffsetFetchRequestTopic| (topic.name, topic.partition_indexes);
        topics.into_iter().map(pair).collect::<OffsetFetchTopics>()
    });
    let found = match rights::group(call, Operation::Describe, &request.group_id) {
        Ok(group) => find(group, asked.clone(), lookup, call).await,
        Err(refusal) => Err(refusal.code),
    };
    let code = found.as_ref().err().copied().unwrap_or(ErrorCode::None);
    let found = found.unwrap_or_else(|_| match call.version < CODE_OF_GROUP_SINCE {
        true => nothing(asked.unwrap_or_default(), code),
        false => OffsetsByTopic::new(),
    });

    let topics = found
        .into_iter()
        .map(|(name, partitions)| OffsetFetchResponseTopic {
            name,
            partitions: partitions.into_values().collect(),
        });
    OffsetFetchResponse {
        topics: topics.collect(),
        error_code: code.into(),
        ..OffsetFetchResponse::default()
    }
}

/// The group's committed offsets for the requested partitions, or for all that the caller may describe.
async fn find(
    group: GroupName,
    mut asked: Option<OffsetFetchTopics>,
    lookup: OffsetLookup,
    call: &KafkaRequestContext,
) -> Result<OffsetsByTopic, ErrorCode> {
    let asks_for_all = asked.is_none();
    let denied = match &mut asked {
        // Ids were checked when they were resolved.
        Some(topics) if call.version < IDS_SINCE => take_denied(topics, call),
        _ => Vec::new(),
    };
    // Invalid topics and partitions are reported as having no offset.
    let mut found = nothing(asked.clone().unwrap_or_default(), ErrorCode::None);
    found.extend(nothing(denied, ErrorCode::TopicAuthorizationFailed));
    let partitions = asked.map(|topics| {
        let named_partitions = |(name, partitions): &(String, Vec<i32>)| {
            let topic = numbers::topic(name).ok();
            let known = partitions
                .iter()
                .filter_map(move |index| Some((topic.clone()?, numbers::partition(*index)?)));
            known.collect::<Vec<_>>()
        };
        let mut named: Vec<_> = topics.iter().flat_map(named_partitions).collect();
        // Each repetition would copy the offset's metadata.
        named.sort_unstable();
        named.dedup();
        named
    });
    let request = FetchOffsets { group, partitions };
    let StableOffsets { committed, pending } = match lookup.forwards_until {
        Some(deadline) => librdkafka::stable_offsets(request, deadline, call).await?,
        None => {
            (call.broker.stable_offsets(request).await).map_err(|error| failure::group(&error))?
        }
    };
    for ((topic, partition), kept) in committed {
        let named = (topic.clone(), partition);
        let shown = match lookup.requires_stable && pending.contains(&named) {
            true => blank(
                numbers::wire_partition(partition),
                ErrorCode::UnstableOffsetCommit,
            ),
            false => show((named, kept)),
        };
        let of_topic = found.entry(topic.to_string()).or_default();
        of_topic.insert(shown.partition_index, shown);
    }
    if asks_for_all {
        found.retain(|topic, _| rights::is_visible(call, topic));
    }
    Ok(found)
}

/// Removes and returns the topics that the caller may not describe.
fn take_denied(topics: &mut OffsetFetchTopics, call: &KafkaRequestContext) -> OffsetFetchTopics {
    let is_denied = |(name, _): &mut (String, Vec<i32>)| {
        rights::check(call, Operation::Describe, Resource::topic(name)).is_err()
    };
    topics.extract_if(.., is_denied).collect()
}

fn blank(partition_index: i32, code: ErrorCode) -> OffsetFetchResponsePartition {
    OffsetFetchResponsePartition {
        partition_index,
        committed_offset: -1,
        metadata: Some(String::new()),
        error_code: code.into(),
        ..OffsetFetchResponsePartition::default()
    }
}

fn nothing(asked: OffsetFetchTopics, code: ErrorCode) -> OffsetsByTopic {
    let blank = |index| (index, blank(index, code));
    let topics = asked.into_iter();
    let topics =
        topics.map(|(name, partitions)| (name, partitions.into_iter().map(blank).collect()));
    topics.collect()
}

fn show(((_, partition), kept): CommittedOffset) -> OffsetFetchResponsePartition {
    let epoch = kept.as_ref().and_then(|kept| kept.leader_epoch);
    OffsetFetchResponsePartition {
        partition_index: numbers::wire_partition(partition),
        committed_offset: kept
            .as_ref()
            .map_or(-1, |kept| numbers::wire_offset(kept.offset)),
        committed_leader_epoch: epoch
            .and_then(|epoch| i32::try_from(epoch).ok())
            .unwrap_or(-1),
        metadata: Some(kept.map(|kept| kept.metadata).unwrap_or_default()),
        ..OffsetFetchResponsePartition::default()
    }
}
