//! One seeded run: start a cluster and clients, inject faults, heal, check.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use checker::history::{Action, Kind};
use checker::{Expectations, check};
use model::{Durability, ReplicaId};
use peers::RequestKind;
use serde::{Deserialize, Serialize};
use strandline_tests::chance::Chance;
use tokio::runtime::Builder;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

use crate::brokers;
use crate::cluster::Cluster;
use crate::coverage::{Activity, Counts, Fault, Step};
use crate::damage::Harm;
use crate::directed;
use crate::faults::{Injector, aim};
use crate::ledger::Holders;
use crate::ledger_truth::{LedgerTruth, move_ledger, settle_ledger, write};
use crate::network::{Network, Weather};
use crate::node::{Boot, Node, World, log_settings};
use crate::operator::move_replicas;
use crate::producers::Client;
use crate::readers::Polled;
use crate::recorder::Recorder;
use crate::trace::{Trace, note};
use crate::truth::{Truth, compare_at_rest};

/// Timeout for progress after faults end.
const PROGRESS_WITHIN: Duration = Duration::from_secs(5);
/// Maximum terms under any partitioning. A run lasts about 20 s, an election timeout 600 ms.
const TERMS_MAX: u64 = 40;
/// How long clients keep running after faults end.
const AFTER_HEALING: Duration = Duration::from_secs(6);
/// Timeout for replicas to converge after writes stop.
const CONVERGE_WITHIN: Duration = Duration::from_secs(20);

/// Supervisor polls between scrubs.
const LOOKS_PER_SCRUB: u64 = 25;

/// Faults that are not injected with page-cache durability.
pub(crate) const NOT_WITHOUT_SYNCS: [Fault; 4] = [
    Fault::PowerCutOfAll,
    Fault::FailingSync,
    Fault::Damage,
    Fault::MisdirectedWrite,
];

/// From this seed on, the partition begins with one replica, and has only one after most moves.
pub(crate) const SOLE_SEEDS: u64 = 1 << 40;

/// Prefix of the checker's violations; the rule number follows.
pub(crate) const BY_CHECKER: &str = "rule ";

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Outcome {
    pub(crate) seed: u64,
    pub(crate) violations: Vec<String>,
    /// Hash of the whole trace.
    pub(crate) hash: u64,
    pub(crate) events: u64,
    pub(crate) acknowledged: u64,
    pub(crate) compared: u64,
    /// The last term there was.
    pub(crate) term: u64,
    pub(crate) counts: Vec<(Fault, Step, u64)>,
    /// Requests that arrived, by kind.
    pub(crate) delivered: BTreeMap<String, u64>,
    /// Corrupted messages, by kind.
    pub(crate) harmed: BTreeMap<String, u64>,
    /// Trims that forgot silent producers.
    pub(crate) forgetful: u64,
    /// Counts of faults and operator actions on whole brokers.
    pub(crate) done: BTreeMap<String, u64>,
}

/// What a run simulates.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) enum Subject {
    /// One partition's group, and a state group beside it.
    #[default]
    Group,
    Brokers,
    /// Whole brokers with the clients of queues.
    Queues,
    /// Whole brokers with transactions and a compacted topic.
    Transactions,
}

/// Does the run of `seed`. Panics inside of it are violations.
pub(crate) fn run(seed: u64, prints: bool) -> Outcome {
    let panics: Arc<Mutex<Vec<String>>> = Arc::default();
    let taken = panics.clone();
    std::panic::set_hook(Box::new(move |panic| {
        if prints {
            println!(
                "PANIC {panic}\n{}",
                std::backtrace::Backtrace::force_capture()
            );
        }
        taken.lock().unwrap().push(format!("panic: {panic}"));
    }));
    let runtime = Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .expect("a runtime");
    let mut outcome = runtime.block_on(async {
        if let Some(schedule) = directed::wanted() {
            return directed::play(schedule, seed, prints).await;
        }
        match std::env::var("STRAND_SIM_SUBJECT").as_deref() {
            Ok("Group") => simulate(seed, prints).await,
            Ok("Brokers") => brokers::simulate(seed, prints).await,
            Ok("Queues") => brokers::queues::simulate(seed, prints).await,
            Ok("Transactions") => brokers::transactions::simulate(seed, prints).await,
            other => panic!("STRAND_SIM_SUBJECT is {other:?}"),
        }
    });
    drop(runtime);
    outcome.violations.extend(panics.lock().unwrap().drain(..));
    outcome
}

