//! The floors alone: this machine's limits and its measurement noise.

use anyhow::Result;

use super::Setup;
use super::bulk_produce::{BATCH_BYTES, RawReceiver};
use super::catch_up::write_file;
use super::durable::{self, CALLERS, MEASURED, WARM_UP};
use crate::floor::{FloorServer, group_commit};
use crate::harness::metric::{CPU, P50, P99, RATE, THROUGHPUT};
use crate::harness::{Figure, Scratch, Subject, alternate};
use crate::load::{CatchUp, Producer, Protocol, encoded_batch, raw_ping_pong, receive_all};

/// P1's floor against itself.
pub(super) fn against_itself(setup: &Setup) -> Result<Vec<Figure>> {
    let scratch = Scratch::new()?;
    let batch = encoded_batch(BATCH_BYTES, 1)?;
    let floor = RawReceiver::start(FloorServer::Receive, &scratch)?;
    let rounds = alternate(
        setup.rounds,
        vec![
            Subject::new("A", || floor.pass(&batch)),
            Subject::new("A again", || floor.pass(&batch)),
        ],
    )?;
    let figure = |name: &str, metric| {
        let what = format!("receive + CRC-32C + pwrite against itself, {name}");
        rounds
            .compared("A/A", what, metric, 0, (1, "the same"))
            .with_note("a difference smaller than this one's spread is none")
    };
    Ok(vec![figure("CPU", CPU), figure("throughput", THROUGHPUT)])
}

/// Every floor, without a broker.
pub(super) fn all(setup: &Setup) -> Result<Vec<Figure>> {
    let scratch = Scratch::new()?;
    let batch = encoded_batch(BATCH_BYTES, 1)?;
    let small = encoded_batch(durable::BATCH_BYTES, 1)?;
    let file = write_file(scratch.path(), &batch)?;
    let receive = RawReceiver::start(FloorServer::Receive, &scratch)?;
    let overlapped = RawReceiver::start(FloorServer::ReceiveOverlapped, &scratch)?;
    let (sender, sender_address) = FloorServer::SendFile.start(&file)?;
    let (stub, stub_address) = FloorServer::StubBroker.start(&file)?;
    let (echo, echo_address) = FloorServer::RawEcho.start(scratch.path())?;
    let bytes = file.metadata()?.len();
    let ping_pong = Producer {
        topic: "echo",
        batch: &small,
        in_flight: 1,
        batches: 4_000,
    };
    let bulk = Producer {
        batch: &batch,
        in_flight: 64,
        batches: bytes / batch.len() as u64,
        ..ping_pong
    };
    let read = CatchUp {
        topic: "file",
        partitions: 1,
        bytes,
    };
    let rounds = alternate(
        setup.rounds,
        vec![
            Subject::new("receive", || receive.pass(&batch)),
            Subject::new("receive, overlapped", || overlapped.pass(&batch)),
            Subject::new("tonic bulk produce", || {
                stub.measure(|| bulk.run(Protocol::Grpc, stub_address))
            }),
            Subject::new("group commit", || {
                group_commit(scratch.path(), &small, CALLERS, WARM_UP, MEASURED)
            }),
            Subject::new("tonic echo", || {
                stub.measure(|| ping_pong.run(Protocol::Grpc, stub_address))
            }),
            Subject::new("raw echo", || {
                echo.measure(|| raw_ping_pong(echo_address, &small, 4_000))
            }),
            Subject::new("sendfile", || {
                sender.measure(|| receive_all(sender_address))
            }),
            Subject::new("tonic stream", || {
                stub.measure(|| read.run(Protocol::Grpc, stub_address))
            }),
        ],
    )?;
    let rows = [
        (0, "P1", "receive + CRC-32C + pwrite", CPU),
        (1, "P2", "receive, overlapped", THROUGHPUT),
        (2, "P1", "tonic taking 64 KiB batches", CPU),
        (2, "P2", "tonic taking 64 KiB batches", THROUGHPUT),
        (3, "P4", "group commit", RATE),
        (3, "P4", "group commit, p99", P99),
        (4, "P6", "tonic echo, p50", P50),
        (5, "P6", "raw TCP echo, p50", P50),
        (6, "P8", "sendfile", CPU),
        (7, "P8", "tonic server stream", CPU),
    ];
    let figures = rows.map(|(subject, target, what, metric)| {
        rounds.alone(target, format!("floor: {what}"), metric, subject)
    });
    Ok(figures.into())
}
