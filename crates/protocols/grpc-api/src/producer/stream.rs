//! ProduceStream: a task submits batches while the response stream yields results.

use std::pin::{Pin, pin};

use futures_util::stream::Peekable;
use futures_util::{FutureExt, Stream, StreamExt, stream};
use model::access::QuotaKey;
use rpc::v1;
use tokio::time::sleep;
use tonic::Status;

use super::answer::blank_result;
use super::session::{ProduceResultReceiver, Submitter};
use crate::access::GrpcCaller;
use crate::broken_message::explained;
use crate::decoded_memory::DecodedMemory;
use crate::meters::OpenStream;
use crate::stop::{DISCONNECT_GRACE, StopSignal, shutting_down};

const QUOTA: Option<QuotaKey> = Some(QuotaKey::ProduceBytes);

/// Submits batches until the client ends the stream or may do nothing any more, the result receiver is dropped, or the
/// API stops. Reads nothing while the client is over its quota.
pub(super) async fn read(
    requests: impl Stream<Item = Result<v1::ProduceStreamRequest, Status>> + Unpin,
    submitter: Submitter,
    caller: GrpcCaller,
    memory: DecodedMemory,
    stop: StopSignal,
) {
    broker::deferring_wakes(pin!(read_each(requests, submitter, caller, memory, stop))).await;
}

async fn read_each(
    requests: impl Stream<Item = Result<v1::ProduceStreamRequest, Status>> + Unpin,
    mut submitter: Submitter,
    caller: GrpcCaller,
    memory: DecodedMemory,
    mut stop: StopSignal,
) {
    let mut requests = requests.peekable();
    for position in 0.. {
        if !caller.debt(QUOTA).is_zero() {
            let gone = submitter.abandoned();
            let waited = tokio::select! {
                waited = caller.throttle(QUOTA) => waited,
                () = gone => return,
            };
            if let Err(error) = waited {
                return submitter.end(error.into()).await;
            }
        }
        let request = tokio::select! {
            biased;
            request = requests.next() => request.transpose(),
            () = stop.stopped() => Err(shutting_down().into()),
        };
        let request = match request {
            Ok(Some(request)) => request,
            Ok(None) => return submitter.finish().await,
            Err(status) => return submitter.end(explained(status)).await,
        };
        // The stream ends, so that no later batch overtakes the refused one.
        let _held = match memory.hold_batches(request.batch.as_slice()) {
            Ok(held) => held,
            Err(error) => return submitter.end(error.into()).await,
        };
        let gone = submitter.abandoned();
        let submitted = {
            let submitting = pin!(async {
                let submitted = submit(&mut submitter, &caller, position, request).await;
                if submitter.holds_batches()
                    && !(caller.debt(QUOTA).is_zero() && has_next(&mut requests))
                {
                    submitter.flush().await;
                }
                submitted
            });
            tokio::select! {
                biased;
                submitted = caller.metered(submitting) => submitted,
                () = async { gone.await; sleep(DISCONNECT_GRACE).await } => return,
            }
        };
        if let Err(error) = submitted {
            return submitter.end(error.into()).await;
        }
    }
}

/// Whether another request has arrived already.
fn has_next(requests: &mut Peekable<impl Stream + Unpin>) -> bool {
    Pin::new(requests).peek().now_or_never().flatten().is_some()
}

async fn submit(
    submitter: &mut Submitter,
    caller: &GrpcCaller,
    position: usize,
    request: v1::ProduceStreamRequest,
) -> Result<(), v1::Error> {
    let batch = request.batch.unwrap_or_default();
    match v1::Acks::read("acks", request.acks) {
        Ok(acks) => submitter.submit(position, batch, acks.into()).await,
        Err(error) => {
            caller.identity.nothing_to_check();
            let asked = blank_result(position, &batch);
            submitter.refuse(asked, error.into()).await;
            Ok(())
        }
    }
}

/// The results, several in one message where they are ready together.
pub(super) fn responses(
    answers: ProduceResultReceiver,
    open: OpenStream,
) -> impl Stream<Item = Result<v1::ProduceStreamResponse, Status>> + Send {
    stream::unfold((answers, open), |(mut answers, open)| async {
        let answered = answers.next().await?;
        let response = answered.map(|results| v1::ProduceStreamResponse { results });
        Some((response, (answers, open)))
    })
}
