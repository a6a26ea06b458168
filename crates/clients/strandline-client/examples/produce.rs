//! Sends 1,000 records and prints the last one's offset: `cargo run -p strandline-client --example produce -- 127.0.0.1:7700`.

use std::error::Error;

use strandline_client::{Client, OutgoingRecord, Producer, ProducerSettings, TopicName};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let address = std::env::args().nth(1);
    let client = Client::connect(address.as_deref().unwrap_or("127.0.0.1:7700"))?;
    let producer = Producer::open(&client, ProducerSettings::default());
    let topic = TopicName::new("readings")?;

    let mut last = None;
    for reading in 0..1000 {
        let record = OutgoingRecord::new(topic.clone())
            .key(format!("sensor-{}", reading % 10))
            .value(format!("reading {reading}"));
        last = Some(producer.send(record).await?);
    }
    if let Some(delivery) = last {
        let written = delivery.await?;
        if let Some(offset) = written.offset {
            println!(
                "the last one went to {}, offset {offset}",
                written.partition
            );
        }
    }
    producer.close().await?;
    Ok(())
}
