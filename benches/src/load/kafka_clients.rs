//! Many Kafka producers, each with its own connection and one batch in flight. One thread drives them all; a thread per
//! client would take CPU from the broker.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use kafka_wire::messages::produce::ProduceRequest;
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::kafka_producer::{check, produce_request};
use crate::harness::{Latencies, Pass};
use crate::wire::KafkaConnection;

/// Timeout when no client receives a response.
const SILENT_AT_MOST: Duration = Duration::from_secs(60);

/// Clients that repeatedly send a batch to partition 0 of a topic.
pub(crate) struct KafkaClients<'a> {
    pub(crate) topic: &'a str,
    pub(crate) batch: &'a Bytes,
    pub(crate) clients: usize,
    /// Duration of the unmeasured first phase.
    pub(crate) warm_up: Duration,
    /// Duration of the measured phase.
    pub(crate) measured: Duration,
}

struct Client {
    connection: KafkaConnection,
    sent_at: Instant,
}

impl KafkaClients<'_> {
    /// Runs both phases. The server's CPU time includes the warm-up.
    pub(crate) fn run(&self, server: SocketAddr) -> Result<Pass> {
        let frame = produce_request(self.topic, self.batch)?;
        let mut clients = Vec::with_capacity(self.clients);
        for _ in 0..self.clients {
            let mut connection = KafkaConnection::open(server)?;
            connection.send(&frame)?;
            let sent_at = Instant::now();
            clients.push(Client {
                connection,
                sent_at,
            });
        }
        let from = Instant::now() + self.warm_up;
        let until = from + self.measured;
        let (mut batches, mut latencies) = (0, Latencies::default());
        while Instant::now() < until {
            for answered in answered(&clients)? {
                let client = &mut clients[answered];
                client.take_answer()?;
                let now = Instant::now();
                if (from..until).contains(&now) {
                    batches += 1;
                    latencies.record(now - client.sent_at);
                }
                client.connection.send(&frame)?;
                client.sent_at = now;
            }
        }
        // Drain the last responses, so that their work does not fall into the next pass.
        for client in &mut clients {
            client.take_answer()?;
        }
        Ok(Pass {
            seconds: self.measured.as_secs_f64(),
            bytes: batches * self.batch.len() as u64,
            batches,
            latencies,
            ..Pass::default()
        })
    }
}

impl Client {
    fn take_answer(&mut self) -> Result<()> {
        let answers = self.connection.responses::<ProduceRequest>()?;
        ensure!(answers.len() == 1, "{} answers to a batch", answers.len());
        answers.iter().try_for_each(check)
    }
}

/// Waits until a socket is readable and returns the indexes of the ready clients.
fn answered(clients: &[Client]) -> Result<Vec<usize>> {
    let sockets = clients.iter().map(|client| client.connection.socket());
    let mut waiting: Vec<_> = sockets
        .map(|socket| PollFd::new(socket, PollFlags::IN))
        .collect();
    let silence = Timespec::try_from(SILENT_AT_MOST).context("a time that fits")?;
    let found = poll(&mut waiting, Some(&silence)).context("waiting for answers")?;
    ensure!(found > 0, "no answer within {SILENT_AT_MOST:?}");
    let answered = waiting.iter().enumerate();
    let answered = answered.filter(|(_, client)| !client.revents().is_empty());
    Ok(answered.map(|(number, _)| number).collect())
}
