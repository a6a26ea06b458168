//! The headers of forwarded calls count only from a broker.

use broker::Formation;
use model::access::Operation::{Describe, Read};
use model::access::ResourceType::{Group, Topic};
use model::access::{AccessRule, ClientCertificate, Grantee};
use model::{BrokerId, ClusterId};
use rpc::v1;
use tonic::metadata::BinaryMetadataValue;

use super::{Client, FOUND, closed_stage, rule, set_rules};
use crate::stage::Stage;

/// Asks for a topic on behalf of `whom`. Returns the reason of the error; empty if there is none.
async fn get_for(client: &Client, whom: &str) -> String {
    let mut request = client.request(v1::GetTopicRequest {
        name: FOUND.to_owned(),
    });
    let headers = request.metadata_mut();
    headers.insert("strandline-forwarded", "1".parse().unwrap());
    headers.insert_bin(
        "strandline-for-bin",
        BinaryMetadataValue::from_bytes(whom.as_bytes()),
    );
    let error = client.topics().get_topic(request).await.err();
    error
        .map(|status| v1::Error::from_status(&status).reason)
        .unwrap_or_default()
}

#[tokio::test]
async fn a_client_cannot_speak_for_another() {
    let stage = closed_stage(&[]).await;
    let anonymous_grant = AccessRule {
        grantee: Grantee::Anonymous,
        ..rule(Read, Topic, "elsewhere")
    };
    set_rules(&stage, &[anonymous_grant]).await;
    for whom in ["Admin -", "Broker:1 -"] {
        assert_eq!(get_for(&Client::app(&stage), whom).await, "NOT_ALLOWED");
        assert_eq!(
            get_for(&Client::with(&stage, None), whom).await,
            "NOT_PROVEN"
        );
    }
}

#[tokio::test]
async fn a_broker_gets_the_rights_of_the_client_that_it_names() {
    let stage = closed_stage(&[]).await;
    let from_one_host = AccessRule {
        host: "10.0.0.1".parse().ok(),
        ..rule(Describe, Topic, FOUND)
    };
    set_rules(&stage, &[from_one_host]).await;
    let broker = Client::with(&stage, Some(ClientCertificate::Broker(BrokerId::new(1))));
    for (whom, expected) in [
        ("User:app 10.0.0.1", ""),
        ("User:app 10.0.0.2", "NOT_ALLOWED"),
        ("User:ANONYMOUS 10.0.0.1", "NOT_PROVEN"),
        ("Broker:1 -", ""),
        ("Admin -", ""),
        ("nonsense", "INVALID_FIELD"),
    ] {
        assert_eq!(get_for(&broker, whom).await, expected, "{whom}");
    }
}

#[tokio::test]
async fn a_broker_that_is_not_registered_lets_a_forwarded_call_be_retried() {
    let alone = |settings: &mut broker::BrokerSettings| {
        settings.security.assume_closed = true;
        settings.formation = Formation::Founded {
            cluster: ClusterId::from_bytes([3; 16]),
            initial_brokers: 3,
        };
    };
    let stage = Stage::open_with(alone, |_| {}).await;
    let broker = Client::with(&stage, Some(ClientCertificate::Broker(BrokerId::new(1))));
    assert_eq!(get_for(&broker, "User:app 10.0.0.1").await, "NOT_READY");
}

#[tokio::test]
async fn a_member_of_a_closed_cluster_cannot_choose_its_host() {
    let stage = closed_stage(&[]).await;
    set_rules(
        &stage,
        &[rule(Read, Group, FOUND), rule(Read, Topic, FOUND)],
    )
    .await;
    let app = Client::app(&stage);
    let mut join = app.request(v1::JoinGroupRequest {
        group: FOUND.to_owned(),
        topics: vec![FOUND.to_owned()],
        ..Default::default()
    });
    join.metadata_mut()
        .insert("strandline-client", "10.0.0.1".parse().unwrap());
    app.groups().join_group(join).await.unwrap();
    let describe = app.request(v1::DescribeGroupRequest {
        group: FOUND.to_owned(),
    });
    let group = app.groups().describe_group(describe).await.unwrap();
    assert_eq!(group.into_inner().members[0].client_host, "127.0.0.1");
}
