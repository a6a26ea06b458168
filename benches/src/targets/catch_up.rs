//! P8: a consumer that reads a partition from its start, on the gRPC and on the Kafka port, against `sendfile` and a tonic
//! server stream.

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::Result;
use bytes::Bytes;

use super::Setup;
use super::bulk_produce::{BATCH_BYTES, BATCHES};
use crate::broker::{Broker, Durability};
use crate::floor::FloorServer;
use crate::harness::metric::CPU;
use crate::harness::{
    Bound, Figure, Floor, Rounds, Scratch, Subject, alternate, unpinned_and_pinned,
};
use crate::load::{CatchUp, Producer, Protocol, encoded_batch, receive_all};

/// The floors follow the two ports.
const SEND_FILE: Floor = (2, "sendfile");
const TONIC_STREAM: Floor = (3, "tonic server stream of map slices");

/// P8: the broker's CPU seconds per GB, unpinned and with everything on one processor.
pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    for (rounds, how) in &unpinned_and_pinned(|| rounds(setup))? {
        for (protocol, floor, bound) in [
            (Protocol::Grpc, SEND_FILE, 1.3),
            (Protocol::Grpc, TONIC_STREAM, 0.9),
            (Protocol::Kafka, SEND_FILE, 1.3),
        ] {
            figures.push(over(rounds, how, protocol, floor, bound));
        }
    }
    Ok(figures)
}

fn rounds(setup: &Setup) -> Result<Rounds> {
    let scratch = Scratch::new()?;
    let batch = encoded_batch(BATCH_BYTES, 1)?;
    let bytes = BATCHES * BATCH_BYTES as u64;
    let broker = Broker::start(&setup.broker, &scratch.path().join("data"))?;
    broker.create_topic("catch-up", 1, Durability::PageCache)?;
    let fill = Producer {
        topic: "catch-up",
        batch: &batch,
        in_flight: 64,
        batches: BATCHES,
    };
    fill.run(Protocol::Grpc, broker.address())?;
    let file = write_file(scratch.path(), &batch)?;
    let (sender, sender_address) = FloorServer::SendFile.start(&file)?;
    let (stub, stub_address) = FloorServer::StubBroker.start(&file)?;
    let load = CatchUp {
        topic: "catch-up",
        partitions: 1,
        bytes,
    };
    let through = |protocol| broker.measure_at(protocol, |address| load.run(protocol, address));
    alternate(
        setup.rounds,
        vec![
            Subject::new("broker, gRPC", || through(Protocol::Grpc)),
            Subject::new("broker, Kafka", || through(Protocol::Kafka)),
            Subject::new("sendfile", || {
                sender.measure(|| receive_all(sender_address))
            }),
            Subject::new("tonic server stream", || {
                stub.measure(|| load.run(Protocol::Grpc, stub_address))
            }),
        ],
    )
}

fn over(rounds: &Rounds, how: &str, protocol: Protocol, floor: Floor, bound: f64) -> Figure {
    let note = match protocol {
        Protocol::Grpc => {
            "limited by the copy from the map into the socket, which sendfile has not"
        }
        Protocol::Kafka => {
            "1 MiB a request, one in flight: a round trip each, and pages mapped to find the batches in them"
        }
    };
    let what = format!(
        "catch-up fetch on {protocol}, 64 KiB batches, encoded, in the page cache, broker CPU, {how}"
    );
    rounds
        .compared("P8", what, CPU, protocol as usize, floor)
        .with_bound(Bound::AtMost(bound))
        .with_note(note)
}

/// Writes the file that the floors send, with as many bytes as the broker sends.
pub(super) fn write_file(directory: &Path, batch: &Bytes) -> Result<PathBuf> {
    let path = directory.join("batches");
    let mut file = File::create(&path)?;
    for _ in 0..BATCHES {
        file.write_all(batch)?;
    }
    Ok(path)
}
