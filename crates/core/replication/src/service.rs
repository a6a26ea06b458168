//! Requests between brokers that belong to no Raft group. They share the peer transport; their payloads are opaque.

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, TryFutureExt};
use model::{GroupId, ReplicaId};
use peers::{
    Called, GroupInbox, Inboxes, PeerCallError, PeerReply, PeerRequest, Registration, ReplyOutcome,
    ReplySlot, RequestKind,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

use crate::replication::Replication;

/// Why a service request got no reply.
pub type ServiceCallError = PeerCallError;

/// Resolves to the reply to a service request.
pub type ServiceReplied = BoxFuture<'static, Result<ServiceMessage, ServiceCallError>>;

/// Receives the requests of [`Replication::call_service`].
pub trait PeerService: Send + Sync + 'static {
    /// Called for each request, in call order per sender. Must not block; it can answer later through `reply`.
    fn request(&self, from: ReplicaId, request: ServiceMessage, reply: ServiceReply);
}

/// A request or a reply. Between brokers it must fit the transport's frame limit, 20 MiB or more.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServiceMessage {
    /// A small header.
    pub head: Bytes,
    /// Large payloads, which the transport does not copy.
    pub bodies: Vec<Bytes>,
}

impl ServiceMessage {
    /// Builds a message whose head is the byte `format`, followed by `value` encoded with postcard.
    pub fn encode(format: u8, value: &impl Serialize) -> Self {
        // Encoding into memory cannot fail.
        let head = postcard::to_extend(value, vec![format]).unwrap_or_default();
        Self {
            head: head.into(),
            bodies: Vec::new(),
        }
    }

    /// The inverse of [`ServiceMessage::encode`].
    pub fn decode<T: DeserializeOwned>(&self, format: u8) -> Option<T> {
        postcard::from_bytes(self.head.strip_prefix(&[format])?).ok()
    }
}

/// Answers one request, from any thread. Dropping it reports an unknown outcome to the caller.
#[derive(Debug)]
pub struct ServiceReply(ReplySlot);

impl ServiceReply {
    /// Sends the reply.
    pub fn send(self, ServiceMessage { head, bodies }: ServiceMessage) {
        let entries = bodies;
        self.0.answer(PeerReply { head, entries });
    }

    /// Reports that the request had no effect.
    pub fn refuse(self, reason: &str) {
        self.0.refuse(reason);
    }
}

/// Unregisters the service when dropped.
#[derive(Debug)]
#[must_use = "dropping it ends the service"]
pub struct ServiceRegistration {
    _local: Registration,
    _remote: Registration,
}

impl Replication {
    /// Routes requests to `service`, replacing an earlier one. Without a service, calls fail without effect.
    pub fn serve(&self, service: Arc<dyn PeerService>) -> ServiceRegistration {
        let inbox = Arc::new(ServiceInbox(service));
        ServiceRegistration {
            _local: Inboxes::register(&self.local_service, GroupId::SERVICE, inbox.clone()),
            _remote: self.peers().register(GroupId::SERVICE, inbox),
        }
    }

    /// Sends a request to a replica's service; this replica's own is called at once. This call fixes the request's
    /// position in the order, and `timeout` counts from it. The outer future resolves when the request is queued, the
    /// inner one to the reply. A request arrives at most once.
    pub fn call_service(
        &self,
        to: ReplicaId,
        request: ServiceMessage,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<ServiceReplied, ServiceCallError>> {
        self.call_service_as(RequestKind::Service, to, request, timeout)
    }

    /// Like [`Self::call_service`], but the request overtakes ordinary service requests and is exempt from their byte
    /// limit. The caller must keep urgent requests few and small.
    pub fn call_service_urgently(
        &self,
        to: ReplicaId,
        request: ServiceMessage,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<ServiceReplied, ServiceCallError>> {
        self.call_service_as(RequestKind::UrgentService, to, request, timeout)
    }

    fn call_service_as(
        &self,
        kind: RequestKind,
        to: ReplicaId,
        request: ServiceMessage,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<ServiceReplied, ServiceCallError>> {
        let request = PeerRequest {
            group: GroupId::SERVICE,
            kind,
            head: request.head,
            entries: request.bodies,
        };
        let called = match to == self.settings().replica {
            true => call_locally(&self.local_service, to, request, timeout),
            false => self.peers().call(to, request, timeout),
        };
        let message = |reply: PeerReply| ServiceMessage {
            head: reply.head,
            bodies: reply.entries,
        };
        let queued = called.map_ok(move |replied| replied.map_ok(message).boxed());
        queued.boxed()
    }
}

fn call_locally(inboxes: &Inboxes, to: ReplicaId, request: PeerRequest, after: Duration) -> Called {
    let group = request.group;
    let deadline = Instant::now() + after;
    let (answer, answered) = oneshot::channel();
    // The caller may have stopped waiting.
    let slot = || ReplySlot::new(|outcome| drop(answer.send(outcome)));
    if !inboxes.deliver(Some(to), request, slot) {
        return ready(Err(PeerCallError::NoSuchGroup { to, group })).boxed();
    }
    let replied = async move {
        let sent = true;
        match timeout_at(deadline, answered).await {
            Ok(Ok(ReplyOutcome::Reply(reply))) => Ok(reply),
            Ok(Ok(ReplyOutcome::Refused(reason))) => Err(PeerCallError::Refused { to, reason }),
            Ok(Ok(ReplyOutcome::Dropped) | Err(_)) => Err(PeerCallError::Dropped { to }),
            Err(_) => Err(PeerCallError::Timeout { to, after, sent }),
        }
    };
    ready(Ok(replied.boxed())).boxed()
}

struct ServiceInbox(Arc<dyn PeerService>);

impl GroupInbox for ServiceInbox {
    fn deliver(&self, from: Option<ReplicaId>, request: PeerRequest, reply: ReplySlot) {
        let (Some(from), RequestKind::Service | RequestKind::UrgentService) = (from, request.kind)
        else {
            return reply.refuse("the service takes only service requests, and only from members");
        };
        let request = ServiceMessage {
            head: request.head,
            bodies: request.entries,
        };
        self.0.request(from, request, ServiceReply(reply));
    }
}
