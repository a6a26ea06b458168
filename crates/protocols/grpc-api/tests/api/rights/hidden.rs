//! Requests and responses with some topics that the caller may use, and some that it may not.

use broker::{AccessChange, AmqpUserChange, UserExpectation};
use model::TopicName;
use model::access::Operation::{Create, Describe, DescribeConfigs, Read, Write};
use model::access::ResourceType::{Cluster, Group, Topic};
use model::access::{AccessRule, PatternType};
use rpc::v1;
use rpc::v1::cluster_client::ClusterClient;
use rpc::v1::monitor_client::MonitorClient;
use rpc::v1::queue_client::QueueClient;

use super::{Client, FOUND, app, closed_stage, rule, set_rules};
use crate::queues::{list, of_q};
use crate::stage::{Stage, from, plain, reason, reason_in};

fn reasons(errors: impl Iterator<Item = Option<v1::Error>>) -> Vec<String> {
    errors.map(reason_in).collect()
}

#[tokio::test]
async fn a_refused_partition_keeps_its_position_and_the_others_are_served() {
    let stage = closed_stage(&["secret"]).await;
    let rules = [
        rule(Read, Topic, FOUND),
        rule(Write, Topic, FOUND),
        rule(Read, Group, FOUND),
    ];
    set_rules(&stage, &rules).await;
    let app = Client::app(&stage);
    let topics = ["secret", FOUND, "never"];
    let expected = ["NOT_ALLOWED", "", "NOT_ALLOWED"];

    let produced = app
        .produce(topics.map(|topic| plain(topic, 0, &["v"])).into())
        .await;
    assert_eq!(reasons(produced.into_iter().map(|one| one.error)), expected);
    let committed = app.commit(&topics).await;
    assert_eq!(
        reasons(committed.into_iter().map(|one| one.error)),
        expected
    );
    let request = app.request(v1::FetchRequest {
        partitions: topics.map(|topic| from(topic, 0, 0)).into(),
        ..Default::default()
    });
    let fetched = app
        .consumer()
        .fetch(request)
        .await
        .unwrap()
        .into_inner()
        .results;
    assert_eq!(fetched[1].records.len(), 2);
    assert_eq!(reasons(fetched.into_iter().map(|one| one.error)), expected);
}

#[tokio::test]
async fn pages_and_their_tokens_name_only_visible_topics() {
    let stage = closed_stage(&["a", "b", "c", "d", "e"]).await;
    set_rules(
        &stage,
        &[rule(Describe, Topic, "b"), rule(Describe, Topic, "e")],
    )
    .await;
    let app = Client::app(&stage);
    let mut page_token = String::new();
    for (topic, token) in [("b", "after:b"), ("e", "")] {
        let request = app.request(v1::ListTopicsRequest {
            page_size: 1,
            page_token,
            prefix: String::new(),
        });
        let page = app
            .topics()
            .list_topics(request)
            .await
            .unwrap()
            .into_inner();
        let names: Vec<_> = page.topics.iter().map(|topic| &topic.name).collect();
        assert_eq!(names, [topic]);
        assert_eq!(page.next_page_token, token);
        page_token = page.next_page_token;
    }
    let request = app.request(v1::DescribePartitionsRequest::default());
    let all = ClusterClient::new(app.routes.clone())
        .describe_partitions(request)
        .await;
    assert_eq!(all.unwrap().into_inner().topics.len(), 2);
}

#[tokio::test]
async fn a_group_shows_only_visible_topics() {
    let stage = closed_stage(&["secret"]).await;
    assert_eq!(
        Client::admin(&stage).commit(&["secret"]).await[0].error,
        None
    );
    set_rules(
        &stage,
        &[rule(Read, Group, FOUND), rule(Read, Topic, FOUND)],
    )
    .await;
    let app = Client::app(&stage);
    let (group, mut api) = (|| FOUND.to_owned(), app.groups());
    let describe = app.request(v1::DescribeGroupRequest { group: group() });
    let fetch = app.request(v1::FetchOffsetsRequest {
        group: group(),
        require_stable: false,
        partitions: Vec::new(),
    });
    let reset = app.request(v1::ResetOffsetsRequest {
        group: group(),
        to: Some(v1::reset_offsets_request::To::Offset(0)),
        ..Default::default()
    });
    for answer in [
        format!(
            "{:?}",
            api.describe_group(describe).await.unwrap().into_inner()
        ),
        format!("{:?}", api.fetch_offsets(fetch).await.unwrap().into_inner()),
        format!("{:?}", api.reset_offsets(reset).await.unwrap().into_inner()),
    ] {
        assert!(
            answer.contains("topic: \"found\"") && !answer.contains("secret"),
            "{answer}"
        );
    }
}

