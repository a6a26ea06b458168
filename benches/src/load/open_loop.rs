//! Open-loop gRPC producers that send at a fixed rate. Latency counts from when a batch was *due*, so that a stalled
//! server cannot hide the batches that it delayed (coordinated omission).

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use futures_util::future::{try_join, try_join_all};
use parking_lot::Mutex;
use rpc::v1::ProduceStreamResponse;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::block_on;
use super::closed_loop::check;
use crate::harness::{Latencies, Pass};
use crate::wire::{Connection, Requests, Responses};

/// An open-loop load on one gRPC connection.
pub(crate) struct OpenLoop {
    /// Each stream's framed message. The streams send round-robin.
    pub(crate) streams: Vec<Bytes>,
    /// Batches per second over all streams.
    pub(crate) rate: f64,
    /// The number of unmeasured batches, sent first.
    pub(crate) warm_up: u64,
    /// The number of measured batches.
    pub(crate) measured: u64,
    pub(crate) batch_bytes: usize,
}

struct Stream<'a> {
    message: &'a Bytes,
    /// When each batch in flight was due, and whether it is measured.
    due: Mutex<VecDeque<(Instant, bool)>>,
}

impl OpenLoop {
    /// Runs the load and waits for the last response.
    pub(crate) fn run(&self, server: SocketAddr) -> Result<Pass> {
        let (now_due, due) = unbounded_channel();
        thread::scope(|scope| {
            // Use a thread, because tokio's timers have only millisecond resolution.
            scope.spawn(|| self.keep_time(now_due));
            block_on(self.drive(server, due))
        })
    }

    /// Signals each batch when it is due, until all are or the receiver is dropped.
    fn keep_time(&self, now_due: UnboundedSender<(u64, Instant)>) {
        let start = Instant::now();
        for number in 0..self.warm_up + self.measured {
            let due = start + Duration::from_secs_f64(number as f64 / self.rate);
            thread::sleep(due.saturating_duration_since(Instant::now()));
            if now_due.send((number, due)).is_err() {
                return;
            }
        }
    }

    async fn drive(
        &self,
        server: SocketAddr,
        due: UnboundedReceiver<(u64, Instant)>,
    ) -> Result<Pass> {
        let connection = Connection::open(server).await?;
        let streams: Vec<_> = self
            .streams
            .iter()
            .map(|message| Stream {
                message,
                due: Mutex::default(),
            })
            .collect();
        let (mut requests, mut readers) = (Vec::new(), Vec::new());
        for stream in &streams {
            let (sending, responses) = connection
                .call("strandline.v1.Producer/ProduceStream")
                .await?;
            requests.push(sending);
            readers.push(read(stream, responses));
        }
        let (sent_for, read) =
            try_join(self.send(due, requests, &streams), try_join_all(readers)).await?;
        let mut latencies = Latencies::default();
        read.into_iter().for_each(|its| latencies.merge(its));
        Ok(Pass {
            seconds: sent_for.as_secs_f64(),
            bytes: self.measured * self.batch_bytes as u64,
            batches: self.measured,
            latencies,
            ..Pass::default()
        })
    }

    /// Sends due batches round-robin over the streams. Returns the time spent sending the measured ones.
    async fn send(
        &self,
        mut due: UnboundedReceiver<(u64, Instant)>,
        mut requests: Vec<Requests>,
        streams: &[Stream<'_>],
    ) -> Result<Duration> {
        let mut first = None;
        while let Some((number, when)) = due.recv().await {
            let turn = number as usize % streams.len().max(1);
            let counts = number >= self.warm_up;
            if counts && first.is_none() {
                first = Some(when);
            }
            let stream = &streams[turn];
            stream.due.lock().push_back((when, counts));
            requests[turn].send(stream.message.clone())?;
        }
        for mut stream in requests {
            stream.finish()?;
        }
        Ok(first.map_or(Duration::ZERO, |first| first.elapsed()))
    }
}

/// Reads a stream's responses until it ends.
async fn read(stream: &Stream<'_>, mut responses: Responses) -> Result<Latencies> {
    let mut latencies = Latencies::default();
    while let Some(response) = responses.next::<ProduceStreamResponse>().await? {
        check(&response)?;
        let now = Instant::now();
        for _ in &response.results {
            let due = stream.due.lock().pop_front();
            let (due, counts) = due.context("more answers than batches")?;
            if counts {
                latencies.record(now - due);
            }
        }
    }
    let unanswered = stream.due.lock().len();
    ensure!(unanswered == 0, "{unanswered} batches got no answer");
    Ok(latencies)
}
