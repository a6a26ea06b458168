//! Broker faults and concurrent operator actions.

use std::time::Duration;

use broker::{Broker, ChangeError, CreateTopic, Located, ReassignmentRequest};
use model::{BrokerId, Durability, Offset, PartitionIndex, ReplicaId, TopicName};
use strandline_tests::chance::Chance;
use tokio::time::{Instant, sleep, timeout};

use super::fleet::{Fleet, Found};
use crate::network::Weather;
use crate::trace::note;

/// How long an operator waits.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);

/// Minimum time between disk replacements: the metadata needs a quorum too.
const BETWEEN_DISKS: Duration = Duration::from_secs(5);

/// The operator deletes records only below this offset.
pub(super) const TRIM_END: u64 = 40;

/// Injects faults for `lasts`, but none that topics of this durability need not survive.
pub(super) async fn harm(fleet: &Fleet, mut chance: Chance, lasts: Duration, topics: Durability) {
    let end = Instant::now() + lasts;
    let count = fleet.lock().members.len() as u64;
    let mut replaced = None;
    while Instant::now() < end {
        let pause = chance.duration(Duration::from_millis(20), Duration::from_millis(1_500));
        sleep(pause).await;
        let at = chance.below(count) as usize;
        let lasts = chance.duration(Duration::from_millis(50), Duration::from_millis(2_500));
        let may_replace = replaced.is_none_or(|at: Instant| at.elapsed() > BETWEEN_DISKS);
        let what = match chance.below(14) {
            3..6 if topics == Durability::PageCache => {
                let cuts_power = may_lose_a_copy(fleet);
                fleet.kill(at, cuts_power, lasts);
                if cuts_power {
                    "power cut without syncs"
                } else {
                    "kill"
                }
            }
            0..3 if may_replace && may_lose_a_copy(fleet) => {
                // `replace_disk` waits for a replica id. No leader is confirmed while responses take longer than the
                // heartbeat interval, and only this loop changes network conditions, so reset them first.
                let fair = Weather::fair();
                fleet.world.network.change_weather(|now| *now = fair);
                fleet.replace_disk(at, &mut chance).await;
                replaced = Some(Instant::now());
                "new disk"
            }
            0..3 => {
                fleet.kill(at, false, lasts);
                "kill"
            }
            3 | 4 => {
                fleet.kill(at, true, lasts);
                "power cut"
            }
            5 => {
                for at in 0..count as usize {
                    let lasts = chance.duration(Duration::ZERO, Duration::from_secs(1));
                    fleet.kill(at, true, lasts);
                }
                "power cut of all"
            }
            6 => {
                fleet.stop(at, lasts).await;
                "stop"
            }
            7 | 8 => {
                fleet.pause(at, lasts);
                "pause"
            }
            9..12 => {
                cut_off(fleet, at, &mut chance, lasts);
                "cut"
            }
            12 => {
                let weather = Weather::foul(&mut chance);
                fleet.world.network.change_weather(|now| *now = weather);
                "weather"
            }
            _ => {
                let fair = Weather::fair();
                fleet.world.network.change_weather(|now| *now = fair);
                continue;
            }
        };
        fleet.lock().count(what);
    }
}

/// Partitions one broker from the others, in one or both directions.
fn cut_off(fleet: &Fleet, at: usize, chance: &mut Chance, lasts: Duration) {
    let replicas: Vec<ReplicaId> = {
        let state = fleet.lock();
        let replicas = state.members.iter().filter_map(|member| member.replica);
        replicas.collect()
    };
    let Some(one) = fleet.lock().members[at].replica else {
        return;
    };
    let ways = chance.below(3);
    note!(fleet.world.trace, "cut off {at}, ways {ways}");
    for other in replicas.into_iter().filter(|other| *other != one) {
        if ways != 1 {
            fleet.world.network.cut(one, other);
        }
        if ways != 0 {
            fleet.world.network.cut(other, one);
        }
    }
    let network = fleet.world.network.clone();
    tokio::spawn(async move {
        sleep(lasts).await;
        network.mend();
    });
}

/// Sets random brokers' wall clocks to random errors of up to `error_max` ms, until aborted.
pub(super) async fn jump_clocks(fleet: Fleet, mut chance: Chance, error_max: i64) {
    if error_max == 0 {
        return;
    }
    let mut errors = vec![0; fleet.lock().members.len()];
    loop {
        sleep(chance.duration(Duration::from_millis(100), Duration::from_secs(1))).await;
        let at = chance.index(errors.len());
        let error = chance.below(2 * error_max.unsigned_abs()) as i64 - error_max;
        note!(fleet.world.trace, "the clock of {at} is off by {error} ms");
        let mut state = fleet.lock();
        state.members[at].clock.jump(error - errors[at]);
        state.count("clock jump");
        errors[at] = error;
    }
}

