//! The system's host name.

/// The host name; empty if it is not UTF-8.
pub(crate) fn host_name() -> String {
    let name = rustix::system::uname();
    name.nodename().to_str().unwrap_or_default().to_owned()
}
