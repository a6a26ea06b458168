//! Chooses the broker and the credentials of a command: `--server`, `STRAND_SERVER`, the profile, the admin socket, the
//! default address, in this order.

use std::io::ErrorKind;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;

use cli_records::failure::CliError;
use cli_records::output::notice;
use strandline_client::{DEFAULT_SERVER, Profile};

use crate::arguments::GlobalArgs;

/// The admin socket of a broker that runs under `deploy/systemd/strand.service`.
const SERVICE_SOCKET: &str = "/var/lib/strandline/admin.sock";

/// When a command without `--server` uses the admin socket of a broker on this machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AdminSocketUse {
    Never,
    /// Unless the user has a profile, by default or by `--profile`.
    AfterDefaultProfile,
    /// The command concerns the local broker, and a profile may name any other.
    BeforeProfile,
}

/// Returns the profile to connect with. Its `server` is never empty.
pub(crate) fn choose(global: &GlobalArgs, socket_use: AdminSocketUse) -> Result<Profile, CliError> {
    let name = global.profile.as_deref().filter(|name| !name.is_empty());
    let server = global.server.as_ref().map(|server| server.0.as_slice());
    let socket_use = match (socket_use, name) {
        (AdminSocketUse::AfterDefaultProfile, Some(_)) => AdminSocketUse::Never,
        _ => socket_use,
    };
    let profile = combine(server, Profile::find(name)?, socket_use, local_socket);
    if socket_use == AdminSocketUse::BeforeProfile && server.is_none() && profile.server.len() > 1 {
        let message = "the profile names several brokers, and none has its admin socket here; name the one that \
                       --self means with --server";
        return Err(CliError::usage(message));
    }
    Ok(profile)
}

fn combine(
    server: Option<&[String]>,
    mut profile: Profile,
    socket_use: AdminSocketUse,
    socket: impl FnOnce() -> Option<PathBuf>,
) -> Profile {
    let wants_socket = match socket_use {
        AdminSocketUse::Never => false,
        AdminSocketUse::AfterDefaultProfile => profile == Profile::default(),
        AdminSocketUse::BeforeProfile => true,
    };
    if let Some(server) = server {
        profile.server = server.to_vec();
    } else if wants_socket && let Some(path) = socket() {
        // A bare file name needs a `/` to be taken for a path.
        let path = std::path::absolute(&path).unwrap_or(path);
        profile.server = vec![path.display().to_string()];
    } else if profile.server.is_empty() {
        profile.server = vec![DEFAULT_SERVER.to_owned()];
    }
    profile
}

/// The local broker's admin socket, unless it is left over from a killed broker or belongs to another user.
fn local_socket() -> Option<PathBuf> {
    let is_set = |name| std::env::var_os(name).is_some();
    let is_configured = ["STRAND_ADMIN_SOCKET", "STRAND_DATA", "STRAND_CONFIG"]
        .into_iter()
        .any(is_set);
    let path = server::default_admin_socket()?;
    let path = match is_configured || path.exists() {
        true => path,
        false => PathBuf::from(SERVICE_SOCKET),
    };
    let error = match UnixStream::connect(&path) {
        Ok(_) => return Some(path),
        // Too long for a socket address; the client can still connect.
        Err(error) if error.kind() == ErrorKind::InvalidInput => {
            return path.exists().then_some(path);
        }
        Err(error) => error,
    };
    if error.kind() != ErrorKind::NotFound {
        let path = path.display();
        notice(&format!(
            "warning: cannot use the admin socket {path}: {error}; trying the network"
        ));
    }
    None
}

#[cfg(test)]
mod tests {
    use super::AdminSocketUse::{AfterDefaultProfile, BeforeProfile, Never};
    use super::*;

    #[test]
    fn the_flag_comes_first_then_the_profile_the_socket_and_the_default() {
        for (flag, in_profile, socket_use, has_socket, expected) in [
            (true, true, BeforeProfile, true, "flag:1"),
            (false, true, AfterDefaultProfile, true, "profile:1"),
            (false, true, BeforeProfile, true, "/admin.sock"),
            (false, true, BeforeProfile, false, "profile:1"),
            (false, false, AfterDefaultProfile, true, "/admin.sock"),
            (false, false, AfterDefaultProfile, false, DEFAULT_SERVER),
            (false, false, Never, true, DEFAULT_SERVER),
        ] {
            let given = ["flag:1".to_owned()];
            let mut profile = Profile::default();
            profile
                .server
                .extend(in_profile.then(|| "profile:1".to_owned()));
            let socket = || has_socket.then(|| PathBuf::from("/admin.sock"));
            let chosen = combine(
                flag.then_some(given.as_slice()),
                profile,
                socket_use,
                socket,
            );
            assert_eq!(chosen.server, [expected]);
        }
    }
}
