//! The access state as applied on this broker, with a stamp that tells sessions when their cached verdicts are stale.
//!
//! The metadata's state machine publishes while it applies, so a change is in force before its proposer gets a result.

use std::sync::atomic::{AtomicU64, Ordering};

use metadata::AccessState;
use tokio::sync::watch;

use super::SecuritySettings;

/// A count of changes and four flags in one word, so that a check needs one atomic load.
///
/// The count is local, and not [`AccessState::version`], because registration and restored snapshots change verdicts
/// too.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct AccessStamp(u64);

impl AccessStamp {
    const IN_USE: u64 = 1;
    const CLOSED: u64 = 1 << 1;
    const QUOTAS: u64 = 1 << 2;
    const REGISTERED: u64 = 1 << 3;
    const FLAGS: u64 = (1 << 4) - 1;

    /// Whether the broker evaluates rules and keeps findings. True in every closed cluster.
    pub(super) const fn is_in_use(self) -> bool {
        self.0 & Self::IN_USE != 0
    }

    pub(super) const fn is_closed(self) -> bool {
        self.0 & Self::CLOSED != 0
    }

    pub(super) const fn has_quotas(self) -> bool {
        self.0 & Self::QUOTAS != 0
    }

    pub(super) const fn is_registered(self) -> bool {
        self.0 & Self::REGISTERED != 0
    }

    /// Whether the cluster is closed and the local users and rules may be stale. No client is served then.
    pub(super) const fn awaits_registration(self) -> bool {
        self.is_closed() && !self.is_registered()
    }
}

/// The access state and the local facts that its stamp depends on.
#[derive(Debug, Default)]
pub(super) struct AccessView {
    /// Empty until the first access command.
    pub(super) state: AccessState,
    pub(super) stamp: AccessStamp,
    /// The stamp of the last change to anything other than tokens.
    pub(super) rights_stamp: AccessStamp,
    has_state: bool,
    is_registered: bool,
    is_reported_closed: bool,
    settings: SecuritySettings,
}

impl AccessView {
    /// Replaces the state with the result of `next`. Drops the previous state first: while it is shared, a change would
    /// have to copy it.
    fn replace(&mut self, next: impl FnOnce() -> Option<AccessState>) {
        self.state = AccessState::default();
        let state = next();
        self.has_state = state.is_some();
        self.state = state.unwrap_or_default();
    }

    fn next_stamp(&self) -> AccessStamp {
        let is_assumed =
            (self.settings.assume_closed || self.is_reported_closed) && !self.is_registered;
        let is_closed = self.state.is_closed() || is_assumed;
        let is_in_use = is_closed || self.has_state || self.settings.has_cluster_key;
        let flag = |is_set: bool, flag: u64| if is_set { flag } else { 0 };
        let flags = flag(is_in_use, AccessStamp::IN_USE)
            | flag(is_closed, AccessStamp::CLOSED)
            | flag(self.state.has_quotas(), AccessStamp::QUOTAS)
            | flag(self.is_registered, AccessStamp::REGISTERED);
        let next_count = (self.stamp.0 | AccessStamp::FLAGS) + 1;
        AccessStamp(next_count | flags)
    }
}

/// The current access state. The metadata's state machine writes it, and the sessions read it.
#[derive(Debug, Default)]
pub(crate) struct AppliedAccess {
    /// A copy of the view's stamp.
    stamp: AtomicU64,
    view: watch::Sender<AccessView>,
}

impl AppliedAccess {
    pub(super) fn stamp(&self) -> AccessStamp {
        AccessStamp(self.stamp.load(Ordering::Acquire))
    }

    /// Calls `look` with the current view. This blocks the metadata from applying changes, so keep `look` short and do
    /// not nest calls.
    pub(super) fn read<R>(&self, look: impl FnOnce(&AccessView) -> R) -> R {
        look(&self.view.borrow())
    }

    /// Publishes the state that `next` returns.
    pub(crate) fn replace(&self, next: impl FnOnce() -> Option<AccessState>) {
        self.update(|view| view.replace(next));
    }

