//! The task that runs repair passes until no entry is missing.

use std::path::PathBuf;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use segment_log::{LogRepair, RepairError};

use super::inbox::RepairInbox;
use super::pass::RepairPass;
use crate::error::OpenGroupError;
use crate::group::GroupOccupant;
use crate::modes::recovery::recovery_task::RecoveryTask;
use crate::modes::recovery::{RETRY_INTERVAL, RecoveringReplica};
use crate::process;
use crate::raft::shared::GroupVotes;

/// Occupies a group's slot while its log is repaired.
pub(crate) struct RepairTask {
    state: Mutex<String>,
    repair: UnderRepair,
    task: RecoveryTask,
}

/// The log under repair. `Some` from the end of its scan to the end of the repair.
pub(super) type UnderRepair = Arc<Mutex<Option<LogRepair>>>;

impl RepairTask {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self {
            state: Mutex::new("its log is being scanned".to_owned()),
            repair: UnderRepair::default(),
            task: RecoveryTask::new("a repair"),
        })
    }

    /// Starts the task. Calls `done` once nothing is missing, unless stopped first. `suspects` are files known to be
    /// damaged.
    pub(crate) fn begin(
        self: &Arc<Self>,
        recovering: RecoveringReplica,
        suspects: Vec<PathBuf>,
        done: impl FnOnce() + Send + 'static,
    ) {
        let this = self.clone();
        let home = recovering.home.clone();
        let repairing = async move { this.run(recovering, suspects).await };
        let repair = self.repair.clone();
        let close = move || drop(repair.lock().take());
        self.task.begin(&home, repairing, close, |()| done());
    }

    async fn run(&self, recovering: RecoveringReplica, suspects: Vec<PathBuf>) {
        let log = recovering.path.clone();
        loop {
            let directory = recovering.context.directory.clone();
            let path = recovering.path.clone();
            let settings = recovering.settings.clone();
            let suspects = suspects.clone();
            let repair = self.repair.clone();
            let open = move || {
                let opened = directory.open_for_repair(&path, settings, &suspects)?;
                let state = missing(&opened);
                *repair.lock() = Some(opened);
                Ok::<_, RepairError>(state)
            };
            let reason = match process::blocking(open).await {
                Ok(Ok(state)) => {
                    *self.state.lock() = state;
                    break;
                }
                Ok(Err(error)) => error.to_string(),
                Err(error) => error.to_string(),
            };
            self.report(&log, reason);
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
        let inbox = RepairInbox {
            repair: self.repair.clone(),
            home: recovering.home.clone(),
        };
        let _registration = recovering
            .context
            .peers
            .register(recovering.group, Arc::new(inbox));
        let pass = RepairPass {
            repair: self.repair.clone(),
            others: recovering.others(),
            votes: GroupVotes {
                votes: recovering.context.votes.clone(),
                key: recovering.key.into(),
            },
            pace: recovering.context.pace.clone(),
        };
        while let Err(reason) = pass.run().await {
            let missing = pass.with(|repair| missing(repair)).await;
            let missing = missing.unwrap_or_default();
            self.report(&log, format!("{missing}; no replica has it: {reason}"));
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
        tracing::info!(log = %log.display(), "repaired");
    }

    fn report(&self, log: &std::path::Path, state: String) {
        if std::mem::replace(&mut *self.state.lock(), state.clone()) != state {
            tracing::error!(log = %log.display(), %state, "repair blocked, retrying");
        }
    }
}

fn missing(repair: &LogRepair) -> String {
    if let Some(reason) = repair.lost_terms().or(repair.lost_start()) {
        return format!(
            "a file beside {} is damaged: {reason}",
            repair.path().display()
        );
    }
    let missing = repair.missing();
    if let (Some(reason), true) = (repair.lost_snapshot(), missing.is_empty()) {
        return format!(
            "the snapshot beside {} is lost, and entries before {} with it: {reason}",
            repair.path().display(),
            repair.first_index()
        );
    }
    if missing.is_empty() && repair.hides_tail() {
        return format!(
            "the last segment of {} is partly unreadable; only a leader can determine whether entries from {} on are missing",
            repair.path().display(),
            repair.durable_index()
        );
    }
    let Some(first) = missing.first() else {
        return "nothing is missing".to_owned();
    };
    format!(
        "{} is damaged at byte {}: {}; entries from {} below {} are missing",
        first.file.display(),
        first.byte,
        first.reason,
        first.first,
        first.end
    )
}

impl GroupOccupant for RepairTask {
    fn stop(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.task.stop())
    }

    fn recovering(&self) -> Option<OpenGroupError> {
        let state = self.state.lock().clone();
        Some(OpenGroupError::Repairing { state })
    }
}
