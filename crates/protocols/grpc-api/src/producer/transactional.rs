//! Checks the batches of transactions.

use model::access::Operation;
use model::batch::{Batch, InvalidBatch, ProducerStamp};
use model::{Acks, PartitionIndex, ProducerIdAndEpoch, TopicName, TransactionalId};
use rpc::v1::transactional_batch::Payload;
use rpc::{InvalidField, Reason, v1};
use transaction_service::TicketRequest;

use super::prepare::{Preparer, stamp};
use crate::access::GrpcCaller;
use crate::transaction::allowed_id;

/// The producer of a transactional batch.
#[derive(PartialEq, Eq)]
pub(super) struct BatchOwner {
    pub(super) id: TransactionalId,
    producer: ProducerIdAndEpoch,
}

impl Preparer {
    /// Checks the caller's right to the id. The returned batch has its transactional bit set.
    pub(super) async fn transactional(
        &self,
        caller: &GrpcCaller,
        batch: v1::TransactionalBatch,
        acks: Acks,
    ) -> Result<(BatchOwner, Batch), v1::Error> {
        let id = allowed_id(caller, Operation::Write, &batch.transactional_id).await?;
        if acks != Acks::Quorum {
            let expected = "ACKS_QUORUM, since a commit must wait for its batches";
            return Err(InvalidField::new("acks", "ACKS_NONE", expected).into());
        }
        let batch = match batch.payload {
            Some(Payload::Encoded(bytes)) => {
                Batch::parse(bytes).map_err(|error| v1::Error::from(&InvalidBatch::from(error)))?
            }
            Some(Payload::Records(records)) => {
                let expected = "the producer id and epoch of the transaction";
                let stamp =
                    stamp(&records)?.ok_or_else(|| InvalidField::missing("sequence", expected))?;
                let mut batch = self
                    .encode(records.records, records.compression, None)
                    .await?;
                batch.set_transactional_producer(stamp);
                batch
            }
            None => {
                let expected = "either `records` or `encoded`";
                return Err(InvalidField::missing("transactional.payload", expected).into());
            }
        };
        let header = batch.header();
        if header.is_control() {
            return Err(v1::Error::from(&InvalidBatch::Control));
        }
        let Some(ProducerStamp {
            id: producer,
            epoch,
            ..
        }) = header.producer().filter(|_| header.is_transactional())
        else {
            let message = format!(
                "a batch for the transaction of `{id}` lacks the transactional bit or a producer id; set both"
            );
            return Err(v1::Error::new(Reason::TransactionalBatch, message));
        };
        let producer = ProducerIdAndEpoch {
            id: producer,
            epoch,
        };
        Ok((BatchOwner { id, producer }, batch))
    }
}

impl BatchOwner {
    pub(super) fn ticket_request(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> TicketRequest {
        TicketRequest {
            topic: topic.clone(),
            partition,
            producer: self.producer,
        }
    }

    /// The batch as it is forwarded.
    pub(super) fn payload(&self, batch: &Batch) -> v1::produce_batch::Payload {
        v1::produce_batch::Payload::Transactional(v1::TransactionalBatch {
            transactional_id: self.id.to_string(),
            payload: Some(Payload::Encoded(batch.to_bytes())),
        })
    }
}
