//! The inbox of a replica in doubt: serves log reads and refuses all other requests.

use model::ReplicaId;
use peers::{GroupInbox, PeerRequest, ReplySlot, RequestKind};
use segment_log::Log;

use crate::process;
use crate::recovery::repair::serve;
use crate::recovery::repair::wire::Ask;

pub(super) struct Door {
    pub(super) log: Log,
    pub(super) home: tokio::runtime::Handle,
}

impl GroupInbox for Door {
    fn deliver(&self, _from: Option<ReplicaId>, request: PeerRequest, reply: ReplySlot) {
        let ask = match request.kind {
            RequestKind::ReadEntries => Ask::decode(&request.head),
            _ => return reply.refuse("this replica may have forgotten what it acknowledged, and is stopped until a leader has given it back"),
        };
        let log = self.log.clone();
        process::spawn_on(&self.home, async move {
            reply.settle(match ask {
                Some(Ask::Entries { first, end }) => serve::entries(log, first, end).await,
                Some(Ask::Holdings) => serve::holdings(log).await,
                Some(Ask::Snapshot) => serve::snapshot(log).await,
                Some(Ask::Standing) => Err("this replica is in doubt itself".to_owned()),
                None => Err("malformed recovery request".to_owned()),
            });
        });
    }
}
