//! The producer.

use std::thread;
use std::time::Duration;

use anyhow::Result;
use futures_executor::block_on;
use rdkafka::ClientConfig;
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{DeliveryFuture, FutureProducer, FutureRecord, Producer};
use serde_json::{Value, json};

use crate::record::{Record, to_bytes};
use crate::security::Callbacks;

pub struct Sender {
    producer: FutureProducer<Callbacks>,
    callbacks: Callbacks,
}

impl Sender {
    pub fn open(config: &ClientConfig, acks: &str, codec: &str, idempotent: bool) -> Result<Self> {
        let mut config = config.clone();
        config.set("acks", acks).set("compression.type", codec);
        config.set("enable.idempotence", idempotent.to_string());
        let callbacks = Callbacks::default();
        let producer = config.create_with_context(callbacks.clone())?;
        Ok(Self {
            producer,
            callbacks,
        })
    }

    /// Sends all, then waits for all.
    pub fn send(&self, topic: &str, records: &[Record]) -> Result<Value> {
        let sent: Vec<_> = records
            .iter()
            .map(|record| self.send_one(topic, record))
            .collect::<Result<_>>()?;
        while self.producer.in_flight_count() > 0 {
            self.callbacks.check_login()?;
            thread::sleep(Duration::from_millis(2));
        }
        let mut offsets = Vec::new();
        for delivery in sent {
            let delivery = block_on(delivery)?.map_err(|(error, _)| error)?;
            // Without acks there is none.
            offsets.push(Some(delivery.offset).filter(|&offset| offset >= 0));
        }
        Ok(json!({ "offsets": offsets }))
    }

    fn send_one(&self, topic: &str, record: &Record) -> Result<DeliveryFuture> {
        let key = record.key.as_deref().map(to_bytes);
        let value = record.value.as_deref().map(to_bytes);
        let mut headers = OwnedHeaders::new();
        for (name, value) in &record.headers {
            let value = value.as_deref().map(to_bytes);
            headers = headers.insert(Header {
                key: name,
                value: value.as_ref(),
            });
        }
        let message = FutureRecord {
            topic,
            partition: Some(record.partition),
            payload: value.as_ref(),
            key: key.as_ref(),
            timestamp: record.timestamp,
            headers: Some(headers),
        };
        Ok(self
            .producer
            .send_result(message)
            .map_err(|(error, _)| error)?)
    }
}
