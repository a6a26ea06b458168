//! Bounds on JoinGroup requests that wait for other members: their memory, and how long they wait.

use bytes::Bytes;
use kafka_wire::ErrorCode;
use kafka_wire::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use model::{GroupName, MemberId};
use tokio::time::timeout;

use crate::stage::{PATIENCE, Stage};

/// The last version in which a new member joins with its first request.
const JOINS_AT_ONCE: i16 = 3;

/// A version in which a new member is answered at once, with its id.
const LEARNS_ITS_ID: i16 = 9;

/// No member expires during a test.
const TIMEOUT_MS: i32 = 10 * 60 * 1000;

fn join(group: &str, member: &str, metadata_bytes: usize) -> JoinGroupRequest {
    JoinGroupRequest {
        group_id: group.to_owned(),
        session_timeout_ms: TIMEOUT_MS,
        rebalance_timeout_ms: TIMEOUT_MS,
        member_id: member.to_owned(),
        protocol_type: "consumer".to_owned(),
        protocols: vec![JoinGroupRequestProtocol {
            name: "range".to_owned(),
            metadata: Bytes::from(vec![0_u8; metadata_bytes]),
        }],
        ..JoinGroupRequest::default()
    }
}

#[tokio::test]
async fn a_large_join_is_refused_while_waiting_joins_hold_the_memory() {
    // It counts eightfold, as 4 MiB. Of the stage's 64 MiB, large requests that wait may hold 6.
    let large = |group: &str| join(group, "", 512 << 10);
    let stage = Stage::open().await;
    let mut leader = stage.client().await;
    let first = leader.ask(&join("g", "", 1), JOINS_AT_ONCE).await;
    assert_eq!(first.error_code, 0);

    // This one waits until the leader joins again.
    let mut follower = stage.client().await;
    let waiting = follower.send(&large("g"), JOINS_AT_ONCE).await;
    let group = GroupName::new("g").unwrap();
    let admitted = async {
        loop {
            let described = stage.broker.describe_group(group.clone()).await;
            if described.unwrap().members.len() == 2 {
                break;
            }
        }
    };
    timeout(PATIENCE, admitted).await.expect("it is admitted");

    let mut other = stage.client().await;
    let refused = other.ask(&large("h"), LEARNS_ITS_ID).await;
    assert_eq!(
        refused.error_code,
        i16::from(ErrorCode::CoordinatorNotAvailable)
    );

    // A small request passes, and ends the wait.
    let again = join("g", &first.member_id, 1);
    assert_eq!(leader.ask(&again, JOINS_AT_ONCE).await.error_code, 0);
    let joined = follower.answer::<JoinGroupRequest>(JOINS_AT_ONCE, waiting);
    assert_eq!(joined.await.error_code, 0);
    let retried = other.ask(&large("h"), LEARNS_ITS_ID).await;
    assert_eq!(retried.error_code, i16::from(ErrorCode::MemberIdRequired));
}

#[tokio::test]
async fn a_rebalance_timeout_is_capped_at_thirty_minutes() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    for (group, asked_ms, granted_ms) in [
        ("below", 1_799_999, 1_799_999),
        ("above", i32::MAX, 1_800_000),
    ] {
        let request = JoinGroupRequest {
            rebalance_timeout_ms: asked_ms,
            ..join(group, "", 1)
        };
        let joined = client.ask(&request, JOINS_AT_ONCE).await;
        assert_eq!(joined.error_code, 0);
        let group = GroupName::new(group).unwrap();
        let described = stage.broker.describe_group(group).await.unwrap();
        let member = &described.members[&MemberId::new(&joined.member_id).unwrap()];
        assert_eq!(member.settings.rebalance_timeout_ms, granted_ms);
    }
}
