//! Bounds the memory of responses that their clients are slow to read.

use std::collections::VecDeque;
use std::convert::Infallible;

use axum::body::{Body, Bytes};
use axum::http::header::CONTENT_LENGTH;
use axum::response::{IntoResponse, Response};
use futures_util::stream::poll_fn;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

/// Every connection may hold a response of this size.
const PIECE_BYTES: usize = 64 << 10;
/// All larger ones together.
const BYTES_MAX: usize = 64 << 20;

/// The tasks that hand them to their connections piece by piece, oldest first, each with the size of its response.
#[derive(Default)]
pub(super) struct LargeResponses(Mutex<VecDeque<(JoinHandle<()>, usize)>>);

impl LargeResponses {
    /// Cuts the oldest ones short to make room. Refusing the new one would let a few idle clients stop all others.
    pub(super) fn of(&self, mut text: String) -> Response {
        let length = text.len();
        if length <= PIECE_BYTES {
            return text.into_response();
        }
        text.shrink_to_fit();
        let mut sending = self.0.lock();
        sending.retain(|(task, _)| !task.is_finished());
        while length + sending.iter().map(|(_, bytes)| bytes).sum::<usize>() > BYTES_MAX
            && let Some((oldest, _)) = sending.pop_front()
        {
            oldest.abort();
        }
        let (sender, mut pieces) = mpsc::channel(1);
        let task = tokio::spawn(async move {
            for piece in text.as_bytes().chunks(PIECE_BYTES) {
                let piece = Ok::<_, Infallible>(Bytes::copy_from_slice(piece));
                if sender.send(piece).await.is_err() {
                    return;
                }
            }
        });
        sending.push_back((task, length));
        let body = Body::from_stream(poll_fn(move |context| pieces.poll_recv(context)));
        ([(CONTENT_LENGTH, length)], body).into_response()
    }
}
