//! Hibernation shuts down an idle group's Raft instance, which accounts for most of its memory and all of its CPU time.
//!
//! The leader hibernates first, once the group is idle and every reachable follower holds the whole log. It then asks
//! each follower to hibernate. [Pulses](crate::pulse) replace the group's heartbeats: they renew the leader's lease and
//! confirm its reads. A proposal, a peer's request or the loss of the leader [wakes](super::wake) a replica.
//!
//! To Raft, a hibernating replica is paused: the next instance continues with the same vote and log, a leader's in the
//! same term. So hibernation needs no sync, election, entry or stored state.

use std::sync::Arc;

use model::{GroupId, ReplicaId};
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::{Instant, timeout};

use super::dormant::{Dormant, DormantPeer, DormantRole};
use super::instance::{Instance, InstanceState, Instances};
use crate::raft::log_store::has_one_member;
use crate::raft::types::{RaftLogId, Vote, to_raft};
use crate::raft::wire::Hibernate;

impl Instances {
    /// Hibernates, if this replica leads and the instance has no work left.
    pub(crate) async fn hibernate_as_leader(self: &Arc<Self>) {
        let this = self.clone();
        let hibernated = self.change(async move {
            let _alone = this.replacing.lock().await;
            if let Some(dormant) = this.current().and_then(|raft| this.dormant_leader(&raft)) {
                this.hibernate(dormant).await;
            }
        });
        if let Err(error) = hibernated.await {
            tracing::error!(log = %self.shared.log.path().display(), %error, "hibernation has crashed");
        }
    }

    /// Replaces the Raft instance of a partition's only member by the [sole writer](crate::modes::sole). This also
    /// works under load: new proposals wait until the instance has answered the earlier ones.
    ///
    /// Returns whether the attempt blocked new proposals, even if it then failed. Returns false if the instance was in
    /// use.
    pub(crate) async fn hand_over_to_sole(self: &Arc<Self>) -> bool {
        let this = self.clone();
        let handed_over = self.change(async move {
            let _alone = this.replacing.lock().await;
            let Some(raft) = this.close_uses() else {
                return false;
            };
            let shared = &this.shared;
            let mut metrics = raft.data_metrics();
            let is_done = metrics
                .wait_until(|now| now.last_applied == now.last_log && shared.waiting.is_empty());
            let _ = timeout(this.election_timeout, is_done).await;
            match this.dormant_leader(&raft).filter(|_| this.is_sole()) {
                Some(dormant) => this.replace_by(&raft, dormant).await,
                None => this.uses.open(),
            }
            true
        });
        handed_over.await.unwrap_or_else(|error| {
            tracing::error!(log = %self.shared.log.path().display(), %error, "hibernation has crashed");
            true
        })
    }

    /// Hibernates at the leader's request. Returns whether this replica holds the enrolment; `None` if it does not
    /// hibernate under that leader.
    pub(crate) async fn hibernate_as_follower(self: &Arc<Self>, asked: Hibernate) -> Option<bool> {
        let this = self.clone();
        let hibernated = self.change(async move {
            let _alone = this.replacing.lock().await;
            let contact = this.pulses.contact(asked.leader);
            let leader = DormantPeer::new(contact.clone(), None, Some(Instant::now()));
            let dormant = Dormant {
                last: asked.last,
                leader: asked.leader,
                role: DormantRole::Follows(leader),
            };
            this.hibernate(dormant).await;
            let dormant = this.dormant_as(&asked).filter(|_| !this.is_closed())?;
            let enrolment = contact.accept(asked.enrolment);
            let is_held = enrolment.is_some();
            dormant
                .followed()?
                .record_match(asked.last, Instant::now(), enrolment);
            this.changed.notify_waiters();
            Some(is_held)
        });
        hibernated.await.ok()?
    }

    /// The hibernating state, if it matches the request.
    pub(crate) fn dormant_as(&self, asked: &Hibernate) -> Option<Arc<Dormant>> {
        let dormant = self.dormant()?;
        ((dormant.leader, dormant.last) == (asked.leader, asked.last)).then_some(dormant)
    }

