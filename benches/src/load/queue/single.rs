//! AMQP loads with one message in flight.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use amqp_wire::{AmqpMethod, BasicProperties, FieldTable};
use anyhow::{Result, bail, ensure};
use bytes::Bytes;

use super::amqp::PERSISTENT;
use super::{SMALL_BYTES, Tally};
use crate::harness::Pass;
use crate::wire::AmqpConnection;

/// A client and a server, each with an exclusive queue and automatic acknowledgements, exchange transient messages.
pub(crate) fn request_and_reply(broker: SocketAddr, duration: Duration) -> Result<Pass> {
    let ((mut client, replies), (mut server, requests)) = (listen(broker)?, listen(broker)?);
    let asking = BasicProperties {
        reply_to: Some(Bytes::from(replies.clone())),
        ..BasicProperties::default()
    };
    let pass = repeat(duration, |number| {
        let request = u128::from(number).to_be_bytes();
        client.publish(&requests, &asking, &request)?;
        let received = server.body()?;
        server.publish(&replies, &BasicProperties::default(), &received)?;
        ensure!(
            client.body()? == request[..],
            "request {number} got another's reply"
        );
        Ok(())
    })?;
    client.close()?;
    server.close()?;
    Ok(pass)
}

/// Publishes persistent messages and waits for each confirm. Afterwards, outside the pass, takes them out again.
pub(crate) fn large_messages(
    broker: SocketAddr,
    queue: &str,
    body_bytes: usize,
    duration: Duration,
) -> Result<Pass> {
    let mut connection = AmqpConnection::open(broker)?;
    connection.call(&AmqpMethod::ConfirmSelect { no_wait: false })?;
    let persistent = BasicProperties {
        delivery_mode: Some(PERSISTENT),
        ..BasicProperties::default()
    };
    let body = vec![b'x'; body_bytes];
    let pass = repeat(duration, |_| {
        connection.publish(queue, &persistent, &body)?;
        match connection.method()? {
            AmqpMethod::BasicAck { .. } => Ok(()),
            other => bail!("a publish was answered with {other:?}"),
        }
    })?;
    for _ in 0..pass.batches {
        ensure!(
            get(&mut connection, queue, body_bytes)? == body,
            "a body has changed"
        );
    }
    connection.close()?;
    Ok(pass)
}

/// Takes all small messages of one publisher with `basic.get`, and acknowledges each.
pub(crate) fn get_each(broker: SocketAddr, queue: &str) -> Result<Pass> {
    let mut connection = AmqpConnection::open(broker)?;
    let (began, mut tally) = (Instant::now(), Tally::default());
    while !tally.is_complete() {
        tally.count(&get(&mut connection, queue, SMALL_BYTES)?)?;
    }
    let pass = Pass::since(began, tally.arrived());
    ensure!(
        connection.ready(queue)? == 0,
        "messages are left after the last one"
    );
    connection.close()?;
    Ok(pass)
}

fn get(connection: &mut AmqpConnection, queue: &str, body_bytes: usize) -> Result<Vec<u8>> {
    let delivery_tag = match connection.call(&AmqpMethod::BasicGet {
        queue: queue.into(),
        no_ack: false,
    })? {
        AmqpMethod::BasicGetOk { delivery_tag, .. } => delivery_tag,
        other => bail!("basic.get was answered with {other:?}"),
    };
    let mut body = Vec::with_capacity(body_bytes);
    while body.len() < body_bytes {
        body.extend_from_slice(&connection.body()?);
    }
    connection.put(&AmqpMethod::BasicAck {
        delivery_tag,
        multiple: false,
    });
    connection.socket.flush()?;
    Ok(body)
}

/// A connection that consumes a new exclusive queue, and that queue's name.
fn listen(broker: SocketAddr) -> Result<(AmqpConnection, String)> {
    let mut connection = AmqpConnection::open(broker)?;
    let declared = connection.call(&AmqpMethod::QueueDeclare {
        queue: "".into(),
        passive: false,
        durable: false,
        exclusive: true,
        auto_delete: false,
        no_wait: false,
        arguments: FieldTable::default(),
    })?;
    let AmqpMethod::QueueDeclareOk { queue, .. } = declared else {
        bail!("queue.declare was answered with {declared:?}");
    };
    let name = queue.to_string();
    connection.call(&AmqpMethod::BasicConsume {
        queue,
        consumer_tag: "".into(),
        no_local: false,
        no_ack: true,
        exclusive: false,
        no_wait: false,
        arguments: FieldTable::default(),
    })?;
    Ok((connection, name))
}

fn repeat(duration: Duration, mut step: impl FnMut(u64) -> Result<()>) -> Result<Pass> {
    let (began, mut pass) = (Instant::now(), Pass::default());
    while began.elapsed() < duration {
        step(pass.batches)?;
        pass.batches += 1;
    }
    pass.seconds = began.elapsed().as_secs_f64();
    Ok(pass)
}
