//! Creating, describing and deleting ACLs.

use broker::{AccessChange, AmqpUserChange, UserExpectation};
use kafka_wire::ErrorCode;
use kafka_wire::messages::create_acls::{AclCreation, CreateAclsRequest};
use kafka_wire::messages::delete_acls::{DeleteAclsFilter, DeleteAclsRequest};
use kafka_wire::messages::describe_acls::DescribeAclsRequest;
use model::access::{Operation, Resource, RuleFilter, UserName};

use crate::stage::{Client, Stage};
use crate::users::{add_user, change, encrypted};

const ANY: i8 = 1;
const MATCH: i8 = 2;
const LITERAL: i8 = 3;
const PREFIXED: i8 = 4;

/// Allows reading a topic.
fn acl(principal: &str, pattern: i8, name: &str) -> AclCreation {
    AclCreation {
        resource_type: 2,
        resource_name: name.to_owned(),
        resource_pattern_type: pattern,
        principal: principal.to_owned(),
        host: "*".to_owned(),
        operation: 3,
        permission_type: 3,
    }
}

fn filter(principal: Option<&str>, pattern: i8, name: Option<&str>) -> DeleteAclsFilter {
    DeleteAclsFilter {
        resource_type_filter: ANY,
        resource_name_filter: name.map(str::to_owned),
        pattern_type_filter: pattern,
        principal_filter: principal.map(str::to_owned),
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    }
}

async fn create(client: &mut Client, creations: Vec<AclCreation>, version: i16) -> Vec<i16> {
    let results = client
        .ask(&CreateAclsRequest { creations }, version)
        .await
        .results;
    results.iter().map(|result| result.error_code).collect()
}

/// The resource name, principal and host of each match.
async fn describe(client: &mut Client, filter: DeleteAclsFilter, version: i16) -> Vec<String> {
    let request = DescribeAclsRequest {
        resource_type_filter: filter.resource_type_filter,
        resource_name_filter: filter.resource_name_filter,
        pattern_type_filter: filter.pattern_type_filter,
        principal_filter: filter.principal_filter,
        host_filter: filter.host_filter,
        operation: filter.operation,
        permission_type: filter.permission_type,
    };
    let response = client.ask(&request, version).await;
    assert_eq!(response.error_code, 0, "{response:?}");
    let mut found = Vec::new();
    for resource in &response.resources {
        for acl in &resource.acls {
            found.push(format!(
                "{} {} {}",
                resource.resource_name, acl.principal, acl.host
            ));
        }
    }
    found
}

#[tokio::test]
async fn invalid_acls_are_refused_one_by_one_and_the_others_are_created() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let from = |host: &str| AclCreation {
        host: host.to_owned(),
        ..acl("User:a", LITERAL, "t")
    };
    let creations = vec![
        from("*"),
        from("*"),
        from("::ffff:10.0.0.1"),
        from("localhost"),
        acl("Group:a", LITERAL, "t"),
        acl("User:a", MATCH, "t"),
        acl("User:a", LITERAL, ""),
    ];
    let invalid = i16::from(ErrorCode::InvalidRequest);
    assert_eq!(
        create(&mut client, creations, 3).await,
        [0, 0, 0, invalid, invalid, invalid, invalid]
    );
    let all = filter(None, ANY, None);
    assert_eq!(
        describe(&mut client, all.clone(), 3).await,
        ["t User:a *", "t User:a 10.0.0.1"]
    );
    let every_host = DeleteAclsFilter {
        host_filter: Some("*".to_owned()),
        ..all
    };
    assert_eq!(describe(&mut client, every_host, 3).await, ["t User:a *"]);
}

#[tokio::test]
async fn filters_select_by_name_or_by_coverage_and_version_0_sees_only_literals() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let literals = vec![
        acl("User:a", LITERAL, "orders"),
        acl("User:*", LITERAL, "*"),
    ];
    assert_eq!(create(&mut client, literals, 0).await, [0, 0]);
    assert_eq!(
        create(&mut client, vec![acl("Role:r", PREFIXED, "or")], 1).await,
        [0]
    );
    for (filter, version, count) in [
        (filter(None, MATCH, Some("orders")), 2, 3),
        (filter(None, ANY, Some("orders")), 2, 1),
        (filter(None, PREFIXED, None), 2, 1),
        (filter(Some("User:*"), ANY, None), 2, 1),
        (filter(Some("Group:a"), ANY, None), 2, 0),
        (filter(None, ANY, None), 0, 2),
    ] {
        let found = describe(&mut client, filter.clone(), version).await;
        assert_eq!(found.len(), count, "{filter:?}: {found:?}");
    }
}

