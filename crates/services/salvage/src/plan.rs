//! Verifies every log of a data directory and decides what to replace. Only [`RepairPlan::commit`] writes.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use groups::GroupsMachine;
use metadata::ClusterState;
use model::{LogIndex, PartitionIndex, ReplicaId, Term, TopicId};
use replication::offline::{StoredGroupName, VOTES_FILE};
use segment_log::disk::Disk;
use segment_log::salvage::{
    DirectoryRewrite, FileFault, FinishedRewrite, LogSalvage, SalvageDirectory, SalvageError,
    SalvagedJournal, UNFINISHED_FILE,
};
use topology::Topology;

use crate::OfflineRepairError;
use crate::cluster_state::{self, DiskOwner, TopicRemains};
use crate::partition::SalvagedPartition;
use crate::queue_topology::{QueueEvidence, TopologyReplay, topic_names};
use crate::report::{RepairLoss, RepairLossKind, RepairReport, RepairVerdict};
use crate::state_group::{HistoryStep, StateHistory, SurveyedGroup};

pub(crate) const METADATA: &str = "metadata";
const TOPOLOGY: &str = "topology";
const COORDINATOR_PREFIX: &str = "groups-";

/// What a repair would do.
pub struct RepairPlan {
    directory: SalvageDirectory,
    owner: DiskOwner,
    has_peers: bool,
    votes: SalvagedJournal,
    /// The logs that change.
    logs: Vec<LogSalvage>,
    /// Other files that are replaced.
    files: Vec<(PathBuf, Vec<u8>)>,
    report: RepairReport,
}

impl RepairPlan {
    /// Reads the directory of a stopped broker. `owner` comes from its identity file, unless that is lost. `is_closed`
    /// says that the cluster was closed. Blocks for as long as it takes to read every segment.
    pub fn read(
        disk: Arc<dyn Disk>,
        owner: Option<DiskOwner>,
        is_closed: bool,
    ) -> Result<Self, OfflineRepairError> {
        let votes = SalvagedJournal::read(&*disk, Path::new(VOTES_FILE))?;
        let directory = SalvageDirectory::open(disk)?;
        let (states, partitions) = stored_groups(&directory)?;
        // A state group's replacement entries are never written, so any replica id will do.
        let metadata = StateHistory::read(&directory, METADATA, ReplicaId::new(0))?;
        let topics = partitions.iter().map(|(topic, _)| *topic).collect();
        let mut state = cluster_state::replay(&metadata, owner.as_ref(), &topics)?;
        let has_identity = owner.is_some();
        let owner = owner
            .or_else(|| DiskOwner::of(&state))
            .ok_or(OfflineRepairError::OwnerUnknown)?;
        if state.cluster().is_none() && !partitions.is_empty() {
            // Its recorded end is lost with it.
            return Err(OfflineRepairError::MetadataUnknown);
        }
        let others = states
            .iter()
            .map(|name| StateHistory::read(&directory, name, owner.replica));
        let others = others.collect::<Result<Vec<_>, _>>()?;
        let names_others = |it: &StateHistory| it.members.iter().any(|it| *it != owner.replica);
        let has_other_members = names_others(&metadata) || others.iter().any(names_others);
        let mut plan = Self {
            has_peers: !owner.began_alone || state.brokers().len() > 1 || has_other_members,
            report: RepairReport::default(),
            logs: Vec::new(),
            files: Vec::new(),
            directory,
            owner,
            votes,
        };
        plan.check_shared_files(&metadata, has_identity)?;
        let partitions = plan.read_partitions(partitions, &state, metadata.lost_entries() > 0)?;
        if metadata.lost_entries() > 0 {
            let topology = others
                .iter()
                .find(|it| it.group.name.path().ends_with(TOPOLOGY));
            plan.adopt_topics(&mut state, &partitions, topology)?;
            if is_closed {
                cluster_state::close(&mut state);
            }
        }
        let topology = plan.repair_states((metadata, &state), others, &partitions)?;
        plan.add_partitions(partitions, &state, &topology);
        if plan.has_peers && !plan.logs.is_empty() && plan.directory.has_append_journal() {
            return Err(OfflineRepairError::NotStoppedCleanly);
        }
        Ok(plan)
    }