#[tokio::test]
async fn a_pattern_needs_a_rule_for_all_that_it_can_match() {
    let stage = closed_stage(&[]).await;
    let prefix = AccessRule {
        pattern: PatternType::Prefixed,
        ..rule(Describe, Topic, "fo")
    };
    set_rules(&stage, &[rule(Read, Group, FOUND), prefix]).await;
    let app = Client::app(&stage);
    let join = |pattern: &str| {
        app.request(v1::JoinGroupRequest {
            group: FOUND.to_owned(),
            pattern: pattern.to_owned(),
            ..Default::default()
        })
    };
    assert_eq!(
        reason(app.groups().join_group(join("f.*")).await),
        "NOT_ALLOWED"
    );
    app.groups().join_group(join("fou.*")).await.unwrap();
}

#[tokio::test]
async fn configs_are_shown_only_with_their_own_right() {
    let stage = closed_stage(&[]).await;
    let app = Client::app(&stage);
    let rules = [
        rule(Describe, Topic, FOUND),
        rule(DescribeConfigs, Topic, FOUND),
    ];
    for (rules, has_configs) in [(&rules[..1], false), (&rules[..], true)] {
        set_rules(&stage, rules).await;
        let request = app.request(v1::GetTopicRequest {
            name: FOUND.to_owned(),
        });
        let topic = app
            .topics()
            .get_topic(request)
            .await
            .unwrap()
            .into_inner()
            .topic;
        assert_eq!(!topic.unwrap().configs.is_empty(), has_configs);
    }
}

#[tokio::test]
async fn no_path_creates_a_topic_without_the_right() {
    let stage = closed_stage(&[]).await;
    let app = Client::app(&stage);
    let rules = [rule(Write, Topic, "*"), rule(Create, Topic, "*")];
    for (rules, expected) in [(&rules[..1], "UNKNOWN_TOPIC"), (&rules[..], "")] {
        set_rules(&stage, rules).await;
        let unplaced = v1::ProduceBatch {
            partition: None,
            ..plain("unplaced", 0, &["v"])
        };
        let produced = app
            .produce(vec![plain("placed", 0, &["v"]), unplaced])
            .await;
        assert_eq!(
            reasons(produced.into_iter().map(|one| one.error)),
            [expected; 2]
        );
        let request = app.request(v1::DescribePartitionsRequest {
            topics: vec!["described".to_owned()],
            create_missing: true,
        });
        let described = ClusterClient::new(app.routes.clone())
            .describe_partitions(request)
            .await;
        assert_eq!(described.is_ok(), expected.is_empty());
        for topic in ["placed", "unplaced", "described"] {
            let partitions = stage
                .broker
                .partition_count(&TopicName::new(topic).unwrap());
            assert_eq!(partitions.is_some(), expected.is_empty(), "{topic}");
        }
    }
}

/// The groups [`FOUND`] and `secret` have offsets in both topics of these names. `app` may describe only [`FOUND`].
async fn stage_with_secrets() -> Stage {
    let stage = closed_stage(&["secret"]).await;
    let admin = Client::admin(&stage);
    let produced = admin.produce(vec![plain("secret", 0, &["v"; 5])]).await;
    assert_eq!(produced[0].error, None);
    assert_eq!(admin.commit(&["secret"]).await[0].error, None);
    let offsets = [FOUND, "secret"].map(|topic| v1::CommitOffset {
        topic: topic.to_owned(),
        ..Default::default()
    });
    let commit = admin.request(v1::CommitOffsetsRequest {
        group: "secret".to_owned(),
        offsets: offsets.into(),
        ..Default::default()
    });
    admin.groups().commit_offsets(commit).await.unwrap();
    let rules = [rule(Describe, Topic, FOUND), rule(Describe, Group, FOUND)];
    set_rules(&stage, &rules).await;
    stage
}

