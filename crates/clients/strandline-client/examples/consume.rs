//! Reads as a member of a group, until Ctrl-C: `cargo run -p strandline-client --example consume -- 127.0.0.1:7700`. Run it twice: the two
//! share the partitions.

use std::error::Error;

use strandline_client::{Client, Consumer, ConsumerSettings, Subscription, TopicName};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let address = std::env::args().nth(1);
    let client = Client::connect(address.as_deref().unwrap_or("127.0.0.1:7700"))?;
    let readings = Subscription::to([TopicName::new("readings")?]);
    let mut consumer = Consumer::join(&client, "example", readings, ConsumerSettings::default());
    loop {
        let next = tokio::select! {
            next = consumer.next() => next?,
            _ = tokio::signal::ctrl_c() => break,
        };
        let Some(record) = next else { break };
        let value = record.value.unwrap_or_default();
        let value = String::from_utf8_lossy(&value);
        println!("{} at {}: {value}", record.partition, record.offset);
    }
    // Commits the processed records and leaves the group, so other members take over at once.
    consumer.close().await?;
    Ok(())
}
