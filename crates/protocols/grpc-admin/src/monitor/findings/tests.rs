use broker::FaultyPartition;
use model::{PartitionIndex, TopicName};
use rpc::v1::HealthFindingKind as Kind;

use super::*;

const HOUR_MS: i64 = 3_600_000;

fn ids(ids: &[u32]) -> Vec<BrokerId> {
    ids.iter().copied().map(BrokerId::new).collect()
}

/// A partition on brokers 0 to 2 that has no leader.
fn leaderless(topic: &str, partition: u32) -> FaultyPartition {
    FaultyPartition {
        topic: TopicName::new(topic).unwrap(),
        partition: PartitionIndex::new(partition),
        has_leader: false,
        is_lost: false,
        is_internal: false,
        replicas: ids(&[0, 1, 2]),
        must_return: Vec::new(),
        out_of_sync: Vec::new(),
        in_doubt: Vec::new(),
    }
}

fn lagging(topic: &str, partition: u32, broker: u32) -> FaultyPartition {
    FaultyPartition {
        has_leader: true,
        out_of_sync: ids(&[broker]),
        ..leaderless(topic, partition)
    }
}

fn observation(partitions: Vec<FaultyPartition>, unreachable: &[u32]) -> HealthObservation {
    HealthObservation {
        partitions,
        unreachable: ids(unreachable),
        ..HealthObservation::default()
    }
}

/// The evidence once `observed` has held since the time 0, which was not the first observation.
fn after<'a>(seconds: i64, mut observed: HealthObservation) -> HealthEvidence<'a> {
    let mut starts = ConditionStarts::default();
    HealthObservation::default().note_in(&mut starts);
    observed.note_in(&mut starts);
    observed.now_ms = seconds * 1_000;
    observed.note_in(&mut starts);
    HealthEvidence {
        here: BrokerId::new(0),
        observed,
        starts,
        transient_max: grpc_api::GrpcApiSettings::MONITOR_INTERVAL_DEFAULT,
        stopped: Vec::new(),
        disks: Vec::new(),
        queues: Vec::new(),
        groups: Vec::new(),
        transactions: Vec::new(),
        transforms: Vec::new(),
        hanging: Vec::new(),
        uncleaned: Vec::new(),
        sees_cluster: true,
    }
}

fn headlines(evidence: &HealthEvidence<'_>) -> Vec<String> {
    let findings = assess(evidence).0.into_iter();
    findings.map(|finding| finding.headline).collect()
}

fn stopped(topic: &str, partition: i32) -> v1::StoppedReplica {
    v1::StoppedReplica {
        topic: topic.to_owned(),
        partition,
        reason: "sync failed".to_owned(),
        since_ms: 0,
    }
}

fn group(name: &str, progress: v1::GroupProgress, seconds: f64) -> v1::GroupSummary {
    let stuck = v1::StuckPartition {
        topic: "orders".to_owned(),
        partition: 5,
        offset: 8_812_004,
        lag_records: 12,
        since_ms: 7,
        member: "m".to_owned(),
        others: 0,
    };
    v1::GroupSummary {
        info: Some(v1::GroupInfo {
            group: name.to_owned(),
            ..v1::GroupInfo::default()
        }),
        progress: progress.into(),
        lag_seconds: Some(seconds),
        topics: vec!["orders".to_owned()],
        stuck: (progress == v1::GroupProgress::Stuck).then_some(stuck),
        ..v1::GroupSummary::default()
    }
}

fn blocked(topic: &str, partition: i32) -> v1::Move {
    v1::Move {
        topic: topic.to_owned(),
        partition,
        problem: "broker 4 is not there".to_owned(),
        ..v1::Move::default()
    }
}

#[test]
fn a_start_is_kept_while_the_condition_holds_and_only_the_first_is_a_bound() {
    let mut starts = ConditionStarts::default();
    let of = |starts: &ConditionStarts<char>| starts.of(&'a').map(|one| (one.at_ms, one.is_bound));
    starts.observe(['a'], 10);
    starts.observe(['a'], 20);
    assert_eq!(of(&starts), Some((10, true)));
    starts.observe(['b'], 30);
    assert_eq!(of(&starts), None);
    starts.observe(['a'], 40);
    assert_eq!(of(&starts), Some((40, false)));
    starts.observe(['a'], 5);
    assert_eq!(of(&starts), Some((5, false)));
}

