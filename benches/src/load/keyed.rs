//! A producer with keys, on the Kafka port: it has a connection to each leader, and a small batch for every partition.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use bytes::Bytes;
use kafka_wire::messages::produce::ProduceRequest;

use super::kafka_producer::{check, produce_request_to};
use crate::harness::{Pass, concurrently};
use crate::kafka_topics::leaders;
use crate::wire::KafkaConnection;

/// The default of Kafka's `max.in.flight.requests.per.connection`.
const IN_FLIGHT: usize = 5;

pub(crate) struct KeyedProducer<'a> {
    pub(crate) topic: &'a str,
    pub(crate) batch: &'a Bytes,
    /// The most partitions in one request.
    pub(crate) per_request: usize,
    /// The time between two batches of a partition; `None` for as fast as possible.
    pub(crate) interval: Option<Duration>,
    pub(crate) duration: Duration,
}

impl KeyedProducer<'_> {
    /// Records the latency of each request. Fails if a batch is refused.
    pub(crate) fn run(&self, server: SocketAddr) -> Result<Pass> {
        let leaders = leaders(server, self.topic)?;
        let began = Instant::now();
        let feeds = concurrently(&leaders, |(at, led)| self.feed(*at, led, began))?;
        Ok(Pass::together(feeds))
    }

    fn feed(&self, leader: SocketAddr, partitions: &[i32], began: Instant) -> Result<Pass> {
        let mut requests = Vec::new();
        for some in partitions.chunks(self.per_request) {
            requests.push((
                produce_request_to(self.topic, some, self.batch)?,
                some.len(),
            ));
        }
        let pause = self.interval.map(|it| it / requests.len() as u32);
        let in_flight_max = if pause.is_some() { 1 } else { IN_FLIGHT };
        let mut requests = requests.iter().cycle().zip(0..);
        let mut connection = KafkaConnection::open_for(leader, 64 << 10)?;
        let (mut pass, mut in_flight) = (Pass::default(), VecDeque::new());
        loop {
            while in_flight.len() < in_flight_max
                && began.elapsed() < self.duration
                && let Some(((frame, batches), number)) = requests.next()
                && pause.is_none_or(|it| it.saturating_mul(number) < self.duration)
            {
                if let Some(pause) = pause {
                    thread::sleep(pause.saturating_mul(number).saturating_sub(began.elapsed()));
                }
                in_flight.push_back(Instant::now());
                connection.send(frame)?;
                pass.batches += *batches as u64;
            }
            if in_flight.is_empty() {
                pass.seconds = began.elapsed().as_secs_f64();
                pass.bytes = pass.batches * self.batch.len() as u64;
                return Ok(pass);
            }
            for response in connection.responses::<ProduceRequest>()? {
                check(&response)?;
                let sent = in_flight
                    .pop_front()
                    .context("more answers than requests")?;
                pass.latencies.record(sent.elapsed());
            }
        }
    }
}
