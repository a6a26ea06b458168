//! A request body that yields messages only as memory for them is reserved.
//!
//! The decoder allocates by the length prefix, so a large message is buffered here, reserving memory in steps as bytes
//! arrive, and forwarded whole. A stream releases the memory when the decoder polls again; by then the broker's own
//! budget counts the message. A unary call holds it until the response.

use std::collections::VecDeque;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use broker::{MessageReservation, RequestMemory, RequestMemoryPool};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body::{Body as HttpBody, Frame};
use peer_rpc::framing::MessageBounds;
use rpc::{Reason, v1};
use tokio::time::{Instant, Sleep, sleep_until};
use tonic::Status;
use tonic::body::Body;

/// Messages up to this length are not counted: the call limit bounds their number.
const SMALL_BYTES: usize = 16 << 10;

/// A message reserves at most this multiple of the bytes received.
const GROWTH: usize = 4;

/// Minimum receive rate of a message, averaged, with `GRACE` added to the deadline.
const BYTES_PER_SECOND_MIN: usize = 64 << 10;
const GRACE: Duration = Duration::from_secs(30);

/// While other calls wait for memory, the minimum rate applies to each such interval.
const RATE_CHECK_INTERVAL: Duration = Duration::from_secs(5);

pub(super) struct BudgetedRequestBody {
    body: Body,
    memory: RequestMemoryPool,
    message_bytes_max: usize,
    bounds: MessageBounds,
    /// Received bytes, not yet parsed.
    rest: Bytes,
    /// Length of the frame that `rest` is the tail of.
    received_bytes: usize,
    large: Option<LargeMessage>,
    /// Chunks to yield before parsing continues.
    ready: VecDeque<Bytes>,
    /// The reservation of a stream's last large message. A handler that pauses the stream releases it early.
    pub(super) last_reservation: MessageReservation,
    until_answered: Option<MessageReservation>,
}

/// A partly received large message.
struct LargeMessage {
    /// The preceding bytes and the length prefix, also held back.
    head: Bytes,
    length: usize,
    gathered: Vec<u8>,
    /// `None` while `growing` owns it.
    arrival: Option<RequestMemory>,
    growing: Option<BoxFuture<'static, RequestMemory>>,
    /// When the message began or last waited for memory, and the bytes received by then.
    since: (Instant, usize),
    /// Start of the current rate-check interval, and the bytes received by then.
    last_check: (Instant, usize),
    deadline: Option<Pin<Box<Sleep>>>,
}

impl BudgetedRequestBody {
    pub(super) fn new(
        body: Body,
        memory: RequestMemoryPool,
        message_bytes_max: usize,
        until_answered: Option<MessageReservation>,
    ) -> Self {
        Self {
            body,
            memory,
            message_bytes_max,
            bounds: MessageBounds::default(),
            rest: Bytes::new(),
            received_bytes: 0,
            large: None,
            ready: VecDeque::new(),
            last_reservation: MessageReservation::default(),
            until_answered,
        }
    }

    /// Takes small messages off `rest`, through the prefix of the first large one. An oversized message passes like a
    /// small one: the decoder rejects it by its prefix.
    fn take_small(&mut self) {
        let (mut bytes, mut large) = (0, None);
        while let Some(rest) = self
            .rest
            .get(bytes..)
            .filter(|rest| !rest.is_empty() && large.is_none())
        {
            let (stepped, prefix) = self.bounds.step(rest);
            bytes += stepped;
            let length = prefix.map(|prefix| prefix.message_bytes as usize);
            large =
                length.filter(|length| (SMALL_BYTES + 1..=self.message_bytes_max).contains(length));
        }
        let head = self.take(bytes);
        let Some(length) = large else {
            return self.ready.push_back(head);
        };
        self.large = Some(LargeMessage {
            head,
            length,
            gathered: Vec::new(),
            arrival: Some(self.memory.arrive()),
            growing: None,
            since: (Instant::now(), 0),
            last_check: (Instant::now(), 0),
            deadline: None,
        });
    }

    fn take(&mut self, bytes: usize) -> Bytes {
        let part = self.rest.split_to(bytes);
        // Copy a small slice, which would otherwise pin the whole frame in memory.
        match part.len() < self.received_bytes / 2 {
            true => Bytes::copy_from_slice(&part),
            false => part,
        }
    }