#[test]
fn each_condition_becomes_a_finding_only_after_its_time() {
    let mut observed = observation(vec![leaderless("a", 0), lagging("b", 0, 1)], &[7]);
    observed.blocked_moves = vec![blocked("c", 0), blocked("c", 1)];
    let all = [
        "Partition 0 of `a` has no leader.",
        "Broker 7 is unreachable.",
        "Broker 1 is out of sync in partition 0 of `b`.",
        "The moves of 2 partitions of `c` are blocked.",
    ];
    let at = |seconds| headlines(&after(seconds, observed.clone()));
    assert!(at(9).is_empty());
    assert_eq!(at(59), all[..2]);
    assert_eq!(at(299), [all[0], all[1], all[3]]);
    assert_eq!(at(300), all);
}

#[test]
fn one_dead_broker_is_one_finding_however_many_partitions_it_holds() {
    let partitions = (0..1_000).map(|index| lagging("a", index, 2)).collect();
    let mut evidence = after(600, observation(partitions, &[2]));
    let (findings, _) = assess(&evidence);
    assert_eq!(findings.len(), 1);
    assert_eq!(
        (findings[0].kind(), findings[0].is_urgent),
        (Kind::BrokerUnreachable, false)
    );
    assert!(findings[0].detail.contains("1,000 partitions"));
    evidence.sees_cluster = false;
    assert_eq!(
        headlines(&evidence),
        ["Broker 2 is out of sync in 1,000 partitions of `a`."]
    );
}

#[test]
fn leaderless_partitions_are_grouped_by_cause() {
    let on = |brokers: &[u32], topic: &str, partition| FaultyPartition {
        replicas: ids(brokers),
        ..leaderless(topic, partition)
    };
    let mut partitions = vec![
        on(&[0, 4, 5], "away", 0),
        on(&[4], "away", 1),
        on(&[0, 1, 4], "odd", 0),
    ];
    partitions.extend(["lost", "doubt", "halt"].map(|topic| leaderless(topic, 0)));
    partitions[3].is_lost = true;
    partitions[4].in_doubt = ids(&[1, 2]);
    let halted = stopped("halt", 0);
    let mut evidence = after(10, observation(partitions, &[4, 5]));
    evidence.stopped.push((1, &halted));
    let found = super::partitions::leaderless(&evidence);
    let expected = [
        ("lost", "disks that were replaced"),
        ("away", "no contact with brokers 4 and 5"),
        ("doubt", "accept-loss"),
        ("halt", "Replicas on broker 1 are stopped"),
        ("odd", "knows of no leader"),
    ];
    assert_eq!(found.len(), expected.len());
    for (finding, (topic, cause)) in found.iter().zip(expected) {
        assert_eq!(finding.command, format!("strand topic describe {topic}"));
        assert!(finding.detail.contains(cause), "{}", finding.detail);
        assert!(finding.is_urgent && finding.since_ms == Some(0) && !finding.is_since_bound);
    }
    assert_eq!(found[1].headline, "2 partitions of `away` have no leader.");
}

#[test]
fn a_dead_broker_whose_only_copy_is_to_move_away_must_return() {
    let moving = FaultyPartition {
        must_return: ids(&[2]),
        ..leaderless("a", 0)
    };
    let (findings, _) = assess(&after(10, observation(vec![moving], &[2])));
    assert!(findings.iter().all(|finding| finding.is_urgent));
    assert!(findings[0].detail.contains("no contact with broker 2"));
    assert!(findings[1].detail.contains("It must return"));
    assert!(!findings[1].detail.contains("decommission it"));
}