/// Data with only two copies left must not lose another. The settled files of one broker may be damaged, so being in sync
/// is not enough for records that are ordered into such files: every replica must have them.
fn may_lose_a_copy(fleet: &Fleet) -> bool {
    let replicas = fleet.up().into_iter();
    let replicas = Vec::from_iter(replicas.flat_map(|it| it.broker.open_partitions()));
    let is_everywhere = |ordered: &Located| {
        let target = ordered.partition.group.cleaning().map(|it| it.order.target);
        let mut same = replicas
            .iter()
            .filter(|it| it.topic_id() == ordered.topic_id());
        target.is_none_or(|target| same.all(|it| it.partition.group.status().log_end >= target))
    };
    is_calm(fleet) && replicas.iter().all(is_everywhere)
}

/// Whether all brokers are ready, all replicas are in sync and no move is pending.
pub(super) fn is_calm(fleet: &Fleet) -> bool {
    let up = fleet.up();
    up.len() == fleet.lock().members.len()
        && up.iter().all(|found| {
            let cluster = found.broker.describe_cluster();
            found.broker.readiness().is_ready()
                && found.broker.moves(None).is_empty()
                && (cluster.leaderless, cluster.under_replicated) == (0, 0)
        })
}

/// Runs random operator actions until aborted, ignoring failures. It takes the topics in turn, each with its number of
/// partitions, and deletes records only if `trims`.
pub(super) async fn operate(
    fleet: Fleet,
    mut chance: Chance,
    topics: Vec<(TopicName, u32)>,
    trims: bool,
) {
    let brokers = fleet.lock().members.len() as u64;
    for (round, (used, partitions)) in (0_u64..).zip(topics.into_iter().cycle()) {
        let pause = chance.duration(Duration::from_millis(100), Duration::from_millis(1_500));
        sleep(pause).await;
        let task = Task::draw(&mut chance, brokers, partitions, round);
        if !trims && matches!(task, Task::DeleteRecords(..)) {
            continue;
        }
        let Some(found) = fleet.any(&mut chance) else {
            continue;
        };
        // Leader-only actions go to the leader.
        let leader = task.partition().map(|of| leader(&fleet, &used, of));
        let Some(found) = leader.unwrap_or(Some(found)) else {
            continue;
        };
        note!(fleet.world.trace, "operator, at {}: {task:?}", found.id);
        let (name, topic) = (task.name(), task.topic());
        // The topic's state is unknown until the response arrives.
        let told = topic.map(|(topic, exists)| {
            let before = fleet.lock().topics.insert(topic.clone(), None);
            (topic, before.unwrap_or(Some(false)), exists)
        });
        let broker = found.broker;
        let done = found
            .process
            .spawn(async move { task.carry_out(&broker, used).await });
        let done = timeout(ANSWER_WITHIN, done).await;
        note!(fleet.world.trace, "operator: {done:?}");
        let is_done = matches!(done, Ok(Ok(Ok(()))));
        let is_refused = matches!(done, Ok(Ok(Err(Told::Refused(_)))));
        let mut state = fleet.lock();
        if is_done {
            state.count(name);
        }
        // An action of unknown outcome may still take effect later.
        if let Some((topic, Some(before), exists)) = told
            && (is_done || is_refused)
        {
            let exists = if is_done { exists } else { before };
            state.topics.insert(topic, Some(exists));
        }
    }
}

/// The partition's leader according to the first running broker.
fn leader(fleet: &Fleet, topic: &TopicName, partition: PartitionIndex) -> Option<Found> {
    fleet.find(fleet.up().first()?.broker.leader_of(topic, partition)?)
}

/// Transfers a partition's leadership and returns the new leader, if known.
pub(super) async fn hand_over(
    fleet: &Fleet,
    topic: TopicName,
    partition: PartitionIndex,
    to: Option<BrokerId>,
) -> Option<BrokerId> {
    let found = leader(fleet, &topic, partition)?;
    if Some(found.id) == to {
        return to;
    }
    let broker = found.broker;
    let handing = found.process.spawn(async move {
        let handed = broker.transfer_leadership(&topic, partition, to).await;
        handed.is_ok()
    });
    let is_done = matches!(timeout(ANSWER_WITHIN, handing).await, Ok(Ok(true)));
    to.filter(|_| is_done)
}

