//! Opens an outbound stream: resolves the address, connects and exchanges `Hello`s.

use std::future::ready;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::stream;
use hyper_util::rt::TokioIo;
use peer_rpc::framing::{MessageWriter, Pieces, request_body};
use thiserror::Error;
use tls::Socket;
use tokio::time::timeout;
use tonic::body::Body;
use tonic::codegen::http::{Request, Uri, header};
use tonic::transport::{Channel, Endpoint};
use tower::{ServiceExt, service_fn};

use crate::authentication::{certified_broker, check_certified};
use crate::stream::Incoming;
use crate::wire::{PeerFrame, write};
use crate::{Hello, PeerLimits, PeerSettings};

/// The gRPC method path.
pub(crate) const PATH: &str = "/strandline.internal.v1.Peer/Connect";

/// Flow-control window of a reply stream.
const STREAM_WINDOW_BYTES: u32 = 4 << 20;
const CONNECTION_WINDOW_BYTES: u32 = 8 << 20;
const FRAME_BYTES_MAX: u32 = 1 << 20;

/// A stream after the handshake.
pub(crate) struct Dialled {
    pub(crate) hello: Hello,
    pub(crate) incoming: Incoming,
    /// Dropping this closes the connection.
    pub(crate) channel: Channel,
    pub(crate) is_encrypted: bool,
}

#[derive(Debug, Error)]
pub(crate) enum PeerDialError {
    #[error("cannot resolve {address}: {source}")]
    Resolve { address: String, source: io::Error },
    #[error("cannot connect to {address}: {reason}")]
    Connect { address: String, reason: String },
    #[error("{address} has refused this broker: {reason}")]
    Refused { address: String, reason: String },
    #[error("{address} has not answered within {after:?}")]
    Timeout { address: String, after: Duration },
    #[error("{address} does not speak the peer protocol: {reason}")]
    Protocol { address: String, reason: String },
}

pub(crate) async fn resolve(
    address: &str,
    limit: Duration,
) -> Result<Vec<SocketAddr>, PeerDialError> {
    match timeout(limit, tokio::net::lookup_host(address)).await {
        Ok(Ok(found)) => Ok(found.collect()),
        Ok(Err(source)) => Err(PeerDialError::Resolve {
            address: address.to_owned(),
            source,
        }),
        Err(_) => Err(PeerDialError::Timeout {
            address: address.to_owned(),
            after: limit,
        }),
    }
}

/// Encodes the first frame of a stream.
pub(crate) fn hello(hello: Hello) -> Pieces {
    let mut writer = MessageWriter::default();
    write(&mut writer, PeerFrame::Hello(hello));
    writer.finish()
}

/// Connects and performs the handshake. `body` must begin with the `Hello`.
pub(crate) async fn dial(
    address: SocketAddr,
    body: Body,
    settings: &PeerSettings,
) -> Result<Dialled, PeerDialError> {
    let text = address.to_string();
    let shake = connect(&text, body, settings);
    let limits = &settings.limits;
    let after = limits.connect_timeout;
    match timeout(after, shake).await {
        Ok(dialled) => dialled,
        Err(_) => Err(PeerDialError::Timeout {
            address: text,
            after,
        }),
    }
}

async fn connect(
    address: &str,
    body: Body,
    settings: &PeerSettings,
) -> Result<Dialled, PeerDialError> {
    let socket = settings.tls.dial_broker(address).await;
    let socket = socket.map_err(|error| PeerDialError::Connect {
        address: address.to_owned(),
        reason: error.to_string(),
    })?;
    let certified = certified_broker(&socket);
    let dialled = shake_hands(address, socket, body, &settings.limits).await;
    match dialled {
        Ok(dialled) => match check_certified(certified, &dialled.hello) {
            Ok(()) => Ok(dialled),
            Err(reason) => Err(PeerDialError::Connect {
                address: address.to_owned(),
                reason,
            }),
        },
        // A closed cluster drops a plain connection without an answer.
        Err(PeerDialError::Connect { address, reason }) if certified.is_none() => {
            let cause = if settings.tls.has_cluster_key() {
                "it has another cluster key"
            } else {
                "it has no cluster key"
            };
            let reason = format!(
                "{reason}; if the cluster is closed, this broker is refused because {cause}: give all brokers the \
                 same `cluster_key` file"
            );
            Err(PeerDialError::Connect { address, reason })
        }
        Err(error) => Err(error),
    }
}

