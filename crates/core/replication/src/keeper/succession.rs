//! Starts an election when openraft's timer would start none, or would start it too late: a hibernating group's leader
//! is silent, or the timeouts are stretched and the leader's broker is lost.
//!
//! Thousands of groups can lose their leader at once. So each broker limits concurrent elections, and a group's
//! followers stand one after another to avoid split votes. Waiting for that limit can undo their order, so a few votes
//! are split all the same.

use std::convert::Infallible;
use std::mem;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{FutureExt, OptionFuture};
use model::{GroupId, ReplicaId};
use openraft::async_runtime::watch::WatchReceiver;
use tokio::sync::watch;
use tokio::time::sleep;

use super::Leadership;
use crate::modes::Instances;
use crate::pulse::Contact;

/// Limit on concurrent elections of this kind per broker.
pub(crate) const CAMPAIGNS_MAX: usize = 64;

/// Watches the successive leaders of a partition while `replica` follows them, and stands for election when a leader
/// fails.
pub(super) async fn watch_leaders(
    instances: &Arc<Instances>,
    replica: ReplicaId,
    mut leadership: watch::Receiver<Leadership>,
) -> Infallible {
    let mut leader = None;
    loop {
        let successor = {
            let now = leadership.borrow_and_update();
            let former = mem::replace(&mut leader, now.leader).filter(|_| instances.is_stretched());
            (leader.or(former)).and_then(|of| Successor::of(instances, replica, of, &now))
        };
        let watched = OptionFuture::from(successor.map(|one| match leader {
            Some(_) => one.watch().boxed(),
            None => one.stand_again().boxed(),
        }));
        tokio::select! {
            biased;
            // The caller holds the sender.
            _ = leadership.changed() => {}
            Some(never) = watched => match never {},
        }
    }
}

struct Successor<'a> {
    instances: &'a Arc<Instances>,
    leader: Arc<Contact>,
    /// The other followers.
    others: Box<[Arc<Contact>]>,
    /// How many other followers stand before this one.
    rank: u32,
}

impl<'a> Successor<'a> {
    fn of(
        instances: &'a Arc<Instances>,
        replica: ReplicaId,
        leader: ReplicaId,
        now: &Leadership,
    ) -> Option<Self> {
        let group @ GroupId::Log { .. } = instances.group() else {
            return None;
        };
        let followers = || now.members.voters.iter().filter(|one| **one != leader);
        let position = followers().position(|one| *one == replica)?;
        // Rotating the order by a hash of the group spreads a lost broker's leaderships over the other brokers.
        let turn = (crc32fast::hash(&group.encode()) >> 8) as usize;
        let others = followers().filter(|one| **one != replica);
        Some(Self {
            others: others.map(|one| instances.pulses.contact(*one)).collect(),
            instances,
            leader: instances.pulses.contact(leader),
            rank: ((position + turn) % followers().count()) as u32,
        })
    }

    /// Stands for election whenever that is due. Sets no timer while the leader is healthy.
    async fn watch(self) -> Infallible {
        loop {
            let alarm = self.leader.alarm.notified();
            let changed = self.instances.changed.notified();
            let dormant = self.instances.dormant();
            let enrolment_ends = dormant.and_then(|now| now.followed()?.enrolment_ends());
            let due = self.due_in();
            if due == Some(Duration::ZERO) {
                Box::pin(self.stand()).await;
                continue;
            }
            tokio::select! {
                () = alarm => {}
                () = changed => {}
                Some(()) = OptionFuture::from(enrolment_ends) => {}
                Some(()) = OptionFuture::from(due.map(|due| Box::pin(sleep(due)))) => {}
            }
        }
    }

    /// The extra delay that lets the followers of lower rank stand first.
    fn turn(&self) -> Duration {
        self.instances.pulses.settings.election_timeout / 3 * self.rank
    }

    /// The time until this replica stands for election, unless it hears from the leader first; `None` if no election is
    /// pending.
    fn due_in(&self) -> Option<Duration> {
        let instances = self.instances;
        let timeout = instances.pulses.settings.election_timeout;
        let turn = self.turn();
        let dormant = instances.dormant();
        let followed = dormant.as_ref().and_then(|now| now.followed());
        let silence = instances.leader_silence();
        let silent = followed
            .filter(|leader| self.leader.is_silent() || leader.enrolment_ends().is_none())
            .map(|_| (instances.election_timeout + turn).saturating_sub(silence));
        let lost = self.leader.lost_for();
        let lost = lost
            .filter(|_| instances.is_stretched() && !instances.shared.newcomer.is_new())
            // For a running instance, openraft's own timer takes over once the stretched timeout has passed.
            .filter(|lost| dormant.is_some() || *lost < instances.election_timeout)
            .map(|lost| (timeout + turn).saturating_sub(lost.min(silence)));
        silent.into_iter().chain(lost).min()
    }

    /// Stands for election, beginning with a pre-vote. Once the pre-vote is granted the leadership changes, and the
    /// caller drops this future.
    async fn stand(&self) {
        let instances = self.instances;
        let pause = instances.pulses.settings.election_timeout / 2;
        // An election that cannot be won now takes no permit, so that it does not delay other elections.
        let reached = self.others.iter().filter(|one| one.has_session()).count();
        let can_win = reached > self.others.len() / 2;
        let turn = OptionFuture::from(can_win.then(|| instances.campaigns.acquire())).await;
        if self.due_in() != Some(Duration::ZERO) {
            return;
        }
        if let Ok(raft) = instances.awake().await {
            instances.release_lost_leader(&raft).await;
            // The keeper reports an instance that has stopped.
            let _ = raft.trigger().elect(true).await;
        }
        sleep(pause).await;
        drop(turn);
        sleep(pause).await;
    }

    /// Stands once more if this replica's election to succeed a lost leader is still undecided. There is only one
    /// repeat, because the votes may just be slow, and then need the stretched timeout.
    async fn stand_again(self) -> Infallible {
        sleep(self.instances.pulses.settings.election_timeout + self.turn()).await;
        if self.leader.lost_for().is_some()
            && let Some(raft) = self.instances.current()
            && raft.server_metrics().borrow_watched().state.is_candidate()
        {
            let _ = raft.trigger().elect(true).await;
        }
        std::future::pending().await
    }
}
