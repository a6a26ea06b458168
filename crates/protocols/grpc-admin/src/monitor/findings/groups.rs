//! Findings about consumer groups.

use readable::{count, counted, span};
use rpc::v1;
use rpc::v1::HealthFindingKind as Kind;

use super::affected::{command_on, quoted};
use super::observed::HealthEvidence;
use crate::monitor::groups::name_of;

pub(super) fn missed_records(evidence: &HealthEvidence<'_>) -> Vec<v1::HealthFinding> {
    let of_group = |group: &v1::GroupSummary| {
        let (name, worst) = (
            name_of(group),
            group.missed.iter().max_by_key(|it| it.records)?,
        );
        let total: i64 = group.missed.iter().map(|it| it.records).sum();
        let others = match group.missed.len() - 1 {
            0 => String::new(),
            others => format!(" and {}", counted(others as i64, "other topic")),
        };
        Some(v1::HealthFinding {
            kind: Kind::GroupMissedRecords.into(),
            headline: format!(
                "Group {} has missed {}.",
                quoted(name),
                counted(total, "record")
            ),
            detail: format!(
                "Records of `{}`{others} were deleted before the group had committed past them, by retention or on request. \
                 Write them again if they are needed, and keep records longer than the group may lag.",
                worst.topic
            ),
            command: command_on("strand group describe", name),
            topic: Some(worst.topic.clone()),
            group: Some(name.to_owned()),
            ..v1::HealthFinding::default()
        })
    };
    evidence.groups.iter().filter_map(of_group).collect()
}

pub(super) fn stuck(evidence: &HealthEvidence<'_>) -> Vec<v1::HealthFinding> {
    let groups = furthest_behind_first(evidence, v1::GroupProgress::Stuck);
    groups.into_iter().map(stuck_group).collect()
}

pub(super) fn falling_back(evidence: &HealthEvidence<'_>) -> Vec<v1::HealthFinding> {
    let groups = furthest_behind_first(evidence, v1::GroupProgress::FallingBack);
    groups.into_iter().map(falling_group).collect()
}

pub(super) fn abandoned(evidence: &HealthEvidence<'_>) -> Vec<v1::HealthFinding> {
    let groups = furthest_behind_first(evidence, v1::GroupProgress::Abandoned);
    groups.into_iter().map(abandoned_group).collect()
}

fn furthest_behind_first<'a>(
    evidence: &'a HealthEvidence<'_>,
    progress: v1::GroupProgress,
) -> Vec<&'a v1::GroupSummary> {
    let groups = evidence.groups.iter();
    let mut groups: Vec<_> = groups.filter(|one| one.progress() == progress).collect();
    groups.sort_by(|left, right| right.lag_seconds().total_cmp(&left.lag_seconds()));
    groups
}

fn stuck_group(group: &v1::GroupSummary) -> v1::HealthFinding {
    let remedy = "Look at the consumer's log. If it cannot process that record, stop the group and reset its offset \
                  past it.";
    let finding = v1::HealthFinding {
        is_urgent: true,
        command: command_on("strand group describe", name_of(group)),
        ..group_finding(group, Kind::GroupStuck, "is stuck")
    };
    // The caller may not describe the topic.
    let Some(stuck) = &group.stuck else {
        let detail = format!("It does not commit past a record in one of its partitions. {remedy}");
        return v1::HealthFinding { detail, ..finding };
    };
    let others = match stuck.others {
        0 => String::new(),
        others => format!(
            " The group is also stuck in {}.",
            counted(others.into(), "other partition")
        ),
    };
    v1::HealthFinding {
        detail: format!(
            "It does not commit past the record at offset {} in partition {} of `{}`, which leaves {} unread \
             there.{others} {remedy}",
            count(stuck.offset),
            stuck.partition,
            stuck.topic,
            counted(stuck.lag_records, "record"),
        ),
        since_ms: Some(stuck.since_ms),
        // If it was already behind when first sampled, and on this record.
        is_since_bound: group.is_since_bound && group.behind_since_ms == Some(stuck.since_ms),
        topic: Some(stuck.topic.clone()),
        partition: Some(stuck.partition),
        ..finding
    }
}

fn falling_group(group: &v1::GroupSummary) -> v1::HealthFinding {
    let unread = group
        .lag_records
        .map(|records| format!(", to {}", counted(records, "unread record")));
    v1::HealthFinding {
        detail: format!(
            "It reads more slowly than records were written: its lag has grown over the last five minutes{}. \
             Retention may delete records before it reads them. Add members, up to one per partition, or make them \
             faster.",
            unread.unwrap_or_default()
        ),
        command: command_on("strand group history", name_of(group)),
        ..group_finding(group, Kind::GroupFallingBack, "is falling back")
    }
}

fn abandoned_group(group: &v1::GroupSummary) -> v1::HealthFinding {
    let unread = group
        .lag_records
        .map(|records| counted(records, "unread record"));
    v1::HealthFinding {
        detail: format!(
            "It has {} and no member to read on. Retention may delete records before it reads them. Start its \
             consumers, or delete the group if it is not needed.",
            unread.as_deref().unwrap_or("unread records")
        ),
        command: command_on("strand group describe", name_of(group)),
        ..group_finding(group, Kind::GroupAbandoned, "has no consumers")
    }
}

fn group_finding(group: &v1::GroupSummary, kind: Kind, predicate: &str) -> v1::HealthFinding {
    let name = name_of(group);
    let behind = group
        .lag_seconds
        .map(|seconds| format!(", {} behind", span(seconds)));
    v1::HealthFinding {
        kind: kind.into(),
        headline: format!(
            "Group {} {predicate}{}.",
            quoted(name),
            behind.unwrap_or_default()
        ),
        since_ms: group.behind_since_ms,
        is_since_bound: group.is_since_bound,
        group: Some(name.to_owned()),
        ..v1::HealthFinding::default()
    }
}
