//! Producers that commit, abort, die, stall and fence each other; and one without transactions.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use checker::queues::Outcome;
use checker::transactions::{CommitRequest, Partition, ProducerStart, Transaction};
use model::ProducerIdAndEpoch;
use model::batch::ProducerStamp;

use super::{LoadClient, Owner, Protocol, Request, TransactionTransport, batches, readers};

/// The name under which batches outside transactions are counted.
pub(super) const PLAIN_BATCHES: &str = "plain batch";

/// What happens in the last transaction of an id. No later one can hide what it leaves open.
#[derive(Clone, Copy, Debug)]
enum LastAct {
    /// The producer dies.
    Abandon,
    /// It commits at about the timeout.
    Stall,
    /// Another producer takes the id meanwhile.
    Compete,
    /// It aborts while a batch is on its way.
    Overtake,
}

/// Uses one transactional id after the other, until the load stops.
pub(super) async fn transact<T: TransactionTransport>(
    mut client: LoadClient<T>,
    protocol: Protocol,
) {
    use LastAct::{Abandon, Compete, Overtake, Stall};
    let timeout_max = client.stage.settings.timeout_max;
    while !client.stage.is_stopping() {
        let id = format!("id-{}", client.stage.count("transactional id"));
        let last = *client
            .chance
            .pick(&[&Abandon, &Stall, &Compete, &Compete, &Overtake, &Overtake]);
        let timeout = match last {
            Abandon | Stall => client.chance.duration(timeout_max / 8, timeout_max / 3),
            Compete | Overtake => timeout_max,
        };
        let mut producer = LoadProducer::start(client.another(), id, 0, protocol, timeout).await;
        if producer.work().await.is_some() {
            producer.perform(last).await;
        }
    }
}

/// Writes idempotently, mostly to the compacted topic, until the load stops.
pub(super) async fn write_plainly<T: TransactionTransport>(mut client: LoadClient<T>) {
    let granted = client.insist(Request::InitPlain).await.reply;
    let producer = granted.expect("a producer id").producer();
    let mut sequences = Sequences::default();
    while !client.stage.is_stopping() {
        let partition = draw_partition(&mut client, 3);
        let (writes, mut batch) = batches::draw(&mut client, partition, None);
        batch.set_producer(sequences.next(producer, partition, writes.len()));
        let sent = send(
            &mut client,
            writes,
            Request::Produce(None, partition, batch),
        )
        .await;
        sent.expect("a plain batch is not refused");
        client.stage.count(PLAIN_BATCHES);
        client.rest_up_to(2 * client.stage.settings.pause).await;
    }
}

/// Its methods return `None` after a refusal.
struct LoadProducer<T: TransactionTransport> {
    client: LoadClient<T>,
    owner: Owner,
    incarnation: u32,
    timeout: Duration,
    sequences: Sequences,
    /// The partitions of the open transaction.
    added: BTreeSet<Partition>,
    /// Whether a rival or a delayed request may replace the id's last outcome, so that a repeated commit is refused.
    is_contested: bool,
    /// Version 1 would take a delayed offset into the next transaction of the same epoch, as Kafka does.
    needs_epoch: bool,
}

impl<T: TransactionTransport> LoadProducer<T> {
    async fn start(
        mut client: LoadClient<T>,
        id: String,
        incarnation: u32,
        protocol: Protocol,
        timeout: Duration,
    ) -> Self {
        let answer = client
            .insist(Request::Init {
                id: id.clone(),
                timeout,
                current: None,
            })
            .await;
        let producer = answer
            .reply
            .expect("a new producer is not refused")
            .producer();
        client.stage.state().history.starts.push(ProducerStart {
            id: id.clone(),
            incarnation,
            answered: client.stage.now(),
        });
        Self {
            client,
            owner: Owner {
                id,
                producer,
                protocol,
            },
            incarnation,
            timeout,
            sequences: Sequences::default(),
            added: BTreeSet::new(),
            is_contested: answer.was_repeated || incarnation > 0,
            needs_epoch: false,
        }
    }

