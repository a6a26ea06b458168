//! A window over a topic, with jobs that outlast their lease: the consumer renews it for as long as a handler runs.
//!
//! ```sh
//! cargo run -p strandline-client --example image_workers -- 127.0.0.1:7700 enqueue 20              # the number of images
//! cargo run -p strandline-client --example image_workers -- 127.0.0.1:7700 work 2000 thumbnails    # the lease in ms; Ctrl-C stops
//! ```
//! An ordinary producer writes PGM images to the topic `images`, where other consumers can read them too. Workers halve
//! each image and write it to the directory. They pause between rows, so that a job takes one and a half leases.

#[path = "workers/log.rs"]
mod log;

use std::error::Error;
use std::path::PathBuf;
use std::time::Duration;

use strandline_client::{
    CallError, Client, HandlerError, LeasedMessage, NewQueue, NewTopic, OutgoingRecord, Producer,
    ProducerSettings, QueueConsumer, QueueConsumerSettings, QueueOptions, Reason, TopicName,
};

use log::JobLog;

const USAGE: &str =
    "usage: image_workers ADDRESS enqueue COUNT | image_workers ADDRESS work LEASE_MS DIRECTORY";
const SIDE: usize = 64;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
    match arguments[..] {
        [address, "enqueue", count] => enqueue(&set_up(address).await?, count.parse()?).await,
        [address, "work", lease, directory] => {
            let lease = Duration::from_millis(lease.parse()?);
            work(&set_up(address).await?, lease, directory.into()).await
        }
        _ => Err(USAGE.into()),
    }
}

async fn set_up(address: &str) -> Result<Client, Box<dyn Error>> {
    let client = Client::connect(address)?;
    let images = NewTopic {
        name: "images".to_owned(),
        partitions: Some(3),
        ..NewTopic::default()
    };
    match client.admin().create_topic(images).await {
        Err(CallError::Refused(refusal)) if refusal.is(Reason::TopicExists) => {}
        created => drop(created?),
    }
    let thumbnails = NewQueue {
        name: "thumbnails".to_owned(),
        topic: Some("images".to_owned()),
        options: QueueOptions {
            attempts: Some(10),
            ..QueueOptions::default()
        },
        ..NewQueue::default()
    };
    client.admin().create_queue(thumbnails).await?;
    Ok(client)
}

async fn enqueue(client: &Client, count: usize) -> Result<(), Box<dyn Error>> {
    let producer = Producer::open(client, ProducerSettings::default());
    let mut deliveries = Vec::new();
    for number in 0..count {
        let mut image = pgm_header(SIDE, SIDE);
        image.extend((0..SIDE * SIDE).map(|at| (2 * (at % SIDE + at / SIDE) + number) as u8));
        let record = OutgoingRecord::new(TopicName::new("images")?);
        let record = record.key(number.to_string()).value(image);
        deliveries.push(producer.send(record).await?);
    }
    for delivery in deliveries {
        delivery.await?;
    }
    println!("enqueued {count}");
    Ok(producer.close().await?)
}

async fn work(client: &Client, lease: Duration, directory: PathBuf) -> Result<(), Box<dyn Error>> {
    std::fs::create_dir_all(&directory)?;
    let settings = QueueConsumerSettings {
        concurrency: 2,
        lease: Some(lease),
        retry_for: Duration::MAX,
        ..QueueConsumerSettings::default()
    };
    let consumer = QueueConsumer::new(client.queue("thumbnails"), settings);
    let handler = move |leased| make_thumbnail(leased, directory.clone());
    Ok(consumer.run_until(tokio::signal::ctrl_c(), handler).await?)
}

async fn make_thumbnail(leased: LeasedMessage, directory: PathBuf) -> Result<(), HandlerError> {
    let log = JobLog::start(&leased);
    let image = leased.message.value.unwrap_or_default();
    let Some((width, height, pixels)) = parse_pgm(&image) else {
        log.finish("rejected");
        return Err(HandlerError::Reject);
    };
    let pause = leased.lease_duration.mul_f64(1.5 / (height / 2) as f64);
    let mut thumbnail = pgm_header(width / 2, height / 2);
    for rows in pixels.chunks_exact(2 * width) {
        let (upper, lower) = rows.split_at(width);
        for (above, below) in upper.chunks_exact(2).zip(lower.chunks_exact(2)) {
            let sum: u16 = above.iter().chain(below).map(|grey| u16::from(*grey)).sum();
            thumbnail.push((sum / 4) as u8);
        }
        tokio::time::sleep(pause).await;
    }
    // A repeated delivery writes the same file.
    let path = directory.join(format!("{}.pgm", leased.message.id));
    let written = tokio::fs::write(path, thumbnail).await;
    log.finish(if written.is_ok() { "done" } else { "failed" });
    Ok(written?)
}

fn pgm_header(width: usize, height: usize) -> Vec<u8> {
    format!("P5\n{width} {height}\n255\n").into_bytes()
}

/// The width, height and pixels of a binary PGM of at least 2 by 2 pixels, with a header like [`pgm_header`]'s.
fn parse_pgm(image: &[u8]) -> Option<(usize, usize, &[u8])> {
    let mut parts = image
        .strip_prefix(b"P5\n")?
        .splitn(4, u8::is_ascii_whitespace);
    let mut number = || str::from_utf8(parts.next()?).ok()?.parse::<usize>().ok();
    let (width, height, white) = (number()?, number()?, number()?);
    let pixels = parts.next()?;
    let is_valid = white == 255 && width.min(height) >= 2;
    (is_valid && width.checked_mul(height)? == pixels.len()).then_some((width, height, pixels))
}