    /// The directory's broker, from the metadata if the identity file is lost.
    pub fn owner(&self) -> DiskOwner {
        self.owner
    }

    /// What is damaged, and what a repair loses.
    pub fn report(&self) -> &RepairReport {
        &self.report
    }

    /// Also replaces a damaged file that belongs to no log.
    pub fn replace(&mut self, file: &Path, reason: String, bytes: Vec<u8>) {
        self.report.add_faults(&[FileFault::new(file, reason)]);
        self.files.push((file.to_owned(), bytes));
    }

    /// Makes the changes, if there are any. After a crash either none is made, or [`interrupted_repair`] makes the
    /// rest. Blocks.
    pub fn commit(self) -> Result<RepairReport, OfflineRepairError> {
        if self.report.verdict() == RepairVerdict::Whole {
            return Ok(self.report);
        }
        let mut rewrite = self.directory.rewrite(self.logs);
        rewrite.replace(VOTES_FILE, self.votes.encode());
        for (file, bytes) in self.files {
            rewrite.replace(file, bytes);
        }
        let report = serde_json::to_vec_pretty(&self.report);
        let report = report
            .map_err(|error| OfflineRepairError::undecodable(Path::new(UNFINISHED_FILE), error))?;
        finished(rewrite.commit(report)?)
    }

    /// Reports the journals. With peers it refuses their loss, and leaves the rest to the next start.
    fn check_shared_files(
        &mut self,
        metadata: &StateHistory,
        has_identity: bool,
    ) -> Result<(), OfflineRepairError> {
        let mut faults = self.directory.faults();
        faults.extend(self.votes.fault.clone());
        if self.has_peers {
            let is_lost = self.votes.is_incomplete || self.directory.has_lost_values();
            let lost = faults
                .iter()
                .filter(|_| is_lost)
                .chain(metadata.group.log.faults());
            let file = lost.map(|fault| fault.file.clone()).next();
            let file = file.or_else(|| (!has_identity).then(|| "the identity file".into()));
            return file.map_or(Ok(()), |file| Err(OfflineRepairError::HasPeers { file }));
        }
        self.report.add_faults(&faults);
        if self.directory.hides_entries() {
            let text = "if the power was cut, records of any partition that were acknowledged in the last 100 ms";
            let loss = RepairLoss::new(RepairLossKind::Unknown, None, text.to_owned());
            self.report.lost.push(loss);
        }
        Ok(())
    }

    /// Reads the partitions that have no other replica. Skips leftovers, unless the metadata may have forgotten them.
    fn read_partitions(
        &mut self,
        stored: BTreeSet<(TopicId, PartitionIndex)>,
        state: &ClusterState,
        has_forgotten: bool,
    ) -> Result<Vec<SalvagedPartition>, OfflineRepairError> {
        let (replica, mut partitions) = (self.owner.replica, Vec::new());
        let is_alone = |voters: &[ReplicaId]| voters.iter().all(|voter| *voter == replica);
        for (topic, number) in stored {
            let placed = state.topic(topic).and_then(|topic| topic.partition(number));
            match placed {
                Some(placed) if placed.replicas != [replica] => {
                    self.report.logs_replicated += 1;
                    continue;
                }
                None if !has_forgotten || state.was_deleted(topic) => continue,
                _ => {}
            }
            let mut partition = SalvagedPartition::read(&self.directory, (topic, number), replica)?;
            let is_sole = match placed.filter(|placed| placed.is_moving()) {
                // A move that was called off because its only source is damaged cannot end without this repair.
                Some(placed) if partition.has_gaps() => {
                    partition.may_have_moved = true;
                    placed.moved_from == [replica] && is_alone(&partition.stored_voters)
                }
                // Nor can one whose other voters have left. A new replica may have replayed only an earlier time alone.
                Some(placed) => {
                    placed.moved_from.contains(&replica) && partition.voters == [replica]
                }
                None => is_alone(&partition.voters),
            };
            match is_sole {
                true => partitions.push(partition),
                false => self.report.logs_replicated += 1,
            }
        }
        Ok(partitions)
    }

