//! Routes inbound requests to Raft groups.

use std::collections::HashMap;
use std::sync::Arc;

use model::{GroupId, ReplicaId};
use parking_lot::RwLock;

use crate::{GroupInbox, PeerRequest, Registration, ReplySlot, RequestKind};

/// The inboxes of a broker's open groups. Public for in-process implementations of [`Peers`](crate::Peers).
#[derive(Default)]
pub struct Inboxes {
    groups: RwLock<RegisteredInboxes>,
}

#[derive(Default)]
struct RegisteredInboxes {
    open: HashMap<GroupId, RegisteredInbox>,
    registered: u64,
}

struct RegisteredInbox {
    /// The registration's number, so that dropping a replaced registration does not end its successor.
    number: u64,
    inbox: Arc<dyn GroupInbox>,
}

impl Inboxes {
    /// Routes a group's requests to `inbox`, replacing any earlier registration.
    pub fn register(
        inboxes: &Arc<Self>,
        group: GroupId,
        inbox: Arc<dyn GroupInbox>,
    ) -> Registration {
        let number = {
            let mut groups = inboxes.groups.write();
            groups.registered += 1;
            let number = groups.registered;
            groups.open.insert(group, RegisteredInbox { number, inbox });
            number
        };
        let inboxes = Arc::downgrade(inboxes);
        Registration::new(move || {
            if let Some(inboxes) = inboxes.upgrade() {
                inboxes.end(group, number);
            }
        })
    }

    /// Delivers a request to its group. Returns false, without calling `reply`, if the group is not registered.
    pub fn deliver(
        &self,
        from: Option<ReplicaId>,
        request: PeerRequest,
        reply: impl FnOnce() -> ReplySlot,
    ) -> bool {
        let inbox = {
            let groups = self.groups.read();
            groups
                .open
                .get(&request.group)
                .map(|open| open.inbox.clone())
        };
        let Some(inbox) = inbox else {
            return false;
        };
        let reply = reply();
        if from.is_none() && request.kind != RequestKind::Propose {
            reply.refuse("the sender is no member of the cluster, and may only propose");
        } else {
            inbox.deliver(from, request, reply);
        }
        true
    }

    fn end(&self, group: GroupId, number: u64) {
        let ended = {
            let mut groups = self.groups.write();
            let is_it = groups
                .open
                .get(&group)
                .is_some_and(|open| open.number == number);
            is_it.then(|| groups.open.remove(&group))
        };
        // Drop the inbox outside the lock: its destructor may run arbitrary code.
        drop(ended);
    }
}
