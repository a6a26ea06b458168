//! The state that a hibernating group keeps instead of its Raft instance.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use model::ReplicaId;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::lease::reached_by;
use crate::pulse::{Contact, Enrolment};
use crate::raft::types::{RaftLogId, Vote};

/// The state of a replica without a Raft instance, or of a resting leader. All members are voters, and this replica has
/// applied every entry up to `last`.
pub(crate) struct Dormant {
    /// The last entry, which is of the leader's term. A [sole writer](crate::modes::sole) appends after it.
    pub(crate) last: RaftLogId,
    pub(crate) leader: ReplicaId,
    pub(crate) role: DormantRole,
}

pub(crate) enum DormantRole {
    /// This replica leads. The slice has all other members, and may be empty.
    Leads(Box<[DormantPeer]>),
    Follows(DormantPeer),
}

/// A hibernating leader's view of one follower, or a hibernating follower's view of its leader.
pub(crate) struct DormantPeer {
    pub(crate) contact: Arc<Contact>,
    known: Mutex<DormantPeerState>,
}

struct DormantPeerState {
    matched: Option<RaftLogId>,
    /// The last contact with the peer, not counting the pulses that renew `enrolment`.
    heard: Option<Instant>,
    enrolment: Option<Enrolment>,
}

impl Dormant {
    /// The leader's vote.
    pub(crate) fn vote(&self) -> Vote {
        Vote::new_committed(*self.last.leader_id, self.leader.get())
    }

    /// The followers of this leader; empty if this replica follows.
    pub(crate) fn followers(&self) -> &[DormantPeer] {
        match &self.role {
            DormantRole::Leads(followers) => followers,
            DormantRole::Follows(_) => &[],
        }
    }

    /// The leader that this replica follows; `None` if this replica leads.
    pub(crate) fn followed(&self) -> Option<&DormantPeer> {
        match &self.role {
            DormantRole::Leads(_) => None,
            DormantRole::Follows(leader) => Some(leader),
        }
    }

    /// The followers that hold the whole log and have been heard from within `time`.
    pub(super) fn caught_up_within(&self, time: Duration) -> Vec<ReplicaId> {
        let is_caught_up =
            |one: &&DormantPeer| one.matched() == Some(self.last) && one.was_heard_within(time);
        (self.followers().iter().filter(is_caught_up))
            .map(|one| one.contact.replica)
            .collect()
    }

    /// How many followers make a quorum with the leader.
    fn followers_needed(&self) -> usize {
        self.followers().len().div_ceil(2)
    }

    /// Send time of the newest request that a quorum acknowledged; `None` without followers.
    pub(crate) fn confirmed_at(&self) -> Option<Instant> {
        let heard = self.followers().iter().filter_map(DormantPeer::heard);
        reached_by(self.followers_needed(), heard)
    }

    /// Whether this replica leads, and a quorum still holds its enrolments at a pulse sent after this call. If so, no
    /// other leader was elected before the call.
    pub(crate) async fn confirm(&self) -> bool {
        let asked = self.followers().iter();
        let asked =
            asked.filter_map(|one| one.known.lock().enrolment.as_ref().map(Enrolment::confirm));
        let mut asked: FuturesUnordered<_> = asked.collect();
        let mut missing = self.followers_needed();
        while missing > 0
            && let Some(confirms) = asked.next().await
        {
            missing -= usize::from(confirms);
        }
        missing == 0 && self.followed().is_none()
    }

    /// Stops pulses from counting for this group.
    pub(crate) fn end_enrolments(&self) {
        for partner in self.followers().iter().chain(self.followed()) {
            partner.known.lock().end_enrolment();
        }
    }
}

impl DormantPeer {
    pub(crate) fn new(
        contact: Arc<Contact>,
        matched: Option<RaftLogId>,
        heard: Option<Instant>,
    ) -> Self {
        let known = Mutex::new(DormantPeerState {
            matched,
            heard,
            enrolment: None,
        });
        Self { contact, known }
    }

    /// The last entry that the peer is known to hold.
    pub(crate) fn matched(&self) -> Option<RaftLogId> {
        self.known.lock().matched
    }

    /// The time of the last contact. If the peer is a follower, this is the send time of the newest request or pulse
    /// that it acknowledged. If it is the leader, this is the arrival time of its newest request or pulse.
    pub(crate) fn heard(&self) -> Option<Instant> {
        let known = self.known.lock();
        known
            .heard
            .max(known.enrolment.as_ref().map(Enrolment::renewed))
    }

    pub(crate) fn was_heard_within(&self, time: Duration) -> bool {
        self.heard().is_some_and(|at| at.elapsed() < time)
    }

    /// Records that both replicas had the same vote and log at time `at`. With an enrolment, each later pulse confirms
    /// that they still do.
    pub(crate) fn record_match(&self, last: RaftLogId, at: Instant, enrolment: Option<Enrolment>) {
        let mut known = self.known.lock();
        known.end_enrolment();
        known.matched = Some(last);
        known.heard = known.heard.max(Some(at));
        known.enrolment = enrolment;
    }

    /// A future that resolves when the peer's enrolment ends; `None` if there is no open enrolment.
    pub(crate) fn enrolment_ends(&self) -> Option<impl Future<Output = ()> + use<>> {
        let known = self.known.lock();
        let open = known
            .enrolment
            .as_ref()
            .filter(|enrolment| !enrolment.has_ended());
        open.map(Enrolment::ended)
    }
}

impl DormantPeerState {
    fn end_enrolment(&mut self) {
        let renewed = self.enrolment.take().map(|enrolment| enrolment.end());
        self.heard = self.heard.max(renewed);
    }
}
