//! Routes the calls between brokers to their services, by the first byte of the head.
//!
//! Each service numbers its formats within its own range of that byte. The queues have 0 to 15, transactions 16 to 31,
//! compaction 32 to 47, reads and writes of logs 48 to 63, and transforms 64 to 79. Announcements of log starts use
//! 232, and the restart of lost logs uses 240.

use std::ops::RangeInclusive;
use std::sync::Arc;

use model::ReplicaId;
use replication::{PeerService, ServiceMessage, ServiceReply};

#[derive(Default)]
pub(crate) struct PeerCallRouter(Vec<(RangeInclusive<u8>, Arc<dyn PeerService>)>);

impl PeerCallRouter {
    pub(super) fn add(&mut self, first_bytes: RangeInclusive<u8>, service: Arc<dyn PeerService>) {
        assert!(
            first_bytes.clone().all(|byte| self.of(byte).is_none()),
            "two services claim the calls {first_bytes:?}"
        );
        self.0.push((first_bytes, service));
    }

    fn of(&self, first_byte: u8) -> Option<&dyn PeerService> {
        let (_, service) = (self.0.iter()).find(|(range, _)| range.contains(&first_byte))?;
        Some(&**service)
    }
}

impl PeerService for PeerCallRouter {
    fn request(&self, from: ReplicaId, request: ServiceMessage, reply: ServiceReply) {
        match request.head.first().and_then(|byte| self.of(*byte)) {
            Some(service) => service.request(from, request, reply),
            None => reply.refuse("this broker has no service for the call; upgrade it"),
        }
    }
}
