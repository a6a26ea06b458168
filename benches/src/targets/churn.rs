//! Whether three brokers stay the same size while topics, groups, queues and producers come and go, and whether their
//! memory returns after a drain.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use amqp_wire::{AmqpMethod, FieldTable};
use anyhow::{Context, Result, ensure};
use rpc::v1::group_client::GroupClient;
use rpc::v1::{
    CommitOffset, CommitOffsetsRequest, DeleteGroupRequest, JoinGroupRequest, LeaveGroupRequest,
};
use strandline_client::{Client, OutgoingRecord, Producer, ProducerSettings, TopicName};
use tonic::{Code, Status};

use super::Setup;
use crate::broker::{Durability, connected};
use crate::cluster::{Cluster, POLL_INTERVAL, files_of};
use crate::harness::{Bound, Figure, Scratch};
use crate::load::{QueueAt, WINDOW, block_on};
use crate::wire::AmqpConnection;

const TARGET: &str = "churn";
const PERIODS: u32 = 8;
/// Long enough for partitions that are not in regular use to hibernate, and for the brokers to return free memory.
const AT_REST: Duration = Duration::from_secs(20);
/// The growth that still counts as flat.
const RATIO_MAX: f64 = 1.1;

const PARTITIONS: usize = 4;
/// The groups, and the queues, of one cycle. With fewer, their logs are not trimmed within the first half of an hour.
const CYCLE_OBJECTS: u64 = 8;
/// The records, and the messages, of one cycle.
const CYCLE_MESSAGES: u64 = 200;
/// By then the leaders have settled.
const EARLY_CYCLES: usize = 200;
const COORDINATOR_WITHIN: Duration = Duration::from_secs(10);
const DRAINED_MESSAGES: u64 = 1_000_000;

/// The name and unit of each value of [`sizes`].
const SIZES: [(&str, &str); 6] = [
    ("anonymous memory", "MiB"),
    ("open files", "files"),
    ("mappings", "mappings"),
    ("files and directories", "files"),
    ("mean of the disk", "MiB"),
    ("peak of the disk", "MiB"),
];

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let mut figures = come_and_go(setup)?;
    figures.push(after_drain(setup)?);
    Ok(figures)
}

fn come_and_go(setup: &Setup) -> Result<Vec<Figure>> {
    let scratch = Scratch::new()?;
    let cluster = Cluster::start(&setup.broker, scratch.path())?;
    let length = Duration::from_secs(60) * setup.minutes / PERIODS;
    let (mut cycles, mut periods) = (0, Vec::new());
    for period in 1..=PERIODS {
        let (began, mut disk) = (Instant::now(), Vec::new());
        while began.elapsed() < length {
            cycle(&cluster, cycles).with_context(|| format!("cycle {cycles}"))?;
            cycles += 1;
            // Logs and journals grow and shrink in steps, so one sample says little.
            disk.push(cluster.disk_bytes() as f64 / f64::from(1 << 20));
        }
        thread::sleep(AT_REST);
        let sizes = sizes(&cluster, scratch.path(), &disk)?;
        let shown = SIZES.iter().zip(sizes);
        let shown = shown.map(|((what, unit), size)| format!("{what} {size:.1} {unit}"));
        let shown = shown.collect::<Vec<_>>().join(", ");
        eprintln!("  period {period}, {cycles} cycles: {shown}");
        periods.push(sizes);
    }
    let figures = SIZES.iter().enumerate().map(|(at, (what, unit))| {
        let all: Vec<_> = periods.iter().map(|sizes| sizes[at]).collect();
        let what = format!("{what} of three brokers after {cycles} cycles");
        let (first, second) = all.split_at(all.len() / 2);
        Figure::once(TARGET, what, highest(second), unit)
            .over_once("the first half", highest(first))
            .with_bound(Bound::AtMost(RATIO_MAX))
            .with_note(format!("by period: {all:.0?}"))
    });
    Ok(figures.collect())
}

/// Creates, uses and deletes a topic, a producer, groups and queues, all through one broker.
fn cycle(cluster: &Cluster, number: usize) -> Result<()> {
    let brokers: Vec<_> = cluster.running().collect();
    let broker = brokers[number % brokers.len()];
    let name = format!("churn-{number}");
    cluster.create_topic(&name, PARTITIONS, Durability::Fsync)?;
    block_on(produce(broker.address(), &name)).context("producing")?;
    for index in 0..CYCLE_OBJECTS {
        let own = format!("{name}-{index}");
        let began = Instant::now();
        while let Err(error) = use_group(broker.address(), &own, &name) {
            // A new cluster spreads its coordinators, and this bare client does not retry.
            let is_moving = error.downcast_ref().map(Status::code) == Some(Code::Unavailable);
            ensure!(
                is_moving && number < EARLY_CYCLES && began.elapsed() < COORDINATOR_WITHIN,
                error.context("using a group")
            );
            eprintln!("  using group {own} again: {error:#}");
            thread::sleep(POLL_INTERVAL);
        }
        use_queue(broker.amqp_address()?, &own).context("using a queue")?;
    }
    broker.begin_deleting(&name)
}