    /// Runs a few transactions. Also returns `None` if the load stops.
    async fn work(&mut self) -> Option<()> {
        for _ in 0..1 + self.client.chance.below(6) {
            let ended = match self.fill().await {
                Some(transaction) if self.client.chance.below(4) > 0 => {
                    self.commit(transaction).await
                }
                Some(transaction) if self.owner.protocol == Protocol::One => {
                    self.abort_beside_batch(transaction).await
                }
                _ => self.abort().await,
            };
            if self.client.stage.is_stopping() {
                return None;
            }
            if ended.is_none() || self.needs_epoch {
                self.renew_epoch().await?;
            }
            // Otherwise the next transaction races with the markers.
            if self.client.chance.below(3) == 0 {
                let group = self.group();
                readers::read_offset(&mut self.client, &group).await;
                self.client.rest().await;
            }
        }
        Some(())
    }

    async fn perform(&mut self, last: LastAct) -> Option<()> {
        let transaction = self.fill().await?;
        match last {
            LastAct::Abandon => {
                self.client.stage.count("abandoned transaction");
                Some(())
            }
            LastAct::Stall => {
                self.client.stage.count("stalled transaction");
                self.client.rest_up_to(self.timeout * 3 / 2).await;
                self.commit(transaction).await
            }
            LastAct::Compete => self.compete(transaction).await,
            LastAct::Overtake => self.abort_beside_batch(transaction).await,
        }
    }

    /// Aborts while a batch is unanswered. As in librdkafka, the next batch gets its sequence numbers.
    async fn abort_beside_batch(&mut self, transaction: usize) -> Option<()> {
        let acknowledged = self.sequences.clone();
        let partition = draw_partition(&mut self.client, 1);
        let (_, request) = self.prepare(transaction, partition).await?;
        self.sequences = acknowledged;
        let leader = self.client.reach(&request.target()).await;
        let pauses = self.client.chance.below(3) as u32 / 2;
        self.client.send_late(leader, request, pauses);
        self.client.stage.count("abort beside a batch");
        self.client
            .rest_up_to(self.client.stage.settings.pause / 8)
            .await;
        self.abort().await
    }

    /// Tries to commit while a successor starts and works.
    async fn compete(&mut self, transaction: usize) -> Option<()> {
        self.client.stage.count("fencing");
        self.is_contested = true;
        let Owner { id, protocol, .. } = self.owner.clone();
        let starting = Self::start(
            self.client.another(),
            id,
            self.incarnation + 1,
            protocol,
            self.timeout,
        );
        let successor = async { starting.await.work().await };
        let zombie = async {
            self.client.rest().await;
            if self.client.chance.below(2) == 0 {
                self.write(transaction, Partition::Whole(0)).await?;
            }
            self.commit(transaction).await
        };
        tokio::join!(successor, zombie).0
    }

    /// Begins a transaction and writes to it. Returns its index in the history.
    async fn fill(&mut self) -> Option<usize> {
        let group = (self.client.chance.below(2) == 0).then(|| self.group());
        let transaction = {
            let transactions = &mut self.client.stage.state().history.transactions;
            transactions.push(Transaction {
                id: self.owner.id.clone(),
                incarnation: self.incarnation,
                offset: group
                    .clone()
                    .map(|group| (group, transactions.len() as u64)),
                commit: None,
            });
            transactions.len() - 1
        };
        self.added.clear();
        for batch in 0..1 + self.client.chance.below(4) {
            // The first is never compacted, and so shows the outcome.
            let partition = draw_partition(&mut self.client, if batch == 0 { 0 } else { 2 });
            self.write(transaction, partition).await?;
            self.client.rest().await;
        }
        if let Some(group) = group {
            self.add(Request::AddGroup(self.owner.clone(), group.clone()))
                .await?;
            let request = Request::CommitOffset(self.owner.clone(), group, transaction as u64);
            let answer = self.client.insist(request).await;
            self.needs_epoch |= answer.was_repeated && self.owner.protocol == Protocol::One;
            answer.reply?;
            self.client.stage.count("offset");
        }
        Some(transaction)
    }

    async fn write(&mut self, transaction: usize, partition: Partition) -> Option<()> {
        let (writes, request) = self.prepare(transaction, partition).await?;
        let sent = send(&mut self.client, writes, request).await;
        // A refused batch leaves a gap in the sequence.
        self.needs_epoch |= sent.is_none();
        sent
    }

