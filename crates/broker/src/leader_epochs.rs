//! Who leads since which epoch, and where an epoch's records end: what a consumer asks for after a change of leaders, to see
//! that what it has read is still there (KIP-320). A leader epoch is a Raft term.

use model::{BrokerId, GroupId, PartitionIndex, Term, TopicName};
use replication::TermEnd;

use crate::list_offsets::latest;
use crate::partitions::LocalPartition;
use crate::{At, Broker, ListOffsetsError};

impl Broker {
    /// A partition's leader and its epoch, as far as this broker knows: one pair, which never goes back. `None` where it knows of
    /// a leader that was not heard lately: clients that believe in it would stay with it, and are to ask others.
    pub fn leadership(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> Option<(BrokerId, Term)> {
        let own = self.partitions.find(topic, partition).ok();
        let own = own.map(|found| found.partition);
        let known = self.newest_leader(topic, partition, own.as_deref())?;
        let is_heard = own.is_none_or(|own| hears_leader(&own, known.1));
        is_heard.then_some(known)
    }

    /// The last leader and its epoch that this broker knows, heard or not.
    pub(crate) fn last_leadership(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> Option<(BrokerId, Term)> {
        let own = self.partitions.find(topic, partition).ok();
        let own = own.map(|found| found.partition);
        self.newest_leader(topic, partition, own.as_deref())
    }

    /// This broker and its epoch, where it leads the partition and a quorum has said so a moment ago.
    pub(crate) fn own_leadership(&self, own: &LocalPartition) -> Option<(BrokerId, Term)> {
        let group = &own.group;
        let leads = group.serves() && group.is_confirmed();
        leads.then(|| (self.settings.identity.broker, group.leader().1))
    }

    fn newest_leader(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
        own: Option<&LocalPartition>,
    ) -> Option<(BrokerId, Term)> {
        if let Some(led) = own.and_then(|own| self.own_leadership(own)) {
            // So it is with nearly every batch, and nothing else need be looked at.
            return Some(led);
        }
        let id = self.state(|state| Some(state.topic_named(topic)?.id()))?;
        let group = GroupId::Log {
            topic: id,
            partition,
        };
        let own = own.map(|own| own.group.leader());
        let told = self.neighbours.leader(group);
        let told = told.map(|told| (Some(told.leader), told.term));
        // In one term there is one leader: this replica's word is as good as any. What was told of an older one is over.
        let (leader, term) = match (own, told) {
            (Some(own), Some(told)) if told.1 > own.1 || (told.1 == own.1 && own.0.is_none()) => {
                told
            }
            (own, told) => own.or(told)?,
        };
        Some((self.broker_of(leader?)?, term))
    }

    /// Where the records of an epoch end, or of the last one before it that has any entries. `None` where the leader knows no
    /// epoch as new. A quorum confirms that whoever answers leads.
    ///
    /// # Errors
    /// [`ListOffsetsError`].
    pub async fn epoch_end(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
        epoch: Term,
    ) -> Result<Option<TermEnd>, At<ListOffsetsError>> {
        let at = |error: ListOffsetsError| At::new(topic, partition, error);
        let located = self.locate(topic, partition).await;
        let local = located.map_err(|error| at(error.into()))?.partition;
        latest(&local).await.map_err(at)?;
        Ok(local.group.log().term_end(epoch))
    }
}

/// Whether the leader of a term was heard lately, as far as the replica here can say: it knows nothing of a newer term, of a leader
/// that it has yet to hear for the first time, or when it has stopped.
pub(crate) fn hears_leader(local: &LocalPartition, term: Term) -> bool {
    let group = &local.group;
    let (leader, known) = group.leader();
    leader.is_none() || known != term || group.stopped().is_some() || group.hears_leader()
}
