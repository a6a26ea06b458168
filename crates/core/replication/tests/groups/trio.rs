//! Replicas of one partition on a network of channels.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::ReplicaId;
use replication::{GroupStart, LogGroup, OpenGroupError, ProduceOutcome, ReplicationSettings};
use segment_log::LogSettings;
use segment_log::disk::SimulatedDisk;

use crate::harness::{Answers, PATIENCE, Process, small_segments, until, until_some};
use crate::network::Network;

/// Keeps a busy machine from triggering elections. For tests that need a stable leader and at most two failovers.
pub(crate) fn calm(settings: &mut ReplicationSettings) {
    settings.election_timeout = Duration::from_secs(3);
}

/// One replica: its disk, and its process while that runs.
pub(crate) struct Member {
    pub(crate) disk: SimulatedDisk,
    process: Option<Process>,
    group: Option<LogGroup>,
}

/// A batch that was proposed.
pub(crate) struct Proposed(Arc<Answers>);

impl Proposed {
    /// `None` where there is no answer yet.
    pub(crate) fn outcome(&self) -> Option<ProduceOutcome> {
        self.0.get(0)
    }

    pub(crate) fn is_acknowledged(&self) -> bool {
        matches!(self.0.get(0), Some(ProduceOutcome::Appended { .. }))
    }
}

impl std::fmt::Debug for Proposed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}", self.0.get(0))
    }
}

/// A partition's replicas, by number.
pub(crate) struct Cluster {
    pub(crate) network: Arc<Network>,
    pub(crate) members: BTreeMap<u64, Member>,
    pub(crate) settings: LogSettings,
    founders: Vec<ReplicaId>,
    /// Overrides of the default settings.
    change: fn(&mut ReplicationSettings),
}

impl Cluster {
    /// Replicas 0, 1 and 2 found a partition.
    pub(crate) async fn of_three() -> Self {
        Self::found(&[0, 1, 2], small_segments()).await
    }

    pub(crate) async fn found(founders: &[u64], settings: LogSettings) -> Self {
        Self::found_with(founders, settings, |_| ()).await
    }

    /// Replicas 0, 1 and 2, which are [`calm`].
    pub(crate) async fn of_three_calm(settings: LogSettings) -> Self {
        Self::found_with(&[0, 1, 2], settings, calm).await
    }

    /// Replicas 0 to 4: a leader and one follower are no quorum. A lease lasts a second.
    pub(crate) async fn of_five(settings: LogSettings) -> Self {
        Self::found_with(&[0, 1, 2, 3, 4], settings, |settings| {
            settings.election_timeout = Duration::from_millis(1_500);
        })
        .await
    }

    pub(crate) async fn found_with(
        founders: &[u64],
        settings: LogSettings,
        change: fn(&mut ReplicationSettings),
    ) -> Self {
        let mut cluster = Self {
            network: Arc::default(),
            members: BTreeMap::new(),
            settings,
            founders: founders.iter().copied().map(ReplicaId::new).collect(),
            change,
        };
        for replica in founders {
            cluster.start(*replica).await;
        }
        cluster
    }

    /// Starts a replica, a new one as one that joins.
    pub(crate) async fn start(&mut self, replica: u64) {
        self.try_start(replica).await.expect("the group opens");
    }

    async fn try_start(&mut self, replica: u64) -> Result<(), OpenGroupError> {
        let id = ReplicaId::new(replica);
        let member = self.members.entry(replica).or_insert_with(|| Member {
            disk: SimulatedDisk::new(replica + 1),
            process: None,
            group: None,
        });
        let disk = member.disk.mount();
        let peers = self.network.of(id);
        member.process = Some(Process::member_with(disk, id, peers, self.change));
        self.reopen(replica).await
    }

    /// Starts a replica whose group fails to open, and returns the error.
    pub(crate) async fn start_damaged(&mut self, replica: u64) -> OpenGroupError {
        let error = self.try_start(replica).await.err();
        self.members.get_mut(&replica).unwrap().group = None;
        // Damage in a sealed segment shows later.
        let state = "it opened".to_owned();
        error.unwrap_or(OpenGroupError::Repairing { state })
    }

    /// Opens the group of a replica that runs.
    pub(crate) async fn reopen(&mut self, replica: u64) -> Result<(), OpenGroupError> {
        let start = match self.founders.contains(&ReplicaId::new(replica)) {
            true => GroupStart::Found(self.founders.clone()),
            false => GroupStart::Join,
        };
        let member = self.members.get_mut(&replica).unwrap();
        let process = member.process.as_ref().expect("runs");
        member.group = Some(process.open_as(&self.settings, start).await?);
        Ok(())
    }

    pub(crate) fn process(&self, replica: u64) -> &Process {
        self.members[&replica].process.as_ref().expect("runs")
    }

    pub(crate) fn group(&self, replica: u64) -> &LogGroup {
        self.members[&replica].group.as_ref().expect("runs")
    }

    /// Shuts a replica down cleanly.
    pub(crate) async fn stop(&mut self, replica: u64) {
        let member = self.members.get_mut(&replica).unwrap();
        member.group = None;
        member.process.take().expect("runs").stop().await;
    }

    /// Kills the process; the page cache survives.
    pub(crate) async fn kill(&mut self, replica: u64) {
        let member = self.members.get_mut(&replica).unwrap();
        member.disk.kill();
        member.group = None;
        member.process.take().expect("runs").vanish().await;
    }

    /// Cuts the power; unsynced data may be lost.
    pub(crate) async fn crash(&mut self, replica: u64) {
        let member = self.members.get_mut(&replica).unwrap();
        member.disk.crash();
        member.group = None;
        member.process.take().expect("runs").vanish().await;
    }

