//! The trait of coordinator requests. Each request type implements it in its own file.

use model::{GroupName, MemberId};
use tokio::time::Instant;

use super::round::CoordinatorRound;
use super::sessions::MemberSessions;
use crate::GroupError;

/// A response or a refusal. `Ok(None)` parks the request.
pub(crate) type GroupDecision<T> = Result<Option<T>, GroupError>;

/// A request that a coordinator decides.
pub trait CoordinatorRequest: Send + 'static {
    /// The response.
    type Answer: Send + 'static;

    /// Whether the request only reads, and so needs a quorum to confirm the leadership.
    const IS_READ: bool = false;

    /// Whether this answer needs that confirmation if its round writes nothing.
    fn needs_quorum(&self, _answer: &Self::Answer) -> bool {
        false
    }

    /// The group whose changes wake this request.
    fn group(&self) -> &GroupName;

    /// A parked request is decided again when its group changes, or when this round computes the target assignment.
    /// The response is sent after the changes commit; otherwise the caller gets an error.
    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> GroupDecision<Self::Answer>;

    /// When a parked request must be decided again at the latest.
    fn ask_again_at(&self) -> Option<Instant> {
        None
    }

    /// Called when the caller disconnects before the response.
    fn on_disconnect(&self, _sessions: &mut MemberSessions, _now: Instant) {}
}

/// The round and the sessions that a request is decided against.
pub struct DecisionContext<'r, 'a> {
    pub(crate) round: &'r mut CoordinatorRound<'a>,
    pub(crate) sessions: &'r mut MemberSessions,
}

impl DecisionContext<'_, '_> {
    /// Renews a member's session and returns its renewal count; `None` for an unknown member.
    pub(crate) fn renew_session(&mut self, group: &GroupName, member: &MemberId) -> Option<u64> {
        let policy = self.round.group(group)?.session_policy(member)?;
        let now = self.round.now;
        Some(self.sessions.renew(group, member, policy, now))
    }

    /// When to renew the session of a parked member, which sends nothing until it gets its response.
    pub(crate) fn next_renewal(&self, group: &GroupName, member: &MemberId) -> Option<Instant> {
        let policy = self.round.group(group)?.session_policy(member)?;
        Some(self.round.now + policy.timeout / 3)
    }
}
