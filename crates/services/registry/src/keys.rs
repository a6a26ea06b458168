//! Finds the stored bytes of a key from the text that people see.
//!
//! Encoding the text would miss keys: they differ by the schema's version, by their framing, and by the spaces in JSON. So
//! the topic's keys are decoded instead.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use broker::{LogAddress, LogCallError};
use bytes::Bytes;
use model::batch::{Batch, KeyedBatch};
use model::{Offset, PartitionIndex, TopicName};
use replication::process::blocking;
use rpc::{InvalidField, Reason, v1};
use serde_json::Value;
use tokio::time::{Instant, sleep};
use workers::{PlainRecord, RecordPart};

use crate::error::RegistryResult;
use crate::{ReadableSchemas, SchemaRegistry, of_worker};

const READ_BYTES: u64 = 1 << 20;
const KEYS_PER_JOB: usize = 4_096;
/// Each form costs an erasure one search and one cleaning.
const FORMS_MAX: usize = 64;
/// How long a partition may be without a leader that answers.
const LEADER_WAIT_MAX: Duration = Duration::from_secs(15);
const LEADER_RETRY: Duration = Duration::from_millis(100);

/// A key as an operator has given it, and what is known of its stored forms.
#[derive(Clone, Debug)]
pub struct WantedKey {
    given: Bytes,
    /// `None` unless `given` is JSON.
    json: Option<Value>,
    /// The schemas with which keys count as framed, in all topics that were searched.
    key_ids: Vec<u32>,
    forms: BTreeSet<Bytes>,
}

impl WantedKey {
    /// The key with these bytes, and every framed one that is printed so.
    pub fn new(given: Bytes) -> Self {
        Self {
            json: serde_json::from_slice(&given).ok(),
            given,
            key_ids: Vec::new(),
            forms: BTreeSet::new(),
        }
    }

    /// Whether a search has found a record with the key, or a tombstone.
    pub fn is_found(&self) -> bool {
        !self.forms.is_empty()
    }

    /// The forms that searches have found, or else the given bytes.
    pub fn forms(&self) -> Vec<Bytes> {
        match self.is_found() {
            true => self.forms.iter().cloned().collect(),
            false => vec![self.given.clone()],
        }
    }

    fn is_printed_as(&self, printed: &str) -> bool {
        let is_same = |json: &Value| {
            is_exact(json) && serde_json::from_str::<Value>(printed).is_ok_and(|it| it == *json)
        };
        printed.as_bytes() == self.given || self.json.as_ref().is_some_and(is_same)
    }

    fn add(&mut self, form: &[u8]) -> RegistryResult<()> {
        // Copied, or it would keep a segment mapped.
        self.forms.insert(Bytes::copy_from_slice(form));
        if self.forms.len() > FORMS_MAX {
            let expected = "one with fewer; give the bytes of each instead";
            let found = format!("stored in over {FORMS_MAX} forms");
            return Err(InvalidField::new("key", found, expected).into());
        }
        Ok(())
    }
}

/// Whether parsing has kept all digits. Keys that differ in the lost ones must not pass for each other.
fn is_exact(json: &Value) -> bool {
    match json {
        Value::Number(number) => !number.is_f64(),
        Value::Array(items) => items.iter().all(is_exact),
        Value::Object(fields) => fields.values().all(is_exact),
        _ => true,
    }
}

impl SchemaRegistry {
    /// Whether the key may be stored in other bytes than the given ones.
    pub fn may_be_framed(&self, key: &WantedKey) -> bool {
        key.json.is_some() && self.catalog.exists()
    }

    /// Reads a topic's committed records, and adds the forms of the key that they have. It waits for the transactions that
    /// are open below `ends`, which has an offset for each partition. The catalog must be current.
    #[boxed]
    pub async fn find_key(
        &self,
        tenant: &str,
        name: &TopicName,
        ends: &[Offset],
        key: &mut WantedKey,
    ) -> Result<(), v1::Error> {
        let Some(topic) = self.broker.state(|state| state.topic_named(name).cloned()) else {
            return Ok(());
        };
        key.key_ids
            .extend(self.catalog.state().key_ids(name.as_str()));
        for (partition, end) in (0..).map(PartitionIndex::new).zip(ends) {
            let log = LogAddress {
                topic: name.clone(),
                id: topic.id(),
                partition,
            };
            self.search_partition(tenant, &log, *end, key).await?;
        }
        Ok(())
    }

