//! Who was heard of, and when: known to the coordinator alone, and forgotten with it. Whoever coordinates next gives every
//! member its whole time again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::{GroupName, MemberId};
use tokio::time::Instant;

use super::PartitionId;
use super::classic::{ClassicGroup, Phase};
use super::group::{Group, Patience};
use super::round::{ROUND_BYTES_MAX, Round};
use super::state::Groups;

/// How often it is looked at whose time is over.
pub(super) const TICK: Duration = Duration::from_millis(250);

/// How long a member is waited for whose connection has broken while it waited for an answer. Another broker may take it up
/// again; a process that was killed does not come back.
const LOST_CONNECTION_WAIT: Duration = Duration::from_secs(3);

/// How long the first members of a classic group wait for others, so that not each of them makes all others join again.
const FIRST_JOIN_WAIT: Duration = Duration::from_millis(300);

/// The sessions of all members of one coordinator's groups.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    members: BTreeMap<(GroupName, MemberId), Session>,
    /// Classic groups whose members join, or wait for what their leader assigns.
    rebalances: BTreeMap<GroupName, Rebalance>,
    next_look: Option<Instant>,
}

#[derive(Clone, Debug)]
struct Session {
    expires: Instant,
    /// Counts what was heard of the member.
    heard: u64,
    /// It is waited for though its connection has broken.
    is_instance: bool,
    /// What it is to give up.
    revocation: Option<Revocation>,
}

#[derive(Clone, Debug)]
struct Revocation {
    /// Those for which the time has begun. Once they are gone it begins anew for the next ones.
    partitions: BTreeSet<PartitionId>,
    at_latest: Instant,
}

#[derive(Clone, Copy, Debug)]
struct Rebalance {
    phase: Phase,
    not_before: Instant,
    at_latest: Instant,
}

impl Sessions {
    /// Everybody who is not known here has just been heard of.
    pub(crate) fn adopt(&mut self, state: &Groups, now: Instant) {
        for (name, kept) in &state.groups {
            let group = &kept.group;
            for member in group.members().chain(group.classic.issued.keys()) {
                let is_known = self.members.contains_key(&(name.clone(), member.clone()));
                if let Some(patience) = group.patience(member).filter(|_| !is_known) {
                    self.hear(name, member, patience, now);
                }
            }
        }
    }

    /// Gives everybody more time, where nobody could be heard for long.
    pub(crate) fn wait(&mut self, time: Duration) {
        if time > TICK {
            for session in self.members.values_mut() {
                session.expires += time;
            }
        }
    }

    /// Whether anybody's time may run out.
    pub(crate) fn are_any(&self) -> bool {
        !self.members.is_empty() || !self.rebalances.is_empty()
    }

    /// Hears of a member. Returns how often it was heard of.
    pub(crate) fn hear(
        &mut self,
        group: &GroupName,
        member: &MemberId,
        patience: Patience,
        now: Instant,
    ) -> u64 {
        let key = (group.clone(), member.clone());
        let expires = now + patience.silence;
        let session = self.members.entry(key).or_insert(Session {
            expires,
            heard: 0,
            is_instance: false,
            revocation: None,
        });
        session.expires = expires;
        session.is_instance = patience.is_instance;
        session.heard += 1;
        session.heard
    }

    /// The connection has broken over which the member was heard of for the `heard`th time.
    pub(crate) fn lose(&mut self, group: &GroupName, member: &MemberId, heard: u64, now: Instant) {
        let session = self.members.get_mut(&(group.clone(), member.clone()));
        let is_missed = |session: &&mut Session| session.heard == heard && !session.is_instance;
        if let Some(session) = session.filter(is_missed) {
            session.expires = session.expires.min(now + LOST_CONNECTION_WAIT);
        }
    }

    /// Ends what has taken too long: sessions, revocations, rebalances.
    pub(crate) fn expire(&mut self, round: &mut Round<'_>) {
        if self.next_look.is_none_or(|at| at <= round.now) {
            self.next_look = Some(round.now + TICK);
            for (name, members) in self.take_expired(round) {
                round.remove_members(&name, &members);
                self.watch_rebalance(&name, round);
            }
        }
        let under_way: Vec<_> = self.rebalances.keys().cloned().collect();
        for name in under_way {
            self.watch_rebalance(&name, round);
        }
    }

    fn take_expired(&mut self, round: &Round<'_>) -> BTreeMap<GroupName, BTreeSet<MemberId>> {
        let now = round.now;
        let mut gone: BTreeMap<GroupName, BTreeSet<MemberId>> = BTreeMap::new();
        let mut bytes = 0;
        self.members.retain(|(name, member), session| {
            let Some(group) = round.group(name) else {
                return false;
            };
            if group.patience(member).is_none() {
                return false;
            }
            session.revocation = revocation(session.revocation.take(), group, member, now);
            let revocation = session.revocation.as_ref();
            let is_late = revocation.is_some_and(|revocation| revocation.at_latest <= now);
            if session.expires > now && !is_late {
                return true;
            }
            if !gone.contains_key(name) {
                // What that changes is written in one message: the other groups have to wait a moment.
                if bytes >= ROUND_BYTES_MAX {
                    return true;
                }
                bytes += group.bytes();
            }
            tracing::info!(group = %name, %member, is_late, "a member is gone: it was silent for too long, or did not give its partitions up");
            gone.entry(name.clone()).or_default().insert(member.clone());
            false
        });
        gone
    }

    /// Brings a classic group's rebalance as far as it can come: to be called whenever anybody has come or gone.
    pub(crate) fn watch_rebalance(&mut self, name: &GroupName, round: &mut Round<'_>) {
        let now = round.now;
        let group = round
            .group(name)
            .filter(|group| group.consumer.members.is_empty());
        let classic = group.map(|group| &group.classic);
        let is_under_way =
            |classic: &&ClassicGroup| classic.phase != Phase::Stable && !classic.members.is_empty();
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
            Rebalance {
                phase,
                not_before: now + wait,
                at_latest: now + timeout,
            }
        });
        if rebalance.phase != phase {
            *rebalance = Rebalance {
                phase,
                not_before: now,
                at_latest: now + timeout,
            };
        }
        let is_over = now >= rebalance.at_latest;
        match phase {
            Phase::Preparing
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
                self.watch_rebalance(name, round);
            }
            Phase::Completing if is_over => {
                let leader = classic.leader.iter().cloned().collect();
                tracing::info!(group = %name, ?leader, "a group's leader does not assign anything, and is taken out");
                round.remove_members(name, &leader);
                self.rebalances.remove(name);
                self.watch_rebalance(name, round);
            }
            _ => {}
        }
    }
}

/// What a member is to give up and until when, given what is known of that.
fn revocation(
    known: Option<Revocation>,
    group: &Group,
    member: &MemberId,
    now: Instant,
) -> Option<Revocation> {
    let member = group.consumer.members.get(member)?;
    let revoking = &member.revoking;
    let goes_on = |known: &mut Revocation| {
        known.partitions.retain(|of| revoking.contains_key(of));
        !known.partitions.is_empty()
    };
    let begin = || Revocation {
        partitions: revoking.keys().copied().collect(),
        at_latest: now + Duration::from_millis(member.settings.rebalance_timeout_ms.into()),
    };
    let known = known.and_then(|mut known| goes_on(&mut known).then_some(known));
    (!revoking.is_empty()).then(|| known.unwrap_or_else(begin))
}
