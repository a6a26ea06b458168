//! Measures Strandline's performance targets, each against a floor: a minimal baseline from the same run.
//!
//! ```sh
//! cargo run --release -p strandline-benches -- bulk-cpu          # one target
//! cargo run --release -p strandline-benches -- all         # nearly all, in about forty minutes
//! cargo run --release -p strandline-benches -- all --json  # machine-readable
//! cargo run --release -p strandline-benches -- one-partition --markdown               # against Apache Kafka, in about twenty minutes, as a table
//! cargo run --release -p strandline-benches -- one-partition --before PROGRAM         # and against another build
//! ```
//!
//! The broker is the release binary `strand broker`, built by cargo if necessary, in a process of its own on free
//! loopback ports; its data is in the target directory, on a real disk, and is removed afterwards. `STRAND_BENCH_DATA`
//! names another directory, to measure another filesystem.
//!
//! `one-partition` needs Java 17 or newer and Maven, which downloads Apache Kafka into the target directory once.
//!
//! P1, P2, P3, P6, P8 and P17 are measured on the gRPC port and on the Kafka port, in turns.
//!
//! | | what is measured | floor, same run | what limits it |
//! |---|---|---|---|
//! | `bulk-cpu` | bulk produce: broker CPU-s per GB, 64 KiB batches, 64 in flight on one connection, page-cache | receive + CRC-32C + `pwrite` | the kernel's writing and receiving |
//! | `bulk-throughput` | bulk produce: GB/s over one connection | the same on two threads, overlapped | one core receives and writes; shared processors |
//! | `instructions` | instructions per batch, 655 records against 1 of the same bytes | one record | must not depend on records |
//! | `durable` | durable produce, 1 KiB: 64 streams of one in flight, one stream of 64 | bare group commit, 64 callers | the time of a sync, wake-ups |
//! | `durable-partitions` | durable produce, 64 partitions at a fixed rate, p99 from when a batch was due | one partition | a write per partition, and the journal's sync |
//! | `idle-latency` | idle acknowledge latency, 1 KiB, page-cache | gRPC: tonic echo; Kafka: TCP echo | wake-ups between processors; the tasks that a batch goes through |
//! | `quorum` | quorum fsync on three brokers: p50 of one in flight; CPU | round trip + local durable commit; one broker | two syncs at a time, wake-ups of five processes |
//! | `catch-up` | catch-up fetch: broker CPU-s per GB | `sendfile`; gRPC: tonic server stream | gRPC: the copy from the map into the socket; Kafka: a round trip and mapped pages |
//! | `memory` | resident memory of an empty broker at rest | – | the program's own pages, tables of its libraries |
//! | `start` | start to first acknowledged record; after `kill -9` | start of a process | syncs of new files; the tail's scan |
//! | `failover` | leader killed to next acknowledge | the election timeout | the time until a follower starts an election |
//! | `many-partitions` | the rate over 1,000 partitions, three brokers | over 10 | a batch per write and per peer frame |
//! | `one-partition` | P13, P14: the same loads on Apache Kafka; a lone 1 KiB batch | Kafka; a bare sink | the broker's own work on a request |
//! | `keyed`, `keyed-cluster` | 1 KiB batches for 100 and 1,000 partitions, many in a request: rate, CPU, p99, memory | Kafka | a write per batch; with replicas, a Raft round per batch |
//! | `tailing` | Kafka's Java clients over 1,000 partitions: CPU, time from send to poll | Kafka | the producer's `linger.ms`; the consumer's own work |
//! | `transactions` | commits of one and 64 producers, in bulk, and committed reads | Kafka; the same without transactions | – |
//! | `cleaner`, `cleaner-memory` | a compaction: speed, a neighbour's p99, memory | Kafka; undisturbed | – |
//! | `streams` | a transform consumes a backlog: rate, CPU, memory | Kafka Streams; the `jaq` command | – |
//! | `transforms` | a transform's latency and failover; bad programs; validation | a producer; the same without them | – |
//! | `quiet-partitions` | 100 partitions on three brokers, each written once a second: CPU | – | a Raft round per write |
//! | `rabbitmq` | request and reply, single workers, large messages, pipelined messages | RabbitMQ 4 | a sync per round |
//! | `disturbed` | produce at 100 MB/s while segments are sealed, deleted, scrubbed: p99.9; topics created meanwhile | undisturbed | the disk, which all share |
//! | `slow-disk` | durable produce over 1,000 partitions, syncs of 2 ms more: p99, syncs, CPU | one partition | a write per partition, and the journal's sync |
//! | `spread-reads` | reading 1,000 partitions from start to end | one partition | many small runs |
//! | `hibernation` | 10,000 idle partitions on three brokers: memory, CPU, waking, elections, a start | no partition | the syncs of votes and term tables |
//! | `profile` | a lone and a bulk batch on the Kafka port, hop by hop | a bare sink | – |
//! | `client` | the Rust client: records/s in and out, p50 from end to end | the bare API | encoding and decoding batches |
//! | `groups` | durable commits/s; rebalances of 100 members and 1,000 partitions | – | a sync per round of commits; the members' round trips |
//! | `tls` | produce and fetch with 100,000 rules, over plaintext and TLS: CPU, throughput | an open broker without a key | encryption at both ends; no `sendfile` |
//! | `tls-peers` | P7's loads and bulk produce with TLS between three brokers | three without a key | each batch is encrypted and decrypted twice |
//! | `handshakes` | connections of one call: TLS, login by certificate, by password | plaintext | key exchange and signatures; PBKDF2 |
//! | `access-check` | an uncached access check with 100,000 rules; their memory | 10 rules | cache misses |
//! | `queue-cost` | catch-up fetch of a topic written beside a busy window: GB/s, CPU, log bytes | the same batches without a queue | a run of batches ends at each command |
//! | `queues` | one queue with confirms and acknowledgements: rate, CPU, latency | RabbitMQ, LavinMQ, NATS JetStream | – |
//! | `deep-queue` | ten million messages: memory, restarts, a new leader, a neighbour's p99, disk | the empty queue | – |
//! | `many-queues` | 50,000 queues; 10,000 connections with a consumer each | none of them | – |
//! | `moving` | `strand queue import`; listing 10,000 queues | the slower end; RabbitMQ 4 | – |
//! | `churn` | topics, groups, queues and producers that come and go: memory, files, disk; memory after a drain | an early period | – |
//! | `limits` | peak memory at the limits of a broker with 1 GiB, and its refusals; CPU of ten times the topics, groups, ids, subjects and versions | a tenth of each count | the copies of a state in a checkpoint |
//! | `console-lists` | the console's pages with 10,000 topics and groups: time, size; idle CPU and memory | `/healthz` | – |
//! | `console-load` | produce at a fixed rate beside live readers, idle tabs and searches: p50, p99; `/healthz` | nobody looking | – |
//! | `versus` | bulk, pipelined, durable and single batches in short passes | the build that `--before` names | – |
//! | `noise` | P1's floor against itself | the same | how far noise alone moves a ratio |
//! | `storage` | the storage in this process | bare system calls | – |
//! | `floors` | the floors without a broker | – | – |
//!
//! # How to read it
//! - Only ratios mean anything on a shared machine, and only those taken in one run. Subjects take turns (A B, B A,
//!   A B …); the first round is discarded; the ratio is the median of the per-round ratios. It is followed by
//!   the minimum, the maximum and the 95 % confidence interval of the median (bootstrap).
//! - `noise` shows the noise between two identical subjects. Smaller differences are not significant.
//! - CPU time is the server's process alone, user and system, by the kernel's scheduler. What the kernel does on its
//!   own threads (page writeback) is not counted.
//! - With all processors, broker and load generator disturb each other's caches and wake each other across
//!   processors; with one, they take turns. P1, P6 and P8 show both.
//! - The broker assigns partitions and connections to cores round-robin. Whether a pass's partition and connection share a core is
//!   the same for both ports; in P6 and P8 it changes from round to round.
//! - Latencies of closed loops (P4, P6) are response times, not what a user at a fixed rate would see; P5
//!   counts from when a batch was due.
//! - Apache Kafka and this broker never run at the same time. A JVM is measured once its CPU time per batch stops falling, and
//!   started again for each round: what it compiles differs from start to start.
//! - The page cache is warm and files are new. `fsync` topics wait for `fdatasync`, as their floor does.