#[tokio::test]
async fn summaries_neither_name_nor_count_hidden_topics_and_groups() {
    let stage = stage_with_secrets().await;
    let mut api = MonitorClient::new(stage.routes.clone());
    for (client, visible) in [(Client::admin(&stage), 2), (Client::app(&stage), 1)] {
        let request = client.request(v1::ListTopicSummariesRequest::default());
        let topics = api
            .list_topic_summaries(request)
            .await
            .unwrap()
            .into_inner();
        let request = client.request(v1::GetTopicSummaryRequest {
            topic: FOUND.to_owned(),
        });
        let topic = api.get_topic_summary(request).await.unwrap().into_inner();
        let request = client.request(v1::ListGroupSummariesRequest::default());
        let groups = api
            .list_group_summaries(request)
            .await
            .unwrap()
            .into_inner();
        let request = client.request(v1::GetGroupHistoryRequest {
            group: FOUND.to_owned(),
            ..Default::default()
        });
        let history = api.get_group_history(request).await.unwrap().into_inner();
        for answer in [
            format!("{topics:?}"),
            format!("{groups:?}"),
            format!("{history:?}"),
        ] {
            assert_eq!(answer.contains("secret"), visible == 2, "{answer}");
        }
        let counted = [
            topics.position.unwrap().total,
            topics.counts.unwrap().all,
            topics.topics[0].groups.unwrap().into(),
            topic.topic.unwrap().groups.unwrap().into(),
            groups.position.unwrap().total,
            groups.counts.unwrap().all,
        ];
        assert_eq!(counted, [visible; 6]);
    }
}

#[tokio::test]
async fn filters_find_no_hidden_topic_and_findings_say_that_they_are_partial() {
    let stage = stage_with_secrets().await;
    let (app, mut api) = (
        Client::app(&stage),
        MonitorClient::new(stage.routes.clone()),
    );
    let request = app.request(v1::ListTopicSummariesRequest {
        contains: "secret".to_owned(),
        ..Default::default()
    });
    let found = api
        .list_topic_summaries(request)
        .await
        .unwrap()
        .into_inner();
    assert_eq!(found.counts.unwrap(), v1::TopicCounts::default());
    let request = app.request(v1::ListGroupSummariesRequest {
        topic: "secret".to_owned(),
        ..Default::default()
    });
    match api.list_group_summaries(request).await {
        Ok(readers) => assert_eq!(readers.into_inner().counts.unwrap().all, 0),
        refused => assert_eq!(reason(refused), "NOT_ALLOWED"),
    }
    let request = app.request(v1::ListFindingsRequest {});
    let findings = api.list_findings(request).await.unwrap().into_inner();
    assert!(!findings.is_whole_cluster);
}

#[tokio::test]
async fn previews_count_only_visible_topics_and_fail_like_the_real_calls() {
    let stage = closed_stage(&["secret"]).await;
    let rules = [rule(Describe, Cluster, ""), rule(Describe, Topic, FOUND)];
    set_rules(&stage, &rules).await;
    let (admin, mut api) = (
        Client::admin(&stage),
        MonitorClient::new(stage.routes.clone()),
    );
    let produced = admin
        .produce(vec![plain("secret", 0, &["it has a leader"])])
        .await;
    assert_eq!(produced[0].error, None);
    for (client, staying) in [(&admin, 2), (&Client::app(&stage), 1)] {
        let request = client.request(v1::PreviewDrainRequest { broker: 0 });
        let preview = api.preview_drain(request).await.unwrap().into_inner();
        assert_eq!((preview.moving, preview.staying), (0, staying));
        assert_eq!(preview.needed_by.len() as i64, staying);
        assert_eq!(
            (preview.needed_by_total, preview.is_needed_by_metadata),
            (2, true)
        );
    }
    let request = admin.request(v1::PreviewDrainRequest { broker: 9 });
    assert_eq!(reason(api.preview_drain(request).await), "UNKNOWN_BROKER");
    let request = admin.request(v1::PreviewDecommissionRequest { broker: 0 });
    assert_eq!(
        reason(api.preview_decommission(request).await),
        "TOO_FEW_BROKERS"
    );
}

