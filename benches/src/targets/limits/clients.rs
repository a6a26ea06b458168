//! What a broker keeps for its clients: producers, subscriptions and compiled permissions.

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use kafka_wire::ErrorCode;
use kafka_wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use model::batch::{BatchBuilder, Codec, ProducerStamp};
use model::{Clock, ProducerId, SystemClock};
use rpc::v1::consumer_client::ConsumerClient;
use rpc::v1::security_client::SecurityClient;
use rpc::{Reason, v1};
use tonic::Status;

use super::{Setup, peak_memory, response_time, scaled, start_small};
use crate::broker::{Durability, connected};
use crate::harness::{Figure, concurrently};
use crate::wire::KafkaConnection;

const TOPIC: &str = "limit";
/// The `producers_max` of a broker with 1 GiB.
const PRODUCERS: usize = 524_288;
/// Enough partitions that none reaches its own limit, at which it would evict producers.
const PARTITIONS: i32 = 64;
/// As many as a partition remembers of a producer.
const BATCHES_EACH: i32 = 6;
const CONNECTIONS: usize = 8;

/// The most that one subscription may have.
const SUBSCRIBED_PARTITIONS: usize = 16_384;
/// Unbounded, these would take 1.2 GiB.
const SUBSCRIPTIONS: usize = 100;

/// More than the 2 MiB of permissions admit.
const USERS: usize = 200;
const VHOSTS_EACH: usize = 100;

/// Producers that each write to all partitions, until the broker refuses; then a restart.
pub(super) fn producers(setup: &Setup, data: &Path) -> Result<Vec<Figure>> {
    let limit = [format!("STRAND_PRODUCERS_MAX={}", scaled(setup, PRODUCERS))];
    let broker = start_small(setup, data, &limit)?;
    // `replicas_max` is scaled too.
    let partitions = scaled(setup, PARTITIONS as usize) as i32 + 1;
    broker.create_topic(TOPIC, partitions, Durability::PageCache)?;
    let (server, next) = (broker.kafka_address(), AtomicU64::new(0));
    // An older build refuses none.
    let beyond = 2 * (scaled(setup, PRODUCERS) / partitions as usize) as u64;
    concurrently(0..CONNECTIONS, |_| {
        let mut connection = KafkaConnection::open(server)?;
        loop {
            let producer = next.fetch_add(1, Ordering::Relaxed);
            for sequence in 0..BATCHES_EACH {
                let refusal = produce(&mut connection, partitions, producer, sequence)?;
                if refusal.is_some() || producer >= beyond {
                    return Ok(());
                }
            }
        }
    })?;
    let (count, mut connection) = (next.into_inner(), KafkaConnection::open(server)?);
    let began = Instant::now();
    let refusal = produce(&mut connection, partitions, count, 0)?;
    let seconds = began.elapsed().as_secs_f64();
    let what = format!("{count} producers in each of {partitions} partitions");
    let mut figures = vec![
        peak_memory(&broker, &what)?,
        response_time(
            "the refusal of one more",
            seconds,
            refusal.context("the broker has refused nothing")?,
        ),
    ];
    broker.stop()?;
    let broker = start_small(setup, data, &limit)?;
    let mut connection = KafkaConnection::open(broker.kafka_address())?;
    let known = produce(&mut connection, partitions, 0, BATCHES_EACH)?;
    ensure!(known.is_none(), "a known producer is refused: {known:?}");
    figures.push(peak_memory(&broker, "a start with all of them")?);
    Ok(figures)
}

/// Sends one batch to each partition. Returns the message of a refusal at the limit.
fn produce(
    connection: &mut KafkaConnection,
    partitions: i32,
    producer: u64,
    base_sequence: i32,
) -> Result<Option<String>> {
    let mut batch = BatchBuilder::new(Codec::None).with_producer(ProducerStamp {
        id: ProducerId::new(producer),
        epoch: 0,
        base_sequence,
    });
    batch.push(SystemClock.now(), None, None, &[]);
    let records = Some(batch.build()?.to_bytes());
    let part = |index| PartitionProduceData {
        index,
        records: records.clone(),
    };
    let request = ProduceRequest {
        acks: -1,
        timeout_ms: 60_000,
        topic_data: vec![TopicProduceData {
            name: TOPIC.to_owned(),
            partition_data: (0..partitions).map(part).collect(),
            ..Default::default()
        }],
        ..Default::default()
    };
    let topics = connection.call(&request)?.responses.into_iter();
    let mut results = topics.flat_map(|topic| topic.partition_responses);
    let Some(failed) = results.find(|it| it.error_code != 0) else {
        return Ok(None);
    };
    let (code, message) = (failed.error_code, failed.error_message.unwrap_or_default());
    let is_limit = code == i16::from(ErrorCode::NotEnoughReplicas);
    ensure!(is_limit, "a batch failed with error {code} {message}");
    Ok(Some(message))
}