/// Why nothing was done, or may have been.
#[derive(Debug)]
enum Told {
    /// Nothing was done.
    Refused(#[allow(dead_code, reason = "printed")] String),
    Other(#[allow(dead_code, reason = "printed")] String),
}

impl From<ChangeError> for Told {
    fn from(error: ChangeError) -> Self {
        match error {
            ChangeError::Refused(refusal) => Self::Refused(refusal.to_string()),
            other => Self::Other(other.to_string()),
        }
    }
}

/// An operator action.
#[derive(Debug)]
enum Task {
    Reassign(PartitionIndex, Vec<BrokerId>),
    HandOver(PartitionIndex),
    Drain(BrokerId),
    Undrain(BrokerId),
    Rebalance,
    DeleteRecords(PartitionIndex, Offset),
    /// A topic beside the one that clients use.
    Create(TopicName),
    Delete(TopicName),
}

impl Task {
    fn draw(chance: &mut Chance, brokers: u64, partitions: u32, round: u64) -> Self {
        let broker = BrokerId::new(chance.below(brokers) as u32);
        let partition = PartitionIndex::new(chance.below(partitions.into()) as u32);
        let beside = |round: u64| TopicName::new(&format!("beside-{}", round % 3)).unwrap();
        match chance.below(12) {
            0..4 => {
                let mut all: Vec<_> = (0..brokers as u32).map(BrokerId::new).collect();
                let three = (0..3).map(|_| all.swap_remove(chance.index(all.len())));
                Self::Reassign(partition, three.collect())
            }
            4 | 5 => Self::HandOver(partition),
            6 => Self::Drain(broker),
            7 => Self::Undrain(broker),
            8 => Self::Rebalance,
            9 => Self::DeleteRecords(partition, Offset::new(chance.below(TRIM_END))),
            10 => Self::Create(beside(round)),
            _ => Self::Delete(beside(round)),
        }
    }

    /// The partition whose leader is to do it.
    fn partition(&self) -> Option<PartitionIndex> {
        match self {
            Self::HandOver(partition) | Self::DeleteRecords(partition, _) => Some(*partition),
            _ => None,
        }
    }

    /// The topic that exists afterwards, or does not.
    fn topic(&self) -> Option<(TopicName, bool)> {
        match self {
            Self::Create(name) => Some((name.clone(), true)),
            Self::Delete(name) => Some((name.clone(), false)),
            _ => None,
        }
    }

    fn name(&self) -> &'static str {
        match self {
            Self::Reassign(..) => "reassign",
            Self::HandOver(_) => "hand over",
            Self::Drain(_) => "drain",
            Self::Undrain(_) => "undrain",
            Self::Rebalance => "rebalance",
            Self::DeleteRecords(..) => "delete records",
            Self::Create(_) => "create a topic",
            Self::Delete(_) => "delete a topic",
        }
    }

    async fn carry_out(self, broker: &Broker, topic: TopicName) -> Result<(), Told> {
        let other = |error: &dyn std::fmt::Display| Told::Other(error.to_string());
        match self {
            Self::Reassign(partition, brokers) => {
                let wish = ReassignmentRequest {
                    topic,
                    partition,
                    brokers,
                };
                let mut moved = broker.reassign(vec![wish], false).await.into_iter();
                moved.try_for_each(|one| one.map(drop))?;
            }
            Self::HandOver(partition) => {
                let handed = broker.transfer_leadership(&topic, partition, None).await;
                handed.map_err(|error| other(&error))?;
            }
            Self::Drain(id) => drop(broker.drain(id).await?),
            Self::Undrain(id) => broker.undrain(id).await?,
            Self::Rebalance => drop(broker.rebalance(false).await?),
            Self::DeleteRecords(partition, before) => {
                let deleted = broker.delete_records(&topic, partition, Some(before)).await;
                deleted.map_err(|error| other(&error))?;
            }
            Self::Create(name) => drop(broker.create_topic(wanted(name, 2)).await?),
            Self::Delete(name) => drop(broker.delete_topic(&name).await?),
        }
        Ok(())
    }
}

/// A topic with three replicas and no retention, so that any lost record is detected.
pub(super) fn wanted(name: TopicName, partitions: u32) -> CreateTopic {
    CreateTopic {
        name,
        partitions: Some(partitions),
        replication_factor: Some(3),
        placement: None,
        configs: [("segment.bytes", "65536"), ("retention.ms", "-1")]
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into(),
        validate_only: false,
    }
}
