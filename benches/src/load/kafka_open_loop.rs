//! An open-loop Kafka producer that sends at a fixed rate. Latency counts from when a batch was *due*, so that a
//! stalled broker cannot hide the batches that it delayed (coordinated omission).

use std::io::Write;
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;
use bytes::Bytes;
use kafka_wire::messages::produce::ProduceRequest;

use super::kafka_producer::{check, produce_request};
use crate::harness::{Latencies, Pass, joined};
use crate::wire::KafkaConnection;

/// A producer with its own connection that repeatedly sends a batch to partition 0 of a topic.
pub(crate) struct KafkaOpenLoop<'a> {
    pub(crate) topic: &'a str,
    pub(crate) batch: &'a Bytes,
    /// Batches per second.
    pub(crate) rate: f64,
    /// The total number of batches to send.
    pub(crate) batches: u64,
}

impl KafkaOpenLoop<'_> {
    /// Runs the load and waits for the last response.
    pub(crate) fn run(&self, server: SocketAddr) -> Result<Pass> {
        let frame = produce_request(self.topic, self.batch)?;
        let mut connection = KafkaConnection::open(server)?;
        let socket = connection.socket().try_clone()?;
        let start = Instant::now();
        let latencies = thread::scope(|scope| {
            let sending = scope.spawn(|| self.send(&socket, &frame, start));
            let latencies = self.take_answers(&mut connection, start);
            if latencies.is_err() {
                // Unblock a sender that is stuck in a write. The socket may already be closed.
                let _ = socket.shutdown(Shutdown::Both);
            }
            let sent = joined(sending);
            latencies.and_then(|latencies| sent.map(|()| latencies))
        })?;
        Ok(Pass {
            bytes: self.batches * self.batch.len() as u64,
            latencies,
            ..Pass::since(start, self.batches)
        })
    }

    fn due(&self, start: Instant, number: u64) -> Instant {
        start + Duration::from_secs_f64(number as f64 / self.rate)
    }

    fn send(&self, mut socket: &TcpStream, frame: &[u8], start: Instant) -> Result<()> {
        for number in 0..self.batches {
            let due = self.due(start, number);
            thread::sleep(due.saturating_duration_since(Instant::now()));
            socket.write_all(frame)?;
        }
        Ok(())
    }

    fn take_answers(&self, connection: &mut KafkaConnection, start: Instant) -> Result<Latencies> {
        let (mut latencies, mut answered) = (Latencies::default(), 0);
        while answered < self.batches {
            for response in connection.responses::<ProduceRequest>()? {
                check(&response)?;
                latencies.record(self.due(start, answered).elapsed());
                answered += 1;
            }
        }
        Ok(latencies)
    }
}
