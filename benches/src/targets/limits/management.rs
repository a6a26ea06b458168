//! The largest request and the largest responses of the management API.

use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use super::{Setup, peak_memory, response_time, scaled, start_small};
use crate::broker::Broker;
use crate::cluster::free_ports;
use crate::harness::Figure;

const DEFINITIONS: &str = "/api/definitions";
const DEFINITIONS_BYTES: usize = 16 << 20;
const SILENT_CLIENTS: usize = 200;
/// Queues with this many bytes of arguments make a response of 8 MB.
const QUEUES: usize = 130;
const ARGUMENT_BYTES: usize = 60 << 10;
const ANSWERED_WITHIN: Duration = Duration::from_secs(120);

/// A file of the largest size, whose one queue has an argument of millions of small objects.
pub(super) fn definitions(setup: &Setup, data: &Path) -> Result<Vec<Figure>> {
    let (broker, server) = start(setup, data)?;
    let object = r#"{"":0},"#;
    let count = scaled(setup, DEFINITIONS_BYTES - 1_000) / object.len();
    let file = file_of(&[queue(0, &format!("[{}0]", object.repeat(count)))]);
    let began = Instant::now();
    let response = response_to(send(server, "POST", DEFINITIONS, &file)?)?;
    let seconds = began.elapsed().as_secs_f64();
    Ok(vec![
        peak_memory(&broker, &format!("definitions with {count} objects"))?,
        response_time("their refusal", seconds, response),
    ])
}

pub(super) fn unread_responses(setup: &Setup, data: &Path) -> Result<Vec<Figure>> {
    let (broker, server) = start(setup, data)?;
    let argument = format!(r#""{}""#, "a".repeat(ARGUMENT_BYTES));
    let queues = (0..scaled(setup, QUEUES)).map(|number| queue(number, &argument));
    let file = file_of(&Vec::from_iter(queues));
    let response = response_to(send(server, "POST", DEFINITIONS, &file)?)?;
    ensure!(response.starts_with("HTTP/1.1 2"), "{response}");
    let silent = (0..SILENT_CLIENTS).map(|_| send(server, "GET", DEFINITIONS, ""));
    let silent = silent.collect::<Result<Vec<_>>>()?;
    let began = Instant::now();
    let response = response_to(send(server, "GET", "/api/whoami", "")?)?;
    let seconds = began.elapsed().as_secs_f64();
    for client in &silent {
        // The peak is reached once each has a response or was cut off.
        let waited = client.peek(&mut [0]);
        let is_late = waited.is_err_and(|error| error.kind() == ErrorKind::WouldBlock);
        ensure!(!is_late, "no response within {ANSWERED_WITHIN:?}");
    }
    let what = format!(
        "{SILENT_CLIENTS} clients that leave {} bytes unread",
        file.len()
    );
    Ok(vec![
        peak_memory(&broker, &what)?,
        response_time("another client's request meanwhile", seconds, response),
    ])
}

fn start(setup: &Setup, data: &Path) -> Result<(Broker, SocketAddr)> {
    let port = free_ports(1)?.pop().context("no free port")?;
    let server = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let broker = start_small(setup, data, &[format!("STRAND_MANAGEMENT={server}")])?;
    Ok((broker, server))
}

fn queue(number: usize, argument: &str) -> String {
    format!(
        r#"{{"name":"q{number}","vhost":"/","durable":true,"auto_delete":false,"arguments":{{"large":{argument}}}}}"#
    )
}

fn file_of(queues: &[String]) -> String {
    format!(r#"{{"queues":[{}]}}"#, queues.join(","))
}

/// Sends a request as guest:guest, on a connection of its own.
fn send(server: SocketAddr, method: &str, path: &str, body: &str) -> Result<TcpStream> {
    let mut stream = TcpStream::connect(server).context("connecting")?;
    stream.set_read_timeout(Some(ANSWERED_WITHIN))?;
    let request = format!(
        "{method} {path} HTTP/1.1\r\nhost: {server}\r\nauthorization: Basic Z3Vlc3Q6Z3Vlc3Q=\r\nconnection: close\r\n\
         content-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes())?;
    Ok(stream)
}

/// The status line and the start of the body.
fn response_to(mut stream: TcpStream) -> Result<String> {
    let mut response = String::new();
    let read = stream.read_to_string(&mut response);
    read.context("waiting for a response")?;
    let (head, body) = response.split_once("\r\n\r\n").context("no response")?;
    let status = head.lines().next().unwrap_or_default();
    Ok(format!("{status} {body:.200}"))
}
