//! Maps the errors of transactions.

use rpc::{Reason, v1};
use transaction_service::TransactionError;

pub(crate) fn transaction(error: &TransactionError) -> v1::Error {
    let said = |reason, id| v1::Error::new(reason, error.to_string()).with("transactional_id", id);
    match error {
        TransactionError::NotCoordinator(id) => said(Reason::NotCoordinator, id),
        TransactionError::Unavailable(id, _) => said(Reason::OutcomeUnknown, id),
        TransactionError::StillEnding(id) => said(Reason::Conflict, id),
        TransactionError::UnknownPartition(id)
        | TransactionError::NeedsProducerId(id)
        | TransactionError::StaleConnection(id) => said(Reason::NotReady, id),
        TransactionError::UnknownProducer(id) | TransactionError::Fenced(id) => {
            said(Reason::ProducerFenced, id)
        }
        TransactionError::NotOngoing(id) | TransactionError::NotAdded(id) => {
            said(Reason::InvalidTransactionState, id)
        }
        TransactionError::TooManyIds { id, limit }
        | TransactionError::TooManyParticipants { id, limit } => {
            said(Reason::TooManyTransactions, id).with("limit", limit)
        }
        TransactionError::Timeout { wanted_ms } => {
            v1::Error::new(Reason::InvalidField, error.to_string())
                .with("field", "timeout_ms")
                .with("value", wanted_ms)
        }
    }
}

#[cfg(test)]
mod tests {
    use broker::{At, ProduceBatchError, ProduceRefusal};
    use model::{PartitionIndex, ProducerId, TopicName, TransactionalId};
    use rpc::{ExitClass, Retry};

    use super::*;

    fn of_batch(error: ProduceBatchError) -> v1::Error {
        let topic = TopicName::new("t").unwrap();
        crate::failure::produce(&At::new(&topic, PartitionIndex::new(0), error))
    }

    #[test]
    fn every_limit_on_transactions_has_one_reason_and_is_named() {
        let (id, limit) = (|| TransactionalId::new("payer").unwrap(), 5000);
        let producer = ProducerId::new(1);
        for error in [
            transaction(&TransactionError::TooManyIds { id: id(), limit }),
            of_batch(ProduceBatchError::Transaction(
                TransactionError::TooManyParticipants { id: id(), limit },
            )),
            of_batch(ProduceBatchError::Refused(
                ProduceRefusal::TooManyTransactions { producer },
            )),
        ] {
            assert_eq!(error.reason, "TOO_MANY_TRANSACTIONS");
            assert_eq!(error.exit_class(), ExitClass::OverLimit);
            assert!(error.message.contains("5000"), "{error}");
        }
    }

    #[test]
    fn a_silent_coordinator_leaves_a_call_in_doubt_but_no_batch() {
        let silent =
            TransactionError::Unavailable(TransactionalId::new("payer").unwrap(), String::new());
        assert_eq!(transaction(&silent).retry(), Retry::OnlyIfIdempotent);
        assert_eq!(
            of_batch(ProduceBatchError::Transaction(silent)).retry(),
            Retry::Safe
        );
    }
}
