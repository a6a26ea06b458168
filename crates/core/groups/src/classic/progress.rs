//! The state of a request that waits for other members.

use model::{GroupName, MemberId};
use tokio::time::Instant;

use super::super::request::DecisionContext;
use super::super::sessions::MemberSessions;

/// The coordinator's state for a request that waits for other members. Callers pass the default.
#[derive(Clone, Debug, Default)]
pub struct RequestProgress(Option<WaitingMember>);

/// A member that sends no heartbeats until it gets its response.
#[derive(Clone, Debug)]
struct WaitingMember {
    member: MemberId,
    /// The session's renewal count.
    count: u64,
    again_at: Instant,
}

impl RequestProgress {
    /// The member, once its request is accepted.
    pub(super) fn member(&self) -> Option<&MemberId> {
        self.0.as_ref().map(|heard| &heard.member)
    }

    /// Renews the waiting member's session.
    pub(super) fn renew_session(
        &mut self,
        context: &mut DecisionContext<'_, '_>,
        group: &GroupName,
        member: &MemberId,
    ) {
        let count = context.renew_session(group, member);
        let heard = count.zip(context.next_renewal(group, member));
        self.0 = heard.map(|(count, again_at)| WaitingMember {
            member: member.clone(),
            count,
            again_at,
        });
    }

    /// When the session must be renewed again.
    pub(super) fn ask_again_at(&self) -> Option<Instant> {
        self.0.as_ref().map(|heard| heard.again_at)
    }

    /// Records that the member disconnected before the response.
    pub(super) fn on_disconnect(
        &self,
        sessions: &mut MemberSessions,
        group: &GroupName,
        now: Instant,
    ) {
        if let Some(WaitingMember { member, count, .. }) = &self.0 {
            sessions.on_disconnect(group, member, *count, now);
        }
    }
}
