//! Fetch sessions (KIP-227): after a full request, requests and responses name only the partitions that have changed.
//!
//! A session belongs to its connection, which has at most one. So no other client can use or evict it. A client whose
//! session is declined or lost sends full requests.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use broker::{
    ByteShare, FetchPermit, FetchedPartition, FollowedOutput, FollowedPartitions, PartitionReader,
};
use kafka_wire::ErrorCode;
use kafka_wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use model::Offset;
use model::access::{Operation, Resource};

use super::{FetchResponseParts, IDS_SINCE, check_epoch, limits, outcome_of, readable, wanted};
use crate::call::KafkaRequestContext;
use crate::rights;

/// The epoch of a full request that opens a session, and of one that wants none.
const OPENING_EPOCH: i32 = 0;
const CLOSING_EPOCH: i32 = -1;

/// What a partition takes here and in the reader, without its topic's name.
const PARTITION_BYTES: usize = 768;

/// A session ends after a response with more refused partitions.
const ERRORS_MAX: usize = 100;

static OPENED: AtomicU32 = AtomicU32::new(0);

/// A topic's name and id, of which a request has one, and a partition.
type SessionPartitionName = (Arc<str>, [u8; 16], i32);

#[derive(Default)]
pub(crate) struct FetchSession {
    pub(super) id: i32,
    next_epoch: i32,
    uses_ids: bool,
    keys: BTreeMap<SessionPartitionName, u64>,
    partitions: BTreeMap<u64, SessionPartition>,
    last_key: u64,
    /// Partitions that the client has changed, or that had an error. The next request checks them again.
    unchecked: BTreeSet<u64>,
    bytes: usize,
    memory: ByteShare,
}

struct SessionPartition {
    /// Without its partitions.
    topic: Arc<FetchTopic>,
    asked: FetchPartition,
    /// The log start, last stable offset and high watermark that the client knows.
    sent: Option<[Offset; 3]>,
}

