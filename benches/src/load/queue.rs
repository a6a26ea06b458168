//! One load generator for queues, whatever the protocol: a publisher with a window of unconfirmed messages, and a worker
//! that acknowledges them. Every message carries its number, and must arrive exactly once.
//!
//! A [`Pass`] counts messages as its batches.

mod amqp;
mod grpc;
mod nats;
mod single;
mod tally;
mod window;

use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use crate::harness::{Latencies, Pass, joined};
use amqp::AmqpWorker;
use grpc::{GrpcPublisher, GrpcWorker, TakingWorker};
use nats::{NatsPublisher, NatsWorker};
use tally::stamp;

pub(crate) use amqp::{AmqpPublisher, consume, first_delivery};
pub(crate) use nats::create_work_queue;
pub(crate) use single::{get_each, large_messages, request_and_reply};
pub(crate) use tally::Tally;
pub(crate) use window::BusyWindow;

/// The size of a small message's body.
pub(crate) const SMALL_BYTES: usize = 16;
/// The limit of unconfirmed messages, and of unacknowledged ones.
pub(crate) const WINDOW: u64 = 2_000;
/// Messages per write, and per gRPC call.
const CHUNK: u64 = 250;

/// The sending side of a protocol.
pub(crate) trait Publisher {
    /// Buffers a message.
    fn put(&mut self, body: &[u8]);
    /// Sends the buffered messages.
    fn flush(&mut self) -> Result<()>;
    /// Waits for the server, and returns how many messages it has confirmed since the connection was opened.
    fn confirmed(&mut self) -> Result<u64>;
}

/// The receiving side of a protocol.
trait Worker {
    /// Waits for the server, then counts and acknowledges what has arrived.
    fn work(&mut self, tally: &mut Tally) -> Result<()>;
    /// Waits until the acknowledgements have taken effect.
    fn finish(&mut self) -> Result<()>;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QueueProtocol {
    Amqp,
    /// `Send`, and `Receive`; with a prefetch of 1, `Take` and `Acknowledge`.
    Grpc,
    JetStream,
}

/// A queue that exists, and how to reach it.
#[derive(Clone, Copy)]
pub(crate) struct QueueAt<'a> {
    pub(crate) protocol: QueueProtocol,
    pub(crate) server: SocketAddr,
    pub(crate) queue: &'a str,
}

impl<'a> QueueAt<'a> {
    pub(crate) fn amqp(server: SocketAddr, queue: &'a str) -> Self {
        Self {
            protocol: QueueProtocol::Amqp,
            server,
            queue,
        }
    }

    /// Publishes for `duration` while a worker consumes. The pass ends with the last delivery.
    pub(crate) fn through(self, body_bytes: usize, duration: Duration) -> Result<Pass> {
        let mut publisher = self.publisher(body_bytes)?;
        thread::scope(|scope| {
            let worker = scope.spawn(move || self.drain(WINDOW));
            let began = Instant::now();
            let is_enough = |_| began.elapsed() >= duration;
            publish(&mut *publisher, body_bytes, WINDOW, is_enough).context("publishing")?;
            joined(worker)
        })
    }

    /// Publishes `messages` small messages, at least one.
    pub(crate) fn fill(self, messages: u64) -> Result<Pass> {
        let mut publisher = self.publisher(SMALL_BYTES)?;
        publish(&mut *publisher, SMALL_BYTES, WINDOW, |sent| {
            sent >= messages
        })
    }

    /// Publishes small messages with one in flight, and records the time to each confirm.
    pub(crate) fn confirm_each(self, mut is_enough: impl FnMut() -> bool) -> Result<Pass> {
        let mut publisher = self.publisher(SMALL_BYTES)?;
        publish(&mut *publisher, SMALL_BYTES, 1, |_| is_enough())
    }

    /// Like `confirm_each`, for `duration`.
    pub(crate) fn confirm_each_for(self, duration: Duration) -> Result<Pass> {
        let began = Instant::now();
        self.confirm_each(|| began.elapsed() >= duration)
    }

    /// Consumes until all messages of one publisher have arrived, holding at most `prefetch`.
    pub(crate) fn drain(self, prefetch: u64) -> Result<Pass> {
        let Self { server, queue, .. } = self;
        let began = Instant::now();
        let mut worker: Box<dyn Worker> = match self.protocol {
            QueueProtocol::Amqp => Box::new(AmqpWorker::open(server, queue, prefetch)?),
            QueueProtocol::Grpc if prefetch == 1 => Box::new(TakingWorker::open(server, queue)?),
            QueueProtocol::Grpc => Box::new(GrpcWorker::open(server, queue, prefetch)?),
            QueueProtocol::JetStream => Box::new(NatsWorker::open(server, queue, prefetch)?),
        };
        let mut tally = Tally::default();
        while !tally.is_complete() {
            let worked = worker.work(&mut tally);
            worked.with_context(|| format!("consuming, after {} messages", tally.arrived()))?;
        }
        let pass = Pass::since(began, tally.arrived());
        worker.finish()?;
        Ok(pass)
    }

    fn publisher(self, body_bytes: usize) -> Result<Box<dyn Publisher>> {
        let Self { server, queue, .. } = self;
        let publisher: Box<dyn Publisher> = match self.protocol {
            QueueProtocol::Amqp => Box::new(AmqpPublisher::open(server, &[queue], body_bytes)?),
            QueueProtocol::Grpc => Box::new(GrpcPublisher::open(server, queue)?),
            QueueProtocol::JetStream => Box::new(NatsPublisher::open(server, queue, body_bytes)?),
        };
        Ok(publisher)
    }
}

/// Publishes on a new connection until `is_enough`, given the count with the next message, makes that one the last.
/// Returns when all are confirmed. Records latencies if `window` is 1.
pub(crate) fn publish(
    publisher: &mut dyn Publisher,
    body_bytes: usize,
    window: u64,
    mut is_enough: impl FnMut(u64) -> bool,
) -> Result<Pass> {
    let chunk = CHUNK.min(window);
    let (mut body, mut latencies) = (vec![b'x'; body_bytes], Latencies::default());
    let (mut sent, mut confirmed, mut has_ended) = (0, 0, false);
    let began = Instant::now();
    while !has_ended {
        let chunk_began = Instant::now();
        for _ in 0..chunk {
            has_ended = is_enough(sent + 1);
            stamp(&mut body, sent, has_ended);
            publisher.put(&body);
            sent += 1;
            if has_ended {
                break;
            }
        }
        publisher.flush()?;
        let unconfirmed_max = if has_ended { 0 } else { window - chunk };
        while confirmed + unconfirmed_max < sent {
            confirmed = publisher.confirmed()?;
        }
        if window == 1 {
            latencies.record(chunk_began.elapsed());
        }
    }
    Ok(Pass {
        latencies,
        ..Pass::since(began, sent)
    })
}