async fn produce(server: SocketAddr, topic: &str) -> Result<()> {
    let client = Client::connect(&server.to_string())?;
    let producer = Producer::open(&client, ProducerSettings::default());
    let record = OutgoingRecord::new(TopicName::new(topic)?).value(vec![b'x'; 100]);
    for _ in 0..CYCLE_MESSAGES {
        producer.send(record.clone()).await?;
    }
    producer.close().await?;
    Ok(())
}

/// Joins a new group, leaves it, commits an offset and deletes the group.
fn use_group(server: SocketAddr, group: &str, topic: &str) -> Result<()> {
    connected(server, async |channel| {
        let mut groups = GroupClient::new(channel);
        let (group, member) = (group.to_owned(), format!("{group}-member"));
        let join = JoinGroupRequest {
            group: group.clone(),
            member: member.clone(),
            topics: vec![topic.to_owned()],
            ..JoinGroupRequest::default()
        };
        groups.join_group(join).await?;
        let leave = LeaveGroupRequest {
            group: group.clone(),
            member,
        };
        groups.leave_group(leave).await?;
        let commit = CommitOffsetsRequest {
            group: group.clone(),
            offsets: vec![CommitOffset {
                topic: topic.to_owned(),
                ..CommitOffset::default()
            }],
            ..CommitOffsetsRequest::default()
        };
        groups.commit_offsets(commit).await?;
        groups.delete_group(DeleteGroupRequest { group }).await?;
        Ok(())
    })
}

fn use_queue(server: SocketAddr, queue: &str) -> Result<()> {
    let mut connection = AmqpConnection::open(server)?;
    connection.declare(queue, &FieldTable::default())?;
    fill_and_drain(server, queue, CYCLE_MESSAGES / CYCLE_OBJECTS)?;
    connection.call(&AmqpMethod::QueueDelete {
        queue: queue.into(),
        if_unused: false,
        if_empty: false,
        no_wait: false,
    })?;
    connection.close()
}

fn fill_and_drain(server: SocketAddr, queue: &str, messages: u64) -> Result<()> {
    let queue = QueueAt::amqp(server, queue);
    queue.fill(messages)?;
    let arrived = queue.drain(WINDOW)?.batches;
    ensure!(arrived == messages, "{arrived} of {messages} arrived");
    Ok(())
}

fn after_drain(setup: &Setup) -> Result<Figure> {
    let scratch = Scratch::new()?;
    let cluster = Cluster::start(&setup.broker, scratch.path())?;
    let server = cluster.any()?.amqp_address()?;
    AmqpConnection::open(server)?.declare("drained", &FieldTable::default())?;
    cluster.await_whole()?;
    let before = cluster.anonymous_mebibytes()?;
    fill_and_drain(server, "drained", DRAINED_MESSAGES)?;
    let at_once = cluster.anonymous_mebibytes()?;
    thread::sleep(AT_REST);
    let what = format!("anonymous memory of three brokers, {DRAINED_MESSAGES} messages drained");
    let note = format!("after {AT_REST:?}; {at_once:.1} MiB at the end of the drain");
    let figure = Figure::once(TARGET, what, cluster.anonymous_mebibytes()?, "MiB");
    Ok(figure.over_once("before the fill", before).with_note(note))
}

/// The sums over all brokers, in the order of [`SIZES`].
fn sizes(cluster: &Cluster, home: &Path, disk: &[f64]) -> Result<[f64; SIZES.len()]> {
    let (mut open, mut mappings) = (0, 0);
    for process in cluster.process_ids() {
        let (its_open, its_mappings) = files_of(process)?;
        open += its_open;
        mappings += its_mappings;
    }
    let (open, mappings, files) = (open as f64, mappings as f64, entries(home) as f64);
    let disk_mean = disk.iter().sum::<f64>() / disk.len() as f64;
    let memory = cluster.anonymous_mebibytes()?;
    Ok([memory, open, mappings, files, disk_mean, highest(disk)])
}

fn highest(values: &[f64]) -> f64 {
    values.iter().copied().fold(0.0, f64::max)
}

/// The number of files and directories below a path.
fn entries(path: &Path) -> usize {
    let all = fs::read_dir(path).into_iter().flatten().flatten();
    all.map(|entry| 1 + entries(&entry.path())).sum()
}