/// Run parameters drawn from the seed.
struct Scale {
    founders: usize,
    spares: usize,
    segment_bytes: u64,
    durability: Durability,
    device: Duration,
    pause_max: Duration,
    lasts: Duration,
    /// Whether the partition hibernates between most writes.
    is_sleepy: bool,
    faults: Vec<Fault>,
    aims: Vec<(Fault, Step)>,
}

impl Scale {
    fn draw(chance: &mut Chance) -> Self {
        let aims = aim::wanted(chance);
        let durability = match aims.first() {
            // Only page-cache replicas are ever readmitted.
            Some((_, Step::Readmission)) => Durability::PageCache,
            Some(_) => Durability::Fsync,
            None if chance.below(4) == 0 => Durability::PageCache,
            None => Durability::Fsync,
        };
        let founders = if chance.below(4) == 0 { 5 } else { 3 };
        let mut faults: Vec<_> = Fault::ALL
            .into_iter()
            .filter(|_| chance.below(3) == 0)
            .collect();
        if let Some(wanted) = wanted_faults() {
            faults = wanted;
        }
        faults.extend(aims.iter().map(|(fault, _)| *fault));
        if durability == Durability::PageCache {
            // One power cut at a time. Without syncs, it is also unknown which data must survive damage.
            faults.retain(|fault| !NOT_WITHOUT_SYNCS.contains(fault));
            faults.extend([Fault::PowerCut, Fault::PowerCut]);
        }
        // Every run includes the actions that cause snapshots and moves.
        faults.extend([
            Fault::Trim,
            Fault::Trim,
            Fault::Reassignment,
            Fault::Transfer,
        ]);
        Self {
            founders,
            spares: chance.below(3) as usize,
            durability,
            segment_bytes: 400 + chance.below(4000),
            device: Duration::from_micros(200 + chance.below(8_000)),
            pause_max: Duration::from_millis(50 + chance.below(1_200)),
            lasts: Duration::from_secs(3 + chance.below(10)),
            is_sleepy: match aims.first() {
                Some((_, step)) => *step == Step::Hibernation,
                None => chance.below(3) == 0,
            },
            faults,
            aims,
        }
    }

    /// Leaves out the faults that only a second replica survives.
    fn of_sole_replica(mut self) -> Self {
        (self.founders, self.spares) = (1, 2);
        let is_synced = self.durability == Durability::Fsync;
        self.faults.extend([Fault::Kill, Fault::CrashWhileWriting]);
        self.faults.retain(|fault| match fault {
            Fault::Damage | Fault::MisdirectedWrite | Fault::ReplacedDisk | Fault::FailingReads => {
                false
            }
            Fault::PowerCut | Fault::CrashWhileWriting => is_synced,
            _ => true,
        });
        self
    }
}

/// How long partitions are idle before they hibernate.
pub(crate) fn hibernate_after(chance: &mut Chance, is_sleepy: bool) -> Duration {
    match is_sleepy {
        true => chance.duration(Duration::from_millis(2), Duration::from_millis(100)),
        false => Duration::from_secs(1),
    }
}

/// Overrides the seed's faults with those in `STRAND_SIM_FAULTS`.
fn wanted_faults() -> Option<Vec<Fault>> {
    let names = std::env::var("STRAND_SIM_FAULTS").ok()?;
    let is_named = |fault: &Fault| names.split(',').any(|name| name == format!("{fault:?}"));
    Some(Fault::ALL.into_iter().filter(is_named).collect())
}

