//! The consumer's loop: starts handlers, renewals and settlements, and collects their results.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures_util::FutureExt;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::HandlerError;
use super::calls::{self, LeaseVerdict};
use super::leases::HeldLeases;
use super::stream::{ReceiveEvent, ReceiveStopper};
use crate::call_error::CallError;
use crate::queue::{LeasedMessage, QueueOutcomes, WorkQueue};

/// The broker's limit.
const LEASES_PER_CALL_MAX: usize = 10_000;

/// While this many settlement calls are open, further results gather into batches.
const SETTLEMENTS_IN_FLIGHT_MAX: usize = 4;

pub(super) struct QueueDriver<H> {
    queue: WorkQueue,
    concurrency: usize,
    handler: Arc<H>,
    leases: HeldLeases,
    /// Each yields its lease and how to end it; `None` if it was cancelled.
    handlers: JoinSet<(String, Option<LeaseVerdict>)>,
    renewals: JoinSet<LeaseRenewal>,
    unsettled: BTreeMap<LeaseVerdict, Vec<String>>,
    settlements: JoinSet<()>,
}

struct LeaseRenewal {
    leases: Vec<String>,
    sent: Instant,
    duration: Duration,
    outcomes: Option<QueueOutcomes>,
}

impl<H, F> QueueDriver<H>
where
    H: Fn(LeasedMessage) -> F + Send + Sync + 'static,
    F: Future<Output = Result<(), HandlerError>> + Send + 'static,
{
    pub(super) fn new(queue: WorkQueue, concurrency: u32, handler: H) -> Self {
        Self {
            queue,
            concurrency: concurrency as usize,
            handler: Arc::new(handler),
            leases: HeldLeases::default(),
            handlers: JoinSet::new(),
            renewals: JoinSet::new(),
            unsettled: BTreeMap::new(),
            settlements: JoinSet::new(),
        }
    }

    pub(super) async fn run(
        mut self,
        stream: ReceiveStopper,
        mut events: mpsc::Receiver<ReceiveEvent>,
        stop: impl Future,
    ) -> Result<(), CallError> {
        let mut stop = pin!(stop.map(drop));
        let (mut stream, mut is_receiving, mut outcome) = (Some(stream), true, Ok(()));
        loop {
            self.start_renewals();
            if stream.is_some() {
                self.start_handlers();
            }
            self.start_settlements();
            if !is_receiving && self.handlers.is_empty() && self.settlements.is_empty() {
                return outcome;
            }
            let check = self.leases.next_check();
            tokio::select! {
                biased;
                () = &mut stop, if stream.is_some() => stream = None,
                Some(Ok(renewal)) = self.renewals.join_next() => self.on_renewal(renewal),
                Some(_) = self.settlements.join_next() => {}
                Some(first) = self.handlers.join_next() => {
                    let mut next = Some(first);
                    while let Some(ended) = next {
                        if let Ok((lease, ending)) = ended {
                            self.on_handled(lease, ending);
                        }
                        next = self.handlers.try_join_next();
                    }
                }
                event = events.recv(), if is_receiving => match event {
                    Some(ReceiveEvent::Messages(messages)) => {
                        let now = Instant::now();
                        messages.into_iter().for_each(|message| self.leases.add(message, now));
                    }
                    // The next stream brings its full share of messages, so these would pile up.
                    Some(ReceiveEvent::Interrupted) => self.return_waiting(),
                    Some(ReceiveEvent::Failed(error)) => (stream, outcome) = (None, Err(error)),
                    // Only now: the open stream would get the messages again.
                    None => {
                        (stream, is_receiving) = (None, false);
                        self.return_waiting();
                    }
                },
                () = sleep_until(check.unwrap_or_else(Instant::now)), if check.is_some() => {}
            }
        }
    }

    fn start_renewals(&mut self) {
        let (sent, duration) = (Instant::now(), self.leases.duration());
        for leases in self.leases.due(sent).chunks(LEASES_PER_CALL_MAX) {
            let (queue, leases) = (self.queue.clone(), leases.to_vec());
            self.renewals.spawn(async move {
                let outcomes = calls::renew(&queue, &leases, duration).await;
                LeaseRenewal {
                    leases,
                    sent,
                    duration,
                    outcomes,
                }
            });
        }
    }

    fn on_renewal(&mut self, renewal: LeaseRenewal) {
        let mut outcomes = renewal.outcomes.into_iter().flatten();
        let mut lost = Vec::new();
        for lease in renewal.leases {
            match outcomes.next() {
                Some(Ok(())) => self.leases.renewed(&lease, renewal.sent, renewal.duration),
                Some(Err(refusal)) if !calls::is_worth_retrying(&refusal) => lost.push(lease),
                _ => self.leases.not_renewed(&lease, Instant::now()),
            }
        }
        self.leases.lost(&lost);
    }

    fn start_handlers(&mut self) {
        while self.handlers.len() < self.concurrency
            && let Some((message, end)) = self.leases.start_next()
        {
            let handler = Arc::clone(&self.handler);
            self.handlers.spawn(async move {
                let lease = message.lease.clone();
                let handling = AssertUnwindSafe(async move { handler(message).await });
                let handled = while_leased(handling.catch_unwind(), end).await;
                let ending = handled.map(|result| ending_for(&lease, result.ok()));
                (lease, ending)
            });
        }
    }

    fn on_handled(&mut self, lease: String, ending: Option<LeaseVerdict>) {
        self.leases.finished(&lease);
        match ending {
            Some(ending) => self.unsettled.entry(ending).or_default().push(lease),
            None => tracing::warn!(
                lease,
                "the lease was not renewed in time, its handler is cancelled"
            ),
        }
    }

    fn return_waiting(&mut self) {
        let returned = self.unsettled.entry(LeaseVerdict::ReleaseUncounted);
        returned.or_default().extend(self.leases.take_waiting());
    }

    fn start_settlements(&mut self) {
        if self.settlements.len() >= SETTLEMENTS_IN_FLIGHT_MAX {
            return;
        }
        while let Some((ending, leases)) = self.unsettled.pop_first() {
            for leases in leases.chunks(LEASES_PER_CALL_MAX) {
                let (queue, lease) = (self.queue.clone(), self.leases.duration());
                let settling = calls::settle(queue, leases.to_vec(), ending, lease);
                self.settlements.spawn(settling);
            }
        }
    }
}

