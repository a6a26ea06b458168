//! Routes the calls between brokers to their services, by the first byte of the head.
//!
//! Each service numbers its formats within its own range of that byte. The queues have 0 to 15, transactions 16 to 31,
//! compaction 32 to 47, reads and writes of logs 48 to 63, and transforms 64 to 79. Announcements of log starts use
//! 232, and the restart of lost logs uses 240.

use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::Bytes;
use model::ReplicaId;
use replication::process::spawn_on;
use replication::{PeerService, ServiceMessage, ServiceReply};
use serde::de::DeserializeOwned;
use tokio::runtime::Handle;

use crate::{Broker, StartingBroker};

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

impl StartingBroker {
    /// Answers each peer call in a task of its own, on the current runtime. A call in the first of `formats` is decoded
    /// as a `C` and passed to `answer` with its bodies. Calls in the other formats are refused.
    pub fn answer_peer_calls<C, F>(
        &mut self,
        formats: RangeInclusive<u8>,
        answer: impl Fn(Arc<Broker>, C, Vec<Bytes>, ServiceReply) -> F + Send + Sync + 'static,
    ) where
        C: DeserializeOwned + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        let format = *formats.start();
        let broker = Arc::downgrade(&self.broker);
        let runtime = Handle::current();
        let service = move |request: ServiceMessage, reply: ServiceReply| {
            let Some(call) = request.decode(format) else {
                return reply.refuse_unreadable();
            };
            // A broker that has stopped drops the call. A refusal would keep the caller from trying its successor.
            if let Some(broker) = broker.upgrade() {
                spawn_on(&runtime, answer(broker, call, request.bodies, reply));
            }
        };
        self.add_peer_calls(formats, Arc::new(ClosureService(service)));
    }
}

struct ClosureService<F>(F);

impl<F: Fn(ServiceMessage, ServiceReply) + Send + Sync + 'static> PeerService
    for ClosureService<F>
{
    fn request(&self, _from: ReplicaId, request: ServiceMessage, reply: ServiceReply) {
        self.0(request, reply);
    }
}
