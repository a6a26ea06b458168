//! One session's produce stream to one leader. A batch is sent at most once. If the stream breaks, sent batches have an
//! unknown outcome; unsent ones were certainly not written.

use std::collections::VecDeque;
use std::mem;
use std::sync::{Arc, Mutex, PoisonError};

use broker::ByteShare;
use futures_util::StreamExt;
use rpc::v1;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{Status, Streaming};

use super::{ForwardTarget, Forwarder};
use crate::access::ends_call;

/// Receives the leader's result for a batch. Dropped without a call if the outcome is unknown.
pub(crate) type ForwardCallback = Box<dyn FnOnce(v1::ProduceResult) + Send>;

/// The queue is unbounded, but each pending batch holds a share of the session's window.
pub(crate) struct LeaderStream {
    queue: mpsc::UnboundedSender<Unsent>,
    task: JoinHandle<()>,
}

/// A queued batch. Dropping it unsent reports the leader as unreachable.
struct Unsent {
    request: Option<v1::ProduceStreamRequest>,
    answer: Option<ForwardCallback>,
    /// The window share of a batch that has no callback to hold it.
    _share: Option<[ByteShare; 3]>,
    target: ForwardTarget,
}

/// A sent batch's number on the stream, and its callback.
type ForwardedBatch = (i64, ForwardCallback);

impl LeaderStream {
    pub(crate) fn open(forward: &Forwarder, target: &ForwardTarget) -> Result<Self, v1::Error> {
        let mut api = forward.producer(target)?;
        let (queue, unsent) = mpsc::unbounded_channel();
        let sent = Arc::new(Mutex::new(VecDeque::new()));
        let request = forward.request(outbound(unsent, Arc::clone(&sent)), None);
        let target = target.clone();
        let task = tokio::spawn(async move {
            let ended = match api.produce_stream(request).await {
                Ok(responses) => settle_all(&sent, responses.into_inner()).await,
                Err(status) => Err(status),
            };
            let unanswered = mem::take(&mut *sent.lock().unwrap_or_else(PoisonError::into_inner));
            // A leader that ends the stream with `NOT_PROVEN` has answered every batch that it took. After any other
            // end, batches without a result have an unknown outcome.
            if let Err(status) = ended
                && ends_call(&v1::Error::from_status(&status))
            {
                for (_, answer) in unanswered {
                    answer(v1::ProduceResult {
                        error: Some(target.failure(&status)),
                        ..v1::ProduceResult::default()
                    });
                }
            }
        });
        Ok(Self { queue, task })
    }

    /// Ends the stream. The result resolves once the leader has too, or the stream is broken.
    pub(crate) fn finish(self) -> JoinHandle<()> {
        self.task
    }

    /// Whether the stream has ended.
    pub(crate) fn is_broken(&self) -> bool {
        self.queue.is_closed()
    }

    /// Queues a batch. One that needs no acknowledgement has no `answer`; sending it releases its window `share`.
    pub(crate) fn send(
        &self,
        target: &ForwardTarget,
        request: v1::ProduceStreamRequest,
        answer: Option<ForwardCallback>,
        share: Option<[ByteShare; 3]>,
    ) {
        // On a broken stream the batch is dropped, which reports the error.
        let _ = self.queue.send(Unsent {
            request: Some(request),
            answer,
            _share: share,
            target: target.clone(),
        });
    }
}

/// The request stream. Numbers batches as the leader does.
fn outbound(
    unsent: mpsc::UnboundedReceiver<Unsent>,
    sent: Arc<Mutex<VecDeque<ForwardedBatch>>>,
) -> impl futures_util::Stream<Item = v1::ProduceStreamRequest> + Send + 'static {
    let mut number = 0;
    UnboundedReceiverStream::new(unsent).filter_map(move |mut batch| {
        if let Some(answer) = batch.answer.take() {
            let mut sent = sent.lock().unwrap_or_else(PoisonError::into_inner);
            sent.push_back((number, answer));
        }
        number += 1;
        std::future::ready(batch.request.take())
    })
}

async fn settle_all(
    sent: &Mutex<VecDeque<ForwardedBatch>>,
    mut responses: Streaming<v1::ProduceStreamResponse>,
) -> Result<(), Status> {
    while let Some(response) = responses.message().await? {
        for result in response.results {
            settle(sent, result);
        }
    }
    Ok(())
}

/// Passes a result to its batch's callback. Drops the callbacks of earlier batches.
fn settle(sent: &Mutex<VecDeque<ForwardedBatch>>, result: v1::ProduceResult) {
    let mut sent = sent.lock().unwrap_or_else(PoisonError::into_inner);
    while let Some((number, _)) = sent.front()
        && *number <= result.batch
    {
        let Some((number, answer)) = sent.pop_front() else {
            return;
        };
        if number == result.batch {
            return answer(result);
        }
    }
}

impl Drop for Unsent {
    fn drop(&mut self) {
        if let Some(answer) = self.answer.take() {
            let error = self.target.unreachable("the connection is broken");
            answer(v1::ProduceResult {
                error: Some(error),
                ..v1::ProduceResult::default()
            });
        }
    }
}