    fn adopt_topics(
        &mut self,
        state: &mut ClusterState,
        partitions: &[SalvagedPartition],
        topology: Option<&StateHistory>,
    ) -> Result<(), OfflineRepairError> {
        let names = topology.map(topic_names).transpose()?.unwrap_or_default();
        let mut topics: BTreeMap<TopicId, TopicRemains> = BTreeMap::new();
        for partition in partitions {
            let remains = topics.entry(partition.topic).or_default();
            remains.name = names.get(&partition.topic).cloned();
            remains.partitions = remains.partitions.max(partition.number.get() + 1);
            remains.has_records |= partition.group.log.end_offset().get() > 0;
            remains.has_lists |= partition.has_lists;
        }
        let lost = cluster_state::adopt(state, &topics, (&self.owner, topology.is_some()));
        self.report
            .lost
            .extend(lost.map_err(OfflineRepairError::NotAdopted)?);
        Ok(())
    }

    /// Replaces each damaged state group's log with its state. Returns the topology.
    fn repair_states(
        &mut self,
        (metadata, state): (StateHistory, &ClusterState),
        others: Vec<StateHistory>,
        partitions: &[SalvagedPartition],
    ) -> Result<Topology, OfflineRepairError> {
        // A coordinator waits until the metadata has reached the index of its last decision.
        let (mut topology, mut metadata_index) = (Topology::default(), 0);
        for history in others {
            let path = history.group.name.path();
            if path.ends_with(TOPOLOGY) {
                let evidence = queue_evidence(state, partitions);
                let replay = TopologyReplay::of(&history, &evidence)?;
                let loss = history.loss("queues, exchanges, bindings and policies", "check them");
                let lost = loss.into_iter().chain(replay.losses()).collect();
                self.add_state(history, lost, (|| replay.topology.encode(), 0));
                topology = replay.topology;
            } else {
                let machine = replay_coordinator(&history)?;
                metadata_index = machine.metadata_index().max(metadata_index);
                let loss =
                    history.loss("consumer groups", "a group may have older offsets, or none");
                self.add_state(history, Vec::from_iter(loss), (|| machine.snapshot(), 0));
            }
        }
        let loss = metadata.loss(
            "the metadata",
            "check the topics and their retention, and the users, tokens and rules, because deleted ones may be back",
        );
        let stored = (|| state.encode_snapshot(), metadata_index);
        self.add_state(metadata, Vec::from_iter(loss), stored);
        Ok(topology)
    }

    fn add_state(
        &mut self,
        mut history: StateHistory,
        lost: Vec<RepairLoss>,
        (encode, index_min): (impl FnOnce() -> bytes::Bytes, u64),
    ) {
        if self.has_peers {
            self.report.logs_replicated += 1;
            return;
        }
        if history.is_damaged() {
            history.replace(encode(), self.owner.replica, LogIndex::new(index_min));
        }
        self.report.lost.extend(lost);
        self.add_log(history.group);
    }

    fn add_partitions(
        &mut self,
        partitions: Vec<SalvagedPartition>,
        state: &ClusterState,
        topology: &Topology,
    ) {
        for partition in partitions {
            if let Some(topic) = state.topic(partition.topic) {
                let (name, is_queue_log) = (topic.name().as_str(), state.is_queue_logs(topic.id()));
                self.report
                    .lost
                    .extend(partition.losses(name, is_queue_log, topology));
                self.add_log(partition.group);
            }
        }
    }

    /// Keeps a damaged log for the commit, and starts a new term for it and for one whose vote is lost.
    fn add_log(&mut self, SurveyedGroup { name, log, .. }: SurveyedGroup) {
        self.report.logs_checked += 1;
        self.report.add_faults(log.faults());
        let term = log.last().map_or(Term::ZERO, |last| last.term);
        let is_vote_lost = name.voted_term(&self.votes.values).unwrap_or(0) < term.get();
        let replaces_vote = is_vote_lost || self.votes.is_incomplete;
        if replaces_vote && self.votes.fault.is_none() {
            let fault = FileFault::new(VOTES_FILE, "it is cut short or older than the logs");
            self.report
                .add_faults(&[self.votes.fault.insert(fault).clone()]);
        }
        if log.last().is_some() && (replaces_vote || !log.faults().is_empty()) {
            name.vote_after(&mut self.votes.values, term, self.owner.replica);
        }
        if !log.faults().is_empty() {
            self.logs.push(log);
        }
    }
}