    /// The state that this leader would hibernate with. `None` unless its lease is fresh and every follower on a
    /// reachable broker holds the whole log.
    pub(super) fn dormant_leader(&self, raft: &Instance) -> Option<Dormant> {
        let metrics = raft.data_metrics().borrow_watched().clone();
        let last = metrics.last_log?;
        let mut others = metrics.replication.clone()?;
        others.remove(raft.node_id());
        // A state group with followers never hibernates: such groups are few, and their followers act on commits.
        if !others.is_empty() && matches!(self.group(), GroupId::State(_)) {
            return None;
        }
        let vote = raft.server_metrics().borrow_watched().vote;
        let followers = others.into_iter().map(|(id, matched)| {
            let heard = self.acknowledged_at(vote, ReplicaId::new(id));
            DormantPeer::new(self.pulses.contact(ReplicaId::new(id)), matched, heard)
        });
        let dormant = Dormant {
            last,
            leader: ReplicaId::new(*raft.node_id()),
            role: DormantRole::Leads(followers.collect()),
        };
        let needs_nothing = |one: &DormantPeer| {
            let is_ready = one.matched() == Some(last) && one.contact.has_session();
            is_ready
                || (one.contact.is_unreachable() && !one.was_heard_within(self.election_timeout))
        };
        // The lease must last until the followers hold their enrolments.
        let is_fresh = |at: Instant| at.elapsed() < self.lease() / 2;
        let followers = dormant.followers();
        let has_quorum = followers.is_empty() || dormant.confirmed_at().is_some_and(is_fresh);
        (has_quorum && followers.iter().all(needs_nothing)).then_some(dormant)
    }

    /// Replaces the instance by `dormant`, if no caller uses the instance and `dormant` captures its whole state. The
    /// caller holds `replacing`.
    async fn hibernate(&self, dormant: Dormant) {
        if let Some(raft) = self.close_uses() {
            self.replace_by(&raft, dormant).await;
        }
    }

    /// Closes the running instance to new users and returns it; `None` if it is in use.
    fn close_uses(&self) -> Option<Arc<Instance>> {
        self.current()
            .filter(|_| !self.is_closed() && self.uses.close())
    }

    /// Whether this is a partition whose applied membership has one replica.
    fn is_sole(&self) -> bool {
        matches!(self.group(), GroupId::Log { .. }) && has_one_member(&self.shared)
    }

    /// Shuts down the instance, which must be closed to new users, and hibernates as `dormant`. If `dormant` does not
    /// capture the instance's whole state, the group stays awake and is opened to users again.
    async fn replace_by(&self, raft: &Instance, dormant: Dormant) {
        let is_idle = || self.is_idle(raft, dormant.vote(), dormant.last);
        if raft.metrics().borrow_watched().running_state.is_err() || !is_idle() {
            return self.uses.open();
        }
        self.shut_down().await;
        let log = self.shared.log.path().display();
        if is_idle() {
            self.shared.hibernate();
            if self.is_sole() && dormant.followed().is_none() {
                self.sole.open(*dormant.last.leader_id, true);
            }
            self.set_current(InstanceState::Hibernates(Arc::new(dormant)));
            *self.last_quiet.lock() = None;
            return tracing::debug!(%log, "the group hibernates");
        }
        // A message of a newer term reached the instance just before it shut down.
        if let Err(error) = self.restart().await {
            tracing::warn!(%log, %error, "Raft instance not started again, the group stops");
            self.uses.open();
        }
    }

    /// Whether the instance has this vote and log, all of it applied and answered, and no change of members is under
    /// way.
    pub(super) fn is_idle(&self, raft: &Instance, vote: Vote, last: RaftLogId) -> bool {
        let metrics = raft.metrics().borrow_watched().clone();
        let members = metrics.membership_config.membership();
        let shared = &self.shared;
        (metrics.vote, metrics.current_term) == (vote, vote.leader_id.term)
            && metrics.current_leader == Some(vote.leader_id.voted_for)
            && members.get_joint_config().len() == 1
            && members.learner_ids().next().is_none()
            && members.voter_ids().any(|voter| voter == metrics.id)
            && shared.last_applied() == Some(last)
            && shared.log.ends().last.map(to_raft) == Some(last)
            && shared.log.failed().is_none()
            && shared.newcomer.is_established()
            && shared.waiting.is_empty()
    }
}
