//! The interface between Raft groups and the transport.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use model::{GroupId, ReplicaId};

use crate::{PeerCallError, PeerReply, PeerRequest, ReplySlot};

/// Resolves when the request is admitted to the peer's queue.
pub type Called = BoxFuture<'static, Result<Replied, PeerCallError>>;

/// Resolves to the reply.
pub type Replied = BoxFuture<'static, Result<PeerReply, PeerCallError>>;

/// A transport to replicas on other brokers.
///
/// **Order.** One group's urgent requests ([`RequestKind::is_urgent`](crate::RequestKind::is_urgent)) to one replica
/// arrive in call order, and so do its other requests; urgent ones may overtake the others. A request arrives at most
/// once. Requests lost with a connection are not resent, and never arrive after later ones.
///
/// **Bound.** The bytes queued for one peer are bounded. A stalled peer does not delay other peers.
///
/// Futures must be polled on a tokio runtime with time enabled.
pub trait Peers: Send + Sync + 'static {
    /// Sends a request. This call fixes its position in the order. The outer future resolves once the peer's queue has
    /// capacity for it, the inner one to the reply. Replies may be awaited later, in any order. `timeout` counts from
    /// this call. Dropping the outer future cancels an unsent request; dropping the inner one discards the reply.
    fn call(&self, to: ReplicaId, request: PeerRequest, timeout: Duration) -> Called;

    /// Routes a group's requests to `inbox` until the registration is dropped. A later registration of the same group
    /// replaces an earlier one.
    fn register(&self, group: GroupId, inbox: Arc<dyn GroupInbox>) -> Registration;
}

/// Receives a group's requests.
pub trait GroupInbox: Send + Sync + 'static {
    /// Called for each request, in order of arrival per sender. Must not block; it can answer later through `reply`.
    /// `from` is `None` for a broker without a replica id, which may only send
    /// [`RequestKind::Propose`](crate::RequestKind::Propose).
    fn deliver(&self, from: Option<ReplicaId>, request: PeerRequest, reply: ReplySlot);
}

/// Unregisters a group's inbox when dropped.
#[must_use = "dropping it ends the registration"]
pub struct Registration(Option<Box<dyn FnOnce() + Send + Sync>>);

impl Registration {
    /// A registration that calls `end` when it is dropped.
    pub fn new(end: impl FnOnce() + Send + Sync + 'static) -> Self {
        Self(Some(Box::new(end)))
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        if let Some(end) = self.0.take() {
            end();
        }
    }
}

impl fmt::Debug for Registration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Registration")
    }
}
