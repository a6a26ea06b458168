//! The transport of a single broker.

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use model::{GroupId, ReplicaId};

use crate::{Called, GroupInbox, PeerCallError, PeerRequest, Peers, Registration};

/// A transport without peers: every call fails and no request arrives.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoPeers;

impl Peers for NoPeers {
    fn call(&self, to: ReplicaId, _request: PeerRequest, _timeout: Duration) -> Called {
        let reason = "this broker has no peers".into();
        ready(Err(PeerCallError::Unreachable { to, reason })).boxed()
    }

    fn register(&self, _group: GroupId, _inbox: Arc<dyn GroupInbox>) -> Registration {
        Registration::new(|| {})
    }
}
