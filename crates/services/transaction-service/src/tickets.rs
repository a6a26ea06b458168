//! Gets the coordinator's verdict on a request's transactional batches before they are submitted.

use std::collections::BTreeSet;

use boxed::boxed;
use broker::{Broker, TransactionTerms, TransactionVerdict};
use model::{PartitionIndex, ProducerId, ProducerIdAndEpoch, TopicId, TopicName, TransactionalId};

use crate::actions::enlist;
use crate::{Enlistment, Participant, TransactionError, partition_id};

/// A transactional batch's partition and producer.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct TicketRequest {
    pub topic: TopicName,
    pub partition: PartitionIndex,
    pub producer: ProducerIdAndEpoch,
}

/// What a transactional batch is submitted with.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct BatchTicket {
    /// The batch must go to this incarnation of its topic: only that gets a marker.
    pub topic: Option<TopicId>,
    pub ticket: TransactionVerdict,
}

/// The tickets of one client.
#[derive(Debug, Default)]
pub struct TicketSession {
    /// Without this proof, a client could write into the open transaction of an id that it has no right to.
    owned: Option<(TransactionalId, ProducerId)>,
}

impl TicketSession {
    /// One ticket for each batch, in the same order. Asks the coordinator once, or not at all if the transaction is open
    /// in all partitions. The batches must be of one producer.
    #[boxed]
    pub async fn tickets(
        &mut self,
        broker: &Broker,
        id: &TransactionalId,
        enlistment: Enlistment,
        batches: &[TicketRequest],
    ) -> Vec<BatchTicket> {
        let Some(producer) = batches.first().map(|first| first.producer) else {
            return Vec::new();
        };
        let owner = Some((id.clone(), producer.id));
        let (mut partitions, mut new) = (Vec::new(), BTreeSet::new());
        for batch in batches {
            let partition = partition_id(broker, &batch.topic, batch.partition);
            let is_new = self.owned != owner || !is_open(broker, batch);
            new.extend(partition.filter(|_| is_new).map(Participant::Partition));
            partitions.push((partition, is_new));
        }
        let mut verdict = Ok(None);
        if !new.is_empty() {
            verdict = enlist(broker, id, producer, enlistment, new)
                .await
                .map(Some);
            if verdict.is_ok() {
                self.owned = owner;
            }
        }
        let terms = |number| TransactionTerms {
            number,
            has_own_epoch: enlistment == Enlistment::Implicit,
        };
        let tickets = batches
            .iter()
            .zip(partitions)
            .map(|(batch, (partition, is_new))| BatchTicket {
                topic: partition.map(|it| it.topic),
                ticket: match partition {
                    _ if batch.producer != producer => Err(TransactionError::NotAdded(id.clone())),
                    None => Err(TransactionError::UnknownPartition(id.clone())),
                    Some(_) if is_new => verdict.clone().map(terms),
                    Some(_) => Ok(terms(None)),
                },
            });
        tickets.collect()
    }
}

/// Only a leader knows: a follower may not have applied the last marker.
fn is_open(broker: &Broker, batch: &TicketRequest) -> bool {
    broker
        .find_partition(&batch.topic, batch.partition)
        .is_ok_and(|found| {
            let group = &found.partition.group;
            group.serves()
                && group
                    .producer(batch.producer.id)
                    .is_some_and(|it| it.producer == batch.producer && it.open_from.is_some())
        })
}