    async fn prepare(
        &mut self,
        transaction: usize,
        partition: Partition,
    ) -> Option<(Range<usize>, Request)> {
        let owner = self.owner.clone();
        if self.added.insert(partition) {
            self.add(Request::AddPartition(owner.clone(), partition))
                .await?;
        }
        let (writes, mut batch) = batches::draw(&mut self.client, partition, Some(transaction));
        batch.set_transactional_producer(self.sequences.next(
            owner.producer,
            partition,
            writes.len(),
        ));
        Some((writes, Request::Produce(Some(owner), partition, batch)))
    }

    async fn add(&mut self, request: Request) -> Option<()> {
        if self.owner.protocol == Protocol::One {
            let answer = self.client.insist(request).await;
            self.is_contested |= answer.was_repeated;
            answer.reply?;
        }
        Some(())
    }

    async fn commit(&mut self, transaction: usize) -> Option<()> {
        let stage = self.client.stage.clone();
        let began = stage.now();
        let record = |outcome| {
            stage.state().history.transactions[transaction].commit =
                Some(CommitRequest { began, outcome });
        };
        record(Outcome::Unknown);
        let outcome = self.end(true).await;
        record(outcome);
        stage.count(match outcome {
            Outcome::Done(_) => self.owner.protocol.commits(),
            Outcome::Refused => "refused commit",
            Outcome::Unknown => "commit in doubt",
        });
        outcome.is_done().then_some(())
    }

    async fn abort(&mut self) -> Option<()> {
        self.client.stage.count("abort");
        self.end(false).await.is_done().then_some(())
    }

    async fn end(&mut self, commits: bool) -> Outcome {
        let owner = self.owner.clone();
        let answer = self.client.insist(Request::End { owner, commits }).await;
        match answer.reply {
            Some(reply) if self.owner.protocol == Protocol::Two => self.enter(reply.producer()),
            Some(_) => {}
            None if answer.was_repeated && self.is_contested => return Outcome::Unknown,
            None => return Outcome::Refused,
        }
        Outcome::Done(self.client.stage.now())
    }

    /// Recovers from an error, unless another producer has the id (KIP-360).
    async fn renew_epoch(&mut self) -> Option<()> {
        let request = Request::Init {
            id: self.owner.id.clone(),
            timeout: self.timeout,
            current: Some(self.owner.producer),
        };
        let reply = self.client.insist(request).await.reply?;
        self.enter(reply.producer());
        self.client.stage.count("renewed epoch");
        Some(())
    }

    fn enter(&mut self, producer: ProducerIdAndEpoch) {
        self.owner.producer = producer;
        self.sequences = Sequences::default();
        self.needs_epoch = false;
    }

    /// Its name differs from the id, and so does its coordinator, mostly.
    fn group(&self) -> String {
        format!("group-of-{}", self.owner.id)
    }
}

/// The next sequence number in each partition.
#[derive(Clone, Default)]
struct Sequences(BTreeMap<Partition, i32>);

impl Sequences {
    fn next(
        &mut self,
        producer: ProducerIdAndEpoch,
        partition: Partition,
        records: usize,
    ) -> ProducerStamp {
        let next = self.0.entry(partition).or_default();
        let base_sequence = *next;
        *next += records as i32;
        ProducerStamp {
            id: producer.id,
            epoch: producer.epoch,
            base_sequence,
        }
    }
}

/// The compacted partition in `quarters` out of four cases.
fn draw_partition<T: TransactionTransport>(client: &mut LoadClient<T>, quarters: u64) -> Partition {
    let whole = client.stage.settings.whole_partitions.into();
    match client.chance.below(4) < quarters {
        true => Partition::Compacted(0),
        false => Partition::Whole(client.chance.below(whole) as u32),
    }
}

/// Repeats a batch until it is refused or acknowledged, and records its offsets.
async fn send<T: TransactionTransport>(
    client: &mut LoadClient<T>,
    writes: Range<usize>,
    request: Request,
) -> Option<()> {
    let base_offset = client.insist(request).await.reply?.offset()?;
    client.stage.count("batch");
    let history = &mut client.stage.state().history;
    for (write, offset) in history.writes[writes].iter_mut().zip(base_offset..) {
        write.offset = Some(offset);
    }
    Some(())
}
