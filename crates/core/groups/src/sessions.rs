//! Session timers of group members, in the coordinator's memory. A new coordinator restarts every timer.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::{GroupName, MemberId};
use tokio::time::Instant;

use super::PartitionId;
use super::classic::{ClassicGroup, ClassicPhase};
use super::group::{GroupRecord, SessionPolicy};
use super::round::{CoordinatorRound, ROUND_BYTES_MAX};
use super::state::CoordinatorState;

/// The default session timeout, longer than a coordinator failover. A broken connection is detected much sooner.
pub const SESSION_TIMEOUT: Duration = Duration::from_secs(30);

/// The longest interval between a member's heartbeats.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(3);

/// How often timers are checked.
pub const TICK: Duration = Duration::from_millis(250);

/// The remaining session time of a member that disconnects during a request: enough to reconnect through another
/// broker, short enough to detect a killed process.
const LOST_CONNECTION_WAIT: Duration = Duration::from_secs(3);

/// Delays a classic group's first rebalance, so that members starting together join one generation.
const FIRST_JOIN_WAIT: Duration = Duration::from_millis(300);

/// With more rebalances under way, only the round of a tick visits them all. Otherwise each request would.
const REBALANCES_IN_EVERY_ROUND_MAX: usize = 256;

/// The sessions of all members of one coordinator's groups.
#[derive(Debug, Default)]
pub struct MemberSessions {
    members: BTreeMap<(GroupName, MemberId), MemberSession>,
    /// Classic groups whose members join, or wait for what their leader assigns.
    rebalances: BTreeMap<GroupName, RebalanceTimer>,
    next_check: Option<Instant>,
}

#[derive(Clone, Debug)]
struct MemberSession {
    expires: Instant,
    /// The renewal count.
    heard: u64,
    /// A static member keeps its whole timeout when its connection breaks.
    is_static: bool,
    revocation: Option<Revocation>,
}

#[derive(Clone, Debug)]
struct Revocation {
    /// The partitions that the deadline covers. Once they are released, a new deadline starts for the next ones.
    partitions: BTreeSet<PartitionId>,
    at_latest: Instant,
}

#[derive(Clone, Copy, Debug)]
struct RebalanceTimer {
    phase: ClassicPhase,
    not_before: Instant,
    at_latest: Instant,
}

impl MemberSessions {
    /// Starts a session for each member that has none.
    pub(crate) fn adopt(&mut self, state: &CoordinatorState, now: Instant) {
        for (name, kept) in &state.groups {
            let group = &kept.group;
            for member in group.members().chain(group.classic.issued.keys()) {
                let is_known = self.members.contains_key(&(name.clone(), member.clone()));
                if let Some(policy) = group.session_policy(member).filter(|_| !is_known) {
                    self.renew(name, member, policy, now);
                }
            }
        }
    }

    /// Extends all sessions after the coordinator was blocked for longer than a tick.
    pub(crate) fn extend_all(&mut self, time: Duration) {
        if time > TICK {
            for session in self.members.values_mut() {
                session.expires += time;
            }
        }
    }

    /// Whether any timer is running.
    pub(crate) fn has_timers(&self) -> bool {
        !self.members.is_empty() || !self.rebalances.is_empty()
    }

    /// Renews a session and returns its renewal count.
    pub(crate) fn renew(
        &mut self,
        group: &GroupName,
        member: &MemberId,
        policy: SessionPolicy,
        now: Instant,
    ) -> u64 {
        let key = (group.clone(), member.clone());
        let expires = now + policy.timeout;
        let session = self.members.entry(key).or_insert(MemberSession {
            expires,
            heard: 0,
            is_static: false,
            revocation: None,
        });
        session.expires = expires;
        session.is_static = policy.is_static;
        session.heard += 1;
        session.heard
    }

    /// Shortens a session whose connection broke, unless it was renewed after count `heard` or is static.
    pub(crate) fn on_disconnect(
        &mut self,
        group: &GroupName,
        member: &MemberId,
        heard: u64,
        now: Instant,
    ) {
        let session = self.members.get_mut(&(group.clone(), member.clone()));
        let is_missed = |session: &&mut MemberSession| session.heard == heard && !session.is_static;
        if let Some(session) = session.filter(is_missed) {
            session.expires = session.expires.min(now + LOST_CONNECTION_WAIT);
        }
    }

