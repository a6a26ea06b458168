//! The broker's end of a connection. It makes the calls that a listener makes, since listeners need real sockets.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use broker::{
    Broker, CommitError, CommitOffsets, Destination, FetchError, FetchOffsets, FetchParams,
    NamedPartition, NewOffset, NextTransactions, OffsetAt, OffsetQuery, PartitionFetch,
    ProduceBatchError, ProduceRefusal,
};
use checker::transactions::Partition;
use model::batch::Batch;
use model::{
    Acks, BrokerId, GroupName, Isolation, Offset, PartitionIndex, ProducerIdAndEpoch, TopicName,
    TransactionNumber, TransactionOutcome, TransactionalId,
};
use strandline_tests::chance::Chance;
use strandline_tests::transactions::Failure::{self, Refused, Transient};
use strandline_tests::transactions::{Fetched, Owner, Protocol, Reply, Request, topic_of};
use tokio::time::sleep;
use transaction_service::{
    BatchTicket, EndOrigin, Enlistment, Participant, PendingCommitError, TicketRequest,
    TicketSession, TransactionAction, TransactionError, TransactionGrant, commit_offsets,
    coordinate, partition_id,
};

use crate::brokers::fleet::{Fleet, Found};
use crate::trace::note;

/// One in this many lookups is answered late, by up to this long.
const LATE_LOOKUP_ODDS: u64 = 4;
const LOOKUP_DELAY_MAX: Duration = Duration::from_millis(300);

type Served = Result<Reply, Failure>;

pub(super) struct Session {
    fleet: Fleet,
    id: BrokerId,
    broker: Arc<Broker>,
    chance: Chance,
    tickets: TicketSession,
    since: NextTransactions,
    added: Option<TransactionNumber>,
}

impl Session {
    pub(super) fn accept(
        fleet: Fleet,
        Found { id, broker, .. }: Found,
        chance: Chance,
    ) -> Option<Self> {
        broker.is_registered().then(|| Self {
            since: broker.next_transactions(),
            fleet,
            id,
            broker,
            chance,
            tickets: TicketSession::default(),
            added: None,
        })
    }

    pub(super) async fn serve(&mut self, request: Request) -> Served {
        let asked = match &request {
            Request::Produce(owner, partition, batch) => format!(
                "Produce({owner:?}, {partition:?}, {:?})",
                batch.header().producer()
            ),
            other => format!("{other:?}"),
        };
        let served = self.dispatch(request).await;
        let (trace, id) = (&self.fleet.world.trace, self.id);
        match &served {
            Ok(Reply::Fetched(it)) => note!(
                trace,
                "at {id}: {asked}: stable {}, aborted {:?}",
                it.last_stable,
                it.aborted
            ),
            other => note!(trace, "at {id}: {asked}: {other:?}"),
        }
        served
    }

    async fn dispatch(&mut self, request: Request) -> Served {
        match request {
            Request::InitPlain => {
                let id = self.broker.init_producer().await.map_err(|_| Transient)?;
                Ok(Reply::Producer(ProducerIdAndEpoch { id, epoch: 0 }))
            }
            Request::Init {
                id,
                timeout,
                current,
            } => {
                let init = TransactionAction::Init {
                    timeout_ms: timeout.as_millis() as u32,
                    current,
                };
                Ok(Reply::Producer(self.act(&id, init).await?.producer))
            }
            Request::AddPartition(owner, partition) => {
                let (topic, index) = named(partition);
                let id = partition_id(&self.broker, &topic, index).ok_or(Transient)?;
                self.add(owner, Participant::Partition(id)).await
            }
            Request::AddGroup(owner, name) => {
                self.add(owner, Participant::Group(group(&name))).await
            }
            Request::Produce(owner, partition, batch) => {
                self.produce(owner, partition, batch).await
            }
            Request::CommitOffset(owner, name, offset) => {
                self.commit_offset(owner, &name, offset).await
            }
            Request::End { owner, commits } => self.end(owner, commits).await,
            Request::Fetch {
                partition,
                from,
                bytes_max,
            } => self.fetch(partition, from, bytes_max).await,
            Request::Latest(partition, isolation) => {
                let (topic, partition) = named(partition);
                let query = OffsetQuery {
                    topic,
                    partition,
                    at: OffsetAt::Latest,
                    isolation,
                };
                let found = self.broker.list_offsets(vec![query]).await.remove(0);
                Ok(Reply::Offset(
                    found.map_err(|_| Transient)?.unwrap().offset.get(),
                ))
            }
            Request::StableOffset(name) => self.stable_offset(&name).await,
        }
    }

