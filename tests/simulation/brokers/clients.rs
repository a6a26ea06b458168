//! Clients of whole brokers. They look up the leader at any broker.

use std::time::Duration;

use broker::{
    At, FetchError, FetchParams, OffsetAt, OffsetQuery, PartitionFetch, ProduceBatchError,
    ProduceRefusal,
};
use checker::history::{Action, End, Kind, Seen};
use model::batch::ProducerStamp;
use model::{Acks, Offset, PartitionIndex, ProducerId, TopicName};
use strandline_tests::chance::Chance;
use strandline_tests::members::Next;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::fleet::{Fleet, Found};
use super::topic;
use crate::producers::{build, process_after, send_to, values};
use crate::readers::records_in;
use crate::recorder::Recorder;

const ANSWER_WITHIN: Duration = Duration::from_secs(2);

#[derive(Clone)]
pub(super) struct Client {
    pub(super) fleet: Fleet,
    pub(super) recorder: Recorder,
    pub(super) process: u32,
    pub(super) chance: Chance,
    pub(super) partitions: u32,
    /// Signals the client to start no new operations.
    pub(super) stop: watch::Receiver<bool>,
}

/// How an attempt to write ended.
enum Attempt {
    Done(u64),
    /// It was certainly not written.
    NotWritten(At<ProduceBatchError>),
    Unknown,
}

impl Client {
    pub(super) fn stops(&self) -> bool {
        *self.stop.borrow()
    }

    /// The broker that is said to lead a partition; now and then any other.
    pub(super) fn leader(&mut self, partition: u32) -> Option<Found> {
        let asked = self.fleet.any(&mut self.chance)?;
        if self.chance.below(16) == 0 {
            return Some(asked);
        }
        let partition = PartitionIndex::new(partition);
        self.fleet
            .find(asked.broker.leader_of(&topic(), partition)?)
    }

    pub(super) fn partition(&mut self) -> u32 {
        self.chance.below(self.partitions.into()) as u32
    }

    /// Sends batches to one partition, each until it is acknowledged.
    pub(super) async fn produce_idempotently(mut self, pause: Duration) {
        let partition = self.partition();
        let Some(id) = self.producer_id().await else {
            return;
        };
        let (mut next_value, mut sequence) = (0, 0);
        while !self.stops() {
            let values = values(self.process, &mut self.chance, &mut next_value);
            let action = |offset| send_to(partition, &values, offset);
            let open = self.recorder.invoke(self.process, action(None));
            let stamp = ProducerStamp {
                id,
                epoch: 0,
                base_sequence: sequence,
            };
            sequence += values.len() as i32;
            loop {
                sleep(self.chance.duration(pause / 4, pause)).await;
                let Some(found) = self.leader(partition) else {
                    continue;
                };
                let attempt = write(&found, partition, &values, Some(stamp)).await;
                // Simulate a lost response.
                let is_lost = self.chance.below(25) == 0;
                match attempt {
                    Attempt::Done(offset) if !is_lost => {
                        self.recorder.end(&open, Kind::Ok, action(Some(offset)));
                        break;
                    }
                    Attempt::NotWritten(
                        error @ At {
                            error:
                                ProduceBatchError::Refused(
                                    ProduceRefusal::OutOfOrderSequence { .. }
                                    | ProduceRefusal::DuplicateSequence { .. }
                                    | ProduceRefusal::Fenced { .. },
                                ),
                            ..
                        },
                    ) => {
                        // One at a time, and always the next.
                        return self
                            .fleet
                            .violation(format!("producer {id} is refused: {error}"));
                    }
                    _ => {}
                }
            }
        }
    }

    /// Requests a producer id until one is issued, and checks that it is unique.
    pub(super) async fn producer_id(&mut self) -> Option<ProducerId> {
        while !self.stops() {
            sleep(Duration::from_millis(100)).await;
            let Some(Found {
                process, broker, ..
            }) = self.fleet.any(&mut self.chance)
            else {
                continue;
            };
            let asked = process.spawn(async move { broker.init_producer().await });
            if let Ok(Ok(Ok(id))) = timeout(ANSWER_WITHIN, asked).await {
                if !self.fleet.lock().producers.insert(id) {
                    let what = format!("producer id {id} was issued twice");
                    self.fleet.violation(what);
                }
                return Some(id);
            }
        }
        None
    }

    /// Sends each batch once, to any partition.
    pub(super) async fn produce_plainly(mut self, pause: Duration) {
        let mut next_value = 0;
        while !self.stops() {
            sleep(self.chance.duration(pause / 4, pause)).await;
            let partition = self.partition();
            let Some(found) = self.leader(partition) else {
                continue;
            };
            let values = values(self.process, &mut self.chance, &mut next_value);
            let action = |offset| send_to(partition, &values, offset);
            let open = self.recorder.invoke(self.process, action(None));
            let (kind, offset) = match write(&found, partition, &values, None).await {
                Attempt::Done(offset) => (Kind::Ok, Some(offset)),
                Attempt::NotWritten(_) => (Kind::Fail, None),
                Attempt::Unknown => (Kind::Info, None),
            };
            self.recorder.end(&open, kind, action(offset));
            self.process = process_after(self.process, kind);
        }
    }

    /// Tails a partition, skipping to the log start if records were deleted.
    pub(super) async fn consume(mut self, pause: Duration) {
        let partition = self.partition();
        let mut from = 0;
        while !self.stops() {
            sleep(self.chance.duration(pause / 4, pause)).await;
            if let Some((next, _)) = self.poll(partition, from, false).await {
                if next.is_jump {
                    // A consumer that jumps is a new process.
                    self.process += 100;
                }
                from = next.offset;
            }
        }
    }

