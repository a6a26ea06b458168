//! Bounds the memory of responses that their clients are slow to read. A connection buffers a response of known size whole.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};

use axum::extract::{ConnectInfo, Request, State};
use axum::middleware::Next;
use axum::response::Response;
use http_body::Body as _;
use parking_lot::Mutex;
use ports::{ConnectedClient, ConnectionActivity};

/// Every connection may hold a response of this size.
const SMALL_BYTES: usize = 64 << 10;

/// All larger ones of a port together.
const BYTES_MAX: usize = 64 << 20;

/// This many may exceed [`BYTES_MAX`], so that the scrapers of a large broker do not interrupt each other.
const KEPT_MIN: usize = 4;

/// The large responses of one port that are not sent yet, oldest first.
pub(super) type UnsentResponses = Arc<Mutex<VecDeque<UnsentResponse>>>;

pub(super) struct UnsentResponse {
    client: SocketAddr,
    connection: Weak<ConnectionActivity>,
    bytes: usize,
    /// What the connection had sent before.
    sent_before: usize,
}

impl UnsentResponse {
    /// The connection, if it is open and still holds the response.
    fn holder(&self) -> Option<Arc<ConnectionActivity>> {
        let connection = self.connection.upgrade()?;
        let sent = connection.sent_bytes.load(Relaxed);
        (sent.wrapping_sub(self.sent_before) < self.bytes).then_some(connection)
    }
}

/// Closes the connections of the oldest responses to fit a new one. Refusing it would let a few idle clients stop all others.
pub(super) async fn admit(
    State(unsent): State<UnsentResponses>,
    ConnectInfo(client): ConnectInfo<ConnectedClient>,
    request: Request,
    next: Next,
) -> Response {
    let response = next.run(request).await;
    let bytes = response.body().size_hint().exact().unwrap_or(0) as usize;
    if bytes <= SMALL_BYTES {
        return response;
    }
    let mut unsent = unsent.lock();
    unsent.retain(|older| older.holder().is_some());
    while unsent.len() >= KEPT_MIN
        && bytes + unsent.iter().map(|older| older.bytes).sum::<usize>() > BYTES_MAX
        && let Some(oldest) = unsent.pop_front()
    {
        if let Some(connection) = oldest.holder() {
            connection.close(oldest.client);
        }
    }
    unsent.push_back(UnsentResponse {
        client: client.address,
        connection: Arc::downgrade(&client.activity),
        bytes,
        sent_before: client.activity.sent_bytes.load(Relaxed),
    });
    response
}
