//! Tests of request bodies that share a small memory budget.

use super::*;

const LARGE: usize = 64 << 10;

/// A body that yields these frames, then ends or stays pending.
struct Frames {
    frames: VecDeque<Vec<u8>>,
    ends: bool,
}

impl HttpBody for Frames {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        match self.frames.pop_front() {
            Some(bytes) => Poll::Ready(Some(Ok(Frame::data(bytes.into())))),
            None if self.ends => Poll::Ready(None),
            None => Poll::Pending,
        }
    }
}

fn body(frames: impl IntoIterator<Item = Vec<u8>>, ends: bool) -> Body {
    let frames = frames.into_iter().collect();
    Body::new(Frames { frames, ends })
}

fn message(length: usize) -> Vec<u8> {
    let mut bytes = vec![0];
    bytes.extend(u32::try_from(length).unwrap().to_be_bytes());
    bytes.resize(5 + length, 7);
    bytes
}

/// Memory for two large messages, and the reserve for a third.
fn room() -> RequestMemoryPool {
    RequestMemoryPool::new(LARGE, 3 * LARGE)
}

fn is_all_free(room: &RequestMemoryPool) -> bool {
    room.arrive().try_grow(2 * LARGE)
}

fn stream(
    room: &RequestMemoryPool,
    frames: impl IntoIterator<Item = Vec<u8>>,
) -> BudgetedRequestBody {
    BudgetedRequestBody::new(body(frames, false), room.clone(), 10 * LARGE, None)
}

/// Number of bytes that the body yields without waiting.
fn ready(arriving: &mut BudgetedRequestBody) -> usize {
    let mut context = Context::from_waker(std::task::Waker::noop());
    let mut bytes = 0;
    while let Poll::Ready(Some(frame)) = Pin::new(&mut *arriving).poll_frame(&mut context) {
        bytes += frame.unwrap().into_data().unwrap().len();
    }
    bytes
}

#[tokio::test]
async fn all_bytes_are_forwarded_in_order_however_they_are_split() {
    let bytes: Vec<u8> = [10, LARGE, 3, LARGE, LARGE]
        .into_iter()
        .flat_map(message)
        .collect();
    for piece in [1000, 16_384, bytes.len()] {
        let frames = bytes.chunks(piece).map(<[u8]>::to_vec);
        let mut arriving = BudgetedRequestBody::new(body(frames, true), room(), LARGE, None);
        let mut received = Vec::new();
        while let Some(frame) =
            std::future::poll_fn(|context| Pin::new(&mut arriving).poll_frame(context)).await
        {
            received.extend_from_slice(&frame.unwrap().into_data().unwrap());
        }
        assert!(received == bytes, "cut into pieces of {piece}");
    }
}

#[tokio::test]
async fn small_messages_are_forwarded_together_and_large_ones_alone() {
    let small = SMALL_BYTES;
    let frame = [0, small, LARGE, LARGE, 3].map(message).concat();
    let mut arriving = BudgetedRequestBody::new(body([frame], true), room(), LARGE, None);
    let mut parts = Vec::new();
    while let Some(part) =
        std::future::poll_fn(|context| Pin::new(&mut arriving).poll_frame(context)).await
    {
        parts.push(part.unwrap().into_data().unwrap().len());
    }
    assert_eq!(parts, [5 + 5 + small + 5, LARGE, 5, LARGE, 5 + 3]);
}

#[tokio::test]
async fn announcing_a_message_takes_no_memory() {
    let room = room();
    let mut announcers: Vec<_> = (0..100)
        .map(|_| stream(&room, [message(LARGE)[..100].to_vec()]))
        .collect();
    assert_eq!(announcers.iter_mut().map(ready).sum::<usize>(), 0);
    assert!(is_all_free(&room));
}

#[tokio::test]
async fn a_message_waits_while_half_received_ones_hold_the_memory() {
    let room = room();
    let half = || stream(&room, [message(LARGE)[..LARGE / 2].to_vec()]);
    let mut holders = [half(), half(), half()];
    assert_eq!(holders.each_mut().map(ready), [0; 3]);
    let mut last = stream(&room, [message(10), message(LARGE)]);
    assert_eq!(ready(&mut last), 15, "only the small message is forwarded");
    drop(holders);
    assert_eq!(ready(&mut last), 5 + LARGE);
    assert!(
        is_all_free(&room),
        "a stream gives its memory back when the next message is asked for"
    );
}

#[tokio::test]
async fn a_call_keeps_its_memory_until_it_is_answered() {
    let (room, kept) = (room(), MessageReservation::default());
    let body = body([message(LARGE)], true);
    let mut arriving = BudgetedRequestBody::new(body, room.clone(), LARGE, Some(kept.clone()));
    assert_eq!(ready(&mut arriving), 5 + LARGE);
    drop(arriving);
    assert!(!is_all_free(&room));
    drop(kept);
    assert!(is_all_free(&room));
}

#[tokio::test]
async fn the_prefix_of_a_message_above_the_limit_is_forwarded_at_once() {
    let mut lie = vec![0];
    lie.extend(u32::MAX.to_be_bytes());
    assert_eq!(ready(&mut stream(&room(), [lie])), 5);
}

#[tokio::test(start_paused = true)]
async fn a_trickling_message_times_out() {
    let mut slow = stream(&room(), [message(LARGE)[..100].to_vec()]);
    let mut context = Context::from_waker(std::task::Waker::noop());
    let began = Instant::now();
    let status = loop {
        if let Poll::Ready(frame) = Pin::new(&mut slow).poll_frame(&mut context) {
            break frame.unwrap().unwrap_err();
        }
        tokio::time::sleep(Duration::from_secs(10)).await;
        slow.body = body([vec![7]], false);
    };
    assert_eq!(status.code(), tonic::Code::DeadlineExceeded);
    assert_eq!(began.elapsed(), GRACE);
}

#[test]
fn a_message_does_not_pin_the_rest_of_its_frame() {
    let room = RequestMemoryPool::new(LARGE, 100 * LARGE);
    let frame = [message(LARGE), message(9 * LARGE)].concat();
    let received = frame.as_ptr_range();
    let mut arriving = stream(&room, [frame]);
    let mut context = Context::from_waker(std::task::Waker::noop());
    let mut slices = Vec::new();
    while let Poll::Ready(Some(frame)) = Pin::new(&mut arriving).poll_frame(&mut context) {
        let data = frame.unwrap().into_data().unwrap();
        if data.len() >= LARGE {
            slices.push(received.contains(&data.as_ptr()));
        }
    }
    assert_eq!(slices, [false, true]);
}
