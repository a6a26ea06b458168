//! A queue that keeps every message on its own and scans for everything: the random test's reference.

use super::*;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum NaiveState {
    Ready,
    Delayed(i64),
    Held(NaiveLease),
    Dead(DeathReason),
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct NaiveLease {
    pub(super) session: QueueSessionId,
    pub(super) consumer: Option<ConsumerNumber>,
    pub(super) owner: Option<OwnerTag>,
    pub(super) until: Option<i64>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct NaiveMessage {
    pub(super) state: NaiveState,
    pub(super) serial: u32,
    priority: u8,
    expiry: Option<i64>,
    failures: u32,
    is_seen: bool,
}

#[derive(Default)]
pub(super) struct NaiveQueue {
    pub(super) settings: QueueSettings,
    pub(super) is_window: bool,
    pub(super) messages: BTreeMap<u64, NaiveMessage>,
    pub(super) now: i64,
}

impl NaiveQueue {
    pub(super) fn add(&mut self, ids: Range<u64>, run: &EnqueueRun) {
        let due = self.after(run.delay);
        let message = NaiveMessage {
            state: if due > self.now {
                NaiveState::Delayed(due)
            } else {
                NaiveState::Ready
            },
            serial: 0,
            priority: run.priority.min(self.settings.priority_max),
            expiry: run.ttl.map(|ttl| due + ttl.as_millis() as i64),
            failures: 0,
            is_seen: false,
        };
        self.messages.extend(ids.map(|id| (id, message)));
    }

    pub(super) fn after(&self, wait: Duration) -> i64 {
        self.now + wait.as_millis() as i64
    }

    pub(super) fn ids_where(&self, wanted: impl Fn(NaiveState) -> bool) -> Vec<u64> {
        let found = self
            .messages
            .iter()
            .filter(|(_, message)| wanted(message.state));
        found.map(|(id, _)| *id).collect()
    }

    /// The ready messages in delivery order.
    pub(super) fn line(&self) -> Vec<u64> {
        let mut ready = self.ids_where(|state| state == NaiveState::Ready);
        ready.sort_by_key(|id| std::cmp::Reverse(self.messages[id].priority));
        ready
    }

    /// Checks a delivery and records it.
    pub(super) fn hand(&mut self, runs: &[HandedRun], lease: NaiveLease) {
        for run in runs {
            for id in run.messages.ids() {
                let message = self
                    .messages
                    .get_mut(&id)
                    .expect("a message that has left returned");
                assert_eq!(
                    message.state,
                    NaiveState::Ready,
                    "message {id} was handed out"
                );
                assert_eq!(
                    (run.serial, run.failures, run.is_redelivered),
                    (message.serial + 1, message.failures, message.is_seen)
                );
                (message.state, message.serial) = (NaiveState::Held(lease), run.serial);
            }
        }
    }

    pub(super) fn settle(
        &mut self,
        id: u64,
        claim: LeaseClaim,
        how: Settlement,
    ) -> Option<LeaseFault> {
        let Some(message) = self.messages.get(&id) else {
            return Some(LeaseFault::Unknown);
        };
        match (message.state, claim) {
            (NaiveState::Held(_), LeaseClaim::Serial(serial)) if serial == message.serial => {}
            (NaiveState::Held(lease), LeaseClaim::Owner(owner)) if lease.owner == Some(owner) => {}
            _ => return Some(LeaseFault::Ended),
        }
        self.end_lease(id, how);
        None
    }

    pub(super) fn fail_where(&mut self, wanted: impl Fn(NaiveLease) -> bool) -> u64 {
        let ids = self.ids_where(|state| matches!(state, NaiveState::Held(lease) if wanted(lease)));
        for id in &ids {
            self.end_lease(*id, Settlement::Fail(None));
        }
        ids.len() as u64
    }

    pub(super) fn tick(&mut self, now: i64) {
        self.now = now;
        self.fail_where(|lease| lease.until.is_some_and(|until| until <= now));
        for id in self.ids_where(|state| match state {
            NaiveState::Delayed(due) => due <= now,
            state => state == NaiveState::Ready,
        }) {
            self.wait(id, now);
        }
    }

    pub(super) fn next_timer(&self) -> Option<i64> {
        let timers = self
            .messages
            .values()
            .filter_map(|message| match message.state {
                NaiveState::Ready => message.expiry,
                NaiveState::Delayed(due) => Some(due),
                NaiveState::Held(lease) => lease.until,
                NaiveState::Dead(_) => None,
            });
        timers.min()
    }

    pub(super) fn waiting(&self) -> Vec<u64> {
        let mut ids = self.ids_where(|state| state == NaiveState::Ready);
        ids.extend(self.ids_where(|state| matches!(state, NaiveState::Delayed(_))));
        ids
    }

    pub(super) fn drop_head(&mut self) {
        let waiting = self.waiting();
        let limit = self.settings.length_max.unwrap_or(u64::MAX);
        for id in &waiting[..waiting.len().saturating_sub(limit as usize)] {
            self.kill(*id, DeathReason::Overflow);
        }
    }

    pub(super) fn redrive(&mut self, id: u64) {
        let message = self.messages.get_mut(&id).unwrap();
        (message.state, message.failures, message.expiry) = (NaiveState::Ready, 0, None);
    }

    fn end_lease(&mut self, id: u64, how: Settlement) {
        let now = self.now;
        let message = self.messages.get_mut(&id).unwrap();
        if let (Settlement::Extend(more), NaiveState::Held(lease)) = (how, &mut message.state) {
            lease.until = lease.until.map(|_| now + more.as_millis() as i64);
            return;
        }
        message.is_seen |= how != Settlement::Unsent;
        message.failures += u32::from(matches!(how, Settlement::Fail(_)));
        let is_over = self
            .settings
            .failures_max
            .is_some_and(|most| message.failures >= most);
        match how {
            Settlement::Accept => {
                self.messages.remove(&id);
            }
            Settlement::Reject => self.kill(id, DeathReason::Rejected),
            Settlement::Fail(_) if is_over => self.kill(id, DeathReason::DeliveryLimit),
            Settlement::Fail(wait) => {
                self.wait(id, self.after(wait.unwrap_or(self.settings.backoff)))
            }
            _ => self.wait(id, now),
        }
    }

    fn wait(&mut self, id: u64, due: i64) {
        let message = self.messages.get_mut(&id).unwrap();
        message.state = if due > self.now {
            NaiveState::Delayed(due)
        } else {
            NaiveState::Ready
        };
        if message.expiry.is_some_and(|expiry| expiry <= self.now) {
            self.kill(id, DeathReason::Expired);
        }
    }

    fn kill(&mut self, id: u64, reason: DeathReason) {
        self.messages.get_mut(&id).unwrap().state = NaiveState::Dead(reason);
        if self.settings.dead_letters == DeadLetterPolicy::Discard {
            self.messages.remove(&id);
        }
    }
}