/// The largest subscriptions, which stay open. They name one partition many times, which takes as much memory.
pub(super) fn subscriptions(setup: &Setup, data: &Path) -> Result<Vec<Figure>> {
    let broker = start_small(setup, data, &[])?;
    broker.create_topic(TOPIC, 1, Durability::PageCache)?;
    produce(&mut KafkaConnection::open(broker.kafka_address())?, 1, 0, 0)?;
    let partition = |offset| v1::FetchPartition {
        topic: TOPIC.to_owned(),
        offset,
        ..Default::default()
    };
    // The first has a record, whose message shows that the subscription runs.
    let mut partitions = vec![partition(1); SUBSCRIBED_PARTITIONS];
    partitions[0] = partition(0);
    let start = v1::SubscribeStart {
        partitions,
        credit_bytes: 1 << 20,
        ..Default::default()
    };
    let first = v1::SubscribeRequest {
        request: Some(v1::subscribe_request::Request::Start(start)),
        leave: Vec::new(),
    };
    connected(broker.address(), async |channel| {
        let (mut consumer, mut open, mut refusal) = (ConsumerClient::new(channel), vec![], None);
        for _ in 0..scaled(setup, SUBSCRIPTIONS) {
            let began = Instant::now();
            let subscribed = consumer.subscribe(tokio_stream::once(first.clone()));
            let mut messages = subscribed.await?.into_inner();
            match messages.message().await {
                Ok(_) => open.push(messages),
                Err(status) => refusal = Some(refused(&status, Reason::Overloaded, began)?),
            }
        }
        let count = open.len();
        let what = format!("{count} subscriptions of {SUBSCRIBED_PARTITIONS} partitions");
        let peak = peak_memory(&broker, &what)?;
        Ok([peak].into_iter().chain(refusal).collect())
    })
}

/// RabbitMQ's permissions with patterns that all differ, each of which is then used.
pub(super) fn permissions(setup: &Setup, data: &Path) -> Result<Vec<Figure>> {
    let broker = start_small(setup, data, &[])?;
    connected(broker.address(), async |channel| {
        let (mut security, mut count, mut refusal) = (SecurityClient::new(channel), 0, None);
        for user in 0..scaled(setup, USERS) {
            let numbers = user * VHOSTS_EACH..(user + 1) * VHOSTS_EACH;
            let update = v1::UpdateAmqpUserRequest {
                name: format!("user-{user}"),
                set_permissions: numbers.clone().map(permission).collect(),
                login: Some(v1::update_amqp_user_request::Login::PasswordHash(
                    Default::default(),
                )),
                ..Default::default()
            };
            let began = Instant::now();
            if let Err(status) = security.update_amqp_user(update).await {
                refusal = Some(refused(&status, Reason::AccessLimit, began)?);
                break;
            }
            for number in numbers {
                // To describe a queue, any of the three patterns will do. Only the last matches.
                let question = v1::CheckAccessRequest {
                    principal: format!("User:user-{user}"),
                    operation: v1::Operation::Describe.into(),
                    resource_type: v1::ResourceType::Topic.into(),
                    name: format!("/vhosts/{number}/queues/r{number}-orders"),
                    ..Default::default()
                };
                let answer = security.check_access(question).await?.into_inner();
                ensure!(answer.allowed, "permission {number} does not match");
                count += 1;
            }
        }
        let peak = peak_memory(&broker, &format!("{count} permissions in use"))?;
        Ok([peak].into_iter().chain(refusal).collect())
    })
}

fn permission(number: usize) -> v1::VhostPermission {
    let pattern = |kind| format!(r"^{kind}{number}-\w{{1,50}}$");
    v1::VhostPermission {
        vhost: number.to_string(),
        configure: pattern('c'),
        write: pattern('w'),
        read: pattern('r'),
    }
}

/// The time of a refusal, which must have this reason.
fn refused(status: &Status, reason: Reason, began: Instant) -> Result<Figure> {
    let (error, seconds) = (
        v1::Error::from_status(status),
        began.elapsed().as_secs_f64(),
    );
    ensure!(error.known_reason() == Some(reason), "{}", error.message);
    Ok(response_time(
        "the refusal of one more",
        seconds,
        error.message,
    ))
}
