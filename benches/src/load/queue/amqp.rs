//! The publisher and the worker over AMQP 0-9-1: persistent messages through the default exchange.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use amqp_wire::{
    AmqpMethod, BasicProperties, FieldTable, FramePayload, put_body_frame_start,
    put_content_header, put_frame_end, put_method,
};
use anyhow::{Result, bail, ensure};
use bytes::BytesMut;

use super::{Publisher, Tally, Worker};
use crate::wire::{AmqpConnection, CHANNEL};

pub(super) const PERSISTENT: u8 = 2;
const CONSUMER_TAG: &str = "w";

const DELIVERED_WITHIN: Duration = Duration::from_secs(120);
const RETRY_PAUSE: Duration = Duration::from_millis(5);

/// Publishes to its queues in turn, with confirms.
pub(crate) struct AmqpPublisher {
    connection: AmqpConnection,
    /// For each queue, the bytes that precede a body.
    prefixes: Vec<BytesMut>,
    sent: usize,
    confirms: Confirms,
}

impl AmqpPublisher {
    /// Every body must have `body_bytes`, and fit one frame.
    pub(crate) fn open(
        server: SocketAddr,
        queues: &[impl AsRef<str>],
        body_bytes: usize,
    ) -> Result<Self> {
        let mut connection = AmqpConnection::open(server)?;
        connection.call(&AmqpMethod::ConfirmSelect { no_wait: false })?;
        let properties = BasicProperties {
            delivery_mode: Some(PERSISTENT),
            ..BasicProperties::default()
        };
        let properties = properties.encode();
        let mut prefixes = Vec::new();
        for queue in queues {
            let queue: &str = queue.as_ref();
            let publish = AmqpMethod::BasicPublish {
                exchange: "".into(),
                routing_key: queue.into(),
                mandatory: false,
                immediate: false,
            };
            let mut prefix = BytesMut::new();
            put_method(&mut prefix, CHANNEL, &publish);
            put_content_header(&mut prefix, CHANNEL, body_bytes as u64, &properties);
            put_body_frame_start(&mut prefix, CHANNEL, body_bytes);
            prefixes.push(prefix);
        }
        Ok(Self {
            connection,
            prefixes,
            sent: 0,
            confirms: Confirms::default(),
        })
    }
}

impl Publisher for AmqpPublisher {
    fn put(&mut self, body: &[u8]) {
        let output = &mut self.connection.socket.output;
        output.extend_from_slice(&self.prefixes[self.sent % self.prefixes.len()]);
        output.extend_from_slice(body);
        put_frame_end(output);
        self.sent += 1;
    }

    fn flush(&mut self) -> Result<()> {
        self.connection.socket.flush()
    }

    fn confirmed(&mut self) -> Result<u64> {
        self.connection.socket.exchange()?;
        while let Some(frame) = self.connection.buffered()? {
            match frame {
                FramePayload::Method(AmqpMethod::BasicAck {
                    delivery_tag,
                    multiple,
                }) => self.confirms.add(delivery_tag, multiple),
                other => bail!("a publish was answered with {other:?}"),
            }
        }
        Ok(self.confirms.count())
    }
}

/// The confirmed publishes. A server may confirm them out of order.
#[derive(Default)]
struct Confirms {
    /// Every tag up to this one is confirmed.
    through: u64,
    above: BTreeSet<u64>,
}

impl Confirms {
    fn add(&mut self, tag: u64, is_multiple: bool) {
        if is_multiple || tag <= self.through + 1 {
            self.through = self.through.max(tag);
        } else {
            self.above.insert(tag);
        }
        while let Some(&first) = self.above.first()
            && first <= self.through + 1
        {
            self.above.pop_first();
            self.through = self.through.max(first);
        }
    }

    fn count(&self) -> u64 {
        self.through + self.above.len() as u64
    }
}

/// Acknowledges all deliveries of one read with one `basic.ack`.
pub(super) struct AmqpWorker {
    connection: AmqpConnection,
    queue: String,
    /// The tag of the delivery whose body comes next.
    tag: u64,
}

impl AmqpWorker {
    pub(super) fn open(server: SocketAddr, queue: &str, prefetch: u64) -> Result<Self> {
        Ok(Self {
            connection: consume(server, queue, prefetch)?,
            queue: queue.to_owned(),
            tag: 0,
        })
    }
}

impl Worker for AmqpWorker {
    fn work(&mut self, tally: &mut Tally) -> Result<()> {
        let mut complete = None;
        while let Some(frame) = self.connection.buffered()? {
            match frame {
                FramePayload::Method(AmqpMethod::BasicDeliver { delivery_tag, .. }) => {
                    self.tag = delivery_tag;
                }
                FramePayload::Method(other) => bail!("a consumer received {other:?}"),
                FramePayload::Body(body) => {
                    tally.count(&body)?;
                    complete = Some(self.tag);
                }
                FramePayload::Header { .. } | FramePayload::Heartbeat => {}
            }
        }
        let Some(delivery_tag) = complete else {
            return self.connection.socket.exchange();
        };
        self.connection.put(&AmqpMethod::BasicAck {
            delivery_tag,
            multiple: true,
        });
        Ok(())
    }

    fn finish(&mut self) -> Result<()> {
        let answer = self.connection.call(&AmqpMethod::BasicCancel {
            consumer_tag: CONSUMER_TAG.into(),
            no_wait: false,
        })?;
        let is_cancelled = matches!(answer, AmqpMethod::BasicCancelOk { .. });
        ensure!(is_cancelled, "{answer:?} followed the last message");
        let left = self.connection.ready(&self.queue)?;
        ensure!(left == 0, "{left} messages are left after the last one");
        self.connection.close()
    }
}

/// Opens a connection with a consumer that acknowledges.
pub(crate) fn consume(server: SocketAddr, queue: &str, prefetch: u64) -> Result<AmqpConnection> {
    let mut connection = AmqpConnection::open(server)?;
    connection.call(&AmqpMethod::BasicQos {
        prefetch_size: 0,
        prefetch_count: u16::try_from(prefetch)?,
        global: false,
    })?;
    connection.call(&AmqpMethod::BasicConsume {
        queue: queue.into(),
        consumer_tag: CONSUMER_TAG.into(),
        no_local: false,
        no_ack: false,
        exclusive: false,
        no_wait: false,
        arguments: FieldTable::default(),
    })?;
    Ok(connection)
}

/// Connects until a message is delivered, and leaves it in the queue. Returns the time from `since` to the delivery.
pub(crate) fn first_delivery(server: SocketAddr, queue: &str, since: Instant) -> Result<Duration> {
    let attempt = || -> Result<Duration> {
        let mut connection = consume(server, queue, 1)?;
        connection.body()?;
        let waited = since.elapsed();
        connection.close()?;
        Ok(waited)
    };
    loop {
        match attempt() {
            Err(_) if since.elapsed() < DELIVERED_WITHIN => thread::sleep(RETRY_PAUSE),
            done => return done,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn confirms_out_of_order_count_once() {
        let mut confirms = Confirms::default();
        let acks = [(3, false), (6, false), (1, false), (4, true), (5, false)];
        let counts = acks.map(|(tag, is_multiple)| {
            confirms.add(tag, is_multiple);
            confirms.count()
        });
        assert_eq!(counts, [1, 2, 3, 5, 6]);
    }
}
