//! The transaction requests that the coordinators on this broker answer. The rest of transactions is in
//! `transaction-service`.

use std::time::Duration;

use boxed::boxed;
use futures_util::future::join_all;
use groups::{
    CommitPendingOffsets, EndPendingOffsets, FetchStableOffsets, GroupsMachine, TransactionAction,
    TransactionError, TransactionGrant, TransactionRecord, TransactionRequest,
};
use model::planted::Bug;
use model::{ProducerId, TransactionNumber, TransactionalId};
use tokio::sync::Notify;

use super::coordinator::confirm;
use super::{COORDINATORS, coordinator_number};
use crate::{Broker, ChangeError, CommitError, FetchOffsets, GroupError, StableOffsets};

/// The number of each coordinator's next transaction. It marks a point in time without depending on any clock.
#[derive(Clone, Copy, Debug)]
pub struct NextTransactions([TransactionNumber; COORDINATORS.len()]);

impl NextTransactions {
    /// The next transaction number at the coordinator of `id`. The id's transactions with a lower number had begun when
    /// this value was taken.
    pub fn of(&self, id: &TransactionalId) -> TransactionNumber {
        if Bug::TrustOldConnections.is_planted() {
            return TransactionNumber(u64::MAX);
        }
        self.0[coordinator_number(id.coordinator_key())]
    }
}

impl Broker {
    /// The coordinators' next transaction numbers, as far as the local replicas have applied.
    pub fn next_transactions(&self) -> NextTransactions {
        NextTransactions(self.coordinators.0.each_ref().map(
            |coordinator| match coordinator.group() {
                Some(group) => group.read(|it| it.groups.next_transaction()),
                None => TransactionNumber(0),
            },
        ))
    }

    /// Decides an action, if this broker coordinates the id. `spare` is an unused producer id for the coordinator to
    /// assign; pass one only if the cluster's metadata format supports transactions.
    #[boxed]
    pub async fn decide_transaction(
        &self,
        id: &TransactionalId,
        action: TransactionAction,
        spare: Option<ProducerId>,
    ) -> Result<TransactionGrant, TransactionError> {
        let refuses =
            Bug::RefuseWhenInDoubt.is_planted() && matches!(action, TransactionAction::End(..));
        let request = TransactionRequest::new(id.clone(), action, spare);
        self.call_coordinator(request)
            .await
            .map_err(|error| match error {
                _ if refuses => TransactionError::Fenced(id.clone()),
                GroupError::Unavailable { reason, .. } => {
                    TransactionError::Unavailable(id.clone(), reason.to_string())
                }
                _ => TransactionError::NotCoordinator(id.clone()),
            })?
    }

    /// Adds offsets to a transaction. Returns one result per offset, or `None` if the transaction has ended.
    #[boxed]
    pub async fn commit_pending_offsets(
        &self,
        request: CommitPendingOffsets,
    ) -> Result<Option<Vec<Result<(), CommitError>>>, GroupError> {
        self.note_missed(&request.commit);
        self.call_coordinator(request).await
    }

    /// Commits or drops a transaction's offsets.
    #[boxed]
    pub async fn end_pending_offsets(&self, request: EndPendingOffsets) -> Result<(), GroupError> {
        self.call_coordinator(request).await
    }

    /// Like [`Broker::committed_offsets`], and also names all of the group's partitions with pending offsets.
    #[boxed]
    pub async fn stable_offsets(&self, request: FetchOffsets) -> Result<StableOffsets, GroupError> {
        self.call_coordinator(FetchStableOffsets(request)).await
    }

    /// The record of a transactional id. A quorum first confirms that this broker is its coordinator.
    #[boxed]
    pub async fn describe_transaction(
        &self,
        id: &TransactionalId,
    ) -> Result<Option<TransactionRecord>, TransactionError> {
        match self.coordinators.of(id.coordinator_key()).group() {
            Some(group) if group.serves() && confirm(self, group).await.is_ok() => {
                Ok(group.read(|it| it.groups.transactions().get(id).cloned()))
            }
            _ => Err(TransactionError::NotCoordinator(id.clone())),
        }
    }

    /// The transactional ids that this broker coordinates. Fails while any coordinator has no known leader, because no
    /// broker would list that coordinator's ids.
    #[boxed]
    pub async fn list_transactions(
        &self,
    ) -> Result<Vec<(TransactionalId, TransactionRecord)>, ChangeError> {
        let mut all = Vec::new();
        let here = self.settings.identity.broker;
        let unknown = || ChangeError::NotLeader { leader: None };
        for (coordinator, leader) in self.coordinators.iter().zip(self.coordinators()) {
            if leader.ok_or_else(unknown)? == here {
                let group = coordinator
                    .group()
                    .filter(|it| it.serves())
                    .ok_or_else(unknown)?;
                confirm(self, group).await?;
                all.extend(group.read(|it| it.groups.transactions().clone()));
            }
        }
        Ok(all)
    }

    /// Visits each coordinator that this broker leads. Skips a coordinator that has decided on newer metadata than this
    /// broker has applied, since it may refer to topics that are unknown here.
    pub fn visit_led_coordinators(&self, visit: &mut dyn FnMut(&GroupsMachine)) {
        let metadata = self.metadata.applied_index().get();
        let groups = self.coordinators.iter().filter_map(|it| it.group());
        for group in groups.filter(|group| group.serves()) {
            group.read(|machine| {
                if machine.groups.metadata_index() <= metadata {
                    visit(&machine.groups);
                }
            });
        }
    }

    /// Visits the local replicas of all coordinators, wherever they are led.
    pub fn visit_coordinators(&self, visit: &mut dyn FnMut(&GroupsMachine)) {
        for group in self.coordinators.iter().filter_map(|it| it.group()) {
            group.read(|machine| visit(&machine.groups));
        }
    }

    /// Waits up to `within` until the local replicas of all coordinators have applied every acknowledged change.
    /// Returns whether they have.
    #[boxed]
    pub async fn refresh_coordinators(&self, within: Duration) -> bool {
        let mut waits = Vec::new();
        for coordinator in self.coordinators.iter() {
            waits.extend(coordinator.group().map(|group| group.catch_up(within)));
        }
        join_all(waits).await == [true; COORDINATORS.len()]
    }

    /// Notified after each round of a coordinator that has transaction markers to send. Wakes one task.
    pub fn markers_due(&self) -> &Notify {
        &self.markers_due
    }
}
