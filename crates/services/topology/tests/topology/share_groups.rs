//! The queues and configs of share groups.

use std::time::Duration;

use model::TopicName;
use queues::DeadLetterPolicy;
use topology::*;

use crate::fixture::*;

const LIMIT: &str = "share.delivery.count.limit";
const RESET: &str = "share.auto.offset.reset";
const TOPIC: &str = "errors.deadletterqueue.topic.name";

#[test]
fn a_groups_queues_follow_its_configs_and_no_policy() {
    let mut topology = Topology::default();
    for (group, topic) in [("g", "t"), ("g", "dead"), ("g:h", "t")] {
        topology.change(declare(share_queue(group, topic)));
    }
    topology.change(TopologyChange::SetPolicy(policy(
        "p",
        "",
        &[("expires", 1.into())],
    )));
    let first = topology.get("g:t");
    let settings = &first.settings;
    assert_eq!(
        (
            settings.failures_max,
            settings.held_max,
            settings.unused_after
        ),
        (Some(5), Some(2000), None)
    );
    assert_eq!(
        (first.lease, settings.dead_letters),
        (Duration::from_secs(30), DeadLetterPolicy::Keep)
    );

    topology.change(share_configs(
        "g",
        &[
            (LIMIT, "2"),
            (TOPIC, "dead"),
            ("share.record.lock.duration.ms", "15000"),
        ],
        &[],
    ));
    let revised = topology.get("g:t");
    assert_eq!(
        (
            revised.revision,
            revised.settings.failures_max,
            revised.lease.as_secs()
        ),
        (2, Some(2), 15)
    );
    let target = DeadLetterTarget::Topic {
        name: TopicName::new("dead").unwrap(),
        copies_record: false,
    };
    assert_eq!(
        (&revised.dead_letter_target, revised.settings.dead_letters),
        (&Some(target), DeadLetterPolicy::Forward)
    );
    assert_eq!(topology.get("g:dead").dead_letter_target, None);
    assert_eq!(topology.get("g:h:t").revision, 1);

    topology.change(share_configs("g", &[], &[LIMIT]));
    assert_eq!(topology.get("g:t").settings.failures_max, Some(5));
    assert_eq!(topology.share_group_configs("g").len(), 2);
    assert_eq!(
        (
            topology.share_queues("g").len(),
            topology.share_groups().len()
        ),
        (2, 2)
    );
}

#[test]
fn a_name_belongs_to_a_group_or_to_a_queue() {
    let mut topology = with_queues(&["a:t"]);
    topology.change(declare(share_queue("b", "t")));
    for declaration in [share_queue("a", "t"), queue("b:t", &[])] {
        assert_eq!(
            topology.refusal(declare(declaration)).0,
            TopologyErrorKind::OtherKind
        );
    }
}

#[test]
fn configs_have_kafkas_bounds() {
    let mut topology = Topology::default();
    for config in SHARE_GROUP_CONFIGS {
        topology.change(share_configs(
            "g",
            &[(config.name, config.default.unwrap_or("t"))],
            &[],
        ));
    }
    for (name, values) in [
        (LIMIT, ["1", "11"]),
        ("share.record.lock.duration.ms", ["14999", "60001"]),
        ("share.partition.max.record.locks", ["99", "10001"]),
        ("share.isolation.level", ["", "serializable"]),
        ("errors.deadletterqueue.copy.record.enable", ["1", "yes"]),
        (TOPIC, ["__consumer_offsets", "a b"]),
        (RESET, ["none", "by_duration:P"]),
        (RESET, ["by_duration:PT-1H", "by_duration:P1H"]),
        (RESET, ["by_duration:PT1S1H", "by_duration:P1DT"]),
        ("unknown", ["", "1"]),
    ] {
        for value in values {
            let (_, text) = topology.refusal(share_configs("g", &[(name, value)], &[]));
            assert!(text.contains(name), "{text}");
        }
    }
}

#[test]
fn a_group_starts_at_the_end_unless_configured() {
    let start = |value: &str| share_group_start(&[(RESET.to_owned(), value.to_owned())].into());
    assert_eq!(share_group_start(&Default::default()), WindowStart::Latest);
    assert_eq!(start("earliest"), WindowStart::Earliest);
    assert_eq!(
        start("by_duration:P1DT1H1M1.5S"),
        WindowStart::Ago(Duration::from_millis(90_061_500))
    );
}
