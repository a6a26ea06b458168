//! What a new rule covers, and which names are refused.

use broker::{AccessChange, UserChange, UserExpectation};
use model::access::Operation::{All, Read};
use model::access::ResourceType::{Cluster, Group, Topic};
use model::access::{AccessRule, Grantee, PatternType, Permission, Resource, UserName};
use rpc::v1;
use tonic::Status;

use super::{Client, app, open_stage, rule, set_rules};
use crate::stage::Stage;

async fn add(stage: &Stage, rules: &[AccessRule]) -> Result<i64, Status> {
    let admin = Client::admin(stage);
    let request = admin.request(v1::UpdateRulesRequest {
        add: rules.iter().map(v1::Rule::from).collect(),
        remove: Vec::new(),
    });
    let changed = admin.security().update_rules(request).await?;
    Ok(changed.into_inner().added)
}

fn denial(rule: AccessRule) -> AccessRule {
    let permission = Permission::Deny;
    AccessRule { permission, ..rule }
}

#[tokio::test]
async fn only_a_new_allow_rule_on_all_topics_leaves_out_queues() {
    let stage = open_stage(&[]).await;
    let all = rule(Read, Topic, "*");
    let covers = |name| {
        let found = (stage.broker).deciding_rule(Some(&app()), None, Read, Resource::topic(name));
        found.is_some()
    };
    // The stored rules, the added ones, how many are new, and whether a queue is covered then.
    for (stored, added, count, covers_queues) in [
        (vec![], vec![all.clone()], 1, false),
        (vec![all.clone()], vec![all.clone()], 0, true),
        (vec![], vec![denial(all.clone())], 1, true),
        (vec![], vec![all.clone(), rule(All, Cluster, "")], 2, true),
    ] {
        set_rules(&stage, &[]).await;
        set_rules(&stage, &stored).await;
        for expected in [count, 0] {
            assert_eq!(add(&stage, &added).await.unwrap(), expected, "{added:?}");
            let covered = ["orders", "/queues/mail"].map(covers);
            assert_eq!(covered, [true, covers_queues], "{added:?}");
        }
    }
}

#[tokio::test]
async fn a_name_that_would_miss_its_mark_is_refused() {
    let stage = open_stage(&[]).await;
    let blank = UserName::new("bob ").unwrap();
    let for_blank = AccessRule {
        grantee: Grantee::User(blank.clone()),
        ..rule(Read, Topic, "payroll")
    };
    for (flawed, words) in [
        (rule(Read, Topic, "payroll "), "no topic can be named"),
        (rule(Read, Topic, "orders,payroll"), "no topic can be named"),
        (rule(Read, Group, "billing "), "the group name"),
        (rule(Read, Topic, "/queues/\u{feff}mail"), "the queue name"),
        (for_blank, "the user name"),
    ] {
        let refusal = add(&stage, &[denial(flawed)]).await.unwrap_err();
        assert!(refusal.message().contains(words), "{refusal}");
    }
    let prefix = AccessRule {
        pattern: PatternType::Prefixed,
        ..rule(Read, Group, "team ")
    };
    assert_eq!(add(&stage, &[prefix]).await.unwrap(), 1);
    let user = AccessChange::PutUser(UserChange::new(blank, UserExpectation::Missing));
    let admin = stage.broker.admin_caller();
    let refusal = stage.broker.change_access(&admin, user).await.unwrap_err();
    assert!(refusal.to_string().contains("\"bob \""), "{refusal}");
}
