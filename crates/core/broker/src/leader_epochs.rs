//! Leader epochs and their end offsets, which consumers use to detect truncation after a leader change (KIP-320). A
//! leader epoch is a Raft term.

use boxed::boxed;
use model::{BrokerId, GroupId, PartitionIndex, Term, TopicName};
use replication::{KnownLeader, TermEnd};

use crate::partitions::LocalPartition;
use crate::{At, Broker, ListOffsetsError};

impl Broker {
    /// A partition's leader and epoch, as a consistent pair that never regresses. `None` without recent contact with
    /// that leader, so that clients ask other brokers.
    pub fn leadership(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> Option<(BrokerId, Term)> {
        let own = self.partitions.find(topic, partition).ok();
        let own = own.map(|found| found.partition);
        let (leader, term) = self.newest_leader(topic, partition, own.as_deref())?;
        let is_heard = own.is_none_or(|own| hears_leader(&own, term));
        is_heard.then_some((leader, term))
    }

    /// The broker that leads a partition, as far as this one knows, with or without recent contact.
    pub fn leader_of(&self, topic: &TopicName, partition: PartitionIndex) -> Option<BrokerId> {
        let own = self.partitions.find(topic, partition).ok();
        let own = own.as_ref().map(|found| &*found.partition);
        let (leader, _) = self.newest_leader(topic, partition, own)?;
        Some(leader)
    }

    /// This broker and its epoch, if it leads with a valid lease.
    pub fn own_leadership(&self, own: &LocalPartition) -> Option<(BrokerId, Term)> {
        let group = &own.group;
        let leads = group.serves() && group.is_confirmed();
        leads.then(|| (self.settings.identity.broker, group.leader().term))
    }

    fn newest_leader(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
        own: Option<&LocalPartition>,
    ) -> Option<(BrokerId, Term)> {
        if let Some(led) = own.and_then(|own| self.own_leadership(own)) {
            // The fast path, taken by nearly every batch.
            return Some(led);
        }
        let id = self.id_of_topic(topic)?;
        let group = GroupId::Log {
            topic: id,
            partition,
        };
        let own = own.map(|own| own.group.leader());
        let gossiped = self.gossip.leader(group);
        let gossiped = gossiped.map(|gossiped| KnownLeader {
            leader: Some(gossiped.leader),
            term: gossiped.term,
        });
        // A term has one leader, so the local replica is as reliable as gossip. Gossip from an older term is stale.
        let KnownLeader { leader, term } = match (own, gossiped) {
            (Some(own), Some(gossiped))
                if gossiped.term > own.term
                    || (gossiped.term == own.term && own.leader.is_none()) =>
            {
                gossiped
            }
            (own, gossiped) => own.or(gossiped)?,
        };
        Some((self.broker_of(leader?)?, term))
    }

    /// The end offset of an epoch, or of the last earlier epoch that has entries. `None` if the epoch is newer than any
    /// that the leader knows. A quorum confirms the leadership first.
    #[boxed]
    pub async fn epoch_end(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
        epoch: Term,
    ) -> Result<Option<TermEnd>, At<ListOffsetsError>> {
        let at = |error: ListOffsetsError| At::new(topic, partition, error);
        let located = self.locate(topic, partition).await;
        let local = located.map_err(|error| at(error.into()))?.partition;
        let end = local.latest().await.map_err(|error| at(error.into()))?;
        // No record has term 0, but it is Kafka's first epoch, and Go clients commit it to mean "unknown". If they got
        // its true end, they would detect a truncation and rewind to the log start.
        if epoch == Term::ZERO {
            return Ok(Some(TermEnd { term: epoch, end }));
        }
        Ok(local.group.log().term_end(epoch))
    }
}

/// Whether the local replica had recent contact with the leader of `term`. Also true if it cannot judge: it is in
/// another term, knows no leader yet, or has stopped.
pub(crate) fn hears_leader(local: &LocalPartition, term: Term) -> bool {
    let group = &local.group;
    let known = group.leader();
    known.leader.is_none()
        || known.term != term
        || group.stopped().is_some()
        || group.hears_leader()
}
