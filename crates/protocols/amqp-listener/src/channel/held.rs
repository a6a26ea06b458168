//! The deliveries that a channel holds, and their settlements on the way to the broker.
//!
//! Every lease that enters leaves by exactly one settlement: the client's, or a return when the channel ends.

use std::collections::{BTreeMap, VecDeque};
use std::future::pending;
use std::mem;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use amqp_wire::ShortText;
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use queue_service::{
    LeaseFault, LeaseSettlement, MessageLease, QueueDefinition, QueueError, QueueService,
    SessionLosses, Settlement, SettlementHandle,
};
use tokio::time::{Instant, sleep, sleep_until};

use crate::client::AmqpClient;
use crate::fault::{AmqpFault, is_missing_queue};

/// A channel gets no further delivery while it holds this many.
pub(super) const HELD_MAX: usize = 1_000_000;

const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The least time between two searches for a timeout, per held delivery. It bounds their share of the core.
const SEARCH_PAUSE: Duration = Duration::from_micros(1);

/// A consumer or a `basic.get`. Each of its held deliveries has one reference to it.
pub(super) struct DeliverySource {
    pub(super) queue: Arc<QueueDefinition>,
    /// `None` for `basic.get`.
    pub(super) consumer: Option<ShortText>,
    pub(super) is_no_ack: bool,
    /// How long a delivery may stay unacknowledged.
    pub(super) timeout: Duration,
    /// Of a `basic.get` that is to be acknowledged: [`HeldDeliveries::gets`].
    pub(super) _get: Option<Arc<()>>,
}

pub(super) struct HeldDelivery {
    pub(super) source: Arc<DeliverySource>,
    /// `None` for a stream's message.
    pub(super) lease: Option<MessageLease>,
    /// The output position after its last frame.
    pub(super) end: u64,
    pub(super) since: Instant,
}

pub(super) struct HeldDeliveries {
    client: Arc<AmqpClient>,
    losses: SessionLosses,
    last_tag: u64,
    /// Each held `basic.get` has a clone.
    pub(super) gets: Arc<()>,
    unacked: BTreeMap<u64, HeldDelivery>,
    /// Deliveries without acknowledgement. They are accepted once the socket has taken them.
    unwritten: VecDeque<HeldDelivery>,
    /// What the open transaction has settled, with the tags.
    uncommitted: Vec<(u64, HeldDelivery, Settlement)>,
    /// When to look for a delivery that has timed out. `None` if no lease is held.
    next_search: Option<Instant>,
    unsubmitted: Vec<LeaseSettlement>,
    /// Whether a consumer may get its next message only once those are applied.
    frees_prefetch: bool,
    submitted: FuturesUnordered<BoxFuture<'static, Result<(), AmqpFault>>>,
}

impl HeldDelivery {
    /// `None` without a lease.
    fn deadline(&self) -> Option<Instant> {
        self.lease.map(|_| self.since + self.source.timeout)
    }
}

impl HeldDeliveries {
    pub(super) fn new(client: Arc<AmqpClient>) -> Self {
        Self {
            losses: client.queues().session_losses(),
            client,
            last_tag: 0,
            gets: Arc::default(),
            unacked: BTreeMap::new(),
            unwritten: VecDeque::new(),
            uncommitted: Vec::new(),
            next_search: None,
            unsubmitted: Vec::new(),
            frees_prefetch: false,
            submitted: FuturesUnordered::new(),
        }
    }

    /// Ascending tags leave the nodes of their map half empty.
    pub(super) fn memory(&self) -> usize {
        self.count() * 2 * size_of::<(u64, HeldDelivery)>()
    }

    /// The number of deliveries that have, or after a rollback will have, to be acknowledged.
    pub(super) fn count(&self) -> usize {
        self.unacked.len() + self.uncommitted.len()
    }

    /// How many deliveries count towards the channel's prefetch limit, also those of cancelled consumers.
    pub(super) fn of_consumers(&self) -> u32 {
        let gets = Arc::strong_count(&self.gets) - 1;
        self.count().saturating_sub(gets) as u32
    }

    pub(super) fn next_tag(&mut self) -> u64 {
        self.last_tag += 1;
        self.last_tag
    }

    pub(super) fn hold(&mut self, tag: u64, delivery: HeldDelivery) {
        if delivery.source.is_no_ack {
            self.unwritten.push_back(delivery);
        } else {
            let deadlines = self.next_search.into_iter().chain(delivery.deadline());
            self.next_search = deadlines.min();
            self.unacked.insert(tag, delivery);
        }
    }