#[test]
fn a_lost_internal_log_has_a_remedy_that_deletes_no_topic() {
    let lost = FaultyPartition {
        is_lost: true,
        is_internal: true,
        ..leaderless("__strandline_queues", 0)
    };
    let (findings, _) = assess(&after(10, observation(vec![lost], &[])));
    assert!(findings[0].detail.contains("strand topic accept-loss"));
}

#[test]
fn topics_with_few_replicas_are_one_warning_that_names_the_visible_ones() {
    let observed = HealthObservation {
        few_replicas: ["a", "b"].map(|name| TopicName::new(name).unwrap()).into(),
        ..HealthObservation::default()
    };
    let mut evidence = after(0, observed);
    let (findings, _) = assess(&evidence);
    assert!(findings[0].detail.contains("`a` and `b`") && !findings[0].is_urgent);
    evidence.hide(|topic| topic == "b", |_| true);
    assert_eq!(
        headlines(&evidence),
        ["Topic `b` has fewer than three replicas."]
    );
}

#[test]
fn a_stopped_or_doubted_replica_is_reported_once() {
    let mut partitions = vec![lagging("a", 0, 1), lagging("b", 0, 1)];
    partitions[0].in_doubt = ids(&[1]);
    let replicas = [stopped("a", 0), stopped("b", 0)];
    let mut evidence = after(600, observation(partitions, &[]));
    evidence.stopped.extend(replicas.iter().map(|one| (1, one)));
    let expected = [
        "Broker 1 has stopped its replica of partition 0 of `b`.",
        "Partition 0 of `a` has replicas in doubt.",
    ];
    assert_eq!(headlines(&evidence), expected);
    evidence.observed.now_ms = 9_000;
    assert!(headlines(&evidence).is_empty());
}

#[test]
fn a_disk_is_a_finding_over_85_percent_or_within_three_days_of_full() {
    let disk = |free_bytes, hours: Option<i64>| v1::DiskSpace {
        total_bytes: 100,
        free_bytes,
        full_at_ms: hours.map(|hours| hours * HOUR_MS),
        nearly_full_since_ms: None,
    };
    let disks = [
        disk(15, Some(73)),
        disk(60, Some(50)),
        disk(13, None),
        disk(1, None),
    ];
    let mut evidence = after(0, HealthObservation::default());
    evidence.disks.extend((0..).zip(&disks));
    let (findings, _) = assess(&evidence);
    let seen: Vec<_> = findings
        .iter()
        .map(|one| (one.headline.as_str(), one.is_urgent))
        .collect();
    let expected = [
        ("The disk of broker 3 is 99 % full.", true),
        ("The disk of broker 2 is 87 % full.", false),
        ("The disk of broker 1 is filling up.", false),
    ];
    assert_eq!(seen, expected);
    assert!(findings[2].detail.contains("in about 2 days 2 h."));
    evidence.sees_cluster = false;
    assert!(headlines(&evidence).is_empty());
}

#[test]
fn the_ten_groups_furthest_behind_are_listed_and_the_others_counted() {
    let mut evidence = after(0, HealthObservation::default());
    evidence
        .groups
        .push(group("-a `b", v1::GroupProgress::FallingBack, 9_000.0));
    let stuck = |number: i32| {
        group(
            &format!("g{number}"),
            v1::GroupProgress::Stuck,
            f64::from(number) * 60.0,
        )
    };
    evidence.groups.extend((2..15).map(stuck));
    let (findings, omitted) = assess(&evidence);
    assert_eq!((findings.len(), omitted), (11, 3));
    assert_eq!(findings[0].headline, "Group `g14` is stuck, 14 min behind.");
    assert!(
        findings[0]
            .detail
            .contains("offset 8,812,004 in partition 5 of `orders`")
    );
    assert_eq!(
        (findings[0].partition, findings[0].since_ms),
        (Some(5), Some(7))
    );
    assert_eq!(findings[10].command, "strand group history -- '-a `b'");
    assert_eq!(findings[10].headline.matches('`').count(), 2);
}

