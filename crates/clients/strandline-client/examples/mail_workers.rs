//! A list with retries, delays and dead letters. Start several workers, kill some, and every mail is still handled.
//!
//! ```sh
//! cargo run -p strandline-client --example mail_workers -- 127.0.0.1:7700 enqueue 100      # the number of mails
//! cargo run -p strandline-client --example mail_workers -- 127.0.0.1:7700 work 5000        # the lease in ms; Ctrl-C stops
//! strand queue dead-letters mail
//! ```
//! The mail server is simulated. Of every ten mails, number 3 fails at its first attempt, number 5 is delayed by two
//! seconds, and number 9 has no valid address and becomes a dead letter.

#[path = "workers/log.rs"]
mod log;

use std::error::Error;
use std::time::Duration;

use strandline_client::{
    Client, HandlerError, LeasedMessage, NewQueue, OutgoingMessage, QueueConsumer,
    QueueConsumerSettings, QueueOptions, WorkQueue,
};

use log::JobLog;

const USAGE: &str =
    "usage: mail_workers ADDRESS enqueue COUNT | mail_workers ADDRESS work LEASE_MS";

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    let [address, command, number] = arguments.as_slice() else {
        return Err(USAGE.into());
    };
    let client = Client::connect(address)?;
    let mail = NewQueue {
        name: "mail".to_owned(),
        options: QueueOptions {
            attempts: Some(10),
            backoff: Some(Duration::from_millis(200)),
            ..QueueOptions::default()
        },
        ..NewQueue::default()
    };
    client.admin().create_queue(mail).await?;
    match command.as_str() {
        "enqueue" => enqueue(client.queue("mail"), number.parse()?).await,
        "work" => work(client.queue("mail"), Duration::from_millis(number.parse()?)).await,
        _ => Err(USAGE.into()),
    }
}

async fn enqueue(queue: WorkQueue, count: u32) -> Result<(), Box<dyn Error>> {
    let mail = |number: u32| {
        let recipient = match number % 10 {
            3 => format!("reader-{number}@busy.example"),
            9 => format!("reader-{number}"),
            _ => format!("reader-{number}@mail.example"),
        };
        OutgoingMessage {
            key: Some(number.to_string().into()),
            delay: Duration::from_secs(if number % 10 == 5 { 2 } else { 0 }),
            ..OutgoingMessage::new(recipient)
        }
    };
    for first in (0..count).step_by(1000) {
        let mails = (first..count).take(1000).map(mail).collect();
        for outcome in queue.send(mails).await? {
            outcome?;
        }
    }
    println!("enqueued {count}");
    Ok(())
}

async fn work(queue: WorkQueue, lease: Duration) -> Result<(), Box<dyn Error>> {
    let settings = QueueConsumerSettings {
        concurrency: 4,
        lease: Some(lease),
        retry_for: Duration::MAX,
        ..QueueConsumerSettings::default()
    };
    let consumer = QueueConsumer::new(queue, settings);
    Ok(consumer.run_until(tokio::signal::ctrl_c(), deliver).await?)
}

async fn deliver(leased: LeasedMessage) -> Result<(), HandlerError> {
    let log = JobLog::start(&leased);
    let recipient = leased.message.value.unwrap_or_default();
    if !recipient.contains(&b'@') {
        log.finish("rejected");
        return Err(HandlerError::Reject);
    }
    tokio::time::sleep(Duration::from_millis(50)).await;
    if recipient.ends_with(b"@busy.example") && leased.attempt == 1 {
        log.finish("failed");
        return Err("451 try again later".into());
    }
    log.finish("done");
    Ok(())
}