async fn simulate(seed: u64, prints: bool) -> Outcome {
    let mut chance = Chance::new(seed);
    let mut scale = Scale::draw(&mut chance);
    if seed >= SOLE_SEEDS {
        scale = scale.of_sole_replica();
    }
    let trace = Trace::new(prints);
    let network = Network::new(chance.next_u64(), trace.clone());
    let world = World {
        trace: trace.clone(),
        network: network.clone(),
        log_settings: log_settings(scale.segment_bytes, scale.durability),
        began: Instant::now(),
        hibernate_after: hibernate_after(&mut chance, scale.is_sleepy),
        ledger: Some(Holders::of(scale.founders, scale.founders + scale.spares)),
    };
    let nodes = (0..(scale.founders + scale.spares) as u64).map(|id| {
        let delay = Duration::ZERO..scale.device;
        Node::new(world.clone(), ReplicaId::new(id), chance.next_u64(), delay)
    });
    let nodes = nodes.collect();
    let cluster = Cluster::new(world, scale.founders, nodes);
    for at in 0..scale.founders + scale.spares {
        cluster.lock().start(at);
    }
    let (truth, looks) = look_after(&cluster);
    let ledger: Arc<Mutex<LedgerTruth>> = Arc::default();
    let ledger_mover = tokio::spawn(move_ledger(
        cluster.clone(),
        Chance::new(chance.next_u64()),
        trace.clone(),
    ));
    let mover = tokio::spawn(move_replicas(
        cluster.clone(),
        Chance::new(chance.next_u64()),
    ));
    let recorder = Recorder::new(trace.clone());
    let (stop_clients, stop) = watch::channel(false);
    let mut client = Client {
        cluster: cluster.clone(),
        recorder: recorder.clone(),
        process: 0,
        chance: Chance::new(0),
        stop,
    };
    let mut clients = start_clients(&mut client, &mut chance, scale.is_sleepy);
    clients.push(tokio::spawn(write(
        cluster.clone(),
        ledger.clone(),
        Chance::new(chance.next_u64()),
        client.stop.clone(),
    )));
    let compared = tokio::spawn(compare_ledgers(cluster.clone(), ledger.clone()));
    let counts = harm(&cluster, &network, &scale, &ledger, &mut chance).await;
    heal(&cluster, &network);
    recorder.invoke(u32::MAX, Action::Heal);
    sleep(AFTER_HEALING).await;
    stop_clients.send_replace(true);
    for client in clients {
        if timeout(PROGRESS_WITHIN, client).await.is_err() {
            cluster.violation("a client does not come to an end after the healing".to_owned());
        }
    }
    settle(&cluster).await;
    read_all(&cluster, &mut client).await;
    settle_ledger(&cluster, &ledger, &mut chance, CONVERGE_WITHIN).await;
    mover.abort();
    ledger_mover.abort();
    compared.abort();
    looks.abort();
    truth.lock().unwrap().check(&cluster);
    judge(seed, &cluster, &recorder, &truth, counts)
}

/// Supervises nodes and checks what must hold, every now and then.
pub(crate) fn look_after(cluster: &Cluster) -> (Arc<Mutex<Truth>>, JoinHandle<()>) {
    let truth: Arc<Mutex<Truth>> = Arc::default();
    let (checked, cluster) = (truth.clone(), cluster.clone());
    let looks = tokio::spawn(async move {
        for look in 0_u64.. {
            sleep(Duration::from_millis(40)).await;
            checked.lock().unwrap().check(&cluster);
            let mut state = cluster.lock();
            state.look_after();
            if look % LOOKS_PER_SCRUB == 0 {
                state.scrub();
            }
        }
    });
    (truth, looks)
}

fn start_clients(client: &mut Client, chance: &mut Chance, is_sleepy: bool) -> Vec<JoinHandle<()>> {
    let rarer = if is_sleepy { 5 } else { 1 };
    let mut clients = Vec::new();
    let mut next = |chance: &mut Chance| {
        client.process += 1;
        client.chance = Chance::new(chance.next_u64());
        let pause = Duration::from_millis(30 + chance.below(250));
        (client.clone(), pause)
    };
    for _ in 0..1 + chance.below(2) {
        let (client, pause) = next(chance);
        clients.push(tokio::spawn(client.produce_idempotently(pause * rarer)));
    }
    for _ in 0..1 + chance.below(2) {
        let (client, pause) = next(chance);
        clients.push(tokio::spawn(client.produce_plainly(pause * rarer)));
    }
    for _ in 0..1 + chance.below(2) {
        let (client, pause) = next(chance);
        clients.push(tokio::spawn(client.consume(pause)));
    }
    clients
}

