//! The body of a request, handed on only as far as there is memory for its messages.
//!
//! A large message is gathered here, in memory that is taken in steps as its bytes come, and goes on to the decoder whole: the
//! decoder allocates by the prefix. A stream gives the memory back when the decoder asks for what follows (by then the message
//! counts in the broker's own budget); a call that has one message keeps it until it is answered.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use broker::{Arrival, ArrivalMemory};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body::{Body as HttpBody, Frame};
use parking_lot::Mutex;
use rpc::framing::MessageBounds;
use rpc::{Reason, v1};
use tokio::time::{Instant, Sleep, sleep_until};
use tonic::Status;
use tonic::body::Body;

/// Messages up to this length are not counted: their number is bounded by that of the calls.
const SMALL_BYTES: usize = 16 << 10;

/// A message takes memory for up to so many times what has come of it.
const GROWTH: usize = 4;

/// A message must come at this rate, and has so much more time.
const BYTES_PER_SECOND_MIN: usize = 64 << 10;
const GRACE: Duration = Duration::from_secs(30);

/// While others wait for memory it must keep that rate in each such interval.
const LOOK_INTERVAL: Duration = Duration::from_secs(5);

/// The memory of a call's message, where that is kept until the call is answered.
pub(super) type Kept = Arc<Mutex<Option<Arrival>>>;

/// A request's body.
pub(super) struct Arriving {
    body: Body,
    memory: ArrivalMemory,
    message_bytes_max: usize,
    bounds: MessageBounds,
    /// Received, and not looked at.
    rest: Bytes,
    /// The length of the data that `rest` is the end of.
    received_bytes: usize,
    large: Option<LargeMessage>,
    /// Parts that go on before anything else is looked at.
    ready: VecDeque<Bytes>,
    /// The memory of the last large message.
    handed_on: Option<Arrival>,
    until_answered: Option<Kept>,
}

/// A large message that has begun.
struct LargeMessage {
    /// What came before it and its prefix; held back, too.
    head: Bytes,
    length: usize,
    gathered: Vec<u8>,
    /// `None` while `growing` has it.
    arrival: Option<Arrival>,
    growing: Option<BoxFuture<'static, Arrival>>,
    /// When it began, or last had to wait for memory; and how much of it had come then.
    since: (Instant, usize),
    /// The same for the interval that is looked at.
    looked: (Instant, usize),
    deadline: Option<Pin<Box<Sleep>>>,
}

impl Arriving {
    pub(super) fn new(
        body: Body,
        memory: ArrivalMemory,
        message_bytes_max: usize,
        until_answered: Option<Kept>,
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
            handed_on: None,
            until_answered,
        }
    }

    /// Takes small messages off `rest`, up to the end of the prefix of a large one. One above the limit passes as if it were
    /// small: the decoder refuses it by its prefix.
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
            looked: (Instant::now(), 0),
            deadline: None,
        });
    }

    fn take(&mut self, bytes: usize) -> Bytes {
        let part = self.rest.split_to(bytes);
        // A small part would keep all that it came with in memory for as long as it is kept itself.
        match part.len() < self.received_bytes / 2 {
            true => Bytes::copy_from_slice(&part),
            false => part,
        }
    }

    /// Adds what `rest` has of the large message, once there is memory for it.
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
            match &self.until_answered {
                Some(kept) => *kept.lock() = large.arrival,
                None => self.handed_on = large.arrival,
            }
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
            self.looked = self.since;
        }
        Poll::Ready(())
    }

    /// Ready once the message comes too slowly.
    fn poll_deadline(&mut self, memory: &ArrivalMemory, context: &mut Context<'_>) -> Poll<Status> {
        let ((since, had), come) = (self.since, self.gathered.len());
        let earned = (come - had) / BYTES_PER_SECOND_MIN;
        let end = since + GRACE + Duration::from_secs(earned as u64);
        let reason = loop {
            let at = end.min(self.looked.0 + LOOK_INTERVAL);
            let deadline = self
                .deadline
                .get_or_insert_with(|| Box::pin(sleep_until(at)));
            if deadline.deadline() != at {
                deadline.as_mut().reset(at);
            }
            ready!(deadline.as_mut().poll(context));
            let due = BYTES_PER_SECOND_MIN * LOOK_INTERVAL.as_secs() as usize;
            if at == end {
                break Reason::DeadlineExceeded;
            } else if come - self.looked.1 < due && memory.is_short() {
                break Reason::Overloaded;
            }
            self.looked = (Instant::now(), come);
        };
        let message = format!(
            "only {come} of a message's {} bytes have come in {:.0?}; send at least 64 KiB/s, or smaller messages",
            self.length,
            since.elapsed()
        );
        Poll::Ready(v1::Error::new(reason, message).into())
    }
}

impl HttpBody for Arriving {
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
            this.handed_on = None;
            if !this.rest.is_empty() {
                ready!(this.poll_gather(context));
                continue;
            }
            match Pin::new(&mut this.body).poll_frame(context) {
                Poll::Ready(Some(Ok(frame))) => match frame.into_data() {
                    Ok(data) => (this.received_bytes, this.rest) = (data.len(), data),
                    Err(trailers) => return Poll::Ready(Some(Ok(trailers))),
                },
                // By the prefix the decoder sees that the stream ends inside a message.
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
