//! Creates and removes the admin socket's file.

use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt};
use std::os::unix::net::SocketAddr;
use std::path::{Path, PathBuf};

use rustix::fs::Mode;
use thiserror::Error;
use tokio::net::{UnixListener, UnixSocket, UnixStream};

const BACKLOG: u32 = 128;

/// The admin socket cannot be created.
#[allow(missing_docs)]
#[derive(Debug, Error)]
#[error(
    "cannot create the admin socket {}: {source}; choose another path with --admin-socket",
    path.display()
)]
pub struct AdminSocketError {
    pub path: PathBuf,
    pub source: io::Error,
}

/// A socket's file. It is removed on drop, unless another file has replaced it.
#[derive(Debug)]
pub(super) struct SocketFile {
    path: PathBuf,
    /// Device and inode.
    identity: (u64, u64),
}

impl SocketFile {
    pub(super) fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for SocketFile {
    fn drop(&mut self) {
        if identity(&self.path).is_ok_and(|found| found == self.identity) {
            // The next start removes a leftover.
            let _ = fs::remove_file(&self.path);
        }
    }
}

/// Listens at `path` with mode 0600, in place of a stale socket. With `allows_long_path`, Linux binds a path that is
/// too long for a socket address through its directory's descriptor.
pub(super) async fn bind(
    path: &Path,
    allows_long_path: bool,
) -> Result<(SocketFile, UnixListener), AdminSocketError> {
    let bound = async {
        if SocketAddr::from_pathname(path).is_ok() {
            return listen(path, path).await;
        }
        let parts = path.parent().zip(path.file_name());
        let Some((parent, name)) = parts.filter(|_| allows_long_path && cfg!(target_os = "linux"))
        else {
            let bytes = path.as_os_str().len();
            let text = format!("its path has {bytes} bytes, and a socket's may have about 100");
            return Err(io::Error::new(ErrorKind::InvalidInput, text));
        };
        let directory = File::open(parent)?;
        let address = Path::new(&format!("/proc/self/fd/{}", directory.as_raw_fd())).join(name);
        listen(path, &address).await
    };
    bound.await.map_err(|source| AdminSocketError {
        path: path.to_owned(),
        source,
    })
}

/// `address` names the same file as `path`.
async fn listen(path: &Path, address: &Path) -> io::Result<(SocketFile, UnixListener)> {
    remove_stale(path, address).await?;
    let socket = UnixSocket::new_stream()?;
    // Linux gives the file the socket's mode. Other systems refuse this, and no client connects before `listen`.
    let _ = rustix::fs::fchmod(&socket, Mode::RUSR | Mode::WUSR);
    socket.bind(address)?;
    let file = SocketFile {
        path: path.to_owned(),
        identity: identity(path)?,
    };
    fs::set_permissions(path, Permissions::from_mode(0o600))?;
    Ok((file, socket.listen(BACKLOG)?))
}

/// Removes a socket on which no process listens, and refuses any other file.
async fn remove_stale(path: &Path, address: &Path) -> io::Result<()> {
    let found = match fs::symlink_metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        found => found?,
    };
    if !found.file_type().is_socket() {
        let text = "a file that is no socket has this name";
        return Err(io::Error::new(ErrorKind::AlreadyExists, text));
    }
    match UnixStream::connect(address).await {
        Err(error) if error.kind() == ErrorKind::ConnectionRefused => fs::remove_file(path),
        Err(error) => Err(error),
        Ok(_) => {
            let text = "another process listens there";
            Err(io::Error::new(ErrorKind::AddrInUse, text))
        }
    }
}

fn identity(path: &Path) -> io::Result<(u64, u64)> {
    fs::symlink_metadata(path).map(|found| (found.dev(), found.ino()))
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;

    #[tokio::test]
    async fn a_stale_socket_is_replaced_by_one_that_only_its_owner_may_use() {
        let directory = TempDir::new().unwrap();
        let path = directory.path().join("admin.sock");
        drop(UnixListener::bind(&path).unwrap());
        let bound = bind(&path, false).await.unwrap();
        assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o600);
        UnixStream::connect(&path).await.unwrap();
        drop(bound);
        assert!(!path.exists());
    }

    #[tokio::test]
    async fn a_live_socket_and_another_kind_of_file_are_refused_and_kept() {
        let directory = TempDir::new().unwrap();
        let [live, file] = ["live", "file"].map(|name| directory.path().join(name));
        let _first = bind(&live, false).await.unwrap();
        fs::write(&file, "x").unwrap();
        for (path, reason) in [(live, "another process"), (file, "no socket")] {
            let refusal = bind(&path, false).await.unwrap_err().to_string();
            assert!(
                refusal.contains(reason) && refusal.contains("--admin-socket"),
                "{refusal}"
            );
            assert!(path.exists());
        }
    }

    #[tokio::test]
    async fn a_file_that_has_replaced_the_socket_is_not_removed() {
        let directory = TempDir::new().unwrap();
        let [path, other] = ["admin.sock", "other"].map(|name| directory.path().join(name));
        let bound = bind(&path, false).await.unwrap();
        fs::write(&other, "x").unwrap();
        fs::rename(&other, &path).unwrap();
        drop(bound);
        assert!(path.exists());
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_long_path_is_bound_only_where_that_is_allowed() {
        let directory = TempDir::new().unwrap();
        let parent = directory.path().join("x".repeat(120));
        fs::create_dir(&parent).unwrap();
        let path = parent.join("admin.sock");
        let refusal = bind(&path, false).await.unwrap_err().to_string();
        assert!(refusal.contains("about 100"), "{refusal}");
        let _bound = bind(&path, true).await.unwrap();
        assert!(fs::metadata(&path).unwrap().file_type().is_socket());
    }
}
