//! Clients that produce: idempotent ones with five batches in flight, and plain ones that never send twice.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use checker::history::{Action, Kind};
use model::batch::{Batch, BatchBuilder, Codec, ProducerStamp};
use model::{ProducerId, Timestamp};
use replication::{AnswerSink, ProduceOutcome, ProduceRefusal, ProposeError};
use strandline_tests::chance::Chance;
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::cluster::{Cluster, Found};
use crate::recorder::{Open, Recorder};

const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// Batches that a broker accepts in flight from one idempotent producer.
const IN_FLIGHT_MAX: u64 = 5;

/// Distance between a client's successive producer ids.
const IDS_APART: u64 = 1_000;

#[derive(Clone)]
pub(crate) struct Client {
    pub(crate) cluster: Cluster,
    pub(crate) recorder: Recorder,
    pub(crate) process: u32,
    pub(crate) chance: Chance,
    /// Signals the client to start no new operations.
    pub(crate) stop: watch::Receiver<bool>,
}

/// A batch that was sent and not acknowledged.
struct Pending {
    /// Which batch of the producer it is.
    number: u64,
    sequence: i32,
    values: Vec<String>,
    open: Open,
}

/// How an attempt ended.
enum Attempt {
    Done(u64),
    /// It was certainly not written.
    NotWritten,
    Refused(ProduceRefusal),
    Unknown,
}

impl Client {
    pub(crate) fn stops(&self) -> bool {
        *self.stop.borrow()
    }

    /// Sends each batch until it is acknowledged.
    pub(crate) async fn produce_idempotently(mut self, pause: Duration) {
        let mut id = ProducerId::new(u64::from(self.process));
        self.begins(id);
        let (mut next_value, mut next_sequence, mut next_number) = (0, 0, 0);
        let mut pending: VecDeque<Pending> = VecDeque::new();
        let mut is_known = false;
        loop {
            // A broker accepts any sequence from an unknown producer, even out of order.
            let wanted = match is_known {
                true => 1 + self.chance.below(IN_FLIGHT_MAX),
                false => 1,
            };
            // A broker remembers the last five: the oldest that waits must stay among them.
            let oldest = pending.front().map_or(next_number, |oldest| oldest.number);
            while next_number - oldest < wanted && !self.stops() {
                let values = values(self.process, &mut self.chance, &mut next_value);
                let open = self.recorder.invoke(self.process, send(&values, None));
                let sequence = next_sequence;
                next_sequence += values.len() as i32;
                let number = next_number;
                next_number += 1;
                pending.push_back(Pending {
                    number,
                    sequence,
                    values,
                    open,
                });
            }
            if pending.is_empty() {
                return self.ends(id);
            }
            let sent = pending.len();
            self.round(id, &mut pending).await;
            is_known |= pending.len() < sent;
            if pending.is_empty() && self.chance.below(8) == 0 {
                // From now on this one is silent.
                self.ends(id);
                id = ProducerId::new(id.get() + IDS_APART);
                self.begins(id);
                (next_sequence, is_known) = (0, false);
            }
            sleep(self.chance.duration(pause / 4, pause)).await;
        }
    }

    fn begins(&self, id: ProducerId) {
        let mut state = self.cluster.lock();
        let end = state.known_end();
        state.producing.insert(id.get(), end);
    }

    fn ends(&self, id: ProducerId) {
        self.cluster.lock().producing.remove(&id.get());
    }

    /// Sends all that is pending, in order, to one replica.
    async fn round(&mut self, id: ProducerId, pending: &mut VecDeque<Pending>) {
        let Some(found) = self.cluster.find_leader(&mut self.chance) else {
            return;
        };
        let mut batches = Vec::new();
        for batch in pending.iter() {
            let stamp = ProducerStamp {
                id,
                epoch: 0,
                base_sequence: batch.sequence,
            };
            batches.push(build(&batch.values, Some(stamp)));
        }
        let answers = propose(&found, batches).await;
        let mut earlier_done = true;
        let mut unacknowledged = VecDeque::new();
        for (batch, answer) in pending.drain(..).zip(answers) {
            // Simulate a lost response.
            let lost = self.chance.below(25) == 0;
            match answer {
                Attempt::Done(offset) if !lost => {
                    self.acknowledged(&found, offset, &batch.values);
                    self.cluster.lock().producing.insert(id.get(), offset);
                    let action = send(&batch.values, Some(offset));
                    self.recorder.end(&batch.open, Kind::Ok, action);
                    continue;
                }
                Attempt::Done(_) | Attempt::Unknown | Attempt::NotWritten => {}
                Attempt::Refused(refusal) => {
                    if earlier_done {
                        let (process, sequence) = (self.process, batch.sequence);
                        self.cluster.violation(format!(
                            "producer {process} was refused sequence {sequence}, though nothing before is missing: {refusal}"
                        ));
                    }
                }
            }
            earlier_done = false;
            unacknowledged.push_back(batch);
        }
        *pending = unacknowledged;
    }

