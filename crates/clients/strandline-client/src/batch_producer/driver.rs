//! The non-idempotent producer's task: sends queued batches, delivers results and reopens a broken stream.

mod departure;

use std::collections::VecDeque;
use std::time::Duration;

use model::Acks;
use rpc::v1;
use tokio::select;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, sleep_until};

use super::BatchProducerSettings;
use super::error::ProduceError;
use super::in_flight::InFlight;
use super::ledger::InFlightLedger;
use super::stream::ProduceStream;
use crate::call_error::CallError;
use crate::client::Client;
use crate::refusal::Refusal;
use crate::settings::capped;
use crate::wire::Problem;
use departure::Departure;

const BACKOFF_MIN: Duration = Duration::from_millis(20);
const BACKOFF_MAX: Duration = Duration::from_secs(1);

/// Overdue batches wait this long for a new stream. Under load one is always overdue, so no stream could connect otherwise.
const CONNECT_GRACE: Duration = Duration::from_secs(1);

pub(super) struct NonIdempotentDriver {
    client: Client,
    settings: BatchProducerSettings,
    queue: mpsc::UnboundedReceiver<InFlight>,
    /// Retries, sent in this order before queued batches.
    again: VecDeque<InFlight>,
    backoff: Duration,
    /// The first error of a batch sent without acknowledgement, which has no delivery left to report it.
    unacknowledged: Option<ProduceError>,
}

/// How a stream ended.
enum ProduceStreamEnd {
    /// Every batch that it took was sent and has its result.
    Finished,
    Broken(CallError),
}

impl NonIdempotentDriver {
    pub(super) fn new(
        client: Client,
        settings: BatchProducerSettings,
        queue: mpsc::UnboundedReceiver<InFlight>,
    ) -> Self {
        Self {
            client,
            settings,
            queue,
            again: VecDeque::new(),
            backoff: BACKOFF_MIN,
            unacknowledged: None,
        }
    }

    /// Runs until the producer is closed and every batch has its result.
    pub(super) async fn run(mut self) -> Result<(), ProduceError> {
        while let Some(first) = self.next().await {
            if self.client.brokers_known() == 1 {
                // The other brokers are needed only for failover, so no batch waits for this.
                let client = self.client.clone();
                tokio::spawn(async move { client.learn_others().await });
            }
            let mut stream = ProduceStream::open(&self.client, self.settings.acks);
            let mut ledger = InFlightLedger::default();
            self.send(first, &stream, &mut ledger);
            let cause = match self.run_stream(&mut stream, &mut ledger).await {
                ProduceStreamEnd::Finished => continue,
                ProduceStreamEnd::Broken(cause) => cause,
            };
            let (sent, unsent) = stream.abandon();
            if self.settings.acks == Acks::None && sent > 0 {
                let lost = || ProduceError::unknown(cause.to_string());
                self.unacknowledged.get_or_insert_with(lost);
            }
            let mut again = ledger.abandon(sent, &cause);
            for mut in_flight in unsent {
                in_flight.last_error = Some(cause.clone());
                again.push(in_flight);
            }
            self.send_again_first(again);
            if cause.denial().is_some() {
                for mut in_flight in self.again.drain(..) {
                    in_flight.last_error = Some(cause.clone());
                    in_flight.give_up();
                }
            }
            self.back_off().await;
        }
        self.unacknowledged.map_or(Ok(()), Err)
    }