mod apache_kafka;
mod broker;
mod closed;
mod cluster;
mod floor;
mod harness;
mod kafka_topics;
mod load;
mod options;
mod rivals;
mod rules;
mod targets;
mod wire;

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::Parser;

use harness::{Figure, Machine, print_json, print_markdown, print_table};
use options::{Options, Setup, Target};

fn main() -> ExitCode {
    match run(Options::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(options: Options) -> Result<()> {
    if let Some(floor) = options.serve {
        return floor.serve(options.data.context("--data is missing")?);
    }
    if options.profile {
        harness::profile_every_pass();
    }
    let targets: Vec<_> = options.targets.iter().flat_map(|t| t.each()).collect();
    let broker = if targets.iter().any(|target| target.needs_broker()) {
        broker::program(options.broker.as_deref())?
    } else {
        PathBuf::new()
    };
    let form = match (options.json, options.markdown) {
        (true, _) => Form::Json,
        (_, true) => Form::Markdown,
        _ => Form::Lines,
    };
    let setup = Setup {
        broker,
        rounds: options.rounds.unwrap_or(7).max(1),
        long_rounds: options.rounds.unwrap_or(3).max(1),
        minutes: options.setup.minutes.max(1),
        messages: options.setup.messages.max(1),
        cold_pages: options.setup.cold_pages.max(1),
        ..options.setup
    };
    measure(&targets, &setup, form)
}

/// The output format.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Lines,
    Json,
    Markdown,
}

/// Measures the targets in order. A failed target does not stop the others.
fn measure(targets: &[Target], setup: &Setup, form: Form) -> Result<()> {
    let before = Machine::look();
    if form != Form::Json {
        println!("{before}");
    }
    let (mut figures, mut methods, mut failed) = (Vec::new(), Vec::new(), Vec::new());
    for target in targets {
        eprintln!("{target:?}:");
        match measure_one(*target, setup) {
            Ok((its, method)) => {
                let method = method.as_deref();
                match form {
                    Form::Lines => print_table(&its, method),
                    Form::Markdown => print_markdown(&its, method),
                    Form::Json => {}
                }
                figures.extend(its);
                methods.extend(method.map(str::to_owned));
            }
            Err(error) => {
                eprintln!("{target:?} cannot be measured: {error:#}");
                failed.push(format!("{target:?}"));
            }
        }
    }
    let after = Machine::look();
    match form {
        Form::Json => print_json(&figures, &methods, &before, &after),
        Form::Lines | Form::Markdown => println!("load afterwards {}", after.load),
    }
    anyhow::ensure!(failed.is_empty(), "not measured: {}", failed.join(", "));
    Ok(())
}

fn measure_one(target: Target, setup: &Setup) -> Result<(Vec<Figure>, Option<String>)> {
    // This comes first, so that a missing prerequisite is reported before a long run.
    let method = targets::method(target, setup)?;
    Ok((targets::measure(target, setup)?, method))
}
