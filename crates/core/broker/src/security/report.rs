//! The security report: what this broker has observed since its start, counted in memory.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};

use metadata::AccessState;
use model::Timestamp;
use model::access::{Finding, FindingKind, Principal};
use parking_lot::Mutex;

use super::audit::AuditRepeats;
use super::origin::network_of;
use super::question::{AccessQuestion, AccessQuestionKind, ClientRights};
use super::text::NAME_BYTES_MAX;

const FINDINGS_MAX: usize = 1000;

/// A broker's security findings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SecurityFindings {
    /// At most 1,000, sorted by kind, principal and host.
    pub findings: Vec<Finding>,
    /// How many older findings the broker has dropped.
    pub dropped: u64,
}

/// What makes two observations the same finding.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FindingKey {
    pub(super) kind: FindingKind,
    pub(super) principal: Principal,
    pub(super) host: Option<IpAddr>,
    /// The description of the event, escaped and limited in length.
    pub(super) detail: String,
}

/// One finding. Sessions keep it, and count repetitions without the report's lock.
pub(super) struct FindingCounter {
    pub(super) key: FindingKey,
    pub(super) audited: AuditRepeats,
    remedy: Mutex<String>,
    /// The access check that the rules did not allow, and the name of its resource.
    question: OnceLock<(AccessQuestionKind, String)>,
    first: Timestamp,
    last_ms: AtomicI64,
    count: AtomicU64,
    is_dropped: AtomicBool,
}

impl FindingCounter {
    pub(super) fn count(&self, now: Timestamp) {
        self.last_ms.store(now.as_millis(), Relaxed);
        self.count.fetch_add(1, Relaxed);
    }

    /// Whether the report has dropped this finding to make room for a newer one. If so, the holder must get a new entry
    /// from the report.
    pub(super) fn is_dropped(&self) -> bool {
        self.is_dropped.load(Relaxed)
    }

    /// Keeps the question, so that it can be evaluated again after the rules change. Skips a long name: the finding's
    /// key truncates it, so the finding may stand for other names too.
    pub(super) fn set_question(&self, question: AccessQuestion<'_>) {
        if question.name.len() < NAME_BYTES_MAX {
            (self.question).get_or_init(|| (question.kind, question.name.to_owned()));
        }
    }

    fn is_allowed_by(&self, state: &AccessState) -> bool {
        let user = match &self.key.principal {
            Principal::User(user) => Some(user),
            _ => None,
        };
        let host = self.key.host;
        self.question.get().is_some_and(|(kind, name)| {
            ClientRights { state, user, host }.allow(AccessQuestion { kind: *kind, name })
        })
    }

    fn finding(&self) -> Finding {
        Finding {
            kind: self.key.kind,
            principal: self.key.principal.clone(),
            host: self.key.host,
            detail: self.key.detail.clone(),
            remedy: self.remedy.lock().clone(),
            count: self.count.load(Relaxed),
            first: self.first,
            last: Timestamp::from_millis(self.last_ms.load(Relaxed)),
        }
    }
}

#[derive(Default)]
pub(super) struct SecurityReport(Mutex<FindingTable>);

#[derive(Default)]
struct FindingTable {
    by_key: BTreeMap<FindingKey, Arc<FindingCounter>>,
    /// The findings of each host, oldest first. No queue is empty.
    by_network: BTreeMap<Option<IpAddr>, VecDeque<Arc<FindingCounter>>>,
    dropped: u64,
}

impl SecurityReport {
    /// Finds or adds a finding, without counting it.
    pub(super) fn entry(
        &self,
        key: FindingKey,
        remedy: &str,
        now: Timestamp,
    ) -> Arc<FindingCounter> {
        let mut table = self.0.lock();
        if let Some(known) = table.by_key.get(&key) {
            // The remedy depends on the rules, which may have changed.
            remedy.clone_into(&mut known.remedy.lock());
            return known.clone();
        }
        if table.by_key.len() >= FINDINGS_MAX {
            table.drop_one();
        }
        let network = key.host.map(network_of);
        let counter = Arc::new(FindingCounter {
            key: key.clone(),
            audited: AuditRepeats::default(),
            remedy: Mutex::new(remedy.to_owned()),
            question: OnceLock::new(),
            first: now,
            last_ms: AtomicI64::new(now.as_millis()),
            count: AtomicU64::new(0),
            is_dropped: AtomicBool::new(false),
        });
        table.by_key.insert(key, counter.clone());
        let of_network = table.by_network.entry(network).or_default();
        of_network.push_back(counter.clone());
        counter
    }

    /// In an open cluster the findings predict what closing would refuse, so requests that the rules now allow are left
    /// out. In a closed cluster they are a history, and all are returned.
    pub(super) fn findings(&self, state: &AccessState) -> SecurityFindings {
        let table = self.0.lock();
        let counters = table.by_key.values();
        let current = counters.filter(|counter| state.is_closed() || !counter.is_allowed_by(state));
        let findings = current.map(|counter| counter.finding());
        let counted = findings.filter(|finding| finding.count > 0);
        SecurityFindings {
            findings: counted.collect(),
            dropped: table.dropped,
        }
    }
}

impl FindingTable {
    /// Drops the oldest finding of the host that has the most, so that a flooding host displaces only its own findings.
    fn drop_one(&mut self) {
        let largest = self.by_network.iter_mut().max_by_key(|(_, findings)| {
            let oldest = findings.front().map(|finding| finding.first);
            (findings.len(), Reverse(oldest))
        });
        let Some((&network, findings)) = largest else {
            return;
        };
        if let Some(oldest) = findings.pop_front() {
            oldest.is_dropped.store(true, Relaxed);
            self.by_key.remove(&oldest.key);
            self.dropped += 1;
        }
        if findings.is_empty() {
            self.by_network.remove(&network);
        } else if findings.capacity() > 4 * findings.len() {
            findings.shrink_to_fit();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn observe(report: &SecurityReport, host: &str, number: usize) -> Arc<FindingCounter> {
        let key = FindingKey {
            kind: FindingKind::NotAllowed,
            principal: Principal::Anonymous,
            host: Some(host.parse().unwrap()),
            detail: number.to_string(),
        };
        let now = Timestamp::from_millis(number as i64);
        let counter = report.entry(key, "", now);
        counter.count(now);
        counter
    }

    #[test]
    fn a_flood_from_one_host_displaces_only_its_own_findings() {
        let report = SecurityReport::default();
        let quiet = observe(&report, "192.0.2.1", 0);
        let flood: Vec<_> = (1..3000)
            .map(|number| observe(&report, &format!("2001:db8::{number:x}"), number))
            .collect();
        observe(&report, "192.0.2.1", 0);
        assert!(!quiet.is_dropped() && flood[0].is_dropped());
        let SecurityFindings { findings, dropped } = report.findings(&AccessState::default());
        assert_eq!((findings.len(), dropped), (FINDINGS_MAX, 2000));
        assert_eq!((findings[0].host, findings[0].count), (quiet.key.host, 2));
    }
}
