//! Refuses a start that would expose an open cluster by accident, and logs how a started broker is protected.

use std::fs::{self, Permissions};
use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use broker::Broker;
use model::BrokerId;
use thiserror::Error;

use crate::RunError;
use crate::data_directory::{CLOSED_FILE, DataDirectory};
use crate::settings::{ServerSecurity, Settings, table};
use crate::wiring::advertised;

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
    /// An open cluster that has only been on loopback would be open to other machines. A key does not close it.
    #[error(
        "{setting} = {address} is reachable from other machines, and any client could read and delete everything: \
         the cluster is open, and this broker has been only on loopback. To secure the cluster, start it on \
         loopback, create users and run `strand security close`. To let every client in, start once with \
         `strand broker --insecure`"
    )]
    LeavesLoopback {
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
    } else if insecure && !directory.was_ever_registered() {
        // The file holds only the assumption of an earlier start.
        directory.record_closed(false)?;
    }
    let assume_closed = directory.closed_file().exists();
    if assume_closed && !has_key && !settings.is_standalone() {
        let file = settings.data.join(CLOSED_FILE);
        return Err(ExposureError::ClosedWithoutKey { file }.into());
    }
    if let Some(&ExposedListener { setting, address }) = exposed.first()
        && !assume_closed
        && !insecure
        && (directory.is_kept_to_loopback()?)
            .unwrap_or_else(|| leaves_registered_loopback(settings, directory, exposed))
    {
        return Err(ExposureError::LeavesLoopback { setting, address }.into());
    }
    // A broker must start on a full disk too. The next start tries again.
    if let Err(error) = directory.keep_to_loopback(exposed.is_empty() && !insecure) {
        tracing::warn!(%error, "cannot record in the data directory whether the broker listens only on loopback");
    }
    // It fails for a volume that belongs to another user, who decides its mode.
    if let Err(error) = hide_from_other_users(&settings.data) {
        tracing::warn!(
            %error,
            "other users of this machine can read the data directory; have its owner run `chmod o-rwx` on it"
        );
    }
    Ok(assume_closed)
}

/// Whether the broker last registered only loopback addresses, and would now register another. This guards a directory
/// of 0.3.0, which has no file `loopback`, and never refuses settings that have not changed.
fn leaves_registered_loopback(
    settings: &Settings,
    directory: &DataDirectory,
    exposed: &[ExposedListener],
) -> bool {
    let registered = [
        (table::GRPC.name, &settings.advertise_grpc, &settings.grpc),
        (
            table::KAFKA.name,
            &settings.advertise_kafka,
            &settings.kafka,
        ),
        (table::PEER.name, &settings.advertise_peer, &settings.peer),
    ];
    let advertises_other = registered.into_iter().any(|(setting, set, listener)| {
        let bound = exposed.iter().find(|it| it.setting == setting);
        bound.is_some_and(|it| {
            !is_loopback(&advertised(set.as_ref(), listener, it.address).to_string())
        })
    });
    if !advertises_other {
        return false;
    }
    // The start reports or repairs metadata that cannot be read.
    let last = salvage::last_registration(directory.disk(), BrokerId::new(settings.id));
    last.ok().flatten().is_some_and(|last| {
        is_loopback(&last.grpc_address)
            && is_loopback(&last.peer_address)
            && last.kafka_address.as_deref().is_none_or(is_loopback)
    })
}

/// Whether `HOST:PORT` names loopback. Names are not looked up.
fn is_loopback(address: &str) -> bool {
    match address.parse::<SocketAddr>() {
        Ok(address) => address.ip().to_canonical().is_loopback(),
        Err(_) => address.starts_with("localhost:"),
    }
}

/// Records and password verifiers are stored in the clear. The group keeps its access, for backups.
fn hide_from_other_users(directory: &Path) -> io::Result<()> {
    let mode = fs::metadata(directory)?.permissions().mode();
    match mode & 0o007 {
        0 => Ok(()),
        _ => fs::set_permissions(directory, Permissions::from_mode(mode & !0o007)),
    }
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

    /// A start of a directory that belongs to a cluster from then on. Nothing listens.
    fn start(data: &Path, flag: &str, is_exposed: bool) -> Result<DataDirectory, RunError> {
        let mut flags = vec![("data".to_owned(), data.as_os_str().to_owned())];
        flags.extend((!flag.is_empty()).then(|| (flag.to_owned(), "true".into())));
        let args = BrokerArgs {
            flags: flags.into_iter().collect(),
            print_config: false,
        };
        let settings = Settings::of(&args, &|_| None).unwrap();
        let directory = DataDirectory::open(data, 0, &SystemClock).unwrap();
        let exposed = is_exposed.then(|| ExposedListener {
            setting: "grpc",
            address: "0.0.0.0:7700".parse().unwrap(),
        });
        check_start(&settings, &directory, exposed.as_slice())?;
        let promised = ClusterBinding::Promised {
            cluster: ClusterId::from_bytes([7; 16]),
            initial_brokers: 3,
        };
        directory.join(promised).unwrap();
        Ok(directory)
    }

    #[test]
    fn an_open_directory_leaves_loopback_only_with_consent_and_a_closed_one_without() {
        let temporary = TempDir::new().unwrap();
        let data = temporary.path();
        start(data, "", false).unwrap();
        for _ in 0..2 {
            let refusal = start(data, "", true).err().unwrap().to_string();
            assert!(refusal.contains("only on loopback"), "{refusal}");
        }
        start(data, "insecure", true).unwrap();
        start(data, "", true).unwrap();
        start(data, "", false).unwrap().record_closed(true).unwrap();
        start(data, "", true).unwrap();
    }

    #[test]
    fn every_start_closes_the_directory_to_other_users() {
        let temporary = TempDir::new().unwrap();
        let data = temporary.path();
        for _ in 0..2 {
            fs::set_permissions(data, Permissions::from_mode(0o755)).unwrap();
            start(data, "", false).unwrap();
            assert_eq!(
                fs::metadata(data).unwrap().permissions().mode() & 0o777,
                0o750
            );
        }
    }

    #[test]
    fn insecure_removes_the_closed_file_only_if_the_directory_was_never_registered() {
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
            let second = start(temporary.path(), "insecure", false).unwrap();
            assert_eq!(second.closed_file().exists(), was_registered);
        }
    }
}
