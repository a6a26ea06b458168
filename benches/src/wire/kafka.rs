//! A blocking connection to a Kafka port, like the floors' clients. For one connection, an async runtime would only add
//! overhead.

use std::io::Write;
use std::mem;
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use kafka_wire::{Api, ApiRequest, Wire, WireReader, request_frame};
use rustix::buffer::spare_capacity;

use super::tls::{BlockingTls, Route};

/// The last Produce and Fetch version that identifies topics by name instead of by id.
const LAST_WITH_NAMES: i16 = 12;

/// Shared by all requests, so that a frame can be reused. Responses arrive in request order.
const CORRELATION_ID: i32 = 1;

/// Far longer than a healthy broker takes to respond.
const ANSWERED_WITHIN: Duration = Duration::from_secs(60);

/// Buffer size for several responses without records.
const SMALL_RESPONSES_BYTES: usize = 4 << 10;

/// Size of a frame's length prefix. The length excludes the prefix.
const LENGTH_BYTES: usize = 4;

/// Encodes and frames a request.
pub(crate) fn kafka_frame<R: ApiRequest>(request: &R) -> Result<Vec<u8>> {
    Ok(request_frame(request, version(R::API), CORRELATION_ID, "benches")?.concat())
}

fn version(api: Api) -> i16 {
    LAST_WITH_NAMES.min(*api.versions().end())
}

pub(crate) struct KafkaConnection {
    socket: TcpStream,
    tls: Option<BlockingTls>,
    received: Vec<u8>,
    /// Spare capacity reserved before each read, in bytes.
    room: usize,
}

impl KafkaConnection {
    /// Connects, for responses without records.
    pub(crate) fn open(server: impl Into<Route>) -> Result<Self> {
        Self::open_for(server, SMALL_RESPONSES_BYTES)
    }

    /// Connects. Receiving a response of up to `response_bytes` never reallocates the buffer.
    pub(crate) fn open_for(server: impl Into<Route>, response_bytes: usize) -> Result<Self> {
        let Route { address, tls } = server.into();
        let socket = TcpStream::connect(address).context("connecting")?;
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(ANSWERED_WITHIN))?;
        let tls = tls.map(|config| BlockingTls::start(config, &socket));
        Ok(Self {
            tls: tls.transpose()?,
            socket,
            received: Vec::new(),
            room: response_bytes,
        })
    }

    /// Sends consecutive framed requests.
    pub(crate) fn send(&mut self, frames: &[u8]) -> Result<()> {
        match &mut self.tls {
            None => Ok(self.socket.write_all(frames)?),
            Some(tls) => tls.send(frames),
        }
    }

    /// The socket, for a second thread that sends. It bypasses TLS.
    pub(crate) fn socket(&self) -> &TcpStream {
        &self.socket
    }

    /// Sends a request and waits for its response.
    pub(crate) fn call<R: ApiRequest>(&mut self, request: &R) -> Result<R::Response> {
        self.send(&kafka_frame(request)?)?;
        let response = self.responses::<R>()?.pop();
        response.context("no response")
    }

    /// Waits for a response and returns all that have been received. All must be responses to `R`.
    pub(crate) fn responses<R: ApiRequest>(&mut self) -> Result<Vec<R::Response>> {
        let mut responses = Vec::new();
        loop {
            while let Some(frame) = next_frame(&mut self.received) {
                responses.push(read::<R>(frame)?);
            }
            if !responses.is_empty() {
                return Ok(responses);
            }
            self.received.reserve(self.room);
            let read = self.receive().context("waiting for a response")?;
            ensure!(read > 0, "the broker has closed the connection");
        }
    }

    /// Appends to `received` and returns the number of bytes; 0 once the broker has closed the connection.
    fn receive(&mut self) -> Result<usize> {
        let into = &mut self.received;
        match &mut self.tls {
            None => Ok(rustix::io::read(&self.socket, spare_capacity(into))?),
            Some(tls) => tls.receive(into),
        }
    }
}

fn read<R: ApiRequest>(frame: Bytes) -> Result<R::Response> {
    let mut reader = WireReader::new(frame);
    let version = version(R::API);
    let id = R::API.read_response_header(version, &mut reader)?;
    ensure!(id == CORRELATION_ID, "a response to request {id}");
    let response = R::Response::read(&mut reader, R::API.form(version))?;
    reader.end()?;
    Ok(response)
}

/// Takes the first frame, without its length prefix, if it is complete. Does not copy it if no bytes follow.
fn next_frame(received: &mut Vec<u8>) -> Option<Bytes> {
    let length = u32::from_be_bytes(*received.first_chunk::<LENGTH_BYTES>()?);
    let whole = LENGTH_BYTES + length as usize;
    if received.len() < whole {
        return None;
    }
    let rest = received.split_off(whole);
    let frame = mem::replace(received, rest);
    Some(Bytes::from(frame).slice(LENGTH_BYTES..))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_are_found_again_however_they_were_cut() {
        let frames: [&[u8]; 3] = [b"", b"one", b"and two"];
        let mut bytes = Vec::new();
        for frame in frames {
            bytes.extend_from_slice(&(frame.len() as u32).to_be_bytes());
            bytes.extend_from_slice(frame);
        }
        for size in 1..=bytes.len() {
            let (mut received, mut found) = (Vec::new(), Vec::new());
            for piece in bytes.chunks(size) {
                received.extend_from_slice(piece);
                found.extend(std::iter::from_fn(|| next_frame(&mut received)));
            }
            assert_eq!(found, frames);
            assert!(received.is_empty());
        }
    }
}
