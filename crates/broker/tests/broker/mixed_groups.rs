//! Groups with members of both protocols, while a cluster is upgraded from the first release.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use broker::{
    BrokerAddress, BrokerLoad, ClusterGossip, GroupError, GroupProtocol, JoinClassicGroup,
    JoinGroup, JoinProtocol, LeaderView, MemberSettings, RequestProgress, TopicSubscription,
};
use broker_fixture::{Around, name, settings, start_among};
use bytes::Bytes;
use model::{BrokerId, GroupId, GroupName, MemberId, ReplicaId};
use peers::NoPeers;
use replication::ReplicationSettings;
use segment_log::disk::SimulatedDisk;

/// No member expires during a test.
const TIMEOUT_MS: u32 = 10 * 60 * 1000;

/// Reports every broker as one of the first release until `is_done` is set.
#[derive(Default)]
struct Upgrade {
    is_done: AtomicBool,
    /// Whether the broker counts as not seen since the start.
    is_unseen: AtomicBool,
}

impl ClusterGossip for Upgrade {
    fn was_of_first_release(&self, _broker: BrokerId) -> bool {
        !self.is_done.load(Ordering::SeqCst)
    }

    fn leader(&self, _group: GroupId) -> Option<LeaderView> {
        None
    }

    fn is_reachable(&self, broker: BrokerId) -> bool {
        broker == BrokerId::new(0) && !self.is_unseen.load(Ordering::SeqCst)
    }

    fn load(&self, _broker: BrokerId) -> Option<BrokerLoad> {
        None
    }

    fn publish_load(&self, _load: BrokerLoad) {}

    fn publish_leaderships(&self, _leads: Vec<(GroupId, LeaderView)>) {}

    fn forget(&self, _group: GroupId) {}

    fn brokers_changed(&self, _brokers: Vec<BrokerAddress>) {}
}

fn consumer(group: &GroupName, member: &str) -> JoinGroup {
    let wanted = MemberSettings {
        subscription: TopicSubscription {
            topics: [name("t")].into(),
            pattern: None,
        },
        session_timeout_ms: TIMEOUT_MS,
        rebalance_timeout_ms: TIMEOUT_MS,
        ..MemberSettings::default()
    };
    JoinGroup::new(group.clone(), MemberId::new(member).unwrap(), wanted, None)
}

/// A classic member whose subscription the coordinator can read: it refuses any other in a mixed group, whatever the
/// release.
fn classic(group: &GroupName, member: &str) -> JoinClassicGroup {
    JoinClassicGroup {
        group: group.clone(),
        member: None,
        new_member: MemberId::new(member).unwrap(),
        must_know_id: false,
        instance: None,
        client_id: member.to_owned(),
        client_host: String::new(),
        session_timeout_ms: TIMEOUT_MS,
        rebalance_timeout_ms: TIMEOUT_MS,
        protocol_type: "consumer".to_owned(),
        protocols: vec![JoinProtocol {
            name: "range".to_owned(),
            // Version 0, the topic `t`, no user data.
            metadata: Bytes::from_static(b"\0\0\0\0\0\x01\0\x01t\xff\xff\xff\xff"),
        }],
        progress: RequestProgress::default(),
    }
}

#[tokio::test]
async fn protocols_mix_in_a_group_only_once_no_broker_is_of_the_first_release() {
    let upgrade = Arc::new(Upgrade::default());
    let around = Around {
        groups: ReplicationSettings::new(ReplicaId::new(0)),
        peers: Arc::new(NoPeers),
        gossip: upgrade.clone(),
    };
    let disk = SimulatedDisk::new(1);
    let node = start_among(disk.mount(), settings(), around).await.unwrap();
    node.create("t", 2, &[]).await;
    let broker = &node.broker;
    let old = GroupName::new("classic").unwrap();
    let new = GroupName::new("consumer").unwrap();
    broker.join_classic_group(classic(&old, "a")).await.unwrap();
    broker.join_group(consumer(&new, "a")).await.unwrap();
    broker.join_group(consumer(&new, "b")).await.unwrap();

    let refusal = |group: &GroupName, spoken| GroupError::OtherProtocol {
        group: group.clone(),
        spoken,
    };
    let refused = broker.join_group(consumer(&old, "c")).await;
    assert_eq!(refused, Err(refusal(&old, GroupProtocol::Classic)));
    let refused = broker.join_classic_group(classic(&new, "c")).await;
    assert_eq!(refused, Err(refusal(&new, GroupProtocol::Consumer)));

    // A member id that an empty group has issued does not get past the check either.
    let raced = GroupName::new("raced").unwrap();
    let mut late = JoinClassicGroup {
        must_know_id: true,
        ..classic(&raced, "a")
    };
    let issued = broker.join_classic_group(late.clone()).await;
    assert!(matches!(issued, Err(GroupError::MemberIdRequired { .. })));
    broker.join_group(consumer(&raced, "b")).await.unwrap();
    late.member = Some(late.new_member.clone());
    let refused = broker.join_classic_group(late).await;
    assert_eq!(refused, Err(refusal(&raced, GroupProtocol::Consumer)));

    upgrade.is_done.store(true, Ordering::SeqCst);
    upgrade.is_unseen.store(true, Ordering::SeqCst);
    let refused = broker.join_group(consumer(&old, "c")).await;
    assert_eq!(refused, Err(refusal(&old, GroupProtocol::Classic)));

    upgrade.is_unseen.store(false, Ordering::SeqCst);
    broker.join_group(consumer(&old, "c")).await.unwrap();
    broker.join_classic_group(classic(&new, "c")).await.unwrap();
    node.stop().await;
}
