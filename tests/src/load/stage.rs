//! State shared by the load's producers and consumers.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use crate::harness::{Api, Login, TIMEOUT};
use checker::history::Recorder;
use tokio::sync::watch;
use tokio::time::{Duration, sleep, timeout};

/// How long a connection is waited for: a broker that is paused or cut off does not refuse one.
const CONNECT_WAIT_MAX: Duration = Duration::from_secs(1);

/// Partitions of the topic.
pub const PARTITIONS: u32 = 2;

/// Shared state of a load.
#[derive(Clone, Debug)]
pub struct Stage {
    /// The topic.
    pub topic: String,
    /// Writes the history down.
    pub recorder: Arc<Recorder>,
    /// How long a producer rests before each new batch.
    pace: Duration,
    addresses: watch::Sender<Vec<String>>,
    login: Login,
    turn: Arc<AtomicUsize>,
    stopping: watch::Sender<bool>,
    /// How many batches were acknowledged, by partition.
    counts: watch::Sender<[u64; PARTITIONS as usize]>,
    acknowledged: Arc<Mutex<BTreeMap<(u32, u64), String>>>,
    refused: Arc<Mutex<BTreeMap<String, u64>>>,
    processes: Arc<AtomicU32>,
}

impl Stage {
    /// A topic, and the addresses of its brokers.
    pub fn new(topic: String, addresses: Vec<String>) -> Self {
        Self {
            topic,
            recorder: Arc::default(),
            pace: Duration::ZERO,
            addresses: watch::Sender::new(addresses),
            login: Login::default(),
            turn: Arc::default(),
            stopping: watch::Sender::new(false),
            counts: watch::Sender::new([0; PARTITIONS as usize]),
            acknowledged: Arc::default(),
            refused: Arc::default(),
            processes: Arc::default(),
        }
    }

    /// Makes each producer sleep for `pace` before each batch, for a steady load.
    pub fn at_pace(self, pace: Duration) -> Self {
        Self { pace, ..self }
    }

    /// A copy that connects with this login and has its own stop signal.
    pub fn logged_in(&self, login: Login) -> Self {
        Self {
            login,
            stopping: watch::Sender::new(false),
            ..self.clone()
        }
    }

    /// A copy without pacing and with its own stop signal.
    pub fn without_rest(&self) -> Self {
        Self {
            pace: Duration::ZERO,
            stopping: watch::Sender::new(false),
            ..self.clone()
        }
    }

    /// Rests before a new batch.
    pub(super) async fn rest(&self) {
        if !self.pace.is_zero() {
            sleep(self.pace).await;
        }
    }

    /// Replaces the brokers' addresses.
    pub fn moved_to(&self, addresses: Vec<String>) {
        self.addresses.send_replace(addresses);
    }

    /// A connection to one of the brokers, each in turn, as soon as there is one.
    pub async fn connect(&self) -> Api {
        loop {
            let addresses = self.addresses.borrow().clone();
            let turn = self.turn.fetch_add(1, Ordering::Relaxed);
            let address = &addresses[turn % addresses.len()];
            let connecting = Api::connect_as(address, &self.login);
            if let Ok(Ok(api)) = timeout(CONNECT_WAIT_MAX, connecting).await {
                return api;
            }
            // An address change can be awaited, but a restart has to be polled.
            let mut moved = self.addresses.subscribe();
            let _ = timeout(Duration::from_millis(50), moved.changed()).await;
        }
    }

    /// Allocates a unique process number.
    pub fn new_process(&self) -> u32 {
        self.processes.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Stops the load after in-flight requests finish.
    pub fn stop(&self) {
        self.stopping.send_replace(true);
    }

    /// Whether the load is to end.
    pub fn is_stopping(&self) -> bool {
        *self.stopping.borrow()
    }

    /// A batch was acknowledged.
    pub fn acknowledge(&self, partition: u32, base_offset: u64, values: &[String]) {
        let mut acknowledged = self.acknowledged.lock().unwrap();
        for (offset, value) in (base_offset..).zip(values) {
            acknowledged.insert((partition, offset), value.clone());
        }
        self.counts
            .send_modify(|counts| counts[partition as usize] += 1);
    }

    /// A batch was refused for this reason.
    pub(super) fn refuse(&self, reason: &str) {
        let mut refused = self.refused.lock().unwrap();
        *refused.entry(reason.to_owned()).or_default() += 1;
    }

    /// How many batches have been refused for this reason.
    pub fn refused(&self, reason: &str) -> u64 {
        let refused = self.refused.lock().unwrap();
        refused.get(reason).copied().unwrap_or(0)
    }

    /// How many batches have been acknowledged.
    pub fn acknowledged(&self) -> u64 {
        self.counts.borrow().iter().sum()
    }

    /// What has been acknowledged in a partition from an offset on.
    pub fn acknowledged_from(&self, partition: u32, from: u64) -> Vec<(u64, String)> {
        let acknowledged = self.acknowledged.lock().unwrap();
        let range = acknowledged.range((partition, from)..(partition + 1, 0));
        range
            .map(|((_, offset), value)| (*offset, value.clone()))
            .collect()
    }

    /// Waits until `more` further batches are acknowledged: the load makes progress.
    pub async fn acknowledgements(&self, more: u64) {
        let goal = self.acknowledged() + more;
        self.reached(|counts| counts.iter().sum::<u64>() >= goal)
            .await;
    }

    /// The same, of each partition.
    pub async fn acknowledgements_everywhere(&self, more: u64) {
        let before = *self.counts.borrow();
        let goals = before.map(|count| count + more);
        self.reached(|counts| counts.iter().zip(goals).all(|(count, goal)| *count >= goal))
            .await;
    }

    async fn reached(&self, goal: impl FnMut(&[u64; PARTITIONS as usize]) -> bool) {
        let before = *self.counts.borrow();
        let mut counts = self.counts.subscribe();
        let reached = timeout(TIMEOUT, counts.wait_for(goal)).await.is_ok();
        let now = *self.counts.borrow();
        assert!(
            reached,
            "within {TIMEOUT:?} acknowledged batches went from {before:?} to {now:?} only, by partition"
        );
    }

    /// A short pause, so that pollers leave the processor to others.
    pub async fn pause(&self) {
        sleep(Duration::from_millis(5)).await;
    }
}
