//! Asks the coordinator about all transactional batches of a request at once.

use std::collections::BTreeMap;

use kafka_wire::messages::produce::{PartitionProduceData, ProduceRequest};
use model::batch::{BatchHeader, ProducerStamp};
use model::{ProducerIdAndEpoch, TopicName, TransactionalId};
use transaction_service::{BatchTicket, Enlistment, TicketRequest, TicketSession};

use super::ProduceResponseIndex;
use crate::call::KafkaRequestContext;
use crate::numbers;
use crate::rights::KafkaRefusal;

/// First version that adds its partitions to the transaction.
const ENLISTS_SINCE: i16 = 12;

/// The broker refuses a transactional batch that gets no ticket here.
pub(super) async fn of(
    request: &ProduceRequest,
    names: &[Result<TopicName, KafkaRefusal>],
    call: &KafkaRequestContext,
    session: &mut TicketSession,
) -> BTreeMap<ProduceResponseIndex, BatchTicket> {
    let Some(Ok(id)) = request
        .transactional_id
        .as_deref()
        .map(TransactionalId::new)
    else {
        return BTreeMap::new();
    };
    let (mut positions, mut batches) = (Vec::new(), Vec::new());
    for (topic_index, (topic, name)) in request.topic_data.iter().zip(names).enumerate() {
        let Ok(name) = name else { continue };
        for (index, data) in topic.partition_data.iter().enumerate() {
            if let Some(batch) = transactional(name, data) {
                positions.push((topic_index, index));
                batches.push(batch);
            }
        }
    }
    let enlistment = match call.version >= ENLISTS_SINCE {
        true => Enlistment::Implicit,
        false => Enlistment::Explicit,
    };
    let tickets = session
        .tickets(&call.broker, &id, enlistment, &batches)
        .await;
    positions.into_iter().zip(tickets).collect()
}

fn transactional(topic: &TopicName, data: &PartitionProduceData) -> Option<TicketRequest> {
    let header = BatchHeader::parse(data.records.as_ref()?).ok();
    let ProducerStamp { id, epoch, .. } =
        header.filter(BatchHeader::is_transactional)?.producer()?;
    Some(TicketRequest {
        topic: topic.clone(),
        partition: numbers::partition(data.index)?,
        producer: ProducerIdAndEpoch { id, epoch },
    })
}