async fn compare_ledgers(cluster: Cluster, truth: Arc<Mutex<LedgerTruth>>) {
    loop {
        sleep(Duration::from_millis(40)).await;
        truth.lock().unwrap().check(&cluster);
    }
}

async fn harm(
    cluster: &Cluster,
    network: &Network,
    scale: &Scale,
    ledger: &Arc<Mutex<LedgerTruth>>,
    chance: &mut Chance,
) -> Counts {
    let (stop_harm, stop) = watch::channel(false);
    let calm = Arc::new(AtomicBool::new(false));
    let injector = Injector {
        cluster: cluster.clone(),
        network: network.clone(),
        trace: cluster.lock().world.trace.clone(),
        activity: Activity::of(ledger.clone()),
        chance: Chance::new(chance.next_u64()),
        faults: scale.faults.clone(),
        aims: scale.aims.clone(),
        pause_max: scale.pause_max,
        counts: Arc::default(),
        focus: None,
        lies_in_wait: Arc::default(),
        calm: calm.clone(),
    };
    let counts = injector.counts.clone();
    let injector = tokio::spawn(injector.run(stop));
    sleep(scale.lasts).await;
    stop_harm.send_replace(true);
    injector.await.expect("the injector does not panic");
    calm.store(true, Ordering::Relaxed);
    counts.lock().unwrap().clone()
}

/// Ends all faults and restarts stopped nodes.
fn heal(cluster: &Cluster, network: &Network) {
    network.mend();
    network.change_weather(|now| *now = Weather::fair());
    let mut state = cluster.lock();
    note!(state.world.trace, "heal");
    for at in 0..state.nodes.len() {
        let node = &mut state.nodes[at];
        node.disk.heal();
        if let Some(running) = &mut node.running {
            running.paused = false;
            running.process.resume();
            running.process.set_device_delay(node.device_delay.clone());
        } else if node.down_because.is_none() {
            state.start(at);
        }
        // Startup finds undetected damage in the active segment; the scrub finds the rest.
        let replica = state.nodes[at].replica;
        let is_unnoticed =
            state.damaged.contains_key(&replica) && state.nodes[at].group().is_some();
        // A repair treats unreadable data as damaged until it restarts.
        let is_given_up = state.unreadable.contains(&replica)
            && matches!(state.nodes[at].boot(), Some(Boot::Repairing));
        if is_unnoticed || is_given_up {
            state.restart(at);
        }
    }
}

/// Waits until the move is done and all replicas have the same.
pub(crate) async fn settle(cluster: &Cluster) {
    let settled = async {
        loop {
            sleep(Duration::from_millis(100)).await;
            let state = cluster.lock();
            if state.plan.is_moving() {
                continue;
            }
            let up: Vec<_> = state.up().collect();
            let wanted = state.plan.wanted.voters.len() + state.plan.wanted.learners.len();
            let ends = |at: usize| {
                let status = &up[at].status;
                let last = up[at].group.log().ends();
                // With page-cache durability, durable ends may lag.
                let durable = (!state.world.is_page_cache()).then_some(last.durable_index);
                (
                    last.end_index,
                    durable,
                    status.high_watermark,
                    status.log_start,
                )
            };
            let same = (1..up.len()).all(|at| ends(at) == ends(0));
            let served = up.iter().any(|found| found.status.serves);
            let committed = up
                .iter()
                .all(|f| f.status.high_watermark == f.status.log_end);
            let is_whole = |harms: &Vec<Harm>| harms.iter().all(|harm| harm.entries.is_none());
            let whole = state.damaged.values().all(is_whole);
            if up.len() == wanted && same && served && committed && whole {
                return;
            }
        }
    };
    if timeout(CONVERGE_WITHIN, settled).await.is_err() {
        let state = cluster.lock();
        let all: Vec<_> = state
            .nodes
            .iter()
            .map(|node| {
                let group = node.group();
                let status = group
                    .as_ref()
                    .map(|g| (g.status(), g.log().ends(), g.members()));
                let boot = node.boot().map(|boot| boot.name());
                format!("{} {boot:?} {status:?}", node.replica)
            })
            .collect();
        let plan = format!("{:?}, damaged {:?}", state.plan, state.damaged);
        drop(state);
        cluster.violation(format!(
            "the replicas do not converge: {plan}\n{}",
            all.join("\n")
        ));
    }
}

