//! The peer service, between replicas and within one.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use model::ReplicaId;
use parking_lot::Mutex;
use replication::{PeerService, ServiceCallError, ServiceMessage, ServiceReply};
use segment_log::disk::SimulatedDisk;

use crate::harness::{PATIENCE, Process};
use crate::network::Network;

/// Keeps requests until the test answers them.
#[derive(Default)]
struct Parked(Mutex<Vec<ParkedRequest>>);

struct ParkedRequest {
    sender: ReplicaId,
    request: ServiceMessage,
    reply: ServiceReply,
}

impl PeerService for Parked {
    fn request(&self, from: ReplicaId, request: ServiceMessage, reply: ServiceReply) {
        self.0.lock().push(ParkedRequest {
            sender: from,
            request,
            reply,
        });
    }
}

fn message(number: u8) -> ServiceMessage {
    ServiceMessage {
        head: vec![number].into(),
        bodies: vec![Bytes::from_static(b"body")],
    }
}

async fn check_service(caller: &Process, server: &Process) {
    let from = caller.replication.settings().replica;
    let to = server.replication.settings().replica;
    let call = |number, timeout| {
        caller
            .replication
            .call_service(to, message(number), timeout)
    };
    let parked = Arc::new(Parked::default());
    let registration = server.replication.serve(parked.clone());
    let calls: Vec<_> = (0..10).map(|number| call(number, PATIENCE)).collect();
    let mut replies = Vec::new();
    for called in calls.into_iter().rev() {
        replies.push(called.await.unwrap());
    }
    for (number, replied) in (0..10).rev().zip(replies) {
        let ParkedRequest {
            sender,
            request,
            reply,
        } = parked.0.lock().pop().unwrap();
        assert_eq!((sender, request), (from, message(number)), "in call order");
        reply.send(message(100 + number));
        assert_eq!(replied.await, Ok(message(100 + number)));
    }

    let late = call(0, Duration::from_millis(1)).await.unwrap().await;
    assert!(matches!(
        late,
        Err(ServiceCallError::Timeout { sent: true, .. })
    ));
    let dropped = call(0, PATIENCE).await.unwrap();
    parked.0.lock().clear();
    assert!(!dropped.await.unwrap_err().is_without_effect());
    drop(registration);
    let unserved = async { call(0, PATIENCE).await?.await };
    assert!(unserved.await.unwrap_err().is_without_effect());
}

#[tokio::test]
async fn requests_arrive_in_call_order_and_are_answered_in_any() {
    let network = Arc::<Network>::default();
    let [caller, server] = [0, 1].map(ReplicaId::new).map(|replica| {
        Process::member(SimulatedDisk::new(1).mount(), replica, network.of(replica))
    });
    check_service(&caller, &server).await;
    caller.stop().await;
    server.stop().await;
}

#[tokio::test]
async fn a_replica_without_peers_calls_its_own_service() {
    let process = Process::start(SimulatedDisk::new(1).mount());
    check_service(&process, &process).await;
    process.stop().await;
}
