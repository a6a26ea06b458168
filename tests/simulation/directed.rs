//! Scripted schedules that random faults rarely produce. The seed determines only their timing.

use std::time::Duration;

use checker::history::Action;
use model::{Durability, ReplicaId};
use replication::ReplicationSettings;
use segment_log::disk::SimulatedDisk;
use strandline_tests::chance::Chance;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use crate::cluster::{Cluster, Found};
use crate::coverage::Counts;
use crate::network::Network;
use crate::node::{Node, World, log_settings};
use crate::producers::Client;
use crate::recorder::Recorder;
use crate::run::{Outcome, judge, look_after, read_all, settle};
use crate::trace::{Trace, note};

mod losses;

/// A schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Schedule {
    /// An election while followers hold unsynced entries, which they then lose.
    VoteBeforeSync,
    /// A power cut after a sync has failed, with entries committed elsewhere.
    CommittedBeyondTheDisk,
    /// A crash right after durable entries were truncated.
    CrashAfterTruncation,
    /// A leader that can send but not receive.
    DeafLeader,
    /// A power cut of all after a sync has failed everywhere.
    FailedSyncs,
    /// Damage while the only replica with copies is down.
    DamageWithoutCopies,
}

impl Schedule {
    pub(crate) const ALL: [Self; 6] = [
        Self::VoteBeforeSync,
        Self::CommittedBeyondTheDisk,
        Self::CrashAfterTruncation,
        Self::DeafLeader,
        Self::FailedSyncs,
        Self::DamageWithoutCopies,
    ];
}

/// Poll interval.
const LOOK: Duration = Duration::from_millis(1);
const PATIENCE: Duration = Duration::from_secs(20);
/// The latency of a slow disk.
const SLOW: std::ops::Range<Duration> = Duration::from_secs(4)..Duration::from_secs(5);
/// How long clients keep running after faults end.
const AFTERWARDS: Duration = Duration::from_secs(2);
/// Election timeouts within which a connected majority must accept records.
const TIMEOUTS_MAX: u32 = 5;

struct Stage {
    cluster: Cluster,
    network: Network,
    client: Client,
    chance: Chance,
    next: u64,
}

/// Plays a schedule on three brokers.
pub(crate) async fn play(schedule: Schedule, seed: u64, prints: bool) -> Outcome {
    let mut chance = Chance::new(seed);
    let trace = Trace::new(prints);
    let network = Network::new(chance.next_u64(), trace.clone());
    let world = World {
        hibernate_after: ReplicationSettings::new(ReplicaId::new(0)).hibernate_after,
        trace: trace.clone(),
        network: network.clone(),
        log_settings: log_settings(1_000 + chance.below(3_000), Durability::Fsync),
        began: Instant::now(),
        ledger: None,
    };
    let nodes = (0..3).map(|id| {
        let delay = Duration::ZERO..Duration::from_millis(1 + chance.below(3));
        Node::new(world.clone(), ReplicaId::new(id), chance.next_u64(), delay)
    });
    let nodes = nodes.collect();
    let cluster = Cluster::new(world, 3, nodes);
    for at in 0..3 {
        cluster.lock().start(at);
    }
    let (truth, looks) = look_after(&cluster);
    let recorder = Recorder::new(trace.clone());
    let (stop_clients, stop) = watch::channel(false);
    let client = Client {
        cluster: cluster.clone(),
        recorder: recorder.clone(),
        process: 1,
        chance: Chance::new(chance.next_u64()),
        stop,
    };
    let mut stage = Stage {
        cluster: cluster.clone(),
        network: network.clone(),
        client: client.clone(),
        chance,
        next: 0,
    };
    note!(trace, "schedule {schedule:?}");
    let played = match schedule {
        Schedule::VoteBeforeSync => stage.vote_before_sync().await,
        Schedule::CommittedBeyondTheDisk => stage.committed_beyond_the_disk().await,
        Schedule::CrashAfterTruncation => stage.crash_after_truncation().await,
        Schedule::DeafLeader => stage.deaf_leader().await,
        Schedule::FailedSyncs => stage.failed_syncs().await,
        Schedule::DamageWithoutCopies => stage.damage_without_copies().await,
    };
    if played.is_none() {
        cluster.violation(format!("{schedule:?} cannot be played"));
    }
    network.mend();
    recorder.invoke(u32::MAX, Action::Heal);
    let afterwards = client.clone().produce_plainly(Duration::from_millis(100));
    let afterwards = tokio::spawn(afterwards);
    sleep(AFTERWARDS).await;
    stop_clients.send_replace(true);
    afterwards.await.expect("the client does not panic");
    settle(&cluster).await;
    read_all(&cluster, &mut stage.client).await;
    looks.abort();
    truth.lock().unwrap().check(&cluster);
    judge(seed, &cluster, &recorder, &truth, Counts::new())
}