    /// Sends one plain batch to a replica.
    pub(crate) async fn send_once(&mut self, found: &Found, values: Vec<String>) {
        let open = self.recorder.invoke(self.process, send(&values, None));
        let attempt = propose(found, vec![build(&values, None)]).await.pop();
        let (kind, offset) = match attempt {
            Some(Attempt::Done(offset)) => {
                self.acknowledged(found, offset, &values);
                (Kind::Ok, Some(offset))
            }
            Some(Attempt::NotWritten | Attempt::Refused(_)) => (Kind::Fail, None),
            Some(Attempt::Unknown) | None => (Kind::Info, None),
        };
        self.recorder.end(&open, kind, send(&values, offset));
        self.process = process_after(self.process, kind);
    }

    fn acknowledged(&self, found: &Found, offset: u64, values: &[String]) {
        let voters = found.group.members().voters;
        let end = offset + values.len() as u64;
        self.cluster.lock().acknowledged(&voters, end);
    }

    /// Sends each batch once.
    pub(crate) async fn produce_plainly(mut self, pause: Duration) {
        let mut next_value = 0;
        while !self.stops() {
            sleep(self.chance.duration(pause / 4, pause)).await;
            let Some(found) = self.cluster.find_leader(&mut self.chance) else {
                continue;
            };
            let values = values(self.process, &mut self.chance, &mut next_value);
            self.send_once(&found, values).await;
        }
    }
}

/// After an unknown outcome a plain producer continues as a new process: its batch may wait in a paused broker, and be
/// written after later ones. Rule 13 still orders its acknowledged batches.
pub(crate) fn process_after(process: u32, outcome: Kind) -> u32 {
    match outcome {
        Kind::Info => process + 1_000_000,
        _ => process,
    }
}

/// Some values that the process has never sent.
pub(crate) fn values(process: u32, chance: &mut Chance, next: &mut u64) -> Vec<String> {
    let count = 1 + chance.below(4);
    let mut value = || {
        *next += 1;
        format!("{process}-{next}")
    };
    (0..count).map(|_| value()).collect()
}

fn send(values: &[String], offset: Option<u64>) -> Action {
    send_to(0, values, offset)
}

pub(crate) fn send_to(partition: u32, values: &[String], offset: Option<u64>) -> Action {
    Action::Send {
        partition,
        values: values.to_vec(),
        offset,
    }
}

pub(crate) fn build(values: &[String], producer: Option<ProducerStamp>) -> Batch {
    let mut builder = BatchBuilder::new(Codec::None);
    if let Some(stamp) = producer {
        builder = builder.with_producer(stamp);
    }
    for value in values {
        let now = Timestamp::from_millis(1);
        builder.push(now, None, Some(value.as_bytes()), &[]);
    }
    builder.build().expect("a batch of some records")
}

/// Takes the answers of one round.
#[derive(Default)]
struct Answers(Mutex<BTreeMap<u64, oneshot::Sender<ProduceOutcome>>>);

impl AnswerSink for Answers {
    fn answer(&self, tag: u64, outcome: ProduceOutcome) {
        if let Some(sender) = self.0.lock().unwrap().remove(&tag) {
            // The receiver may have timed out.
            let _ = sender.send(outcome);
        }
    }
}

/// Proposes batches at a replica, in order, and waits for their answers.
async fn propose(found: &Found, batches: Vec<Batch>) -> Vec<Attempt> {
    let deadline = Instant::now() + ANSWER_WITHIN;
    let count = batches.len();
    let sink = Arc::new(Answers::default());
    let (group, answers) = (found.group.clone(), sink.clone());
    // Runs in the broker's process, so it pauses and dies with it.
    let proposing = found.process.spawn(async move {
        let sink: Arc<dyn AnswerSink> = answers.clone();
        let mut waiting = Vec::new();
        for (tag, batch) in (0..).zip(batches) {
            let (sender, answer) = oneshot::channel();
            answers.0.lock().unwrap().insert(tag, sender);
            let proposed = group.propose(batch, &sink, tag).await;
            waiting.push((proposed, answer));
        }
        waiting
    });
    let Ok(Ok(waiting)) = timeout(ANSWER_WITHIN, proposing).await else {
        return (0..count).map(|_| Attempt::Unknown).collect();
    };
    let mut attempts = Vec::new();
    for (proposed, answer) in waiting {
        attempts.push(match proposed {
            Err(ProposeError::Unknown) => Attempt::Unknown,
            Err(_) => Attempt::NotWritten,
            Ok(()) => match timeout_at(deadline, answer).await {
                Ok(Ok(outcome)) => attempt(outcome),
                _ => Attempt::Unknown,
            },
        });
    }
    attempts
}

fn attempt(outcome: ProduceOutcome) -> Attempt {
    match outcome {
        ProduceOutcome::Appended { base_offset, .. }
        | ProduceOutcome::Duplicate { base_offset } => Attempt::Done(base_offset.get()),
        ProduceOutcome::Refused(refusal) => Attempt::Refused(refusal),
        ProduceOutcome::NotLeader { .. } | ProduceOutcome::NoQuorum => Attempt::NotWritten,
        ProduceOutcome::Unknown => Attempt::Unknown,
    }
}
