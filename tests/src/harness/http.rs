//! A minimal HTTP client for health checks and metrics.

use std::io::{ErrorKind, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

use super::login::Login;
use super::running::TIMEOUT;

/// An HTTP response.
#[derive(Debug)]
pub struct HttpAnswer {
    /// The status code.
    pub status: u16,
    /// The headers, in lower case.
    pub headers: String,
    /// The body.
    pub body: String,
}

/// GETs `path` from `address`; `None` if there is no response.
pub fn get(address: &str, path: &str) -> Option<HttpAnswer> {
    get_within(address, path, TIMEOUT)
}

/// Like `get`, with a login's TLS and headers.
pub fn get_as(address: &str, path: &str, login: &Login) -> Option<HttpAnswer> {
    exchange(login.connect(address).ok()?, address, path, &login.headers)
}

/// Like `get`, with a timeout: a partitioned host does not even refuse the connection.
pub(super) fn get_within(address: &str, path: &str, limit: Duration) -> Option<HttpAnswer> {
    let resolved = address.to_socket_addrs().ok()?.next()?;
    let stream = TcpStream::connect_timeout(&resolved, limit).ok()?;
    stream.set_read_timeout(Some(limit)).ok()?;
    exchange(stream, address, path, &[])
}

fn exchange(
    mut stream: impl Read + Write,
    address: &str,
    path: &str,
    headers: &[(&str, String)],
) -> Option<HttpAnswer> {
    let mut request = format!("GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n");
    for (name, value) in headers {
        request += &format!("{name}: {value}\r\n");
    }
    request += "\r\n";
    stream.write_all(request.as_bytes()).ok()?;
    let mut answer = Vec::new();
    // A TLS server may close without saying so.
    if (stream.read_to_end(&mut answer))
        .is_err_and(|error| error.kind() != ErrorKind::UnexpectedEof)
    {
        return None;
    }
    let answer = String::from_utf8_lossy(&answer);
    let (head, body) = answer.split_once("\r\n\r\n")?;
    let status = head.split(' ').nth(1)?.parse().ok()?;
    Some(HttpAnswer {
        status,
        headers: head.to_ascii_lowercase(),
        body: body.to_owned(),
    })
}