    async fn act(&self, id: &str, action: TransactionAction) -> Result<TransactionGrant, Failure> {
        let answer = coordinate(&self.broker, &transactional_id(id), action).await;
        if matches!(answer, Err(TransactionError::StaleConnection(_))) {
            self.fleet.lock().count("end on a stale connection");
        }
        answer.map_err(failure)
    }

    async fn add(&mut self, owner: Owner, participant: Participant) -> Served {
        let add = TransactionAction::Add(owner.producer, [participant].into());
        self.added = Some(self.act(&owner.id, add).await?.number);
        Ok(Reply::Empty)
    }

    async fn end(&self, owner: Owner, commits: bool) -> Served {
        let origin = match owner.protocol {
            Protocol::One => EndOrigin::Connection {
                since: self.since.of(&transactional_id(&owner.id)),
                added: self.added,
            },
            Protocol::Two => EndOrigin::Epoch,
        };
        let outcome = match commits {
            true => TransactionOutcome::Commit,
            false => TransactionOutcome::Abort,
        };
        let end = TransactionAction::End(owner.producer, outcome, origin);
        Ok(Reply::Producer(self.act(&owner.id, end).await?.producer))
    }

    async fn look_up(&mut self, owner: Option<Owner>, partition: Partition) -> Option<BatchTicket> {
        let (owner, (topic, partition)) = (owner?, named(partition));
        let wanted = [TicketRequest {
            topic,
            partition,
            producer: owner.producer,
        }];
        let id = transactional_id(&owner.id);
        let mut tickets = self
            .tickets
            .tickets(&self.broker, &id, enlistment(&owner), &wanted)
            .await;
        if self.chance.below(LATE_LOOKUP_ODDS) == 0 {
            self.fleet.lock().count("delayed lookup");
            sleep(self.chance.duration(Duration::ZERO, LOOKUP_DELAY_MAX)).await;
        }
        tickets.pop()
    }

    async fn produce(
        &mut self,
        owner: Option<Owner>,
        partition: Partition,
        batch: Batch,
    ) -> Served {
        let ticket = self.look_up(owner, partition).await;
        let (topic, partition) = named(partition);
        let to = Destination {
            topic: &topic,
            id: ticket.as_ref().and_then(|it| it.topic),
            partition,
            offset: None,
            transaction: ticket.as_ref().map(|it| &it.ticket),
        };
        let ((mut session, mut results), mut taken) = (self.broker.produce_session(), Vec::new());
        session.submit_to(to, batch, Acks::Quorum, 0_u64).await;
        results.next_ready(&mut taken).await;
        let outcome = taken.remove(0).outcome.ok_or(Transient)?;
        let produced = outcome.map_err(|failed| match failed.error {
            ProduceBatchError::Partition(_)
            | ProduceBatchError::NotCreated { .. }
            | ProduceBatchError::OutcomeUnknown => Transient,
            ProduceBatchError::Transaction(error) => failure(error),
            ProduceBatchError::Refused(ProduceRefusal::Fenced { .. }) => Refused,
            ProduceBatchError::Refused(ProduceRefusal::TransactionEnded { .. }) => {
                self.fleet.lock().count("batch after its marker");
                Refused
            }
            ProduceBatchError::Refused(ProduceRefusal::SequenceReused { .. }) => {
                self.fleet.lock().count("reused sequence");
                Refused
            }
            other => unexpected(other),
        })?;
        Ok(Reply::Offset(produced.base_offset.get()))
    }

