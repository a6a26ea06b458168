//! Findings about brokers and their disks.

use grpc_api::numbers::broker_id;
use model::BrokerId;
use model::limits::NEARLY_FULL;
use readable::{counted, size, span};
use rpc::v1;
use rpc::v1::HealthFindingKind as Kind;

use super::observed::{HealthCondition, HealthEvidence};

const HOUR_MS: i64 = 60 * 60 * 1_000;

/// A disk is a finding above this share, or if it will be full within this time.
const WARNING: (f64, i64) = (NEARLY_FULL, 72 * HOUR_MS);

/// The same for an urgent finding.
const URGENT: (f64, i64) = (0.98, HOUR_MS);

pub(super) fn unreachable(evidence: &HealthEvidence<'_>) -> Vec<v1::HealthFinding> {
    let finding = |&broker: &BrokerId| {
        let start = evidence.lasting(&HealthCondition::Unreachable(broker))?;
        let faults = evidence.observed.partitions.iter();
        let held = faults.filter(|fault| fault.replicas.contains(&broker));
        let (waiting, others): (Vec<_>, Vec<_>) =
            held.partition(|fault| fault.must_return.contains(&broker));
        let (led, leaderless): (Vec<_>, Vec<_>) =
            others.into_iter().partition(|fault| fault.has_leader);
        let mut detail = format!("Broker {} has no contact with it. ", evidence.here);
        if !leaderless.is_empty() {
            let partitions = counted(leaderless.len() as i64, "partition");
            detail += &format!("It holds replicas of {partitions} without a leader. ");
        }
        if !led.is_empty() {
            let partitions = counted(led.len() as i64, "partition");
            detail +=
                &format!("The other brokers serve {partitions} without it, with fewer copies. ");
        }
        if waiting.is_empty() {
            detail += "Start it, or repair the network. If it will not return, decommission it.";
        } else {
            let partitions = counted(waiting.len() as i64, "partition");
            detail += &format!(
                "It must return: it holds replicas of {partitions} without a quorum, which a decommission cannot \
                 move. Start it, or repair the network. Only if its disk is lost, start it with an empty data \
                 directory, which gives those replicas up."
            );
        }
        Some(v1::HealthFinding {
            kind: Kind::BrokerUnreachable.into(),
            is_urgent: !leaderless.is_empty() || !waiting.is_empty(),
            headline: format!("Broker {broker} is unreachable."),
            detail,
            since_ms: Some(start.at_ms),
            is_since_bound: start.is_bound,
            command: "strand cluster brokers".to_owned(),
            broker: Some(broker_id(broker)),
            ..v1::HealthFinding::default()
        })
    };
    let brokers = evidence.observed.unreachable.iter();
    brokers.filter_map(finding).collect()
}

/// The fullest first.
pub(super) fn filling_disks(evidence: &HealthEvidence<'_>) -> Vec<v1::HealthFinding> {
    let mut disks = evidence.disks.clone();
    disks.sort_by(|(_, left), (_, right)| used_share(right).total_cmp(&used_share(left)));
    let now_ms = evidence.observed.now_ms;
    let disks = disks.into_iter();
    disks
        .filter_map(|(broker, disk)| filling_disk(broker, disk, now_ms))
        .collect()
}

fn filling_disk(broker: i32, disk: &v1::DiskSpace, now_ms: i64) -> Option<v1::HealthFinding> {
    let used = used_share(disk);
    let left_ms = disk.full_at_ms.map(|at| at.saturating_sub(now_ms).max(0));
    let exceeds = |(share, within_ms): (f64, i64)| {
        used > share || left_ms.is_some_and(|left| left <= within_ms)
    };
    if !exceeds(WARNING) {
        return None;
    }
    let forecast = left_ms.map(|left| {
        // A forecast is not exact to the second.
        let step = if left > 2 * HOUR_MS { HOUR_MS } else { 60_000 };
        let left = span(((left / step).max(1) * step / 1_000) as f64);
        format!(" At its recent growth it will be full in about {left}.")
    });
    let is_nearly_full = used > WARNING.0;
    Some(v1::HealthFinding {
        kind: Kind::DiskFilling.into(),
        is_urgent: exceeds(URGENT),
        headline: match is_nearly_full {
            true => format!("The disk of broker {broker} is {:.0} % full.", used * 100.0),
            false => format!("The disk of broker {broker} is filling up."),
        },
        detail: format!(
            "It has {} of {} free.{} A broker with a full disk stores no new records. Lower the retention of its \
             largest topics, move partitions to other brokers, or enlarge the disk.",
            size(disk.free_bytes),
            size(disk.total_bytes),
            forecast.unwrap_or_default(),
        ),
        since_ms: disk.nearly_full_since_ms.filter(|_| is_nearly_full),
        command: format!("strand topic list --on {broker} --sort size"),
        broker: Some(broker),
        ..v1::HealthFinding::default()
    })
}

fn used_share(disk: &v1::DiskSpace) -> f64 {
    disk.total_bytes.saturating_sub(disk.free_bytes) as f64 / disk.total_bytes.max(1) as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_disk_points_to_the_topics_on_its_broker() {
        let disk = v1::DiskSpace {
            total_bytes: 100,
            ..v1::DiskSpace::default()
        };
        let finding = filling_disk(2, &disk, 0).unwrap();
        assert_eq!(finding.command, "strand topic list --on 2 --sort size");
    }
}
