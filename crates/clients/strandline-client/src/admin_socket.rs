//! Connects to a broker's admin socket, a Unix socket in its data directory.

use std::io;
use std::path::Path;

use crate::connector::BrokerIo;

/// The path of the admin socket that an address names: `unix:PATH`, or any path with a `/`. `None` for `HOST:PORT`.
pub fn admin_socket_path(address: &str) -> Option<&Path> {
    let is_port = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    match address.strip_prefix("unix:") {
        Some(rest) if is_port(rest) => None,
        Some(path) => Some(Path::new(path.strip_prefix("//").unwrap_or(path))),
        None => (address.contains('/') && !address.contains("://")).then(|| Path::new(address)),
    }
}

#[cfg(unix)]
pub(crate) async fn connect(path: &Path) -> io::Result<Box<dyn BrokerIo>> {
    use std::os::fd::AsRawFd;

    use tokio::net::UnixStream;

    let error = match UnixStream::connect(path).await {
        Ok(stream) => return Ok(Box::new(stream)),
        Err(error) => error,
    };
    // A socket address holds 107 bytes. Linux has a short path for every open directory.
    let is_too_long = cfg!(target_os = "linux") && error.kind() == io::ErrorKind::InvalidInput;
    let (true, Some(directory), Some(name)) = (is_too_long, path.parent(), path.file_name()) else {
        return Err(error);
    };
    let directory = std::fs::File::open(directory)?;
    let short = Path::new("/proc/self/fd").join(directory.as_raw_fd().to_string());
    let stream = UnixStream::connect(short.join(name)).await?;
    Ok(Box::new(stream))
}

#[cfg(not(unix))]
pub(crate) async fn connect(_: &Path) -> io::Result<Box<dyn BrokerIo>> {
    Err(io::ErrorKind::Unsupported.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_names_the_socket_and_a_host_does_not() {
        for (address, path) in [
            ("./admin.sock", Some("./admin.sock")),
            ("unix:admin.sock", Some("admin.sock")),
            ("unix:///data/admin.sock", Some("/data/admin.sock")),
            ("unix:7700", None),
            ("localhost:7700", None),
            ("http://localhost:7700", None),
        ] {
            assert_eq!(admin_socket_path(address), path.map(Path::new), "{address}");
        }
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_socket_is_reached_although_its_path_is_too_long_for_an_address() {
        let root = tempfile::tempdir().unwrap();
        let (short, long) = (root.path().join("d"), root.path().join("d".repeat(200)));
        std::fs::create_dir(&short).unwrap();
        let _listener = tokio::net::UnixListener::bind(short.join("admin.sock")).unwrap();
        std::fs::rename(&short, &long).unwrap();
        assert!(connect(&long.join("admin.sock")).await.is_ok());
    }
}
