//! A load of transactions and of keyed writes to a compacted topic, for simulated brokers and for real ones.
//!
//! ```text
//! producers, readers ──▶ client: routes, repeats, delays ──▶ TransactionTransport ──▶ brokers
//!         └──▶ history ──▶ the checker's rules T1 to T8
//! ```

mod batches;
mod client;
mod producers;
mod readers;
mod stage;
mod transport;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use checker::transactions::{Content, Partition, Removed, check_transactions, removed};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::chance::Chance;
use client::LoadClient;
use stage::LoadStage;
pub use stage::{COMPACTED_TOPIC, LoadSettings, WHOLE_TOPIC, topic_of};
pub use transport::{
    Failure, Fetched, Owner, Protocol, Reply, Request, Target, TransactionTransport,
};

/// What shows that the load makes progress.
const PROGRESS: [&str; 3] = [
    Protocol::One.commits(),
    Protocol::Two.commits(),
    producers::PLAIN_BATCHES,
];

/// The clients, which run until [`TransactionLoad::conclude`].
pub struct TransactionLoad<T> {
    stage: Arc<LoadStage<T>>,
    chance: Chance,
    producers: JoinSet<()>,
    readers: JoinSet<()>,
}

/// How a load has ended.
#[derive(Debug)]
pub struct LoadReport {
    /// The first anomalies of each rule, as `rule T1: …`, and what else went wrong.
    pub violations: Vec<String>,
    /// How often each thing happened.
    pub counts: BTreeMap<&'static str, u64>,
    /// What was sent to the compacted topic, committed or not.
    pub compacted: Vec<Content>,
}

impl<T: TransactionTransport> TransactionLoad<T> {
    /// Starts the clients. The topics of [`LoadSettings::topics`] must exist.
    pub fn start(transport: T, settings: LoadSettings, seed: u64) -> Self {
        let (stage, mut chance) = (
            Arc::new(LoadStage::new(transport, settings)),
            Chance::new(seed),
        );
        let mut client = || LoadClient::new(&stage, &mut chance);
        let (mut producers, mut readers) = (JoinSet::new(), JoinSet::new());
        for protocol in [Protocol::One, Protocol::Two].repeat(2) {
            producers.spawn(producers::transact(client(), protocol));
        }
        producers.spawn(producers::write_plainly(client()));
        for partition in settings.partitions() {
            readers.spawn(readers::tail(client(), partition));
            readers.spawn(readers::watch_ends(client(), partition));
        }
        for _ in 0..2 {
            readers.spawn(readers::replay(client(), Partition::Compacted(0)));
        }
        readers.spawn(readers::watch_offsets(client()));
        Self {
            stage,
            chance,
            producers,
            readers,
        }
    }

    /// Waits for `more` commits in each protocol, and as many plain batches.
    pub async fn progress(&self, more: u64) {
        let count = |what| self.stage.state().counts.get(what).copied().unwrap_or(0);
        for (what, wanted) in PROGRESS.map(|what| (what, count(what) + more)) {
            while count(what) < wanted {
                sleep(self.stage.settings.pause).await;
            }
        }
    }

    /// What the readers have found removed so far.
    pub fn removed(&self) -> Removed {
        removed(&self.stage.state().history)
    }

    /// The rules that are broken now, and still once the open transactions have ended: until then, an outcome that the clients
    /// do not know yet can look like an anomaly. To be called when the faults have ended.
    pub async fn broken_rules(&self) -> BTreeSet<u8> {
        let check = || {
            let history = &mut self.stage.state().history;
            history.healed.get_or_insert(self.stage.now());
            BTreeSet::from_iter(check_transactions(
                history,
                self.stage.settings.expectations(),
            ))
        };
        let suspected = check();
        sleep(self.stage.settings.timeout_max).await;
        suspected
            .intersection(&check())
            .map(|it| it.rule())
            .collect()
    }

    /// To be called when the faults have ended. Stops the clients, reads every replica and group, and checks the history.
    /// Each step may take `patience`.
    pub async fn conclude(mut self, patience: Duration) -> LoadReport {
        self.stage.state().history.healed = Some(self.stage.now());
        if let Err(step) = self.wind_down(patience).await {
            self.stage.violation(format!(
                "{step} takes more than {patience:?} after the faults"
            ));
        }
        let (removed, state) = (self.removed(), self.stage.state());
        let found = check_transactions(&state.history, self.stage.settings.expectations());
        let by_rule = found.chunk_by(|one, next| one.rule() == next.rule());
        let first = by_rule.flat_map(|all| all.iter().take(5));
        let anomalies = first.map(|one| format!("rule T{}: {one}", one.rule()));
        let mut counts = state.counts.clone();
        counts.insert("superseded record removed", removed.superseded);
        counts.insert("tombstone removed", removed.tombstones);
        counts.retain(|_, count| *count > 0);
        LoadReport {
            violations: anomalies
                .chain(state.violations.iter().take(10).cloned())
                .collect(),
            counts,
            compacted: state
                .history
                .writes
                .iter()
                .filter(|it| it.partition.is_compacted())
                .map(|it| it.content.clone())
                .collect(),
        }
    }

    /// Fails with the step that does not end.
    async fn wind_down(&mut self, patience: Duration) -> Result<(), String> {
        step("a commit", patience, self.progress(1)).await?;
        self.stage.state().is_stopping = true;
        let producers = std::mem::take(&mut self.producers).join_all();
        step("stopping the producers", patience, producers).await?;
        let mut client = LoadClient::new(&self.stage, &mut self.chance);
        let mut ends = Vec::new();
        for partition in self.stage.settings.partitions() {
            let what = format!("ending the transactions of {partition:?}");
            let stable = readers::await_stable(&mut client, partition);
            ends.push((partition, step(&what, patience, stable).await?));
        }
        if let Some(ended) = self.readers.try_join_next() {
            panic!("a reader has ended: {ended:?}");
        }
        self.readers.shutdown().await;
        for (partition, end) in ends {
            let what = format!("reading the replicas of {partition:?}");
            step(
                &what,
                patience,
                readers::read_replicas(&mut client, partition, end),
            )
            .await?;
        }
        let transactions = self.stage.state().history.transactions.clone();
        for group in
            BTreeSet::from_iter(transactions.into_iter().filter_map(|it| Some(it.offset?.0)))
        {
            let stable = async {
                while readers::read_offset(&mut client, &group).await.is_none() {
                    client.rest().await;
                }
            };
            step(&format!("a stable offset of `{group}`"), patience, stable).await?;
        }
        Ok(())
    }
}

async fn step<R>(what: &str, limit: Duration, work: impl Future<Output = R>) -> Result<R, String> {
    timeout(limit, work).await.map_err(|_| what.to_owned())
}
