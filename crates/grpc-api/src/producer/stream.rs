//! ProduceStream: a task submits batches while the response stream yields results.

use futures_util::{Stream, StreamExt, stream};
use rpc::v1;
use tokio::time::sleep;
use tonic::Status;

use super::answer::blank_result;
use super::session::{ProduceResultReceiver, Submitter};
use crate::broken_message::explained;
use crate::meters::OpenStream;
use crate::stop::{DISCONNECT_GRACE, StopSignal, shutting_down};

/// Submits batches until the client ends the stream, the result receiver is dropped, or the API stops.
pub(super) async fn read(
    mut requests: impl Stream<Item = Result<v1::ProduceStreamRequest, Status>> + Unpin,
    mut submitter: Submitter,
    mut stop: StopSignal,
) {
    for position in 0.. {
        let request = tokio::select! {
            biased;
            request = requests.next() => request.transpose(),
            () = stop.stopped() => Err(shutting_down().into()),
        };
        match request {
            Ok(Some(request)) => {
                let gone = submitter.abandoned();
                tokio::select! {
                    biased;
                    () = submit(&mut submitter, position, request) => {}
                    () = async { gone.await; sleep(DISCONNECT_GRACE).await } => return,
                }
            }
            Ok(None) => return,
            Err(status) => return submitter.end(explained(status)).await,
        }
    }
}

async fn submit(submitter: &mut Submitter, position: usize, request: v1::ProduceStreamRequest) {
    let batch = request.batch.unwrap_or_default();
    match v1::Acks::read("acks", request.acks) {
        Ok(acks) => submitter.submit(position, batch, acks.into()).await,
        Err(error) => {
            let asked = blank_result(position, &batch);
            submitter.refuse(asked, error.into()).await;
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
