//! One member each of the three kinds of group, which speak Kafka's protocol and read nothing.

use bytes::BufMut;
use kafka_wire::ApiRequest;
use kafka_wire::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use kafka_wire::messages::find_coordinator::FindCoordinatorRequest;
use kafka_wire::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use kafka_wire::messages::share_group_heartbeat::ShareGroupHeartbeatRequest;
use kafka_wire::messages::sync_group::{SyncGroupRequest, SyncGroupRequestAssignment};
use strandline_tests::harness::kafka::ask;
use strandline_tests::harness::{Cluster, eventually};

const MEMBER: &str = "member";

fn ask_coordinator<R: ApiRequest>(
    cluster: &Cluster,
    group: &str,
    request: &R,
    version: i16,
) -> R::Response {
    let find = FindCoordinatorRequest {
        key: group.to_owned(),
        ..FindCoordinatorRequest::default()
    };
    let coordinator = eventually("a coordinator", || {
        let found = ask(&cluster.kafka(0), &find, 1);
        u32::try_from(found.node_id)
            .ok()
            .filter(|_| found.error_code == 0)
    });
    ask(&cluster.kafka(coordinator), request, version)
}

/// Joins a classic group for five minutes, and assigns itself all partitions of a topic.
pub(super) fn join_classic(cluster: &Cluster, group: &str, topic: &str, partitions: u32) {
    let mut subscription = vec![0, 0, 0, 0, 0, 1];
    subscription.put_u16(topic.len() as u16);
    subscription.put_slice(topic.as_bytes());
    let mut assignment = subscription.clone();
    assignment.put_u32(partitions);
    (0..partitions).for_each(|partition| assignment.put_u32(partition));
    subscription.put_i32(-1);
    assignment.put_i32(-1);
    let join = JoinGroupRequest {
        group_id: group.to_owned(),
        session_timeout_ms: 300_000,
        rebalance_timeout_ms: 300_000,
        protocol_type: "consumer".to_owned(),
        protocols: vec![JoinGroupRequestProtocol {
            name: "range".to_owned(),
            metadata: subscription.into(),
        }],
        ..JoinGroupRequest::default()
    };
    let joined = eventually("a classic member", || {
        Some(ask_coordinator(cluster, group, &join, 3)).filter(|joined| joined.error_code == 0)
    });
    let sync = SyncGroupRequest {
        group_id: group.to_owned(),
        generation_id: joined.generation_id,
        member_id: joined.member_id.clone(),
        assignments: vec![SyncGroupRequestAssignment {
            member_id: joined.member_id,
            assignment: assignment.into(),
        }],
        ..SyncGroupRequest::default()
    };
    eventually("an assignment", || {
        (ask_coordinator(cluster, group, &sync, 3).error_code == 0).then_some(())
    });
}

/// Joins a group of the consumer protocol, or joins it again and so renews the session.
pub(super) fn join_consumer(cluster: &Cluster, group: &str, topic: &str) {
    let join = ConsumerGroupHeartbeatRequest {
        group_id: group.to_owned(),
        member_id: MEMBER.to_owned(),
        member_epoch: 0,
        rebalance_timeout_ms: 300_000,
        subscribed_topic_names: Some(vec![topic.to_owned()]),
        topic_partitions: Some(Vec::new()),
        ..ConsumerGroupHeartbeatRequest::default()
    };
    eventually("a consumer", || {
        (ask_coordinator(cluster, group, &join, 1).error_code == 0).then_some(())
    });
}

/// Likewise for a share group. Once it is assigned the topic, the group starts at the topic's end.
pub(super) fn join_share(cluster: &Cluster, group: &str, topic: &str) {
    let join = ShareGroupHeartbeatRequest {
        subscribed_topic_names: Some(vec![topic.to_owned()]),
        ..share_heartbeat(group, 0)
    };
    eventually("a share consumer", || {
        let assignment = ask_coordinator(cluster, group, &join, 1).assignment?;
        (!assignment.topic_partitions.is_empty()).then_some(())
    });
}

pub(super) fn leave_share(cluster: &Cluster, group: &str) {
    let leave = share_heartbeat(group, -1);
    eventually("a share group without members", || {
        (ask_coordinator(cluster, group, &leave, 1).error_code == 0).then_some(())
    });
}

fn share_heartbeat(group: &str, member_epoch: i32) -> ShareGroupHeartbeatRequest {
    ShareGroupHeartbeatRequest {
        group_id: group.to_owned(),
        member_id: MEMBER.to_owned(),
        member_epoch,
        ..ShareGroupHeartbeatRequest::default()
    }
}