    /// Moves the large message's bytes from `rest` to its buffer, once memory is reserved.
    fn poll_gather(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let Some(large) = &mut self.large else {
            self.take_small();
            return Poll::Ready(());
        };
        let bytes = self.rest.len().min(large.length - large.gathered.len());
        let needed = large.gathered.len() + bytes;
        if needed > large.gathered.capacity() {
            let step = large.length.min(GROWTH * needed);
            ready!(large.poll_grow(context, step));
            if bytes < large.length {
                large.gathered.reserve_exact(step - large.gathered.len());
            }
        }
        self.bounds.step(self.rest.get(..bytes).unwrap_or_default());
        let is_in_one_part = bytes == large.length;
        if !is_in_one_part {
            large.gathered.extend_from_slice(&self.rest.split_to(bytes));
        }
        if let Some(large) = self.large.take_if(|large| needed == large.length) {
            let message = if is_in_one_part {
                self.take(bytes)
            } else {
                large.gathered.into()
            };
            self.ready.extend([large.head, message]);
            let kept = self.until_answered.as_ref();
            kept.unwrap_or(&self.last_reservation).set(large.arrival);
        }
        Poll::Ready(())
    }
}

impl LargeMessage {
    fn poll_grow(&mut self, context: &mut Context<'_>, bytes: usize) -> Poll<()> {
        if let Some(mut arrival) = self.arrival.take_if(|arrival| !arrival.try_grow(bytes)) {
            self.growing = Some(Box::pin(async move {
                arrival.grow(bytes).await;
                arrival
            }));
        }
        if let Some(growing) = &mut self.growing {
            self.arrival = Some(ready!(growing.as_mut().poll(context)));
            self.growing = None;
            self.since = (Instant::now(), self.gathered.len());
            self.last_check = self.since;
        }
        Poll::Ready(())
    }

    /// Ready once the message arrives too slowly.
    fn poll_deadline(
        &mut self,
        memory: &RequestMemoryPool,
        context: &mut Context<'_>,
    ) -> Poll<Status> {
        let ((since, had), come) = (self.since, self.gathered.len());
        let earned = (come - had) / BYTES_PER_SECOND_MIN;
        let end = since + GRACE + Duration::from_secs(earned as u64);
        let reason = loop {
            let at = end.min(self.last_check.0 + RATE_CHECK_INTERVAL);
            let deadline = self
                .deadline
                .get_or_insert_with(|| Box::pin(sleep_until(at)));
            if deadline.deadline() != at {
                deadline.as_mut().reset(at);
            }
            ready!(deadline.as_mut().poll(context));
            let due = BYTES_PER_SECOND_MIN * RATE_CHECK_INTERVAL.as_secs() as usize;
            if at == end {
                break Reason::DeadlineExceeded;
            } else if come - self.last_check.1 < due && memory.is_short() {
                break Reason::Overloaded;
            }
            self.last_check = (Instant::now(), come);
        };
        let message = format!(
            "received only {come} of a message's {} bytes in {:.0?}; send at least 64 KiB/s, or smaller messages",
            self.length,
            since.elapsed()
        );
        Poll::Ready(v1::Error::new(reason, message).into())
    }
}

impl HttpBody for BudgetedRequestBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = &mut *self;
        loop {
            if let Some(part) = this.ready.pop_front() {
                return Poll::Ready(Some(Ok(Frame::data(part))));
            }
            this.last_reservation.set(None);
            if !this.rest.is_empty() {
                ready!(this.poll_gather(context));
                continue;
            }
            match Pin::new(&mut this.body).poll_frame(context) {
                Poll::Ready(Some(Ok(frame))) => match frame.into_data() {
                    Ok(data) => (this.received_bytes, this.rest) = (data.len(), data),
                    Err(trailers) => return Poll::Ready(Some(Ok(trailers))),
                },
                // The prefix shows the decoder that the stream ends inside a message.
                Poll::Ready(None) => {
                    return Poll::Ready(this.large.take().map(|large| Ok(Frame::data(large.head))));
                }
                Poll::Ready(failed) => return Poll::Ready(failed),
                Poll::Pending => {
                    let Some(large) = &mut this.large else {
                        return Poll::Pending;
                    };
                    let status = ready!(large.poll_deadline(&this.memory, context));
                    this.large = None;
                    return Poll::Ready(Some(Err(status)));
                }
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty()
            && self.ready.is_empty()
            && self.large.is_none()
            && self.body.is_end_stream()
    }
}

#[cfg(test)]
mod tests;