impl Stage {
    /// Waits for something to be there.
    async fn when<T>(&self, look: impl Fn() -> Option<T>) -> Option<T> {
        let give_up = Instant::now() + PATIENCE;
        while Instant::now() < give_up {
            if let Some(found) = look() {
                return Some(found);
            }
            sleep(LOOK).await;
        }
        None
    }

    async fn until(&self, holds: impl Fn() -> bool) -> Option<()> {
        self.when(|| holds().then_some(())).await
    }

    /// Kills the replica's node, and starts it again.
    fn crash(&self, replica: ReplicaId, power_cut: bool) {
        let (at, _) = self.disk(replica);
        let mut state = self.cluster.lock();
        state.nodes[at].kill(power_cut);
        state.start(at);
    }

    /// A replica that serves, but not this one.
    async fn leader(&self, not: Option<ReplicaId>) -> Option<Found> {
        let is_wanted = |found: &Found| found.status.serves && Some(found.replica) != not;
        self.when(|| self.cluster.lock().up().find(is_wanted)).await
    }

    fn others(&self, than: ReplicaId) -> [Found; 2] {
        let state = self.cluster.lock();
        let others: Vec<_> = state.up().filter(|found| found.replica != than).collect();
        others.try_into().ok().expect("three replicas")
    }

    /// Sends a batch, and does not wait.
    fn send(&mut self, to: &Found) {
        self.next += 1;
        let (mut client, to, next) = (self.client.clone(), to.clone(), self.next);
        client.process = 100 + next as u32;
        let values = (0..3).map(|number| format!("{}-{number}", client.process));
        let values = values.collect();
        tokio::spawn(async move { client.send_once(&to, values).await });
    }

    fn disk(&self, of: ReplicaId) -> (usize, SimulatedDisk) {
        let state = self.cluster.lock();
        let at = state.nodes.iter().position(|node| node.replica == of);
        let at = at.expect("a node");
        (at, state.nodes[at].disk.clone())
    }

    fn slow(&self, replicas: &[&Found], is_slow: bool) {
        for found in replicas {
            let fast = Duration::ZERO..Duration::from_millis(1);
            found
                .process
                .set_device_delay(if is_slow { SLOW } else { fast });
        }
    }

    /// Both followers receive an entry and sync it slowly. One then starts an election, which the leader learns of
    /// late. Both lose power as soon as the leader considers the entry committed, which requires that a follower has
    /// synced it.
    async fn vote_before_sync(&mut self) -> Option<()> {
        let leader = self.leader(None).await?;
        self.send(&leader);
        sleep(Duration::from_millis(400)).await;
        let [one, other] = self.others(leader.replica);
        self.slow(&[&one, &other], true);
        let before = leader.group.log().ends().end_index;
        self.send(&leader);
        let has = |found: &Found| found.group.log().ends().end_index > before;
        self.until(|| has(&one) && has(&other)).await?;
        sleep(
            self.chance
                .duration(Duration::ZERO, Duration::from_millis(20)),
        )
        .await;
        // Pending I/O stays slow; later I/O is fast.
        self.slow(&[&one, &other], false);
        for to in [&one, &other] {
            self.network.cut(leader.replica, to.replica);
        }
        self.network.cut(one.replica, leader.replica);
        let watermark = || leader.group.status().high_watermark;
        let shown = watermark();
        let commits = self.until(|| watermark() > shown);
        // Times out if the followers elect a new leader first.
        let _ = timeout(Duration::from_secs(6), commits).await;
        self.crash(one.replica, true);
        self.crash(other.replica, true);
        let new = self.leader(Some(leader.replica)).await?;
        self.send(&new);
        sleep(Duration::from_millis(300)).await;
        Some(())
    }