async fn shake_hands(
    address: &str,
    socket: Socket,
    body: Body,
    limits: &PeerLimits,
) -> Result<Dialled, PeerDialError> {
    let connect = |error: &dyn std::error::Error| PeerDialError::Connect {
        address: address.to_owned(),
        reason: with_sources(error),
    };
    let is_encrypted = socket.is_encrypted();
    // The channel must not reconnect by itself: only this socket's certificate is checked.
    let mut socket = Some(TokioIo::new(socket));
    let closed = || io::Error::other("the peer closed the connection");
    let once = service_fn(move |_: Uri| ready(socket.take().ok_or_else(closed)));
    let endpoint = Endpoint::from_shared(format!("http://{address}"))
        .map_err(|error| connect(&error))?
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .max_frame_size(FRAME_BYTES_MAX)
        .http2_keep_alive_interval(limits.keepalive_interval)
        .keep_alive_timeout(limits.keepalive_timeout)
        .keep_alive_while_idle(true);
    let channel = endpoint.connect_with_connector(once).await;
    let channel = channel.map_err(|error| connect(&error))?;
    let request = request(address, body).map_err(|error| connect(&error))?;
    let response = channel.clone().oneshot(request).await;
    let response = response.map_err(|error| connect(&error))?;
    let speech = |reason: String| PeerDialError::Protocol {
        address: address.to_owned(),
        reason,
    };
    if !response.status().is_success() || response.headers().contains_key("grpc-status") {
        return Err(speech(format!(
            "HTTP status {}, gRPC status {:?}",
            response.status(),
            response.headers().get("grpc-message")
        )));
    }
    let mut incoming = Incoming::new(response.into_body(), limits.frame_bytes_max);
    match incoming.next().await {
        Ok(PeerFrame::Hello(hello)) => {
            incoming.set_frame_bytes_max(limits.incoming_bytes_max());
            Ok(Dialled {
                hello,
                incoming,
                channel,
                is_encrypted,
            })
        }
        Ok(PeerFrame::Refusal { reason }) => Err(PeerDialError::Refused {
            address: address.to_owned(),
            reason,
        }),
        Ok(_) => Err(speech("its first frame is not a Hello".to_owned())),
        Err(error) => Err(speech(error.to_string())),
    }
}

fn request(address: &str, body: Body) -> Result<Request<Body>, tonic::codegen::http::Error> {
    let uri = Uri::builder()
        .scheme("http")
        .authority(address)
        .path_and_query(PATH)
        .build()?;
    Request::post(uri)
        .header(header::CONTENT_TYPE, "application/grpc")
        .header(header::TE, "trailers")
        .body(body)
}

/// Formats an error with its source chain; tonic's own message is only "transport error".
fn with_sources(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(error) = source {
        text = format!("{text}: {error}");
        source = error.source();
    }
    text
}

/// Scales a wait to a pseudorandom 50 to 100 %, so that brokers do not all reconnect at once.
#[derive(Debug)]
pub(crate) struct Jitter(u64);

impl Jitter {
    pub(crate) fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// Scales `wait`, using SplitMix64 (Steele, Lea, Flood: "Fast splittable pseudorandom number generators").
    pub(crate) fn of(&mut self, wait: Duration) -> Duration {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^= z >> 31;
        let share = (z >> 40) as u32;
        wait / 2 + (wait / 2).mul_f64(f64::from(share) / f64::from(1u32 << 24))
    }
}

/// A request body with only a `Hello`, to identify the broker at an address.
pub(crate) fn probe(me: Hello) -> Body {
    request_body(stream::iter([hello(me)]))
}
