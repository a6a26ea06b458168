//! Keeps a Receive stream open at some broker.

use std::time::Duration;

use rpc::v1::receive_request::Request;
use rpc::{Reason, v1};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;

use super::QueueConsumerSettings;
use super::calls::is_transient;
use crate::call_error::CallError;
use crate::queue::{LeasedMessage, WorkQueue};
use crate::wire;

const BACKOFF_MIN: Duration = Duration::from_millis(20);
const BACKOFF_MAX: Duration = Duration::from_secs(1);

/// How long a stopping consumer waits for the messages that are on their way.
const STOP_WAIT_MAX: Duration = Duration::from_secs(5);

/// What the streams yield. The channel closes after the last stream.
pub(super) enum ReceiveEvent {
    Messages(Vec<LeasedMessage>),
    /// A stream broke, and another will follow.
    Interrupted,
    /// No stream will follow.
    Failed(CallError),
}

/// Ends the streams in order when it is dropped.
pub(super) struct ReceiveStopper {
    _stop: watch::Sender<()>,
}

pub(super) fn start(
    queue: WorkQueue,
    settings: QueueConsumerSettings,
) -> (ReceiveStopper, mpsc::Receiver<ReceiveEvent>) {
    let (_stop, stop) = watch::channel(());
    let (events, received) = mpsc::channel(16);
    let task = ReceiveTask {
        queue,
        settings,
        events,
        stop,
    };
    tokio::spawn(task.run());
    (ReceiveStopper { _stop }, received)
}

struct ReceiveTask {
    queue: WorkQueue,
    settings: QueueConsumerSettings,
    events: mpsc::Sender<ReceiveEvent>,
    /// Never changes, but closes.
    stop: watch::Receiver<()>,
}

impl ReceiveTask {
    async fn run(self) {
        let overdue = async {
            self.stopped().await;
            sleep(STOP_WAIT_MAX).await;
        };
        tokio::select! {
            ended = self.reconnect() => if let Err(error) = ended {
                let _ = self.events.send(ReceiveEvent::Failed(error)).await;
            },
            () = overdue => {}
        }
    }

    async fn stopped(&self) {
        let _ = self.stop.clone().changed().await;
    }

    async fn reconnect(&self) -> Result<(), CallError> {
        let client = &self.queue.client;
        let (mut failing_since, mut backoff) = (Instant::now(), BACKOFF_MIN);
        loop {
            let (address, token) = (client.address(), client.token_in_use());
            let mut was_served = false;
            let Err(error) = self.receive(&address, &mut was_served).await else {
                return Ok(());
            };
            if was_served {
                failing_since = Instant::now();
            }
            // The broker has counted a failure for a message that is too large, and other messages may follow it.
            let may_pass = is_transient(&error)
                || matches!(&error, CallError::Refused(refusal)
                    if refusal.is(Reason::MessageTooLarge) || token.is_renewed_after(refusal.code));
            if !may_pass || failing_since.elapsed() > self.settings.retry_for {
                return Err(error);
            }
            tracing::warn!(queue = self.queue.name, %error, "receiving failed, reconnecting");
            let _ = self.events.send(ReceiveEvent::Interrupted).await;
            if error.should_fail_over() {
                client.fail_over_from(&address);
            }
            backoff = match was_served && error.should_fail_over() {
                true => BACKOFF_MIN,
                false => (backoff * 2).min(BACKOFF_MAX),
            };
            tokio::select! {
                () = sleep(backoff) => {}
                () = self.stopped() => return Ok(()),
            }
        }
    }

    /// Runs one stream. `Ok` means that it was stopped.
    async fn receive(&self, address: &str, was_served: &mut bool) -> Result<(), CallError> {
        let (client, settings) = (&self.queue.client, &self.settings);
        let failed = |status: tonic::Status| client.call_error_at(&status, address);
        // Renewals need the other brokers once this one is gone.
        client.learn_others().await;
        let start = v1::ReceiveStart {
            vhost: self.queue.vhost.clone(),
            queue: self.queue.name.clone(),
            max_held: wire::small_field(settings.concurrency.saturating_add(settings.prefetch)),
            lease_ms: settings.lease.map(wire::millis_field),
        };
        let (requests, sent) = mpsc::channel(2);
        let request = |request| {
            let request = Some(request);
            // The channel has room for both requests, and a broken stream shows in the responses.
            let _ = requests.try_send(v1::ReceiveRequest { request });
        };
        request(Request::Start(start));
        let mut api = client.queue_api_at(address);
        let opened = timeout(
            client.request_timeout(),
            api.receive(ReceiverStream::new(sent)),
        );
        let opened = opened.await.map_err(|_| CallError::TimedOut {
            address: address.to_owned(),
            timeout: client.request_timeout(),
        })?;
        let mut responses = opened.map_err(failed)?.into_inner();
        let mut is_stopping = false;
        loop {
            let response = tokio::select! {
                response = responses.message() => response,
                () = self.stopped(), if !is_stopping => {
                    is_stopping = true;
                    request(Request::Stop(v1::ReceiveStop {}));
                    continue;
                }
            };
            let messages = match response {
                Ok(Some(response)) => response.messages,
                _ if is_stopping => return Ok(()),
                Ok(None) => {
                    return Err(CallError::Disconnected {
                        address: address.to_owned(),
                        cause: "the stream ended".to_owned(),
                    });
                }
                Err(status) => return Err(failed(status)),
            };
            *was_served = true;
            let messages =
                client.checked(messages.into_iter().map(LeasedMessage::read).collect())?;
            let _ = self.events.send(ReceiveEvent::Messages(messages)).await;
        }
    }
}
