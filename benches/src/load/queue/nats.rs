//! The publisher and the worker for NATS JetStream: a work-queue stream in files, and a pull consumer.

use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::json;

use super::{Publisher, Tally, WINDOW, Worker};
use crate::wire::{NatsConnection, SILENCE_MAX};

const CONSUMER: &str = "w";
/// Ten minutes, so that nothing is redelivered during a pass.
const ACK_WAIT_NANOSECONDS: u64 = 600_000_000_000;
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Creates a stream with the subject `queue`, and its consumer.
pub(crate) fn create_work_queue(server: SocketAddr, queue: &str) -> Result<()> {
    let mut connection = NatsConnection::open(server)?;
    let stream =
        json!({"name": queue, "subjects": [queue], "retention": "workqueue", "storage": "file"});
    connection.call(&format!("STREAM.CREATE.{queue}"), &stream)?;
    let config = json!({
        "durable_name": CONSUMER,
        "ack_policy": "explicit",
        "ack_wait": ACK_WAIT_NANOSECONDS,
        "max_ack_pending": WINDOW,
    });
    let consumer = json!({"stream_name": queue, "config": config});
    let api = format!("CONSUMER.DURABLE.CREATE.{queue}.{CONSUMER}");
    connection.call(&api, &consumer).map(drop)
}

pub(super) struct NatsPublisher {
    connection: NatsConnection,
    line: String,
    confirmed: u64,
}

impl NatsPublisher {
    pub(super) fn open(server: SocketAddr, queue: &str, body_bytes: usize) -> Result<Self> {
        let connection = NatsConnection::open(server)?;
        Ok(Self {
            line: connection.request_line(queue, body_bytes),
            connection,
            confirmed: 0,
        })
    }
}

impl Publisher for NatsPublisher {
    fn put(&mut self, body: &[u8]) {
        self.connection.put(&self.line, body);
    }

    fn flush(&mut self) -> Result<()> {
        self.connection.socket.flush()
    }

    fn confirmed(&mut self) -> Result<u64> {
        self.connection.socket.exchange()?;
        while let Some(reply) = self.connection.buffered()? {
            // A refusal starts with `error`.
            let is_stored = reply.payload.starts_with(b"{\"stream\"");
            ensure!(is_stored, "a publish was answered with {:?}", reply.payload);
            self.confirmed += 1;
        }
        Ok(self.confirmed)
    }
}

/// Acknowledges each message, as a work-queue stream requires, and asks for more when half its prefetch is free.
pub(super) struct NatsWorker {
    connection: NatsConnection,
    server: SocketAddr,
    queue: String,
    prefetch: u64,
    /// Asked for and not yet delivered.
    wanted: u64,
}

impl NatsWorker {
    pub(super) fn open(server: SocketAddr, queue: &str, prefetch: u64) -> Result<Self> {
        Ok(Self {
            connection: NatsConnection::open(server)?,
            server,
            queue: queue.to_owned(),
            prefetch,
            wanted: 0,
        })
    }
}

impl Worker for NatsWorker {
    fn work(&mut self, tally: &mut Tally) -> Result<()> {
        if self.wanted <= self.prefetch / 2 {
            let api = format!("CONSUMER.MSG.NEXT.{}.{CONSUMER}", self.queue);
            let request = json!({"batch": self.prefetch - self.wanted});
            self.connection.put_request(&api, &request);
            self.wanted = self.prefetch;
        }
        self.connection.socket.exchange()?;
        while let Some(delivery) = self.connection.buffered()? {
            tally.count(&delivery.payload)?;
            self.connection.put_acknowledgement(&delivery);
            self.wanted = self.wanted.saturating_sub(1);
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<()> {
        self.connection.socket.flush()?;
        let mut admin = NatsConnection::open(self.server)?;
        let (api, began) = (format!("STREAM.INFO.{}", self.queue), Instant::now());
        loop {
            let info = admin.call(&api, &json!({}))?;
            let left = &info["state"]["messages"];
            if left.as_u64() == Some(0) {
                return Ok(());
            }
            let is_in_time = began.elapsed() < SILENCE_MAX;
            ensure!(is_in_time, "{left} messages are left after the last one");
            thread::sleep(POLL_INTERVAL);
        }
    }
}