    /// Settles a tag, and with `is_multiple` the lower ones; then tag 0 means all. Takes effect with
    /// [`HeldDeliveries::submit`], or if `is_deferred` with the transaction.
    pub(super) fn settle(
        &mut self,
        tag: u64,
        is_multiple: bool,
        how: Settlement,
        is_deferred: bool,
    ) -> Result<(), AmqpFault> {
        let unknown = || AmqpFault::precondition(format!("unknown delivery tag {tag}"));
        let mut settle = |tag, delivery: HeldDelivery| match is_deferred {
            true => self.uncommitted.push((tag, delivery, how)),
            false => {
                self.frees_prefetch |= delivery.source.consumer.is_some();
                add_settlement(&mut self.unsubmitted, &delivery, how);
            }
        };
        if !is_multiple {
            settle(tag, self.unacked.remove(&tag).ok_or_else(unknown)?);
            return Ok(());
        }
        if tag != 0 && !self.unacked.contains_key(&tag) {
            return Err(unknown());
        }
        while let Some(first) = self.unacked.first_entry()
            && (tag == 0 || *first.key() <= tag)
        {
            let (tag, delivery) = first.remove_entry();
            settle(tag, delivery);
        }
        Ok(())
    }

    /// Passes the gathered settlements to the broker.
    pub(super) fn submit(&mut self) {
        let frees_prefetch = mem::take(&mut self.frees_prefetch);
        for LeaseSettlement { queue, leases, how } in mem::take(&mut self.unsubmitted) {
            let (queues, how) = (self.client.queues().clone(), self.counted(&queue, how));
            let handle = match (&leases[..], how) {
                ([one], Settlement::Accept) if !frees_prefetch => {
                    queues.accept_lingering(&queue, *one)
                }
                _ => queues.settle(&queue, &leases, how),
            };
            let applied = apply(queues, handle, LeaseSettlement { queue, leases, how });
            self.submitted.push(Box::pin(applied));
        }
    }

    /// Makes a return use up an attempt where a limit was chosen, unless the broker is its cause. A default limit would
    /// drop the messages of programs that have never had one.
    fn counted(&self, queue: &QueueDefinition, how: Settlement) -> Settlement {
        let counts = how == Settlement::Requeue
            && !self.client.is_sent_away.load(Relaxed)
            && (self.client.queues()).topology(|it| it.has_chosen_delivery_limit(queue.number));
        if counts { Settlement::Fail(None) } else { how }
    }

    /// The settlements of the open transaction.
    pub(super) fn uncommitted(&self) -> Vec<LeaseSettlement> {
        let mut settlements = Vec::new();
        for (_, delivery, how) in &self.uncommitted {
            let how = self.counted(&delivery.source.queue, *how);
            add_settlement(&mut settlements, delivery, how);
        }
        settlements
    }

    pub(super) fn forget_uncommitted(&mut self) {
        self.uncommitted = Vec::new();
    }

    pub(super) fn restore_uncommitted(&mut self) {
        let restored = mem::take(&mut self.uncommitted).into_iter();
        (self.unacked).extend(restored.map(|(tag, delivery, _)| (tag, delivery)));
    }

    /// Returns the unacknowledged deliveries to their queues.
    pub(super) fn requeue_unacked(&mut self) {
        for delivery in mem::take(&mut self.unacked).values() {
            add_settlement(&mut self.unsubmitted, delivery, Settlement::Requeue);
        }
        self.submit();
    }

    /// Returns all deliveries after the connection was lost, or the channel could not close in time. Those that the client
    /// may have seen count as failed, unless the broker has sent it away.
    pub(super) fn return_lost(&mut self) {
        self.accept_written();
        self.restore_uncommitted();
        let written = self.client.output.written();
        let unacked = mem::take(&mut self.unacked).into_values();
        for delivery in unacked.chain(mem::take(&mut self.unwritten)) {
            let how = match delivery.end <= written {
                true if self.client.is_sent_away.load(Relaxed) => Settlement::Requeue,
                true => Settlement::Fail(None),
                false => Settlement::Unsent,
            };
            add_settlement(&mut self.unsubmitted, &delivery, how);
        }
        self.submit();
    }

    /// Waits until the deliveries without acknowledgement are written and accepts them, unless the connection is lost.
    pub(super) async fn wait_until_written(&mut self, channel: u16) {
        if let Some(end) = self.unwritten.back().map(|last| last.end) {
            self.client.output.written_up_to(channel, end).await;
            self.accept_written();
        }
    }

    /// Waits until the broker has applied the submitted settlements.
    pub(super) async fn wait_until_applied(&mut self) -> Result<(), AmqpFault> {
        while let Some(applied) = self.submitted.next().await {
            applied?;
        }
        Ok(())
    }

