//! The state of a request that waits for other members.

use model::{GroupName, MemberId};
use tokio::time::Instant;

use super::super::request::Desk;
use super::super::sessions::Sessions;

/// The coordinator's state for a request that waits for other members. Callers pass the default.
#[derive(Clone, Debug, Default)]
pub struct Progress(Option<Heard>);

/// A member that sends no heartbeats until it gets its response.
#[derive(Clone, Debug)]
struct Heard {
    member: MemberId,
    /// The session's renewal count.
    count: u64,
    again_at: Instant,
}

impl Progress {
    /// The member, once its request is accepted.
    pub(super) fn member(&self) -> Option<&MemberId> {
        self.0.as_ref().map(|heard| &heard.member)
    }

    /// Renews the waiting member's session.
    pub(super) fn hear(&mut self, desk: &mut Desk<'_, '_>, group: &GroupName, member: &MemberId) {
        let count = desk.hear(group, member);
        let heard = count.zip(desk.hear_again_at(group, member));
        self.0 = heard.map(|(count, again_at)| Heard {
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
    pub(super) fn lose(&self, sessions: &mut Sessions, group: &GroupName, now: Instant) {
        if let Some(Heard { member, count, .. }) = &self.0 {
            sessions.lose(group, member, *count, now);
        }
    }
}