    async fn search_partition(
        &self,
        tenant: &str,
        log: &LogAddress,
        end: Offset,
        key: &mut WantedKey,
    ) -> RegistryResult<()> {
        let (mut from, mut answered) = (Offset::ZERO, Instant::now());
        while from < end {
            let excerpt = match self.broker.read_log(log, from, READ_BYTES).await {
                Ok(excerpt) if excerpt.next > from => excerpt,
                Err(LogCallError::BelowStart(start)) => {
                    from = start;
                    continue;
                }
                _ if answered.elapsed() < LEADER_WAIT_MAX => {
                    sleep(LEADER_RETRY).await;
                    continue;
                }
                failed => {
                    let reason = failed
                        .err()
                        .map_or("a transaction is open in it".to_owned(), |it| {
                            it.to_string()
                        });
                    let message = format!(
                        "partition {} of topic `{}` cannot be searched now: {reason}",
                        log.partition, log.topic
                    );
                    return Err(v1::Error::new(Reason::NotReady, message));
                }
            };
            from = excerpt.next;
            let mut batches =
                VecDeque::from_iter(excerpt.batches.into_iter().flat_map(Batch::split_all));
            while !batches.is_empty() {
                let wanted = key.clone();
                let taken = blocking(move || (take_candidates(&mut batches, &wanted), batches));
                let candidates;
                (candidates, batches) = taken
                    .await
                    .map_err(|error| v1::Error::new(Reason::ShuttingDown, error.to_string()))?;
                self.add_matching(tenant, candidates, key).await?;
            }
            answered = Instant::now();
        }
        Ok(())
    }

    async fn add_matching(
        &self,
        tenant: &str,
        keys: Vec<PlainRecord>,
        key: &mut WantedKey,
    ) -> RegistryResult<()> {
        let (same, framed): (Vec<_>, Vec<_>) = keys
            .into_iter()
            .partition(|it| it.key.as_ref() == Some(&key.given));
        if !same.is_empty() {
            key.add(&key.given.clone())?;
        }
        let mut left = framed.as_slice();
        while !left.is_empty() {
            let schemas = Arc::new(ReadableSchemas {
                catalog: self.catalog.clone(),
                caller: None,
            });
            let some = left.iter().take(KEYS_PER_JOB).cloned().collect();
            let views = self
                .workers
                .decode(tenant, some, key.key_ids.clone(), None, schemas);
            let views = views
                .await
                .map_err(|error| of_worker(error, Reason::InvalidSchema))?;
            let (decoded, rest) = left.split_at(views.len().clamp(1, left.len()));
            for (record, view) in decoded.iter().zip(views) {
                if view.key.is_some_and(|printed| key.is_printed_as(&printed)) {
                    key.add(record.key.as_deref().unwrap_or_default())?;
                }
            }
            left = rest;
        }
        Ok(())
    }
}

/// Takes batches until their candidates fill a job, which bounds the memory of decompressed keys. Blocks.
fn take_candidates(batches: &mut VecDeque<Batch>, wanted: &WantedKey) -> Vec<PlainRecord> {
    let (mut keys, mut bytes) = (Vec::new(), 0);
    while keys.len() < KEYS_PER_JOB
        && bytes < READ_BYTES
        && let Some(batch) = batches.pop_front()
    {
        for record in candidates(&batch, wanted) {
            bytes += record.key.as_ref().map_or(0, |it| it.len() as u64);
            keys.push(record);
        }
    }
    keys
}

/// The keys of a batch that have the given bytes or may be printed so, as records without values.
fn candidates(batch: &Batch, wanted: &WantedKey) -> Vec<PlainRecord> {
    // The erasure itself refuses a batch that cannot be decoded.
    let Some(keyed) = KeyedBatch::of(batch) else {
        return Vec::new();
    };
    let name = RecordPart::Key.header();
    let keys = BTreeSet::from_iter(
        keyed
            .records()
            .filter_map(|it| Some((it.key?, it.header(name)))),
    );
    let records = keys.into_iter().map(|(key, header)| PlainRecord {
        key: Some(Bytes::copy_from_slice(key)),
        headers: Vec::from_iter(header.map(|it| (name.into(), Some(Bytes::copy_from_slice(it))))),
        ..PlainRecord::default()
    });
    let is_candidate = |record: &PlainRecord| {
        let is_framed = || {
            record
                .framed_among(RecordPart::Key, &wanted.key_ids)
                .is_some()
        };
        record.key.as_ref() == Some(&wanted.given) || (wanted.json.is_some() && is_framed())
    };
    records.filter(is_candidate).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_matches_its_json_in_any_layout_but_no_number_that_is_only_close() {
        let matches =
            |given: &'static str, printed| WantedKey::new(given.into()).is_printed_as(printed);
        assert!(matches(r#"{ "b": 1, "a": "x" }"#, r#"{"a":"x","b":1}"#));
        assert!(!matches(r#"{"a":1}"#, r#"{"a":1,"b":null}"#));
        assert!(matches(
            "100000000000000000000001",
            "100000000000000000000001"
        ));
        assert!(!matches(
            "100000000000000000000001",
            "100000000000000000000002"
        ));
    }
}
