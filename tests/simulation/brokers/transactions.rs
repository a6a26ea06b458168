//! Transactions and a compacted topic, while brokers fail, partitions move, and requests come late or twice.

mod erasures;
mod session;
mod transport;

use std::time::Duration;

use broker::CreateTopic;
use model::{Durability, TopicName};
use strandline_tests::chance::Chance;
use strandline_tests::transactions::{LoadSettings, Protocol, TransactionLoad};
use tokio::time::{sleep, timeout};

use super::fleet::Fleet;
use super::harm::{harm, jump_clocks, operate, wanted};
use super::{create, heal, launch, outcome};
use crate::run::Outcome;
use transport::FleetTransport;

/// What every few seeds must have done.
pub(crate) const EXPECTED_ACTIONS: &[&str] = &[
    Protocol::One.commits(),
    Protocol::Two.commits(),
    "abort",
    "offset",
    "fencing",
    "refused commit",
    "renewed epoch",
    "abandoned transaction",
    "stalled transaction",
    "delayed end",
    "delayed lookup",
    "end on a stale connection",
    "batch after its marker",
    "reused sequence",
    "repeated lookup or marker",
    "superseded record removed",
    "tombstone removed",
    "damaged settled file",
    "erasure",
    "power cut of all",
    "power cut without syncs",
    "new disk",
    "reassign",
];

/// How far a broker's wall clock may be off, in ms, by seed. Timeouts and the retention of tombstones follow it.
const CLOCK_ERRORS_MAX: [i64; 3] = [0, 0, 150];

/// Short, so that a run has many cleanings.
const RETENTION_INTERVAL: Duration = Duration::from_millis(500);

/// The limit of each step without faults.
const PATIENCE: Duration = Duration::from_secs(40);

pub(crate) async fn simulate(seed: u64, prints: bool) -> Outcome {
    let mut chance = Chance::new(seed);
    let (fleet, partitions, supervisor) = launch(seed, prints, &mut chance, RETENTION_INTERVAL);
    let error_max = CLOCK_ERRORS_MAX[(seed % 3) as usize];
    let settings = LoadSettings {
        whole_partitions: partitions.min(2),
        pause: Duration::from_millis(80 + chance.below(120)),
        answer_within: Duration::from_millis(500 + chance.below(2_000)),
        timeout_max: Duration::from_secs(3),
        abort_within: Duration::from_secs(5),
        delete_retention: Duration::from_millis(1_000 + chance.below(2_000)),
        clocks_apart: Duration::from_millis(2 * error_max.unsigned_abs()),
    };
    let durability = match seed % 4 {
        3 => Durability::PageCache,
        _ => Durability::Fsync,
    };
    let mut topics = Vec::new();
    for (name, partitions, mut configs) in settings.topics() {
        configs.push(format!("durability={durability}"));
        let name = TopicName::new(name).unwrap();
        let configs = configs.iter().filter_map(|it| it.split_once('='));
        let topic = CreateTopic {
            configs: configs
                .map(|(name, value)| (name.into(), value.into()))
                .collect(),
            ..wanted(name.clone(), partitions)
        };
        create(&fleet, &mut chance, topic).await;
        topics.push((name, partitions));
    }
    let mut next = || Chance::new(chance.next_u64());
    fleet.world.network.start_echoes();
    let transport = FleetTransport::new(fleet.clone(), next());
    let load = TransactionLoad::start(transport, settings, next().next_u64());
    // In the other runs, faults also meet the first use of transactions.
    if next().below(4) > 0 && timeout(PATIENCE, load.progress(1)).await.is_err() {
        fleet.violation("nothing is committed before the faults".to_owned());
    }
    let clocks = tokio::spawn(jump_clocks(fleet.clone(), next(), error_max));
    let operator = tokio::spawn(operate(fleet.clone(), next(), topics, false));
    let damage = tokio::spawn(damage_settled(fleet.clone(), next()));
    let erasing = tokio::spawn(erasures::order_some(fleet.clone(), next()));
    let lasts = Duration::from_secs(6 + next().below(8));
    harm(&fleet, next(), lasts, durability).await;
    operator.abort();
    clocks.abort();
    damage.abort();
    erasing.abort();

    heal(&fleet).await;
    let mut report = load.conclude(PATIENCE).await;
    if let Err(what) = erasures::complete_one(&fleet, next(), &report.compacted).await {
        fleet.violation(format!("an erasure: {what}"));
    }
    supervisor.abort();
    let echoes = fleet.world.network.stop_echoes().filter(|count| *count > 0);
    report
        .counts
        .extend(echoes.map(|count| ("repeated lookup or marker", count)));
    for what in report.violations {
        fleet.violation(what);
    }
    let batches = report.counts.remove("batch").unwrap_or(0);
    for (what, count) in report.counts {
        fleet.lock().done.insert(what.to_owned(), count);
    }
    outcome(seed, &fleet, batches)
}

/// Flips bits in the settled files of one broker, until aborted. With a replaced disk, one intact replica is still left.
async fn damage_settled(fleet: Fleet, mut chance: Chance) {
    let victim = chance.index(fleet.lock().members.len());
    loop {
        sleep(chance.duration(Duration::from_secs(1), Duration::from_secs(6))).await;
        let mut replicas = fleet
            .up()
            .into_iter()
            .flat_map(|it| it.broker.open_partitions());
        let Some(replica) = replicas.find(|it| it.partition.group.is_cleaned()) else {
            continue;
        };
        let mut state = fleet.lock();
        let disk = &state.members[victim].disk;
        let mut files = disk
            .files(replica.partition.group.log().path(), "settled")
            .unwrap_or_default();
        files.retain(|(_, bytes)| !bytes.is_empty());
        if let Some((file, bytes)) = files.get(chance.index(files.len().max(1))) {
            disk.flip_bit(file, chance.below(bytes.len() as u64), 0)
                .unwrap();
            state.count("damaged settled file");
        }
    }
}
