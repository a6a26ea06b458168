//! The layers below the broker: core threads, peer network, logs and Raft groups.

use std::num::NonZeroUsize;
use std::sync::Arc;

use model::{Clock, ReplicaId};
use peers::{NoPeers, PeerNetwork, Peers};
use replication::{Cores, Replication, ReplicationSettings};
use segment_log::disk::Disk;
use segment_log::{LogDirectory, LogDirectorySettings};

use crate::RunError;
use crate::open_files::fit_open_files_limit;
use crate::settings::Settings;

/// Cores, logs and groups of one data directory.
pub(crate) struct Storage {
    cores: Arc<Cores>,
    network: Option<Arc<PeerNetwork>>,
    logs: Arc<LogDirectory>,
    replication: Arc<Replication>,
}

impl Storage {
    /// Opens the journals and blocks while reading them. `close` also stops `cores` and `network`.
    pub(crate) fn open(
        settings: &Settings,
        replica: ReplicaId,
        cores: Arc<Cores>,
        network: Option<Arc<PeerNetwork>>,
        disk: Arc<dyn Disk>,
        clock: Arc<dyn Clock>,
    ) -> Result<Self, RunError> {
        let peers: Arc<dyn Peers> = match &network {
            Some(network) => network.clone(),
            None => Arc::new(NoPeers),
        };
        let logs = LogDirectory::open(
            disk,
            clock.clone(),
            fit_open_files_limit(LogDirectorySettings {
                sync_threads: count(settings.sync_threads).get(),
                open_segments_max: count(settings.open_segments_max),
                ..LogDirectorySettings::default()
            }),
        )?;
        let replication = Replication::open(
            logs.clone(),
            clock,
            cores.clone(),
            ReplicationSettings {
                uncommitted_bytes_max: settings.uncommitted_bytes_max,
                producers_max: settings.producers_max,
                heartbeat_interval: settings.heartbeat_interval,
                election_timeout: settings.election_timeout,
                hibernate_after: settings.hibernate_after,
                catch_up_bytes_per_second: settings.catch_up_bytes_per_second,
                ..ReplicationSettings::new(replica)
            },
            peers,
        )?;
        Ok(Self {
            cores,
            network,
            logs,
            replication,
        })
    }

    pub(crate) fn cores(&self) -> &Cores {
        &self.cores
    }

    /// The peer network; `None` for a standalone broker.
    pub(crate) fn network(&self) -> Option<&Arc<PeerNetwork>> {
        self.network.as_ref()
    }

    pub(crate) fn replication(&self) -> &Arc<Replication> {
        &self.replication
    }

    /// Stops the groups, disconnects from peers, syncs and closes the logs, and stops the threads.
    ///
    /// # Errors
    /// [`RunError::NotSynced`]: unacknowledged writes may be lost, everything else is on disk.
    pub(crate) async fn close(self) -> Result<(), RunError> {
        self.replication.shutdown().await;
        if let Some(network) = &self.network {
            network.shutdown().await;
        }
        let Self { cores, logs, .. } = self;
        let close = tokio::task::spawn_blocking(move || {
            let closed = logs.close();
            cores.shutdown();
            closed
        });
        match close.await {
            Ok(closed) => Ok(closed?),
            Err(error) => Err(RunError::Ended {
                reason: error.to_string(),
            }),
        }
    }
}

/// Converts a setting whose bounds exclude 0.
pub(crate) fn count(setting: u64) -> NonZeroUsize {
    let count = usize::try_from(setting).unwrap_or(usize::MAX);
    NonZeroUsize::new(count).unwrap_or(NonZeroUsize::MIN)
}