/// A fresh consumer reads everything.
pub(crate) async fn read_all(cluster: &Cluster, client: &mut Client) {
    client.process = 99;
    let mut from = 0;
    for _ in 0..10_000 {
        let Some(found) = cluster.lock().leader() else {
            sleep(Duration::from_millis(100)).await;
            continue;
        };
        match client.poll(&found, from, 64 << 10, true, true).await {
            Polled::Read { seen, next } => {
                if next >= seen.high_watermark {
                    return;
                }
                from = next;
            }
            Polled::BelowLogStart(start) => {
                from = start;
                client.process += 1;
            }
            Polled::Nothing => sleep(Duration::from_millis(100)).await,
            Polled::Unreadable(reason) => {
                return cluster.violation(format!("the last reading fails: {reason}"));
            }
        }
    }
    cluster.violation("the last reading does not come to an end".to_owned());
}

pub(crate) fn judge(
    seed: u64,
    cluster: &Cluster,
    recorder: &Recorder,
    truth: &Arc<Mutex<Truth>>,
    counts: Counts,
) -> Outcome {
    let mut state = cluster.lock();
    let (found, acknowledged) = judge_history(recorder, PROGRESS_WITHIN, state.trimmed_to);
    let trace = state.world.trace.clone();
    state.violations.extend(found);
    let up: Vec<_> = state.up().collect();
    let terms = up.iter().map(|found| found.status.term.get());
    let term = terms.max().unwrap_or(0);
    if term > TERMS_MAX {
        let what = format!("{term} terms, more than {TERMS_MAX}");
        state.violations.push(what);
    }
    let differing = compare_at_rest(&up);
    state.violations.extend(differing);
    for node in &state.nodes {
        note!(
            trace,
            "disk of {}: {} operations",
            node.replica,
            node.disk.operations()
        );
    }
    let by_name = |counts: BTreeMap<RequestKind, u64>| {
        let counts = counts.into_iter();
        counts.map(|(kind, n)| (format!("{kind:?}"), n)).collect()
    };
    let (hash, events_count) = trace.digest();
    Outcome {
        seed,
        violations: state.violations.clone(),
        hash,
        events: events_count,
        acknowledged,
        compared: truth.lock().unwrap().compared,
        term,
        counts: counts.into_iter().map(|((f, s), n)| (f, s, n)).collect(),
        delivered: by_name(state.world.network.delivered()),
        harmed: by_name(state.world.network.harmed()),
        forgetful: state.forgetful_trims,
        done: BTreeMap::new(),
    }
}

/// Returns the violations and the number of acknowledged batches. The checker excuses every loss below a reported log
/// start, so none may exceed `trimmed_to`.
pub(crate) fn judge_history(
    recorder: &Recorder,
    progress_within: Duration,
    trimmed_to: u64,
) -> (Vec<String>, u64) {
    let events = recorder.events();
    let mut found = match check(&events, Expectations { progress_within }) {
        Ok(anomalies) => {
            let anomalies = anomalies.into_iter();
            let found = anomalies.map(|one| format!("{BY_CHECKER}{}: {one}", one.rule()));
            found.collect()
        }
        Err(error) => vec![format!("a bad history: {error}")],
    };
    let starts = events.iter().filter_map(|event| match &event.action {
        Action::Poll { seen, .. } => Some(seen.as_ref()?.log_start),
        _ => None,
    });
    if let Some(start) = starts.max().filter(|start| *start > trimmed_to) {
        found.push(format!(
            "the log starts at {start}, but no trim exceeded {trimmed_to}"
        ));
    }
    let is_ack = |event: &&checker::history::Event| {
        event.kind == Kind::Ok && matches!(event.action, Action::Send { .. })
    };
    (found, events.iter().filter(is_ack).count() as u64)
}
