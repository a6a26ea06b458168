//! The audit log, under the log target `audit`. It records changes, refusals and failed logins.
//!
//! Any client can cause refusals and failed logins, so their lines are rate-limited per finding and overall. Changes
//! are never skipped.

use std::net::IpAddr;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering::Relaxed};

use model::Timestamp;
use model::access::{FindingKind, Principal};
use parking_lot::Mutex;

use super::report::FindingCounter;
use super::text::printable;
use super::{ClientOrigin, LoginError};

/// A finding that repeats is logged again after this long, with a count.
const REPEAT_AFTER_MS: u64 = 60_000;

/// The most refusals and failed logins that are logged in one second.
const LINES_PER_SECOND_MAX: u32 = 20;

const CHANGE_BYTES_MAX: usize = 4096;

/// When a finding was last logged, and how often it has occurred since.
pub(super) struct AuditRepeats {
    logged_ms: AtomicI64,
    unlogged: AtomicU64,
}

impl Default for AuditRepeats {
    fn default() -> Self {
        Self {
            logged_ms: AtomicI64::new(i64::MIN),
            unlogged: AtomicU64::new(0),
        }
    }
}

#[derive(Default)]
pub(super) struct AuditLog {
    budget: Mutex<AuditBudget>,
    /// The repeats of logins that could not be verified, counted together for all hosts.
    unverified: AuditRepeats,
}

#[derive(Default)]
struct AuditBudget {
    second: i64,
    lines: u32,
    /// Lines that the overall limit has suppressed since the last one written.
    skipped: u64,
}

/// The counts that one line of the audit log reports.
#[derive(Debug, PartialEq, Eq)]
struct AuditLineCounts {
    /// How many occurrences the line stands for.
    count: u64,
    /// How many lines the overall limit has suppressed before this line.
    skipped: u64,
}

impl AuditLog {
    /// Logs a refusal or a failed login, if the limits allow it.
    pub(super) fn finding(&self, finding: &FindingCounter, api: &str, now: Timestamp) {
        let Some(AuditLineCounts { count, skipped }) = self.admit(&finding.audited, now) else {
            return;
        };
        let key = &finding.key;
        let principal = &key.principal;
        let detail = &key.detail;
        let host = key.host.map(tracing::field::display);
        let skipped = (skipped > 0).then_some(skipped);
        let event = match key.kind {
            FindingKind::FailedLogin => "login failed",
            _ => "request refused",
        };
        tracing::info!(target: "audit", %principal, host, api, %detail, count, skipped, "{event}");
    }

    /// Logs a login that was turned away without a verdict, if the limits allow it.
    pub(super) fn unverified_login(
        &self,
        origin: &ClientOrigin,
        error: &LoginError,
        now: Timestamp,
    ) {
        let Some(AuditLineCounts { count, skipped }) = self.admit(&self.unverified, now) else {
            return;
        };
        let principal = Principal::Anonymous;
        let host = origin.host.to_canonical();
        let api = origin.listener;
        let skipped = (skipped > 0).then_some(skipped);
        tracing::info!(target: "audit", %principal, %host, api, detail = %error, count, skipped, "login failed");
    }

    /// Counts an occurrence. Returns `None` unless a line is due.
    fn admit(&self, repeats: &AuditRepeats, now: Timestamp) -> Option<AuditLineCounts> {
        let now_ms = now.as_millis();
        repeats.unlogged.fetch_add(1, Relaxed);
        if now_ms.abs_diff(repeats.logged_ms.load(Relaxed)) < REPEAT_AFTER_MS {
            return None;
        }
        let mut budget = self.budget.lock();
        if budget.second != now_ms / 1000 {
            budget.second = now_ms / 1000;
            budget.lines = 0;
        }
        if budget.lines >= LINES_PER_SECOND_MAX {
            budget.skipped += 1;
            return None;
        }
        budget.lines += 1;
        repeats.logged_ms.store(now_ms, Relaxed);
        let count = repeats.unlogged.swap(0, Relaxed);
        (count > 0).then(|| AuditLineCounts {
            count,
            skipped: std::mem::take(&mut budget.skipped),
        })
    }
}

/// Logs a change of the cluster.
pub(super) fn log_change(principal: &Principal, host: Option<IpAddr>, api: &str, change: &str) {
    let host = host.map(tracing::field::display);
    let change = printable(change, CHANGE_BYTES_MAX);
    tracing::info!(target: "audit", %principal, host, api, "{change}");
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(count: u64, skipped: u64) -> AuditLineCounts {
        AuditLineCounts { count, skipped }
    }

    #[test]
    fn a_finding_is_logged_at_once_and_then_once_a_minute_with_a_count() {
        let log = AuditLog::default();
        let repeats = AuditRepeats::default();
        let at = |millis| log.admit(&repeats, Timestamp::from_millis(millis));
        assert_eq!(at(5), Some(line(1, 0)));
        assert_eq!([at(6), at(60_004)], [None, None]);
        assert_eq!(at(60_005), Some(line(3, 0)));
    }

    #[test]
    fn different_findings_share_one_limit_and_the_next_line_counts_those_skipped() {
        let log = AuditLog::default();
        let at = |millis| log.admit(&AuditRepeats::default(), Timestamp::from_millis(millis));
        assert_eq!((0..100).filter_map(at).count(), 20);
        assert_eq!(at(1000), Some(line(1, 80)));
    }
}