    /// Sends batches and handles responses until the stream ends.
    async fn run_stream(
        &mut self,
        stream: &mut ProduceStream,
        ledger: &mut InFlightLedger,
    ) -> ProduceStreamEnd {
        let alarm = sleep_until(
            ledger
                .next_deadline()
                .unwrap_or_else(|| self.timeout_deadline()),
        );
        tokio::pin!(alarm);
        let (mut queue_ended, mut finished) = (false, false);
        let mut left_before = 0;
        let connected_by = Instant::now() + CONNECT_GRACE;
        let mut departure = Departure::new(self.settings.delivery_timeout);
        loop {
            if ledger.is_drained() && ledger.must_pause() {
                if !departure.has_left {
                    select! {
                        biased;
                        () = departure.searched() => {}
                        () = self.back_off() => {}
                    }
                }
                self.send_again_first(ledger.take_refused());
            }
            if queue_ended && !finished && ledger.is_drained() {
                stream.finish();
                finished = true;
                alarm.as_mut().reset(self.timeout_deadline());
            }
            select! {
                biased;
                response = stream.response() => match response {
                    Some(Ok(response)) => {
                        let errors = response.results.iter().filter_map(|it| it.error.clone());
                        if !errors.map(Refusal::from).any(|it| it.should_fail_over()) {
                            self.backoff = BACKOFF_MIN;
                        } else {
                            departure.begin(&self.client, &stream.address);
                        }
                        for result in response.results {
                            if let Err(problem) = self.settle(result, ledger) {
                                let address = stream.address.clone();
                                return ProduceStreamEnd::Broken(CallError::Malformed { address, problem });
                            }
                        }
                    }
                    Some(Err(status)) => {
                        let error = self.client.call_error_at(&status, &stream.address);
                        if error.should_fail_over() {
                            self.client.fail_over_from(&stream.address);
                        }
                        if matches!(error, CallError::Unreachable { .. }) {
                            self.client.unreachable_addresses().mark(&stream.address);
                        }
                        return ProduceStreamEnd::Broken(error);
                    }
                    None if finished => return ProduceStreamEnd::Finished,
                    None => return ProduceStreamEnd::Broken(CallError::stream_ended(&stream.address)),
                },
                () = departure.searched() => {}
                next = self.next(), if !queue_ended && !ledger.must_pause() => match next {
                    // This stream ends as if the queue had, and the next one takes the batch.
                    Some(in_flight) if departure.has_left || stream.is_outdated() => {
                        self.again.push_front(in_flight);
                        queue_ended = true;
                    }
                    Some(in_flight) => self.send(in_flight, stream, ledger),
                    None => queue_ended = true,
                },
                () = &mut alarm => {
                    if finished {
                        return ProduceStreamEnd::Broken(CallError::stream_ended(&stream.address));
                    }
                    let now = Instant::now();
                    let is_late = stream.next_deadline().is_some_and(|deadline| deadline <= now);
                    let left = stream.sent_count();
                    let is_stuck = is_late && left == std::mem::replace(&mut left_before, left);
                    if left == 0 && now < connected_by {
                        alarm.as_mut().reset(connected_by);
                        continue;
                    }
                    if is_stuck || ledger.has_overdue_after(left, now) {
                        if left == 0 {
                            self.client.fail_over_from(&stream.address);
                        }
                        // The broker has stopped reading. Only a new stream frees the unsent batches.
                        let (address, timeout) =
                            (stream.address.clone(), self.settings.delivery_timeout);
                        return ProduceStreamEnd::Broken(CallError::TimedOut { address, timeout });
                    }
                    ledger.expire(now);
                    let next = [ledger.next_deadline(), stream.next_deadline()];
                    let next = next.into_iter().flatten().filter(|next| *next > now).min();
                    alarm.as_mut().reset(next.unwrap_or_else(|| self.timeout_deadline()));
                }
            }
            if queue_ended && ledger.must_pause() {
                // Refused batches are retried even after the queue has ended.
                queue_ended = false;
            }
        }
    }

    /// Handles a result. Without acknowledgements, a broker reports only batches that it refused immediately.
    fn settle(
        &mut self,
        result: v1::ProduceResult,
        ledger: &mut InFlightLedger,
    ) -> Result<(), Problem> {
        match result.error {
            Some(error) if self.settings.acks == Acks::None => {
                let refused = || Refusal::from(error).into();
                self.unacknowledged.get_or_insert_with(refused);
                Ok(())
            }
            _ => ledger.settle(result),
        }
    }

    /// Returns the next unexpired batch; `None` once the queue has ended. Cancel safe.
    async fn next(&mut self) -> Option<InFlight> {
        loop {
            let in_flight = match self.again.pop_front() {
                Some(in_flight) => in_flight,
                None => self.queue.recv().await?,
            };
            // Every batch gets at least one attempt.
            if in_flight.last_error.is_none() || in_flight.deadline > Instant::now() {
                return Some(in_flight);
            }
            in_flight.give_up();
        }
    }

    fn send(&self, in_flight: InFlight, stream: &ProduceStream, ledger: &mut InFlightLedger) {
        if let Some(waiting) = stream.send(in_flight, self.settings.acks) {
            ledger.push(waiting);
        }
    }

    /// Puts batches at the front of the retry queue, keeping their order.
    fn send_again_first(&mut self, batches: Vec<InFlight>) {
        for in_flight in batches.into_iter().rev() {
            self.again.push_front(in_flight);
        }
    }

    /// Sleeps with exponential backoff. A response from a broker with a leader resets it.
    async fn back_off(&mut self) {
        sleep(self.backoff).await;
        self.backoff = (self.backoff * 2).min(BACKOFF_MAX);
    }

    fn timeout_deadline(&self) -> Instant {
        Instant::now() + capped(self.settings.delivery_timeout)
    }
}

#[cfg(test)]
mod tests;