/// The report of a repair that was interrupted after its commit, if there is one. Unless `is_dry_run`, completes that
/// repair. Blocks.
pub fn interrupted_repair(
    disk: &dyn Disk,
    is_dry_run: bool,
) -> Result<Option<RepairReport>, OfflineRepairError> {
    match is_dry_run {
        true => DirectoryRewrite::interrupted_report(disk)?.map(|it| decode_report(&it)),
        false => DirectoryRewrite::finish_interrupted(disk)?.map(finished),
    }
    .transpose()
}

fn finished(rewrite: FinishedRewrite) -> Result<RepairReport, OfflineRepairError> {
    Ok(RepairReport {
        set_aside: Some(rewrite.set_aside),
        ..decode_report(&rewrite.report)?
    })
}

fn decode_report(bytes: &[u8]) -> Result<RepairReport, OfflineRepairError> {
    serde_json::from_slice(bytes)
        .map_err(|error| OfflineRepairError::undecodable(Path::new(UNFINISHED_FILE), error))
}

/// The known state groups other than the metadata, and the partitions, that have a directory or a recorded end.
type StoredGroups = (BTreeSet<String>, BTreeSet<(TopicId, PartitionIndex)>);

fn stored_groups(directory: &SalvageDirectory) -> Result<StoredGroups, SalvageError> {
    let below = |path: &Path| match directory.disk().list(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(SalvageError::at(path)(error)),
        Ok(entries) => Ok((entries.into_iter().filter(|entry| entry.is_directory))
            .map(|entry| path.join(entry.name))
            .collect()),
    };
    let mut paths = below(Path::new("state"))?;
    for topic in below(Path::new("partitions"))? {
        paths.extend(below(&topic)?);
    }
    let (mut states, mut partitions) = StoredGroups::default();
    let paths = paths
        .iter()
        .map(PathBuf::as_path)
        .chain(directory.recorded_logs());
    for name in paths.filter_map(StoredGroupName::of) {
        match name {
            StoredGroupName::Partition(topic, number) => partitions.insert((topic, number)),
            StoredGroupName::State(name)
                if name == TOPOLOGY || name.starts_with(COORDINATOR_PREFIX) =>
            {
                states.insert(name)
            }
            StoredGroupName::State(_) => false,
        };
    }
    Ok((states, partitions))
}

fn queue_evidence(state: &ClusterState, partitions: &[SalvagedPartition]) -> QueueEvidence {
    let mut evidence = QueueEvidence {
        logs: state.queue_logs().map_or(1, |logs| logs.partition_count()),
        ..QueueEvidence::default()
    };
    for partition in partitions {
        evidence.last = evidence.last.max(partition.last_queue);
        for &(number, revision) in &partition.queues {
            evidence.last = evidence.last.max(number.0);
            // Revision 0 stands for settings that are lost.
            if revision > 0 {
                let highest = evidence.revisions.entry(number).or_default();
                *highest = revision.max(*highest);
            }
            if state.is_queue_logs(partition.topic) {
                evidence.lists.insert(number, partition.number);
            }
        }
    }
    evidence
}

fn replay_coordinator(history: &StateHistory) -> Result<GroupsMachine, OfflineRepairError> {
    let mut machine = GroupsMachine::default();
    let mut replay = || {
        history
            .base()
            .map_or(Ok(()), |base| machine.restore(base))?;
        history.steps.iter().try_for_each(|step| match step {
            HistoryStep::Command(command) => machine.apply_after_loss(command),
            HistoryStep::Gap(_) => Ok(()),
        })
    };
    replay().map_err(|reason| history.undecodable(reason))?;
    Ok(machine)
}