    /// Expires sessions, revocations and rebalances.
    pub(crate) fn expire(&mut self, round: &mut CoordinatorRound<'_>) {
        if self.next_check.is_none_or(|at| at <= round.now) {
            self.next_check = Some(round.now + TICK);
            for (name, members) in self.take_expired(round) {
                round.remove_members(&name, &members);
                self.advance_rebalance(&name, round);
            }
        } else if self.rebalances.len() > REBALANCES_IN_EVERY_ROUND_MAX {
            return;
        }
        let under_way: Vec<_> = self.rebalances.keys().cloned().collect();
        for name in under_way {
            if round.is_full() {
                break;
            }
            self.advance_rebalance(&name, round);
        }
    }

    fn take_expired(
        &mut self,
        round: &CoordinatorRound<'_>,
    ) -> BTreeMap<GroupName, BTreeSet<MemberId>> {
        let now = round.now;
        let mut gone: BTreeMap<GroupName, BTreeSet<MemberId>> = BTreeMap::new();
        let mut bytes = 0;
        self.members.retain(|(name, member), session| {
            let Some(group) = round.group(name) else {
                return false;
            };
            if group.session_policy(member).is_none() {
                return false;
            }
            session.revocation = revocation(session.revocation.take(), group, member, now);
            let revocation = session.revocation.as_ref();
            let is_late = revocation.is_some_and(|revocation| revocation.at_latest <= now);
            if session.expires > now && !is_late {
                return true;
            }
            if !gone.contains_key(name) {
                // The round's entry is full: the other groups wait for the next tick.
                if bytes >= ROUND_BYTES_MAX {
                    return true;
                }
                bytes += name.as_str().len() + group.bytes();
            }
            tracing::info!(group = %name, %member, is_late, "member removed: its session expired or it did not release revoked partitions in time");
            gone.entry(name.clone()).or_default().insert(member.clone());
            false
        });
        gone
    }

    /// Advances a classic group's rebalance. Call it after every membership change.
    pub(crate) fn advance_rebalance(&mut self, name: &GroupName, round: &mut CoordinatorRound<'_>) {
        let now = round.now;
        let group = round
            .group(name)
            .filter(|group| group.consumer.members.is_empty());
        let classic = group.map(|group| &group.classic);
        let is_under_way = |classic: &&ClassicGroup| {
            classic.phase != ClassicPhase::Stable && !classic.members.is_empty()
        };
        let Some(classic) = classic.filter(is_under_way) else {
            self.rebalances.remove(name);
            return;
        };
        let (phase, is_first) = (classic.phase, classic.leader.is_none());
        let timeouts = classic.members.values().map(|one| one.rebalance_timeout_ms);
        let timeout = Duration::from_millis(timeouts.max().unwrap_or(0).into());
        let timeout = timeout.max(FIRST_JOIN_WAIT);
        let rebalance = self.rebalances.entry(name.clone()).or_insert_with(|| {
            let wait = if is_first {
                FIRST_JOIN_WAIT
            } else {
                Duration::ZERO
            };
            RebalanceTimer {
                phase,
                not_before: now + wait,
                at_latest: now + timeout,
            }
        });
        if rebalance.phase != phase {
            *rebalance = RebalanceTimer {
                phase,
                not_before: now,
                at_latest: now + timeout,
            };
        }
        let is_over = now >= rebalance.at_latest;
        match phase {
            ClassicPhase::Preparing
                if now >= rebalance.not_before && (classic.have_all_joined() || is_over) =>
            {
                let time = round.time;
                let group = round.group_mut(name);
                group.epoch += 1;
                group.classic.complete_join();
                if group.is_empty() {
                    group.empty_since = time;
                }
                self.rebalances.remove(name);
                self.advance_rebalance(name, round);
            }
            ClassicPhase::Completing if is_over => {
                let leader = classic.leader.iter().cloned().collect();
                tracing::info!(group = %name, ?leader, "group leader removed: it sent no assignment within the rebalance timeout");
                round.remove_members(name, &leader);
                self.rebalances.remove(name);
                self.advance_rebalance(name, round);
            }
            _ => {}
        }
    }
}

/// Updates a member's pending revocation and its deadline.
fn revocation(
    known: Option<Revocation>,
    group: &GroupRecord,
    member: &MemberId,
    now: Instant,
) -> Option<Revocation> {
    let member = group.consumer.members.get(member)?;
    let revoking = &member.revoking;
    let is_pending = |known: &mut Revocation| {
        known.partitions.retain(|of| revoking.contains_key(of));
        !known.partitions.is_empty()
    };
    let begin = || Revocation {
        partitions: revoking.keys().copied().collect(),
        at_latest: now + Duration::from_millis(member.settings.rebalance_timeout_ms.into()),
    };
    let known = known.and_then(|mut known| is_pending(&mut known).then_some(known));
    (!revoking.is_empty()).then(|| known.unwrap_or_else(begin))
}