    /// Waits until a delivery times out, and returns its source. Meanwhile accepts what is written, and
    /// watches the submitted settlements. Fails if a delivery's session is lost. Cancel safe.
    pub(super) async fn next_timeout(
        &mut self,
        channel: u16,
    ) -> Result<Arc<DeliverySource>, AmqpFault> {
        loop {
            self.accept_written();
            let output = &self.client.output;
            let unwritten = self.unwritten.front().filter(|_| !output.is_closed());
            let unwritten = unwritten.map(|first| first.end);
            let holds_any = self.count() > 0;
            let search = self.next_search;
            let is_due = async move {
                match search {
                    Some(at) => sleep_until(at).await,
                    None => pending().await,
                }
            };
            tokio::select! {
                Some(applied) = self.submitted.next() => applied?,
                () = output.written_up_to(channel, unwritten.unwrap_or_default()), if unwritten.is_some() => {}
                () = self.losses.next(), if holds_any => self.check_sessions()?,
                () = is_due => {
                    if let Some(source) = self.find_timed_out() {
                        return Ok(source);
                    }
                }
            }
        }
    }

    /// Only the end of the connection tells a client that its deliveries go to others.
    fn check_sessions(&self) -> Result<(), QueueError> {
        let has_ended = |held: &HeldDelivery| {
            let (queue, since) = (&held.source.queue, held.since);
            (held.lease).is_some_and(|lease| self.losses.has_ended(queue, lease.partition, since))
        };
        let uncommitted = self.uncommitted.iter().map(|(_, held, _)| held);
        match self.unacked.values().chain(uncommitted).any(has_ended) {
            true => Err(QueueError::SessionLost),
            false => Ok(()),
        }
    }

    /// The source of a delivery that has timed out, even if the open transaction has settled it. If there is none,
    /// schedules the next search.
    fn find_timed_out(&mut self) -> Option<Arc<DeliverySource>> {
        let uncommitted = self.uncommitted.iter().map(|(_, delivery, _)| delivery);
        let first = (self.unacked.values().chain(uncommitted))
            .filter_map(|delivery| Some((delivery.deadline()?, &delivery.source)))
            .min_by_key(|(deadline, _)| *deadline);
        let now = Instant::now();
        if let Some((deadline, source)) = first
            && deadline <= now
        {
            return Some(source.clone());
        }
        let pause = SEARCH_PAUSE * self.count() as u32;
        self.next_search = first.map(|(deadline, _)| deadline.max(now + pause));
        None
    }

    fn accept_written(&mut self) {
        if self.unwritten.is_empty() {
            return;
        }
        let written = self.client.output.written();
        while let Some(delivery) = self.unwritten.pop_front_if(|first| first.end <= written) {
            add_settlement(&mut self.unsubmitted, &delivery, Settlement::Accept);
        }
        if self.unwritten.is_empty() {
            self.unwritten = VecDeque::new();
        }
        self.submit();
    }
}

/// Waits for a settlement, and repeats it while the queue has no leader: these leases do not time out. Fails if
/// a message that it was to remove has returned to its queue.
async fn apply(
    queues: Arc<QueueService>,
    mut handle: SettlementHandle,
    settlement: LeaseSettlement,
) -> Result<(), AmqpFault> {
    let LeaseSettlement { queue, leases, how } = settlement;
    let mut removes = matches!(how, Settlement::Accept | Settlement::Reject);
    loop {
        match handle.wait().await {
            Ok(faults) if removes && faults.iter().any(|it| it.fault == LeaseFault::Ended) => {
                return Err(lost_lease(&queue));
            }
            Err(QueueError::Unavailable { .. } | QueueError::OutcomeUnknown { .. }) => {}
            Err(error) if !is_missing_queue(&error) => return Err(error.into()),
            // A lease also ends when its queue is deleted or its record expires.
            _ => return Ok(()),
        }
        // An earlier attempt to reject may have ended the lease itself, and left a dead letter.
        removes = how == Settlement::Accept;
        sleep(RETRY_INTERVAL).await;
        handle = queues.settle(&queue, &leases, how);
    }
}

fn lost_lease(queue: &QueueDefinition) -> AmqpFault {
    AmqpFault::precondition(format!(
        "a delivery had returned to {} before it was settled; another consumer may have received it",
        queue.path()
    ))
}

fn add_settlement(
    settlements: &mut Vec<LeaseSettlement>,
    delivery: &HeldDelivery,
    how: Settlement,
) {
    let (queue, Some(lease)) = (&delivery.source.queue, delivery.lease) else {
        return;
    };
    let mut newest_first = settlements.iter_mut().rev();
    match newest_first.find(|other| other.queue.number == queue.number && other.how == how) {
        Some(settlement) => settlement.leases.push(lease),
        None => settlements.push(LeaseSettlement {
            queue: queue.clone(),
            leases: vec![lease],
            how,
        }),
    }
}