    /// Like [`AppliedAccess::replace`] for a change of tokens alone, which any user can cause by signing in. Sessions
    /// check their login again, but keep their verdicts.
    pub(crate) fn replace_tokens(&self, next: impl FnOnce() -> Option<AccessState>) {
        self.publish(false, |view| view.replace(next));
    }

    pub(super) fn configure(&self, settings: &SecuritySettings) {
        self.update(|view| view.settings = settings.clone());
    }

    pub(super) fn set_reported_closed(&self, is_closed: bool) {
        self.update(|view| view.is_reported_closed = is_closed);
    }

    /// Declares the state current, which ends `assume_closed`.
    pub(crate) fn set_registered(&self) {
        self.update(|view| view.is_registered = true);
    }

    pub(super) async fn wait_for_closed(&self, is_closed: bool) {
        let mut views = self.view.subscribe();
        let has_come = |view: &AccessView| view.stamp.is_closed() == is_closed;
        // Cannot fail: `self` owns the sender.
        let _ = views.wait_for(has_come).await;
    }

    fn update(&self, change: impl FnOnce(&mut AccessView)) {
        self.publish(true, change);
    }

    fn publish(&self, changes_rights: bool, change: impl FnOnce(&mut AccessView)) {
        self.view.send_modify(|view| {
            change(view);
            view.stamp = view.next_stamp();
            if changes_rights {
                view.rights_stamp = view.stamp;
            }
            self.stamp.store(view.stamp.0, Ordering::Release);
        });
    }
}

#[cfg(test)]
mod tests {
    use metadata::command::FormCluster;
    use metadata::{AccessChange, ClusterLimits, Command};
    use model::ClusterId;
    use model::access::TokenId;
    use replication::StateMachine;

    use super::*;
    use crate::state::ClusterMachine;

    #[test]
    fn a_cluster_is_assumed_closed_only_until_the_broker_is_registered() {
        let applied = AppliedAccess::default();
        assert!(!applied.stamp().is_in_use());
        applied.configure(&SecuritySettings {
            assume_closed: true,
            ..SecuritySettings::default()
        });
        assert!(applied.stamp().awaits_registration() && applied.stamp().is_in_use());
        applied.set_registered();
        assert!(!applied.stamp().is_closed() && !applied.stamp().is_in_use());
    }

    #[test]
    fn another_brokers_report_counts_only_until_the_broker_is_registered() {
        let applied = AppliedAccess::default();
        applied.set_reported_closed(true);
        assert!(applied.stamp().awaits_registration());
        applied.set_registered();
        assert!(!applied.stamp().is_closed());
    }

    #[test]
    fn applying_and_restoring_publish_the_state_under_a_new_stamp() {
        let form = Command::FormClosedCluster(FormCluster {
            cluster: ClusterId::from_bytes([7; 16]),
            initial_brokers: 1,
            limits: ClusterLimits::default(),
        });
        let mut machine = ClusterMachine::default();
        machine.apply(&form.encode().unwrap()).unwrap();
        assert!(machine.access().stamp().is_closed());

        let mut other = ClusterMachine::default();
        let applied = other.access();
        other.restore(&machine.snapshot()).unwrap();
        let first = applied.stamp();
        assert!(first.is_closed());
        other.restore(&machine.snapshot()).unwrap();
        assert_ne!(applied.stamp(), first);
    }

    #[test]
    fn a_change_of_tokens_keeps_the_stamp_of_the_rights() {
        let mut machine = ClusterMachine::default();
        let applied = machine.access();
        let stamps = || applied.read(|view| (view.stamp, view.rights_stamp));
        for (change, keeps) in [
            (AccessChange::SetClosed(true), false),
            (AccessChange::DeleteToken(TokenId(1)), true),
        ] {
            let (old_stamp, old_rights_stamp) = stamps();
            let command = Command::ChangeAccess(change).encode().unwrap();
            machine.apply(&command).unwrap();
            let (stamp, rights_stamp) = stamps();
            assert_ne!(stamp, old_stamp);
            assert_eq!(rights_stamp == old_rights_stamp, keeps);
        }
    }
}
