//! The body of `/metrics/partitions`. The series of queues are written while they are sent: those of 500,000 have 350 MB.

use std::convert::Infallible;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};

use super::queues::QueueSeries;

/// Its size is known, so the port counts it among the unread responses.
pub(crate) struct PartitionsPage {
    partitions: Option<String>,
    queues: QueueSeries,
    bytes_left: usize,
}

impl PartitionsPage {
    pub(super) fn new(partitions: String, queues: QueueSeries) -> Self {
        Self {
            bytes_left: partitions.len() + queues.bytes(),
            partitions: Some(partitions),
            queues,
        }
    }
}

impl Body for PartitionsPage {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let page = self.get_mut();
        let part = page.partitions.take().or_else(|| page.queues.next());
        page.bytes_left -= part.as_ref().map_or(0, String::len);
        Poll::Ready(part.map(|text| Ok(Frame::data(text.into()))))
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.bytes_left as u64)
    }
}
