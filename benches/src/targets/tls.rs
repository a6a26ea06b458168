//! Produce and fetch on closed brokers with 100,000 rules, over plaintext and over TLS, against an open broker.
//!
//! Each of the three has its own process and gets the same sequence of connections and topics, so all assign them to
//! cores alike.

use std::cell::Cell;
use std::sync::Arc;

use anyhow::Result;
use bytes::Bytes;
use metadata::limits::RULES_MAX;
use model::access::Principal;
use rustls::ClientConfig;

use super::{Setup, bulk_produce, durable};
use crate::broker::{Broker, Durability};
use crate::closed::{ALLOWED_PREFIX, add_rules, add_user, start_closed};
use crate::harness::metric::{CPU, CPU_EACH, Metric, RATE, THROUGHPUT};
use crate::harness::{Bound, Figure, Pass, Rounds, Scratch, Subject, alternate};
use crate::load::{CatchUp, Connects, Producer, Protocol, encoded_batch};
use crate::wire::Route;

/// 0.25 GiB per pass.
const BULK_BATCHES: u64 = 4 << 10;
const BULK_IN_FLIGHT: usize = 64;
const SMALL_BATCHES: u64 = 20_000;
/// As in P3.
const SMALL_IN_FLIGHT: usize = 16;

const PROTOCOLS: [Protocol; 2] = [Protocol::Grpc, Protocol::Kafka];
/// The subjects' names, by broker and port.
const SUBJECTS: [[&str; 2]; 3] = [
    ["open, gRPC", "open, Kafka"],
    ["closed, gRPC", "closed, Kafka"],
    ["closed, TLS, gRPC", "closed, TLS, Kafka"],
];

pub(super) const OPEN: &str = "open, without a key";

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let scratch = Scratch::new()?;
    let brokers = start(setup, &scratch)?;
    let large = encoded_batch(bulk_produce::BATCH_BYTES, 1)?;
    let small = encoded_batch(durable::BATCH_BYTES, 1)?;
    let bulk = compare(setup, &brokers, |broker, protocol| {
        broker.produce(protocol, &large, BULK_IN_FLIGHT, BULK_BATCHES)
    })?;
    let batches = compare(setup, &brokers, |broker, protocol| {
        broker.produce(protocol, &small, SMALL_IN_FLIGHT, SMALL_BATCHES)
    })?;
    let fetch = fetch(setup, &brokers, &large)?;
    let by_bytes = [CPU, THROUGHPUT];
    let all = [
        figures(&bulk, "produce, 64 KiB batches", by_bytes),
        figures(&batches, "produce, 1 KiB batches", [CPU_EACH, RATE]),
        figures(&fetch, "catch-up fetch", by_bytes),
    ];
    Ok(all.concat())
}

/// A broker and how the loads connect to it.
struct Contender {
    broker: Broker,
    tls: Option<Arc<ClientConfig>>,
    topics: Cell<u32>,
}

impl Contender {
    /// Checks that the loads will run as `principal`.
    fn new(broker: Broker, tls: Option<Arc<ClientConfig>>, principal: &Principal) -> Result<Self> {
        let topics = Cell::new(0);
        let contender = Self {
            broker,
            tls,
            topics,
        };
        let once = Connects {
            clients: 1,
            each: 1,
            authorization: None,
            principal,
        };
        contender.measure(Protocol::Grpc, |route| once.run(&route))?;
        Ok(contender)
    }

    fn measure(
        &self,
        protocol: Protocol,
        load: impl FnOnce(Route) -> Result<Pass>,
    ) -> Result<Pass> {
        let tls = self.tls.clone();
        (self.broker).measure_at(protocol, |address| load(Route { address, tls }))
    }

    /// One pass into a new topic.
    fn produce(
        &self,
        protocol: Protocol,
        batch: &Bytes,
        in_flight: usize,
        batches: u64,
    ) -> Result<Pass> {
        let number = self.topics.replace(self.topics.get() + 1);
        let topic = format!("{ALLOWED_PREFIX}{number}");
        self.broker.create_topic(&topic, 1, Durability::PageCache)?;
        let load = Producer {
            topic: &topic,
            batch,
            in_flight,
            batches,
        };
        let pass = self.measure(protocol, |route| load.run(protocol, route))?;
        self.broker.delete_topic(&topic)?;
        Ok(pass)
    }
}

/// Starts the brokers in the order of `SUBJECTS`.
fn start(setup: &Setup, scratch: &Scratch) -> Result<[Contender; 3]> {
    let closed = |name: &str| -> Result<_> {
        let broker = start_closed(&setup.broker, &scratch.path().join(name))?;
        let logins = add_user(&broker)?;
        add_rules(&broker, RULES_MAX)?;
        Ok((broker, logins))
    };
    let open = Broker::start(&setup.broker, &scratch.path().join("open"))?;
    let (plain, _) = closed("plain")?;
    let (encrypted, logins) = closed("tls")?;
    Ok([
        Contender::new(open, None, &Principal::Anonymous)?,
        Contender::new(plain, None, &Principal::Anonymous)?,
        Contender::new(encrypted, Some(logins.certified), &logins.user)?,
    ])
}

fn fetch(setup: &Setup, brokers: &[Contender], batch: &Bytes) -> Result<Rounds> {
    let topic = format!("{ALLOWED_PREFIX}fetch");
    let fill = Producer {
        topic: &topic,
        batch,
        in_flight: BULK_IN_FLIGHT,
        batches: BULK_BATCHES,
    };
    for Contender { broker, .. } in brokers {
        broker.create_topic(&topic, 1, Durability::PageCache)?;
        fill.run(Protocol::Grpc, broker.address())?;
    }
    let load = CatchUp {
        topic: &topic,
        partitions: 1,
        bytes: BULK_BATCHES * batch.len() as u64,
    };
    compare(setup, brokers, |broker, protocol| {
        broker.measure(protocol, |route| load.run(protocol, route))
    })
}

/// Alternates between all brokers and ports.
fn compare(
    setup: &Setup,
    brokers: &[Contender],
    pass: impl Fn(&Contender, Protocol) -> Result<Pass>,
) -> Result<Rounds> {
    let (pass, mut subjects) = (&pass, Vec::new());
    for (broker, names) in brokers.iter().zip(SUBJECTS) {
        for (protocol, name) in PROTOCOLS.into_iter().zip(names) {
            subjects.push(Subject::new(name, move || pass(broker, protocol)));
        }
    }
    alternate(setup.rounds, subjects)
}

fn figures(rounds: &Rounds, load: &str, [cpu, rate]: [Metric; 2]) -> Vec<Figure> {
    let mut figures = Vec::new();
    for protocol in PROTOCOLS {
        for (broker, how, bound) in [
            (1, "closed, plaintext", Bound::AtMost(1.1)),
            (2, "closed, TLS", Bound::None),
        ] {
            let open = protocol as usize;
            let closed = broker * PROTOCOLS.len() + open;
            let figure = |name: &str, metric: Metric| {
                let what = format!("{load} on {protocol}, {how}, {name}");
                rounds.compared("TLS", what, metric, closed, (open, OPEN))
            };
            figures.push(figure("broker CPU", cpu).with_bound(bound));
            figures.push(figure("throughput", rate));
        }
    }
    figures
}
