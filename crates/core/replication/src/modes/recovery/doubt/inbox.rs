//! The inbox of a replica in doubt: serves log reads and refuses all other requests.

use model::ReplicaId;
use peers::{GroupInbox, PeerRequest, ReplySlot, RequestKind};
use segment_log::Log;

use crate::modes::recovery::repair::serve;
use crate::modes::recovery::repair::wire::RecoveryRequest;
use crate::modes::recovery::settled;
use crate::process;

pub(super) struct DoubtInbox {
    pub(super) log: Log,
    pub(super) home: tokio::runtime::Handle,
}

impl GroupInbox for DoubtInbox {
    fn deliver(&self, _from: Option<ReplicaId>, request: PeerRequest, reply: ReplySlot) {
        let ask = match request.kind {
            RequestKind::ReadEntries => RecoveryRequest::decode(&request.head),
            _ => return reply.refuse("this replica may have forgotten what it acknowledged, and is stopped until a leader has given it back"),
        };
        let log = self.log.clone();
        process::spawn_on(&self.home, async move {
            reply.respond(match ask {
                Some(RecoveryRequest::Entries { first, end }) => {
                    serve::entries(log, first, end).await
                }
                Some(RecoveryRequest::LocalSummary) => serve::local_summary(log).await,
                Some(RecoveryRequest::Snapshot { from }) => serve::snapshot(log, from).await,
                Some(RecoveryRequest::LeaderSummary) => {
                    Err("this replica is in doubt itself".to_owned())
                }
                Some(RecoveryRequest::Settled(wanted)) => {
                    settled::serve(log.settled().cloned(), wanted, |_| {}).await
                }
                None => Err("malformed recovery request".to_owned()),
            });
        });
    }
}