    /// A fresh consumer reads everything.
    pub(super) async fn read_all(&mut self, partition: u32) {
        self.process = (self.process + 1).max(10_000);
        let mut from = 0;
        for _ in 0..10_000 {
            let Some((next, end)) = self.poll(partition, from, true).await else {
                sleep(Duration::from_millis(100)).await;
                continue;
            };
            if next.is_jump {
                self.process += 1;
            } else if next.offset >= end {
                return;
            }
            from = next.offset;
        }
        let what = format!("the last reading of partition {partition} does not come to an end");
        self.fleet.violation(what);
    }

    /// Fetches once and returns the next position and the high watermark; `None` on failure.
    pub(super) async fn poll(
        &mut self,
        partition: u32,
        from: u64,
        last_reading: bool,
    ) -> Option<(Next, u64)> {
        let found = self.leader(partition)?;
        let is_confirmed = last_reading || self.chance.below(3) == 0;
        let action = |seen| Action::Poll {
            partition,
            from,
            last_reading,
            seen,
        };
        let open = self.recorder.invoke(self.process, action(None));
        let broker = found.broker.clone();
        let polling = found.process.spawn(async move {
            if is_confirmed {
                latest(&broker, partition).await?;
            }
            let request = FetchParams {
                partitions: vec![PartitionFetch {
                    topic: topic(),
                    id: None,
                    partition: PartitionIndex::new(partition),
                    offset: Offset::new(from),
                    bytes_max: None,
                }],
                wait_max: Duration::ZERO,
                bytes_min: 1,
                bytes_max: Some(4_000),
            };
            let answer = broker.fetch(request).await;
            answer.partitions.into_iter().next()
        });
        let fetched = match timeout(ANSWER_WITHIN, polling).await {
            Ok(Ok(Some(Ok(fetched)))) => fetched,
            other => {
                self.recorder.end(&open, Kind::Fail, action(None));
                let Ok(Ok(Some(Err(At {
                    error: FetchError::BelowLogStart { log_start, .. },
                    ..
                })))) = other
                else {
                    return None;
                };
                let next = Next {
                    offset: log_start.get(),
                    is_jump: true,
                };
                return Some((next, u64::MAX));
            }
        };
        let log_start = fetched.log_start.get();
        let records = match records_in(fetched.batches, from.max(log_start)) {
            Ok(records) => records,
            Err(error) => {
                let what = format!("broker {} gives what is damaged: {error}", found.id);
                self.fleet.violation(what);
                return None;
            }
        };
        let seen = Seen {
            records,
            log_start,
            high_watermark: fetched.high_watermark.get(),
            confirmed: is_confirmed,
        };
        self.recorder.end(&open, Kind::Ok, action(Some(seen)));
        let next = Next {
            offset: fetched.next_offset.get(),
            is_jump: false,
        };
        Some((next, fetched.high_watermark.get()))
    }

    /// Polls the partitions' high watermarks.
    pub(super) async fn list_latest(mut self, pause: Duration) {
        while !self.stops() {
            sleep(self.chance.duration(pause / 4, pause)).await;
            let partition = self.partition();
            let Some(found) = self.leader(partition) else {
                continue;
            };
            let action = |offset| Action::ListOffsets {
                partition,
                end: End::Latest,
                offset,
            };
            let open = self.recorder.invoke(self.process, action(None));
            let broker = found.broker;
            let asking = found
                .process
                .spawn(async move { latest(&broker, partition).await });
            match timeout(ANSWER_WITHIN, asking).await {
                Ok(Ok(Some(offset))) => {
                    self.recorder.end(&open, Kind::Ok, action(Some(offset)));
                }
                _ => self.recorder.end(&open, Kind::Fail, action(None)),
            }
        }
    }
}

/// The end of a partition, as a quorum confirms.
async fn latest(broker: &broker::Broker, partition: u32) -> Option<u64> {
    let query = OffsetQuery {
        isolation: model::Isolation::default(),
        topic: topic(),
        partition: PartitionIndex::new(partition),
        at: OffsetAt::Latest,
    };
    let answer = broker.list_offsets(vec![query]).await.pop()?;
    Some(answer.ok()??.offset.get())
}

/// Sends a batch to a broker, as one of its processes' connections does.
async fn write(
    found: &Found,
    partition: u32,
    values: &[String],
    stamp: Option<ProducerStamp>,
) -> Attempt {
    let (broker, batch) = (found.broker.clone(), build(values, stamp));
    let writing = found.process.spawn(async move {
        let (mut session, mut results) = broker.produce_session();
        let (topic, partition): (TopicName, _) = (topic(), PartitionIndex::new(partition));
        session
            .submit(&topic, partition, batch, Acks::Quorum, 0)
            .await;
        drop(session);
        let mut taken = Vec::new();
        while results.next_ready(&mut taken).await {}
        taken.pop()?.outcome
    });
    match timeout(ANSWER_WITHIN, writing).await {
        Ok(Ok(Some(outcome))) => match outcome {
            Ok(produced) => Attempt::Done(produced.base_offset.get()),
            Err(At {
                error: ProduceBatchError::OutcomeUnknown,
                ..
            }) => Attempt::Unknown,
            Err(error) => Attempt::NotWritten(error),
        },
        _ => Attempt::Unknown,
    }
}