    /// A follower journals a commit index that covers entries it has not synced, then loses them.
    async fn committed_beyond_the_disk(&mut self) -> Option<()> {
        let leader = self.leader(None).await?;
        let [one, _] = self.others(leader.replica);
        let (_, disk) = self.disk(one.replica);
        self.send(&leader);
        sleep(Duration::from_millis(300)).await;
        // The flusher starts a slow flush; later I/O is fast.
        self.slow(&[&one], true);
        let before = one.group.log().ends().end_index;
        self.send(&leader);
        let has = |found: &Found| found.group.log().ends().end_index > before;
        self.until(|| has(&one)).await?;
        sleep(Duration::from_millis(2)).await;
        self.slow(&[&one], false);
        // The log is synced before a state is stored. That sync fails, and the commit index is journaled.
        disk.fail_next_sync(".log");
        let bases = || one.group.log().segment_bases().len();
        let rolled = bases();
        for _ in 0..200 {
            self.send(&leader);
            sleep(self.chance.duration(LOOK, Duration::from_millis(6))).await;
            if bases() > rolled + 1 || one.group.log().failed().is_some() {
                break;
            }
        }
        let failed = || one.group.log().failed().is_some();
        self.until(failed).await?;
        self.crash(one.replica, true);
        Some(())
    }

    /// A partitioned leader rejoins, truncates its unreplicated entries, and crashes.
    async fn crash_after_truncation(&mut self) -> Option<()> {
        let old = self.leader(None).await?;
        self.send(&old);
        sleep(Duration::from_millis(300)).await;
        for other in self.others(old.replica) {
            self.network.cut(old.replica, other.replica);
            self.network.cut(other.replica, old.replica);
        }
        for _ in 0..4 {
            self.send(&old);
            sleep(Duration::from_millis(20)).await;
        }
        let new = self.leader(Some(old.replica)).await?;
        self.send(&new);
        sleep(Duration::from_millis(300)).await;
        let taken = old.group.log().ends().end_index;
        self.network.mend();
        let was_cut = || old.group.log().ends().end_index < taken;
        self.until(was_cut).await?;
        sleep(
            self.chance
                .duration(Duration::ZERO, Duration::from_millis(5)),
        )
        .await;
        let power_cut = self.chance.below(2) == 0;
        self.crash(old.replica, power_cut);
        Some(())
    }

    /// A leader can send but not receive. The others must elect a new leader, which accepts records and has everything
    /// the old one acknowledged.
    async fn deaf_leader(&mut self) -> Option<()> {
        let deaf = self.leader(None).await?;
        self.send(&deaf);
        sleep(self.chance.duration(LOOK, Duration::from_millis(400))).await;
        let began = Instant::now();
        for other in self.others(deaf.replica) {
            self.network.cut(other.replica, deaf.replica);
        }
        self.send(&deaf);
        let new = self.leader(Some(deaf.replica)).await?;
        let before = new.group.status().high_watermark;
        self.send(&new);
        let takes = || new.group.status().high_watermark > before;
        self.until(takes).await?;
        let took = began.elapsed();
        let timeout = ReplicationSettings::new(deaf.replica).election_timeout;
        if took > timeout * TIMEOUTS_MAX {
            let what = format!("a deaf leader holds the others up for {took:?}");
            self.cluster.violation(what);
        }
        // The old leader must not trigger further elections.
        sleep(timeout * TIMEOUTS_MAX).await;
        let still = new.group.status();
        if still.term != new.status.term || !still.serves {
            let what = "a deaf replica makes the others elect again".to_owned();
            self.cluster.violation(what);
        }
        Some(())
    }
}

/// The schedule that `STRAND_SIM_SCHEDULE` names.
pub(crate) fn wanted() -> Option<Schedule> {
    let name = std::env::var("STRAND_SIM_SCHEDULE").ok()?;
    let mut all = Schedule::ALL.into_iter();
    all.find(|schedule| format!("{schedule:?}") == name)
}