impl FetchSession {
    /// Opens, updates or closes the connection's session. Returns it if the request is part of it.
    pub(super) fn enter<'a>(
        slot: &'a mut Option<Box<Self>>,
        request: &FetchRequest,
        call: &KafkaRequestContext,
        followed: &mut FollowedPartitions,
    ) -> Result<Option<&'a mut Self>, ErrorCode> {
        let uses_ids = call.version >= IDS_SINCE;
        let named = slot.as_ref().filter(|it| it.id == request.session_id);
        let is_kept = match (request.session_epoch, named) {
            (OPENING_EPOCH, _) => {
                followed.take_all();
                let id = (OPENED.fetch_add(1, Ordering::Relaxed) % i32::MAX as u32) as i32 + 1;
                *slot = Some(Box::new(Self {
                    id,
                    uses_ids,
                    ..Self::default()
                }));
                call.caller.is_admitted()
            }
            (CLOSING_EPOCH, Some(_)) => false,
            (epoch, None) if epoch == CLOSING_EPOCH || request.session_id == 0 => return Ok(None),
            (epoch, Some(it)) if epoch != it.next_epoch => {
                return Err(ErrorCode::InvalidFetchSessionEpoch);
            }
            (_, Some(it)) => it.uses_ids == uses_ids,
            (_, None) => return Err(ErrorCode::FetchSessionIdNotFound),
        };
        if is_kept
            && slot
                .as_mut()
                .is_some_and(|it| it.update(request, call, followed))
        {
            return Ok(slot.as_deref_mut());
        }
        Self::end(slot, followed);
        match request.session_epoch {
            OPENING_EPOCH | CLOSING_EPOCH => Ok(None),
            _ => Err(ErrorCode::FetchSessionIdNotFound),
        }
    }

    pub(super) fn end(slot: &mut Option<Box<Self>>, followed: &mut FollowedPartitions) {
        *slot = None;
        followed.take_all();
    }

    /// Whether few partitions had an error in the last response. Otherwise invented partitions would hold
    /// memory, and each small request would get all their errors.
    pub(super) fn is_worth_keeping(&self) -> bool {
        self.unchecked.len() <= ERRORS_MAX
    }

    /// Applies a request's changes. Returns false if there is no memory for them; the session must then end.
    fn update(
        &mut self,
        request: &FetchRequest,
        call: &KafkaRequestContext,
        followed: &mut FollowedPartitions,
    ) -> bool {
        self.next_epoch = self.next_epoch.checked_add(1).unwrap_or(1);
        let bytes_of = |name: &str| PARTITION_BYTES + 2 * name.len();
        for named in &request.topics {
            let (name, topic_id) = (Arc::<str>::from(named.topic.as_str()), named.topic_id);
            let topic = Arc::new(FetchTopic {
                topic: named.topic.clone(),
                topic_id,
                partitions: Vec::new(),
            });
            for asked in named.partitions.iter().cloned() {
                let key = *self
                    .keys
                    .entry((name.clone(), topic_id, asked.partition))
                    .or_insert(self.last_key + 1);
                self.unchecked.insert(key);
                if let Some(known) = self.partitions.get_mut(&key) {
                    known.asked = asked;
                    continue;
                }
                self.last_key = key;
                self.partitions.insert(
                    key,
                    SessionPartition {
                        topic: topic.clone(),
                        asked,
                        sent: None,
                    },
                );
                self.bytes += bytes_of(&name);
                if !self.reserve(call) {
                    return false;
                }
            }
        }
        for topic in &request.forgotten_topics_data {
            let name = Arc::<str>::from(topic.topic.as_str());
            for partition in &topic.partitions {
                if let Some(key) = self
                    .keys
                    .remove(&(name.clone(), topic.topic_id, *partition))
                {
                    self.partitions.remove(&key);
                    self.unchecked.remove(&key);
                    followed.remove(key);
                    self.bytes -= bytes_of(&name);
                }
            }
        }
        self.reserve(call)
    }

    /// Returns memory only once most is unused: clients remove and add the same partitions all the time.
    fn reserve(&mut self, call: &KafkaRequestContext) -> bool {
        if self
            .memory
            .as_ref()
            .is_some_and(|held| (self.bytes..4 * self.bytes).contains(&held.num_permits()))
        {
            return true;
        }
        self.memory = None;
        let taken = call
            .settings
            .memory
            .try_session(self.bytes + self.bytes / 8);
        taken.map(|share| self.memory = share).is_some()
    }

    /// Adds the partitions that have records, an error, or other ends than the client knows.
    pub(super) async fn respond(
        &mut self,
        request: &FetchRequest,
        reader: &mut PartitionReader,
        parts: &mut FetchResponseParts<'_>,
    ) -> FetchPermit {
        let call = parts.call;
        let mut outcomes = self.check(call, reader);
        let limits = limits(request, !outcomes.is_empty(), call);
        let FollowedOutput {
            keys,
            output: fetched,
        } = reader.fetch_followed(&limits, call.can_send_files).await;
        for (key, read) in keys.into_iter().zip(fetched.partitions) {
            if let (Some(one), Some(wanted)) = (self.partitions.get(&key), reader.followed.get(key))
            {
                let leadership = || reader.leadership(&wanted.topic, wanted.partition);
                let epoch = check_epoch(one.asked.current_leader_epoch, leadership);
                outcomes.insert(
                    key,
                    epoch.and_then(|()| outcome_of(read, &one.topic, &wanted.topic, call)),
                );
            }
        }
        let mut begun = None;
        for (key, outcome) in outcomes {
            let Some(one) = self.partitions.get_mut(&key) else {
                continue;
            };
            let ends = outcome
                .as_ref()
                .ok()
                .map(|it| [it.log_start, it.last_stable, it.high_watermark]);
            let are_known = mem::replace(&mut one.sent, ends) == ends;
            match &outcome {
                Ok(read) if read.bytes == 0 && are_known && read.nearer.is_none() => continue,
                Ok(_) => {}
                Err(_) => drop(self.unchecked.insert(key)),
            }
            if begun.as_ref() != Some(&one.topic) {
                parts.begin(begun.insert(one.topic.clone()));
            }
            parts.add(&one.topic, one.asked.partition, outcome);
        }
        fetched.permit
    }

    /// Has the reader follow the unchecked partitions, and returns the errors of those that it may not.
    fn check(
        &mut self,
        call: &KafkaRequestContext,
        reader: &mut PartitionReader,
    ) -> BTreeMap<u64, Result<FetchedPartition, ErrorCode>> {
        if self.partitions.is_empty() {
            call.caller.nothing_to_check();
        }
        // Not `may`: an open cluster must report a consumer that it would refuse.
        let check = |name: &str| rights::check(call, Operation::Read, Resource::topic(name));
        if reader
            .followed
            .topics()
            .any(|name| check(name.as_str()).is_err())
        {
            self.unchecked.extend(self.partitions.keys());
        }
        let unchecked = mem::take(&mut self.unchecked).into_iter();
        let unchecked: Vec<_> = unchecked
            .filter_map(|key| Some((key, self.partitions.get(&key)?)))
            .collect();
        let mut refused = BTreeMap::new();
        for run in unchecked.chunk_by(|(_, one), (_, next)| one.topic == next.topic) {
            let mut name = None;
            for (key, one) in run {
                let name = name.get_or_insert_with(|| readable(&one.topic, call));
                match wanted(&one.topic, name, &one.asked, call, reader) {
                    Ok(wanted) => reader.followed.insert(*key, wanted),
                    Err(code) => {
                        reader.followed.remove(*key);
                        refused.insert(*key, Err(code));
                    }
                }
            }
        }
        refused
    }
}