#[test]
fn hidden_topics_and_groups_appear_in_no_finding() {
    let mut observed = observation(vec![leaderless("open", 0), leaderless("orders", 0)], &[]);
    observed.blocked_moves.push(blocked("orders", 1));
    let halted = stopped("orders", 2);
    let mut evidence = after(600, observed);
    evidence.stopped.push((1, &halted));
    evidence.groups = ["mine", "secret"]
        .map(|name| group(name, v1::GroupProgress::Stuck, 99.0))
        .into();
    evidence.hide(|topic| topic == "open", |name| name == "mine");
    assert_eq!(
        headlines(&evidence),
        [
            "Partition 0 of `open` has no leader.",
            "Group `mine` is stuck."
        ]
    );
    let text = format!("{:?}", assess(&evidence));
    assert!(
        !text.contains("orders") && !text.contains("secret"),
        "{text}"
    );
}

#[test]
fn an_abandoned_group_is_a_warning() {
    let mut evidence = after(0, HealthObservation::default());
    evidence
        .groups
        .push(group("g", v1::GroupProgress::Abandoned, 120.0));
    assert!(is_troubled(&evidence.groups[0]));
    assert_eq!(
        headlines(&evidence),
        ["Group `g` has no consumers, 2 min behind."]
    );
    assert!(!assess(&evidence).0[0].is_urgent);
}

#[test]
fn a_queue_is_a_finding_once_its_messages_or_dead_letters_wait() {
    let queue = |vhost: &str, name: &str, held, dead, forwards_dead| v1::QueueSample {
        vhost: vhost.to_owned(),
        name: name.to_owned(),
        ready: 5_000,
        held,
        dead,
        unconsumed_since_ms: Some(0),
        dead_since_ms: (dead > 0).then_some(0),
        forwards_dead,
    };
    let mut evidence = after(9, HealthObservation::default());
    evidence.queues = vec![
        queue("/", "mail", 0, 0, false),
        queue("/", "polled", 1, 14, false),
        queue("my shop", "retry", 1, 1, true),
    ];
    let all = [
        "Queue `mail` has 5,000 ready messages and no consumer.",
        "Queue `polled` has 14 dead letters.",
        "Queue `retry` in vhost `my shop` has 1 dead letter.",
    ];
    assert_eq!(headlines(&evidence), [all[1]]);
    evidence.observed.now_ms = 10_000;
    assert_eq!(headlines(&evidence), all);
    assert_eq!(
        assess(&evidence).0[2].command,
        "strand queue dead-letters --vhost='my shop' retry"
    );
    evidence.hide(|resource| resource == "/queues/mail", |_| true);
    assert_eq!(headlines(&evidence), [all[0]]);
}

#[test]
fn a_cleaner_is_behind_after_ten_minutes_for_callers_that_see_the_topic() {
    let zero = model::Offset::ZERO;
    let replica = |(partition, seconds)| broker::ReplicaStats {
        partition: PartitionIndex::new(partition),
        serves: false,
        log_start: zero,
        high_watermark: zero,
        last_stable: zero,
        bytes: 0,
        last_record: None,
        stopped: None,
        cleaning: Some(broker::CleaningStats {
            dirty_from: zero,
            dirty_bytes: 0,
            behind_for: std::time::Duration::from_secs(seconds),
            problem: Some("no space".to_owned()),
        }),
    };
    let topic = broker::TopicReplicas {
        id: model::TopicId::from_bytes([1; 16]),
        name: TopicName::new("users").unwrap(),
        is_internal: false,
        replicas: [(0, 599), (1, 600)].map(replica).into(),
    };
    let sampled = super::uncleaned(&[topic], HOUR_MS);
    let mut evidence = after(3_600, HealthObservation::default());
    evidence.uncleaned.extend(sampled.iter().map(|it| (2, it)));
    assert_eq!(
        headlines(&evidence),
        ["The cleaner of broker 2 is behind in partition 1 of `users`."]
    );
    assert!(
        assess(&evidence).0[0]
            .detail
            .ends_with("reports: no space.")
    );
    evidence.hide(|_| false, |_| true);
    assert!(headlines(&evidence).is_empty());
}