/// Runs `work` until its lease is given up. It reads the clock before each poll: after a pause of the process, `work`
/// may be woken before the driver.
pub(super) async fn while_leased<T>(
    work: impl Future<Output = T>,
    end: watch::Receiver<Instant>,
) -> Option<T> {
    let mut work = pin!(work);
    let mut changes = end.clone();
    let guarded = poll_fn(|context| {
        let has_ended = Instant::now() >= *end.borrow();
        match has_ended {
            true => Poll::Ready(None),
            false => work.as_mut().poll(context).map(Some),
        }
    });
    tokio::select! {
        biased;
        () = async { while changes.changed().await.is_ok() {} } => None,
        output = guarded => output,
    }
}

/// `result` is `None` after a panic, which the panic hook has reported.
fn ending_for(lease: &str, result: Option<Result<(), HandlerError>>) -> LeaseVerdict {
    match result {
        Some(Ok(())) => LeaseVerdict::Acknowledge,
        Some(Err(HandlerError::Reject)) => LeaseVerdict::Reject,
        Some(Err(HandlerError::RetryAfter(delay))) => LeaseVerdict::Release(Some(delay)),
        Some(Err(HandlerError::Failed(error))) => {
            tracing::warn!(lease, %error, "the handler failed, releasing its message");
            LeaseVerdict::Release(None)
        }
        None => LeaseVerdict::Release(None),
    }
}