#[tokio::test]
async fn the_right_on_the_cluster_shows_no_hidden_topic_or_group() {
    let stage = stage_with_secrets().await;
    let rules = [
        rule(Describe, Cluster, ""),
        rule(Describe, Topic, FOUND),
        rule(Describe, Group, FOUND),
    ];
    set_rules(&stage, &rules).await;
    let mut api = MonitorClient::new(stage.routes.clone());
    for (client, sees_all) in [(Client::admin(&stage), true), (Client::app(&stage), false)] {
        let request = client.request(v1::GetGroupSampleRequest::default());
        let groups = api.get_group_sample(request).await.unwrap().into_inner();
        let request = client.request(v1::GetBrokerSampleRequest::default());
        let topics = api.get_broker_sample(request).await.unwrap().into_inner();
        for answer in [format!("{groups:?}"), format!("{topics:?}")] {
            assert!(answer.contains(FOUND), "{answer}");
            assert_eq!(answer.contains("secret"), sees_all, "{answer}");
        }
        let request = client.request(v1::ListFindingsRequest {});
        let findings = api.list_findings(request).await.unwrap().into_inner();
        assert_eq!(findings.is_whole_cluster, sees_all);
    }
}

#[tokio::test]
async fn totals_leave_out_hidden_queues_and_who_consumes_needs_describe_on_the_cluster() {
    let stage = closed_stage(&[]).await;
    let (admin, app) = (Client::admin(&stage), Client::app(&stage));
    let (mut queues, mut monitor) = (
        QueueClient::new(admin.routes.clone()),
        MonitorClient::new(app.routes.clone()),
    );
    for name in ["q", "secret"] {
        queues
            .create_queue(admin.request(list(name, v1::QueueOptions::default())))
            .await
            .unwrap();
    }
    let request = Some(v1::receive_request::Request::Start(of_q!(ReceiveStart)));
    let _consumer = queues
        .receive(admin.request(tokio_stream::once(v1::ReceiveRequest { request })))
        .await
        .unwrap();
    let rules = [
        rule(Write, Topic, "/queues/q"),
        rule(Describe, Cluster, FOUND),
    ];
    for (rules, is_hidden) in [(&rules[..1], true), (&rules[..], false)] {
        set_rules(&stage, rules).await;
        let found = monitor
            .get_queue_activity(app.request(of_q!(GetQueueActivityRequest)))
            .await
            .unwrap();
        assert_eq!(found.get_ref().consumers[0].user.is_empty(), is_hidden);
        let listed = monitor
            .list_queue_summaries(app.request(Default::default()))
            .await
            .unwrap();
        assert_eq!(listed.get_ref().totals.unwrap().queues, 1);
    }
    let sample = monitor
        .get_queue_sample(app.request(Default::default()))
        .await
        .unwrap();
    assert_eq!(sample.get_ref().queues.len(), 1);
}

#[tokio::test]
async fn the_tag_monitoring_shows_the_cluster_but_not_its_users() {
    let stage = closed_stage(&[]).await;
    let (client, admin) = (Client::app(&stage), stage.broker.admin_caller());
    for (tag, sees_users) in [("monitoring", false), ("administrator", true)] {
        let mut tagged = AmqpUserChange::new(app(), UserExpectation::Existing);
        tagged.tags = Some(vec![tag.to_owned()]);
        stage
            .broker
            .change_access(&admin, AccessChange::PutAmqpUser(tagged))
            .await
            .unwrap();
        let mut cluster = ClusterClient::new(stage.routes.clone());
        cluster
            .list_moves(client.request(v1::ListMovesRequest::default()))
            .await
            .unwrap();
        let mut api = client.security();
        let question = v1::CheckAccessRequest {
            principal: "User:app".into(),
            operation: v1::Operation::Read.into(),
            resource_type: v1::ResourceType::Topic.into(),
            name: FOUND.into(),
            ..Default::default()
        };
        let seen = [
            api.check_access(client.request(question)).await.is_ok(),
            api.list_users(client.request(v1::ListUsersRequest {}))
                .await
                .is_ok(),
            api.list_tokens(client.request(v1::ListTokensRequest::default()))
                .await
                .is_ok(),
            api.list_rules(client.request(v1::ListRulesRequest::default()))
                .await
                .is_ok(),
            api.get_report(client.request(v1::GetReportRequest {}))
                .await
                .is_ok(),
        ];
        assert_eq!(seen, [sees_users; 5], "{tag}");
    }
}
