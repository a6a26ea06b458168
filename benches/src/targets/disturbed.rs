//! P15: produce at a fixed rate while the broker seals, deletes or reads large files, against an undisturbed run.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;
use bytes::Bytes;

use super::Setup;
use super::bulk_produce::BATCH_BYTES;
use crate::broker::{Broker, Durability};
use crate::harness::metric::{MEAN, P999};
use crate::harness::{
    Bound, Figure, Latencies, Pass, Rounds, Scratch, Subject, WarmPages, joined, take_turns,
};
use crate::load::{KafkaOpenLoop, Producer, Protocol, encoded_batch};

/// 100 MB/s, for 12 s.
const BATCHES_PER_SECOND: f64 = 100e6 / BATCH_BYTES as f64;
const BATCHES: u64 = (12.0 * BATCHES_PER_SECOND) as u64;
/// Delay before the disturbance begins.
const PEACE: Duration = Duration::from_secs(2);
/// Interval between topic creations during the pass.
const PAUSE: Duration = Duration::from_millis(250);

/// No segment reaches this size within a pass.
const NEVER_SEALED: &str = "2147483647";
/// Seals three segments per second.
const OFTEN_SEALED: &str = "33554432";
/// The default segment size, used for prefilled data.
const SEALED: &str = "134217728";

const BUSY: &str = "busy";
const OTHER: &str = "other";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Disturbance {
    None,
    /// The busy partition seals segments frequently.
    Sealing,
    /// Retention deletes the busy partition's prefilled data.
    Retention,
    /// Another topic is deleted.
    Deletion,
    /// Another topic's segments are read and checked.
    Scrubbing,
}

/// The disturbances in subject order, with their labels.
const ALL: [(Disturbance, &str); 5] = [
    (Disturbance::None, "undisturbed"),
    (Disturbance::Sealing, "32 MiB segments are sealed"),
    (Disturbance::Retention, "retention takes old segments"),
    (Disturbance::Deletion, "another topic is deleted"),
    (Disturbance::Scrubbing, "another topic is scrubbed"),
];

/// P15: the p99.9 of produce, and the time that `topic create` takes meanwhile.
pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let batch = encoded_batch(BATCH_BYTES, 1)?;
    let subject = |(disturbance, name)| {
        let batch = &batch;
        Subject::new(name, move || pass(setup, disturbance, batch))
    };
    let subjects = ALL.map(subject).into();
    let turns = take_turns(setup.rounds, subjects, |[produced, created]: &[Pass; 2]| {
        let slowest = created.latencies.percentile(100.0) / 1e3;
        format!(
            "{}; topic create {slowest:.0} ms at most",
            produced.summary()
        )
    })?;
    let rounds = |which: usize| {
        let of = |turns: &Vec<[Pass; 2]>| turns.iter().map(|turn| turn[which].clone()).collect();
        Rounds::new(turns.iter().map(of).collect())
    };
    let (produced, created, floor) = (rounds(0), rounds(1), (0, "undisturbed"));
    let mut figures = Vec::new();
    for (subject, (disturbance, name)) in ALL.into_iter().enumerate().skip(1) {
        let what = format!("produce 64 KiB batches at 100 MB/s while {name}, p99.9");
        let tail = produced
            .compared("P15", what, P999, subject, floor)
            .with_bound(Bound::AtMost(2.0))
            .with_note(disturbance.note(setup.gigabytes));
        figures.push(tail.unless_fell_behind(produced.fell_behind(0)));
        let what = format!("create a topic while {name}, mean");
        let creation = created.compared("P15", what, MEAN, subject, floor);
        figures.push(creation.with_bound(Bound::AtMost(1.5)));
    }
    Ok(figures)
}

/// Runs on a new broker. Returns the passes for producing and for concurrent topic creation.
fn pass(setup: &Setup, disturbance: Disturbance, batch: &Bytes) -> Result<[Pass; 2]> {
    let scratch = Scratch::new()?;
    let flags = disturbance.settings();
    let broker = Broker::start_with(&setup.broker, &scratch.path().join("data"), &flags)?;
    prepare(&broker, disturbance, setup.gigabytes, batch)?;
    let warm = WarmPages::for_mebibytes((BATCHES * BATCH_BYTES as u64) >> 20, &scratch)?;
    let load = KafkaOpenLoop {
        topic: BUSY,
        batch,
        rate: BATCHES_PER_SECOND,
        batches: BATCHES,
    };
    let (over, until_over) = channel::<()>();
    let broker = &broker;
    thread::scope(|scope| {
        let meanwhile = scope.spawn(move || -> Result<Pass> {
            if until_over.recv_timeout(PEACE) == Err(RecvTimeoutError::Timeout) {
                disturbance.begin(broker)?;
            }
            let (mut latencies, mut created) = (Latencies::default(), 0);
            while until_over.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout) {
                let began = Instant::now();
                broker.create_topic(&format!("new-{created}"), 1, Durability::Fsync)?;
                latencies.record(began.elapsed());
                created += 1;
            }
            Ok(Pass {
                latencies,
                ..Pass::default()
            })
        });
        let produced = warm.spend_on(|| broker.measure_at(Protocol::Kafka, |at| load.run(at)));
        drop(over);
        let created = joined(meanwhile)?;
        Ok([produced?, created])
    })
}

/// Creates the topics and prefills the one that the disturbance needs.
fn prepare(broker: &Broker, disturbance: Disturbance, gigabytes: f64, batch: &Bytes) -> Result<()> {
    let (filled, gigabytes) = match disturbance {
        Disturbance::None | Disturbance::Sealing => (None, 0.0),
        Disturbance::Retention => (Some(BUSY), gigabytes),
        Disturbance::Deletion => (Some(OTHER), gigabytes),
        // More than the scrubber reads during a pass.
        Disturbance::Scrubbing => (Some(OTHER), 1.0),
    };
    for topic in [BUSY, OTHER] {
        broker.create_topic(topic, 1, Durability::PageCache)?;
        broker.set_config(topic, "segment.bytes", SEALED)?;
    }
    if let Some(topic) = filled {
        let load = Producer {
            topic,
            batch,
            in_flight: 64,
            batches: (gigabytes * 1e9) as u64 / BATCH_BYTES as u64,
        };
        load.run(Protocol::Kafka, broker.kafka_address())?;
    }
    let segment_bytes = match disturbance {
        Disturbance::Sealing => OFTEN_SEALED,
        _ => NEVER_SEALED,
    };
    broker.set_config(BUSY, "segment.bytes", segment_bytes)
}

impl Disturbance {
    fn note(self, gigabytes: f64) -> String {
        let due = "counted from when a batch was due";
        match self {
            Self::Retention | Self::Deletion => format!("{gigabytes} GB are deleted; {due}"),
            _ => due.to_owned(),
        }
    }

    /// Flags that make the background work start promptly.
    fn settings(self) -> [&'static str; 2] {
        match self {
            Self::Scrubbing => ["--scrub-interval", "10ms"],
            _ => ["--retention-check-interval", "100ms"],
        }
    }

    fn begin(self, broker: &Broker) -> Result<()> {
        match self {
            // These are active from the broker's start.
            Self::None | Self::Sealing | Self::Scrubbing => Ok(()),
            Self::Retention => broker.set_config(BUSY, "retention.bytes", "1"),
            Self::Deletion => broker.begin_deleting(OTHER),
        }
    }
}
