//! Refuses a start that would expose a new cluster by accident, and logs how a started broker is protected.

use std::fs::{self, Permissions};
use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use broker::Broker;
use thiserror::Error;

use crate::RunError;
use crate::data_directory::{CLOSED_FILE, DataDirectory};
use crate::settings::{ServerSecurity, Settings};

/// A listener that other machines can reach.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ExposedListener {
    pub(crate) setting: &'static str,
    pub(crate) address: SocketAddr,
}

/// The security settings do not fit the listeners or the data directory.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum ExposureError {
    /// A new data directory would be open to other machines.
    #[error(
        "{setting} = {address} is reachable from other machines, and any client could read and delete everything. \
         To secure the cluster, run `strand security key --to cluster.pem` once and start every broker with \
         `strand broker --cluster-key cluster.pem`. To let every client in, start with `strand broker --insecure`"
    )]
    Unprotected {
        setting: &'static str,
        address: SocketAddr,
    },
    /// The other brokers of a closed cluster would refuse this one.
    #[error(
        "the data directory assumes a closed cluster, whose brokers accept only those with the cluster key; start \
         with --cluster-key. If the cluster is open, start with --insecure, or, if this broker has joined before, \
         delete {}",
        file.display()
    )]
    ClosedWithoutKey { file: PathBuf },
}

/// Checks that the broker may start, and returns whether it assumes a closed cluster. For a new directory it decides
/// that and records it. Call it before the directory joins a cluster and before any port is served.
pub(crate) fn check_start(
    settings: &Settings,
    directory: &DataDirectory,
    exposed: &[ExposedListener],
) -> Result<bool, RunError> {
    let has_key = settings.security.cluster_key.is_some();
    let insecure = settings.security.insecure;
    if directory.is_new() {
        if let Some(&ExposedListener { setting, address }) = exposed.first()
            && !has_key
            && !insecure
        {
            return Err(ExposureError::Unprotected { setting, address }.into());
        }
        directory.record_closed(has_key && !insecure)?;
        // It fails for a volume that belongs to another user, who decides its mode.
        if has_key && let Err(error) = hide_from_other_users(&settings.data) {
            tracing::debug!(%error, "cannot change the mode of the data directory");
        }
    } else if insecure && !directory.was_ever_registered() {
        // The file holds only the assumption of an earlier start.
        directory.record_closed(false)?;
    }
    let assume_closed = directory.closed_file().exists();
    if assume_closed && !has_key && !settings.is_standalone() {
        let file = settings.data.join(CLOSED_FILE);
        return Err(ExposureError::ClosedWithoutKey { file }.into());
    }
    Ok(assume_closed)
}

/// Records and password verifiers are stored in the clear. The group keeps its access, for backups.
fn hide_from_other_users(directory: &Path) -> io::Result<()> {
    let mode = fs::metadata(directory)?.permissions().mode();
    fs::set_permissions(directory, Permissions::from_mode(mode & !0o007))
}

/// Logs whether the cluster is closed, what to do first if it has no users, and what an open one exposes.
pub(crate) fn log_state(
    broker: &Broker,
    security: &ServerSecurity,
    admin_socket: Option<&Path>,
    exposed: &[ExposedListener],
) {
    let has_tls = security.cluster_key.is_some() || security.tls_certificate.is_some();
    let tls = match (has_tls, security.require_tls) {
        (false, _) => "off",
        (true, false) => "optional",
        (true, true) => "required",
    };
    let admin_socket =
        admin_socket.map_or_else(|| "none".to_owned(), |path| path.display().to_string());
    if !broker.is_closed() {
        tracing::info!(tls, admin_socket, "the cluster is open");
        for ExposedListener { setting, address } in exposed {
            tracing::warn!(
                setting,
                %address,
                "the {setting} listener is reachable from other machines while the cluster is open: any client that \
                 connects can read and delete everything; see `strand security close --help`"
            );
        }
    } else if !broker.is_registered() {
        tracing::info!(
            tls,
            admin_socket,
            "this broker assumes a closed cluster until it has joined; to join an open cluster whose brokers have no \
             cluster key, start a new broker with --insecure"
        );
    } else if broker.users().is_empty() {
        tracing::info!(
            tls,
            admin_socket,
            "the cluster is closed and has no users; on this machine, run \
             `strand security user add admin --admin --profile-to admin.toml --server {admin_socket}`"
        );
    } else {
        tracing::info!(tls, admin_socket, "the cluster is closed");
    }
}

#[cfg(test)]
mod tests {
    use model::{ClusterId, SystemClock};
    use tempfile::TempDir;

    use super::*;
    use crate::BrokerArgs;
    use crate::data_directory::ClusterBinding;

    #[test]
    fn insecure_removes_the_closed_file_only_if_the_directory_was_never_registered() {
        let flags = [("insecure".to_owned(), std::ffi::OsString::from("true"))];
        let args = BrokerArgs {
            flags: flags.into(),
            print_config: false,
        };
        let settings = Settings::of(&args, &|_| None).unwrap();
        for was_registered in [false, true] {
            let temporary = TempDir::new().unwrap();
            let open = || DataDirectory::open(temporary.path(), 0, &SystemClock).unwrap();
            let first = open();
            let promised = ClusterBinding::Promised {
                cluster: ClusterId::from_bytes([7; 16]),
                initial_brokers: 3,
            };
            first.join(promised).unwrap();
            first.record_closed(true).unwrap();
            if was_registered {
                first.stored().record_registered().unwrap();
            }
            drop(first);
            assert_eq!(
                check_start(&settings, &open(), &[]).unwrap(),
                was_registered
            );
        }
    }
}