#[tokio::test]
async fn each_deleting_filter_lists_its_matches() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let creations = [
        ("User:a", "t"),
        ("User:b", "t"),
        ("User:b", "u"),
        ("User:c", "u"),
    ];
    let creations = creations.map(|(principal, name)| acl(principal, LITERAL, name));
    assert_eq!(create(&mut client, creations.to_vec(), 3).await, [0; 4]);
    let filters = vec![
        filter(Some("User:b"), ANY, None),
        filter(None, LITERAL, Some("t")),
        filter(Some("Group:a"), ANY, None),
        filter(None, 0, None),
    ];
    let results = client
        .ask(&DeleteAclsRequest { filters }, 3)
        .await
        .filter_results;
    let results: Vec<_> = results
        .iter()
        .map(|one| (one.error_code, one.matching_acls.len()))
        .collect();
    assert_eq!(
        results,
        [
            (0, 2),
            (0, 2),
            (0, 0),
            (i16::from(ErrorCode::InvalidRequest), 0)
        ]
    );
    assert_eq!(
        describe(&mut client, filter(None, ANY, None), 3).await,
        ["u User:c *"]
    );
}

#[tokio::test]
async fn the_matches_of_one_request_are_bounded() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let creations = (0..100).map(|at| acl("User:a", LITERAL, &format!("t{at}")));
    assert_eq!(create(&mut client, creations.collect(), 3).await, [0; 100]);
    let filters = vec![filter(Some("User:a"), ANY, None); 200];
    let results = client
        .ask(&DeleteAclsRequest { filters }, 3)
        .await
        .filter_results;
    assert_eq!(results[99].matching_acls.len(), 100);
    assert_eq!(
        results[100].error_code,
        i16::from(ErrorCode::PolicyViolation)
    );
}

#[tokio::test]
async fn an_acl_that_could_never_match_is_refused_with_the_reason() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let subject = acl("User:CN=app,O=Acme", LITERAL, "t");
    let from_nowhere = AclCreation {
        host: "0.0.0.0".to_owned(),
        ..acl("User:a", LITERAL, "t")
    };
    for (creation, reason) in [
        (acl("User:a", LITERAL, "pay*"), "`prefixed`"),
        (acl("User:a", PREFIXED, "*"), "can begin with `*`"),
        (acl("User:a", LITERAL, "/topics-only"), "no topic"),
        (subject.clone(), "common name"),
        (from_nowhere, "0.0.0.0"),
    ] {
        let creations = vec![creation];
        let result = client
            .ask(&CreateAclsRequest { creations }, 3)
            .await
            .results
            .remove(0);
        assert_eq!(result.error_code, i16::from(ErrorCode::InvalidRequest));
        assert!(result.error_message.unwrap().contains(reason), "{reason}");
    }
    assert_eq!(stage.broker.rules(&RuleFilter::default(), None, 1), []);
    add_user(&stage, "CN=app,O=Acme").await;
    assert_eq!(create(&mut client, vec![subject], 3).await, [0]);
}

#[tokio::test]
async fn an_acl_on_all_topics_covers_no_queue_and_a_stored_one_keeps_its_meaning() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let (all, user) = (acl("User:a", LITERAL, "*"), UserName::new("a").unwrap());
    let rule_for = |name| {
        (stage.broker).deciding_rule(Some(&user), None, Operation::Read, Resource::topic(name))
    };
    assert_eq!(create(&mut client, vec![all.clone()], 3).await, [0]);
    let rule = rule_for("orders").unwrap();
    assert_eq!(rule_for("/queues/mail"), None);
    assert_eq!(
        describe(&mut client, filter(None, ANY, None), 3).await,
        ["* User:a *"]
    );

    let filters = vec![filter(None, LITERAL, Some("*"))];
    let deleted = client.ask(&DeleteAclsRequest { filters }, 3).await;
    assert_eq!(deleted.filter_results[0].matching_acls.len(), 1);
    assert!(!stage.broker.has_rule(&rule) && !stage.broker.is_topics_only(&rule));

    let (add, remove) = (vec![rule.clone()], Vec::new());
    crate::users::change(&stage, broker::AccessChange::UpdateRules { add, remove }).await;
    assert_eq!(create(&mut client, vec![all], 3).await, [0]);
    assert_eq!(rule_for("/queues/mail"), Some(rule));
}

#[tokio::test]
async fn of_the_tags_only_administrator_shows_acls() {
    let stage = Stage::closed().await;
    for (tag, is_refused) in [("monitoring", true), ("administrator", false)] {
        let user = add_user(&stage, tag).await;
        let mut tagged = AmqpUserChange::new(user.clone(), UserExpectation::Existing);
        tagged.tags = Some(vec![tag.to_owned()]);
        change(&stage, AccessChange::PutAmqpUser(tagged)).await;
        let mut client = encrypted(&stage, Some(&user)).await;
        let code = client
            .ask(&DescribeAclsRequest::default(), 3)
            .await
            .error_code;
        assert_eq!(
            code == i16::from(ErrorCode::ClusterAuthorizationFailed),
            is_refused,
            "{tag}"
        );
    }
}
