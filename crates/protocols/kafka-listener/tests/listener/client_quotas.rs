//! Altering and describing client quotas.

use kafka_wire::ErrorCode;
use kafka_wire::messages::alter_client_quotas::{
    AlterClientQuotasEntry, AlterClientQuotasRequest, ClientQuotaOp,
};
use kafka_wire::messages::client_quota_entity::ClientQuotaEntityPart;
use kafka_wire::messages::describe_client_quotas::{
    ClientQuotaComponent, DescribeClientQuotasRequest,
};

use crate::stage::{Client, Stage};

const KEY: &str = "producer_byte_rate";

/// Without a value, the quota is removed.
fn entry(entity: &[(&str, Option<&str>)], key: &str, value: Option<f64>) -> AlterClientQuotasEntry {
    let entity = entity
        .iter()
        .map(|(entity_type, name)| ClientQuotaEntityPart {
            entity_type: (*entity_type).to_owned(),
            entity_name: name.map(str::to_owned),
        });
    AlterClientQuotasEntry {
        entity: entity.collect(),
        ops: vec![ClientQuotaOp {
            key: key.to_owned(),
            value: value.unwrap_or_default(),
            remove: value.is_none(),
        }],
    }
}

async fn alter(
    client: &mut Client,
    entries: Vec<AlterClientQuotasEntry>,
    validate_only: bool,
) -> Vec<i16> {
    let request = AlterClientQuotasRequest {
        entries,
        validate_only,
    };
    let results = client.ask(&request, 1).await.entries;
    results.iter().map(|result| result.error_code).collect()
}

/// The value of each match, or `None` for an error.
async fn describe(
    client: &mut Client,
    components: &[(&str, i8, Option<&str>)],
    strict: bool,
) -> Option<Vec<u64>> {
    let components =
        components
            .iter()
            .map(|(entity_type, match_type, name)| ClientQuotaComponent {
                entity_type: (*entity_type).to_owned(),
                match_type: *match_type,
                match_name: name.map(str::to_owned),
            });
    let components = components.collect();
    let entries = client
        .ask(&DescribeClientQuotasRequest { components, strict }, 0)
        .await
        .entries?;
    let mut values: Vec<_> = entries
        .iter()
        .map(|entry| entry.values[0].value as u64)
        .collect();
    values.sort_unstable();
    Some(values)
}

#[tokio::test]
async fn filters_select_names_defaults_and_exact_combinations() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let (app, id) = (("user", Some("app")), ("client-id", Some("id")));
    let entries = vec![
        entry(&[app], KEY, Some(1.0)),
        entry(&[id, app], KEY, Some(2.0)),
        entry(&[("user", None)], KEY, Some(3.0)),
        entry(&[id], KEY, Some(4.0)),
    ];
    assert_eq!(alter(&mut client, entries.clone(), true).await, [0; 4]);
    assert_eq!(describe(&mut client, &[], false).await, Some(vec![]));
    assert_eq!(alter(&mut client, entries, false).await, [0; 4]);
    for (component, strict, values) in [
        (("user", 0, Some("app")), false, Some(vec![1, 2])),
        (("user", 0, Some("app")), true, Some(vec![1])),
        (("user", 1, None), false, Some(vec![3])),
        (("user", 2, None), true, Some(vec![1, 3])),
        (("client-id", 2, None), false, Some(vec![2, 4])),
        (("user", 0, None), false, None),
        (("ip", 2, None), false, None),
    ] {
        assert_eq!(
            describe(&mut client, &[component], strict).await,
            values,
            "{component:?}"
        );
    }
    assert_eq!(
        alter(&mut client, vec![entry(&[app], KEY, None)], false).await,
        [0]
    );
    assert_eq!(describe(&mut client, &[], false).await, Some(vec![2, 3, 4]));
}

#[tokio::test]
async fn invalid_entries_are_refused_one_by_one_and_the_others_are_applied() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let user = |name| [("user", Some(name))];
    let mut key_twice = entry(&user("a"), KEY, Some(1.0));
    key_twice.ops.push(key_twice.ops[0].clone());
    let mut entries = vec![
        key_twice,
        entry(&user("b"), KEY, Some(1.0)),
        entry(&user("b"), "consumer_byte_rate", Some(1.0)),
        entry(&user("c"), KEY, Some(0.0)),
        entry(&user("d"), KEY, Some(f64::NAN)),
        entry(&user("e"), "speed", Some(1.0)),
        entry(&user(""), KEY, Some(1.0)),
        entry(&[("user", None), ("user", None)], KEY, Some(1.0)),
        entry(
            &[("ip", Some("10.0.0.1"))],
            "connection_creation_rate",
            Some(1.0),
        ),
        entry(&[], KEY, Some(1.0)),
    ];
    let mut codes = vec![i16::from(ErrorCode::InvalidRequest); entries.len()];
    entries.push(entry(&user("f"), KEY, Some(7.0)));
    codes.push(0);
    assert_eq!(alter(&mut client, entries, false).await, codes);
    assert_eq!(describe(&mut client, &[], false).await, Some(vec![7]));
}

#[tokio::test]
async fn a_quota_that_no_client_would_have_is_refused_but_can_be_removed() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let of_users = |rate| {
        let users = ["CN=app,O=Acme", "*", "ANONYMOUS"];
        users
            .map(|user| entry(&[("user", Some(user))], KEY, rate))
            .to_vec()
    };
    let invalid = i16::from(ErrorCode::InvalidRequest);
    assert_eq!(
        alter(&mut client, of_users(Some(1e9)), false).await,
        [invalid, invalid, 0]
    );
    assert_eq!(alter(&mut client, of_users(None), false).await, [0; 3]);
}
