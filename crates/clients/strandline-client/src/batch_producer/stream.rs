//! The non-idempotent producer's stream, and the reading of responses that both drivers share.

use std::collections::VecDeque;
use std::future::ready;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryFutureExt};
use model::Acks;
use rpc::v1;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{Response, Status, Streaming};

use super::delivery::Delivered;
use super::gate::SendGate;
use super::in_flight::InFlight;
use crate::brokers::ConnectionPurpose;
use crate::client::Client;
use crate::close_guard::ConnectionCloseGuard;
use crate::security::TokenInUse;

const TOKEN_CHECK_INTERVAL: Duration = Duration::from_millis(5);

type ProduceResponseStream<'a> = BoxStream<'a, Result<v1::ProduceStreamResponse, Status>>;

/// A produce stream. It accepts batches while it is still being opened.
pub(super) struct ProduceStream {
    /// The broker's address.
    pub(super) address: String,
    /// Bounded by the producer's window. `None` once all is sent.
    outbound: Option<mpsc::UnboundedSender<v1::ProduceStreamRequest>>,
    exit: Arc<StreamOutlet>,
    responses: ProduceResponseStream<'static>,
    token: TokenInUse,
    /// When the token's file was last found unchanged.
    token_checked: Instant,
    _severing: ConnectionCloseGuard,
}

/// The point at which batches pass to the network.
#[derive(Default)]
struct StreamOutlet {
    gate: SendGate,
    /// Batches without acknowledgement, which complete as soon as they pass.
    unacknowledged: Mutex<VecDeque<InFlight>>,
}

impl ProduceStream {
    pub(super) fn open(client: &Client, acks: Acks) -> Self {
        let (outbound, queue) = mpsc::unbounded_channel();
        let exit = Arc::new(StreamOutlet::default());
        let leaving = Arc::clone(&exit);
        let messages =
            UnboundedReceiverStream::new(queue).take_while(move |_| ready(leaving.pass()));
        let address = client.address();
        let (mut api, severing) = client.producer_api_at(&address, ConnectionPurpose::Calls);
        let (outlet, token) = (Arc::clone(&exit), client.token_in_use());
        let call = async move {
            let opened = api.produce_stream(messages).await;
            // Batches without acknowledgement have completed already, so they stay counted as lost.
            if let (Err(status), Acks::Quorum) = (&opened, acks) {
                outlet.gate.fail_to_open(status);
            }
            opened.map(Response::into_inner)
        };
        Self {
            address,
            outbound: Some(outbound),
            exit,
            responses: checked_responses(call, token.clone()),
            token,
            token_checked: Instant::now(),
            _severing: severing,
        }
    }

    /// Whether the stream's token has been replaced in its file. The stream should then end before the token does,
    /// since batches in flight at that moment cannot be retried.
    pub(super) fn is_outdated(&mut self) -> bool {
        if self.token_checked.elapsed() < TOKEN_CHECK_INTERVAL {
            return false;
        }
        let is_renewed = self.token.is_renewed();
        if !is_renewed {
            self.token_checked = Instant::now();
        }
        is_renewed
    }

    /// Sends a batch, and returns it if it awaits an acknowledgement.
    pub(super) fn send(&self, in_flight: InFlight, acks: Acks) -> Option<InFlight> {
        let message = in_flight.batch.message(acks);
        let waiting = match acks {
            Acks::Quorum => Some(in_flight),
            Acks::None => {
                self.exit.unacknowledged().push_back(in_flight);
                None
            }
        };
        // If the stream just broke, the next response reports that.
        if let Some(outbound) = &self.outbound {
            let _ = outbound.send(message);
        }
        waiting
    }

    /// The next response; `None` at the end of the stream. Cancel safe.
    pub(super) async fn response(&mut self) -> Option<Result<v1::ProduceStreamResponse, Status>> {
        self.responses.next().await
    }

    /// Number of batches passed to the network.
    pub(super) fn sent_count(&self) -> u64 {
        self.exit.gate.passed()
    }

    /// The deadline of the first unsent batch without acknowledgement.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        let unacknowledged = self.exit.unacknowledged();
        unacknowledged.front().map(|in_flight| in_flight.deadline)
    }

    /// Closes the sending side.
    pub(super) fn finish(&mut self) {
        self.outbound = None;
    }

    /// Stops all sending. Returns the number of batches passed to the network, and the unsent batches without
    /// acknowledgement.
    pub(super) fn abandon(self) -> (u64, VecDeque<InFlight>) {
        let mut unacknowledged = self.exit.unacknowledged();
        (self.exit.gate.shut(), std::mem::take(&mut unacknowledged))
    }
}

/// The responses of a produce call; a failure to open it is the only item. If the broker rejects a token that has been
/// renewed since, the item is a disconnect, so that the driver opens a new stream.
pub(super) fn checked_responses<'a>(
    call: impl Future<Output = Result<Streaming<v1::ProduceStreamResponse>, Status>> + Send + 'a,
    token: TokenInUse,
) -> ProduceResponseStream<'a> {
    let check = move |response: Result<v1::ProduceStreamResponse, Status>| {
        let response = response.map_err(|status| token.explain(status))?;
        let checked = token.check(response.results.iter().map(|result| &result.error));
        checked.map(|()| response)
    };
    Box::pin(call.try_flatten_stream().map(check))
}

impl StreamOutlet {
    /// Passes the next batch; returns `false` if the gate is shut.
    fn pass(&self) -> bool {
        // Lock first, so that a batch is either sent or returned by `abandon`.
        let mut unacknowledged = self.unacknowledged();
        let passes = self.gate.pass();
        if passes && let Some(in_flight) = unacknowledged.pop_front() {
            in_flight.complete(Ok(Delivered::Sent));
        }
        passes
    }

    fn unacknowledged(&self) -> MutexGuard<'_, VecDeque<InFlight>> {
        let unacknowledged = self.unacknowledged.lock();
        unacknowledged.unwrap_or_else(PoisonError::into_inner)
    }
}