    async fn commit_offset(&self, owner: Owner, name: &str, offset: u64) -> Served {
        let new = NewOffset {
            offset: Some(Offset::new(offset)),
            leader_epoch: None,
            metadata: String::new(),
        };
        let commit = CommitOffsets {
            group: group(name),
            by: None,
            offsets: vec![(named(Partition::Whole(0)), new)],
        };
        let id = transactional_id(&owner.id);
        let results = commit_offsets(
            &self.broker,
            &id,
            owner.producer,
            enlistment(&owner),
            commit,
        )
        .await;
        match results.map(|mut all| all.remove(0)) {
            Ok(Ok(())) => Ok(Reply::Empty),
            Ok(Err(CommitError::UnknownPartition { .. })) | Err(PendingCommitError::Group(_)) => {
                Err(Transient)
            }
            Ok(Err(error)) => Err(unexpected(error)),
            Err(PendingCommitError::Transaction(error)) => Err(failure(error)),
        }
    }

    async fn stable_offset(&self, name: &str) -> Served {
        let request = FetchOffsets {
            group: group(name),
            partitions: Some(vec![named(Partition::Whole(0))]),
        };
        match self.broker.stable_offsets(request).await {
            Ok(mut offsets) if offsets.pending.is_empty() => {
                let (_, kept) = offsets.committed.remove(0);
                Ok(kept.map_or(Reply::Empty, |it| Reply::Offset(it.offset.get())))
            }
            _ => Err(Transient),
        }
    }

    /// Reads as Kafka's listener does, or through the filter that all other protocols use.
    async fn fetch(&mut self, partition: Partition, from: u64, bytes_max: u32) -> Served {
        let (topic, partition) = named(partition);
        let request = FetchParams {
            partitions: vec![PartitionFetch {
                topic,
                id: None,
                partition,
                offset: Offset::new(from),
                bytes_max: None,
            }],
            wait_max: Duration::ZERO,
            bytes_min: 1,
            bytes_max: Some(bytes_max.into()),
        };
        let mut reader = self.broker.partition_reader();
        reader.set_isolation(Isolation::ReadCommitted);
        let is_filtered = self.chance.below(2) == 0;
        let mut output = match is_filtered {
            true => reader.fetch(&request).await,
            false => reader.with_markers().fetch_to_send(&request).await,
        };
        let read = output
            .partitions
            .remove(0)
            .map_err(|failed| match failed.error {
                FetchError::Partition(_) => Transient,
                other => unexpected(other),
            })?;
        let aborted = read.aborted.iter().filter(|_| !is_filtered);
        Ok(Reply::Fetched(Fetched {
            aborted: aborted
                .map(|it| (it.first_offset.get(), it.producer.get()))
                .collect(),
            batches: read.batches,
            last_stable: read.last_stable.get(),
            next: is_filtered.then_some(read.next_offset.get()),
        }))
    }
}

pub(super) fn named(partition: Partition) -> NamedPartition {
    (
        TopicName::new(topic_of(partition)).unwrap(),
        PartitionIndex::new(partition.index()),
    )
}

fn group(name: &str) -> GroupName {
    GroupName::new(name).unwrap()
}

fn transactional_id(id: &str) -> TransactionalId {
    TransactionalId::new(id).unwrap()
}

fn enlistment(owner: &Owner) -> Enlistment {
    match owner.protocol {
        Protocol::One => Enlistment::Explicit,
        Protocol::Two => Enlistment::Implicit,
    }
}

/// A producer that adds before it writes, and commits only what it has written, is refused only when it is fenced.
fn failure(error: TransactionError) -> Failure {
    match error {
        _ if error.is_transient() => Transient,
        TransactionError::Fenced(_) => Refused,
        other => unexpected(other),
    }
}

fn unexpected(error: impl Debug) -> Failure {
    Failure::Unexpected(format!("{error:?}"))
}
