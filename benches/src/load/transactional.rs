//! An idempotent or transactional producer on the Kafka port of a single broker, with version 2 of transactions (KIP-890).

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use bytes::Bytes;
use kafka_wire::messages::end_txn::EndTxnRequest;
use kafka_wire::messages::find_coordinator::FindCoordinatorRequest;
use kafka_wire::messages::init_producer_id::InitProducerIdRequest;
use kafka_wire::messages::produce::ProduceRequest;
use model::ProducerId;
use model::batch::{Batch, ProducerStamp};

use super::kafka_producer::{check, unframed_request};
use super::kafka_retry::{produce, retried};
use crate::harness::{Pass, concurrently};
use crate::wire::{KafkaConnection, kafka_frame};

/// The most that an idempotent producer may have.
const IN_FLIGHT: usize = 5;
const TRANSACTION_KEY: i8 = 1;
const TRANSACTION_TIMEOUT_MS: i32 = 60_000;

/// Producers that send to partition 0 of a topic, each with a thread and a connection.
#[derive(Clone, Copy)]
pub(crate) struct SequencedLoad<'a> {
    pub(crate) batch: &'a Bytes,
    pub(crate) producers: usize,
    pub(crate) is_transactional: bool,
    /// How long a producer sends before it waits for all responses and commits. Zero: one batch.
    pub(crate) period: Duration,
}

impl SequencedLoad<'_> {
    /// The latencies are those of the commits, or without transactions those of the periods.
    pub(crate) fn run(&self, server: SocketAddr, topic: &str, length: Duration) -> Result<Pass> {
        let open = |number| {
            let id = self.is_transactional.then(|| format!("{topic}-{number}"));
            SequencedProducer::open(server, topic, self.batch, id)
        };
        let producers: Vec<_> = (0..self.producers).map(open).collect::<Result<_>>()?;
        let start = Instant::now();
        let passes = concurrently(producers, |producer| self.drive(producer, start + length))?;
        let mut all = Pass::together(passes);
        all.seconds = start.elapsed().as_secs_f64();
        all.bytes = all.batches * self.batch.len() as u64;
        Ok(all)
    }

    fn drive(&self, mut producer: SequencedProducer<'_>, until: Instant) -> Result<Pass> {
        let mut pass = Pass::default();
        while Instant::now() < until {
            let mut since = Instant::now();
            pass.batches += producer.send_while(|_| since.elapsed() < self.period)?;
            if self.is_transactional {
                since = Instant::now();
                producer.end_transaction(true)?;
            }
            pass.latencies.record(since.elapsed());
        }
        Ok(pass)
    }
}

/// Sends one batch again and again, with rising sequence numbers.
pub(crate) struct SequencedProducer<'a> {
    connection: KafkaConnection,
    topic: &'a str,
    batch: Batch,
    transactional_id: Option<String>,
    stamp: ProducerStamp,
}

impl<'a> SequencedProducer<'a> {
    pub(crate) fn open(
        server: SocketAddr,
        topic: &'a str,
        batch: &Bytes,
        transactional_id: Option<String>,
    ) -> Result<Self> {
        let mut connection = KafkaConnection::open(server)?;
        if let Some(id) = &transactional_id {
            // This makes Kafka create its transaction log.
            connection.call(&FindCoordinatorRequest {
                key_type: TRANSACTION_KEY,
                coordinator_keys: vec![id.clone()],
                ..FindCoordinatorRequest::default()
            })?;
        }
        let request = InitProducerIdRequest {
            transactional_id: transactional_id.clone(),
            transaction_timeout_ms: TRANSACTION_TIMEOUT_MS,
            ..InitProducerIdRequest::default()
        };
        let issued = retried(&mut connection, &request, |it| Some(it.error_code))?;
        Ok(Self {
            connection,
            topic,
            batch: Batch::parse(batch.clone())?,
            transactional_id,
            stamp: first_stamp(issued.producer_id, issued.producer_epoch)?,
        })
    }

    /// Sends at least one batch, and waits for all. `goes_on` gets their number so far, which is also returned.
    pub(crate) fn send_while(&mut self, goes_on: impl Fn(u64) -> bool) -> Result<u64> {
        // The first goes alone: it is refused while the last transaction is still ending.
        let first = self.next_request();
        produce(&mut self.connection, &first)?;
        let (mut sent, mut in_flight) = (1, 0);
        loop {
            while in_flight < IN_FLIGHT && goes_on(sent) {
                let frame = kafka_frame(&self.next_request())?;
                self.connection.send(&frame)?;
                sent += 1;
                in_flight += 1;
            }
            if in_flight == 0 {
                return Ok(sent);
            }
            for response in self.connection.responses::<ProduceRequest>()? {
                check(&response)?;
                in_flight -= 1;
            }
        }
    }

    pub(crate) fn end_transaction(&mut self, committed: bool) -> Result<()> {
        let request = EndTxnRequest {
            transactional_id: self.transactional_id.clone().context("no transaction")?,
            producer_id: i64::try_from(self.stamp.id.get())?,
            producer_epoch: self.stamp.epoch,
            committed,
        };
        let ended = retried(&mut self.connection, &request, |it| Some(it.error_code))?;
        self.stamp = first_stamp(ended.producer_id, ended.producer_epoch)?;
        Ok(())
    }

    fn next_request(&mut self) -> ProduceRequest {
        match self.transactional_id {
            Some(_) => self.batch.set_transactional_producer(self.stamp),
            None => self.batch.set_producer(self.stamp),
        }
        self.stamp.base_sequence += self.batch.header().record_count();
        ProduceRequest {
            transactional_id: self.transactional_id.clone(),
            ..unframed_request(self.topic, &[0], &self.batch.to_bytes())
        }
    }
}

fn first_stamp(id: i64, epoch: i16) -> Result<ProducerStamp> {
    Ok(ProducerStamp {
        id: ProducerId::new(u64::try_from(id)?),
        epoch,
        base_sequence: 0,
    })
}