    /// Restarts a crashed replica on an empty disk under its old id, which is forbidden but possible.
    pub(crate) async fn start_wiped(&mut self, replica: u64) {
        self.members.remove(&replica);
        self.founders.retain(|founder| founder.get() != replica);
        self.start(replica).await;
    }

    pub(crate) fn running(&self) -> Vec<u64> {
        let running = self.members.iter().filter(|(_, one)| one.group.is_some());
        running.map(|(replica, _)| *replica).collect()
    }

    /// The replica that serves.
    pub(crate) fn serving(&self) -> Option<u64> {
        let running = self.running().into_iter();
        running
            .filter(|replica| self.group(*replica).status().serves)
            .max_by_key(|replica| self.group(*replica).status().term)
    }

    /// Waits until a replica serves.
    pub(crate) async fn leader(&self) -> u64 {
        until_some(|| self.serving()).await
    }

    /// Appends a batch wherever it can be, trying again until it is acknowledged; returns its first offset.
    pub(crate) async fn produce(&self, batch: model::batch::Batch) -> u64 {
        let tried = async {
            loop {
                let leader = self.leader().await;
                match self.try_produce(leader, batch.clone()).await {
                    Some(
                        ProduceOutcome::Appended { base_offset, .. }
                        | ProduceOutcome::Duplicate { base_offset },
                    ) => return base_offset.get(),
                    None
                    | Some(
                        ProduceOutcome::NotLeader { .. }
                        | ProduceOutcome::NoQuorum
                        | ProduceOutcome::Unknown,
                    ) => {
                        tokio::time::sleep(Duration::from_millis(10)).await;
                    }
                    Some(refused) => panic!("{refused:?}"),
                }
            }
        };
        let tried = tokio::time::timeout(PATIENCE, tried).await;
        tried.expect("is acknowledged in time")
    }

    /// `None` where the proposal was not taken.
    pub(crate) async fn try_produce(
        &self,
        replica: u64,
        batch: model::batch::Batch,
    ) -> Option<ProduceOutcome> {
        let (answers, sink) = Answers::with_sink();
        self.group(replica).propose(batch, &sink, 0).await.ok()?;
        // No timeout: a batch with an unknown outcome may be written, and would be sent again.
        Some(answers.wait_for(0).await)
    }

    /// Proposes without waiting for the outcome.
    pub(crate) async fn propose(&self, replica: u64, batch: model::batch::Batch) -> Proposed {
        let (answers, sink) = Answers::with_sink();
        // Refused at once or not: it must not be acknowledged.
        let _ = self.group(replica).propose(batch, &sink, 0).await;
        Proposed(answers)
    }

    /// Proposes all of them without waiting for their outcomes.
    pub(crate) async fn propose_all(
        &self,
        replica: u64,
        batches: impl Iterator<Item = model::batch::Batch>,
    ) -> Vec<Proposed> {
        let mut proposed = Vec::new();
        for batch in batches {
            proposed.push(self.propose(replica, batch).await);
        }
        proposed
    }

    /// Cuts a replica off from all others.
    pub(crate) fn cut_off(&self, replica: u64) {
        let others = self.members.keys().filter(|other| **other != replica);
        others.for_each(|other| self.network.cut(replica, *other));
    }

    /// Waits until a replica other than `old` serves, and returns it.
    pub(crate) async fn successor_of(&self, old: u64) -> u64 {
        let running = self.running();
        let next = || {
            let mut others = running.iter().filter(|other| **other != old);
            others.find(|other| self.group(**other).status().serves)
        };
        *until_some(next).await
    }

    /// Transfers leadership to a replica once it is in sync, and waits until it serves.
    pub(crate) async fn hand_over(&self, to: u64) {
        let replica = ReplicaId::new(to);
        let keeps_up = |leader: u64| {
            let followers = self.group(leader).followers();
            followers
                .iter()
                .any(|f| f.replica == replica && f.is_in_sync)
        };
        let handed = async {
            while self.serving() != Some(to) {
                let leader = self.leader().await;
                // On a busy machine the transfer may time out.
                if keeps_up(leader) {
                    let _ = self.group(leader).transfer_leadership(replica).await;
                }
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        let handed = tokio::time::timeout(PATIENCE, handed).await;
        handed.expect("the leadership is handed over in time");
    }

    /// Waits until every running replica knows everything up to this offset as committed.
    pub(crate) async fn caught_up(&self, high_watermark: u64) {
        until(|| {
            self.running()
                .into_iter()
                .all(|replica| self.group(replica).status().high_watermark.get() >= high_watermark)
        })
        .await;
    }

    /// Polls until all running replicas have byte-identical entries, Raft's own included.
    pub(crate) async fn same_logs(&self) {
        let log = |replica: u64| {
            let log = self.group(replica).log();
            let ends = log.ends();
            let mut entries = Vec::new();
            let mut next = ends.first_index;
            while let Some((last, _)) = {
                let more = log
                    .read_entries(next..ends.end_index, 1 << 20)
                    .expect("reads");
                entries.extend(more);
                entries.last().filter(|(last, _)| *last >= next)
            } {
                next = last.next();
            }
            entries
        };
        until(|| {
            let running = self.running();
            let logs: Vec<_> = running.into_iter().map(log).collect();
            let first = logs
                .iter()
                .filter_map(|log| log.first())
                .map(|(index, _)| *index)
                .max();
            let above = |entries: &[(model::LogIndex, model::batch::Batch)]| {
                let above = entries.iter().filter(|(index, _)| Some(*index) >= first);
                above.cloned().collect::<Vec<_>>()
            };
            logs.windows(2)
                .all(|pair| above(&pair[0]) == above(&pair[1]))
        })
        .await;
    }

    pub(crate) async fn stop_all(mut self) {
        for replica in self.running() {
            self.stop(replica).await;
        }
    }
}
