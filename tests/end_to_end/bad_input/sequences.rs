//! Idempotent producers with wrong sequence numbers.

use rpc::v1::produce_batch::Payload;
use rpc::v1::{InitProducerRequest, PlainRecords, ProducerSequence, Record};

use super::stage::{Seen, Stage, as_status, with_payload};

/// Batches of one record with these epochs and sequences, of which the last is refused.
pub(super) fn numbered(stage: &Stage, sent: &[(i32, i32)], refused: (i32, i32)) -> Vec<Seen> {
    let batch = |producer_id, (epoch, base_sequence)| {
        let sequence = Some(ProducerSequence {
            producer_id,
            epoch,
            base_sequence,
        });
        let records = vec![Record {
            value: Some("numbered".into()),
            ..Record::default()
        }];
        let records = PlainRecords {
            records,
            sequence,
            ..PlainRecords::default()
        };
        with_payload("numbered", Payload::Records(records))
    };
    vec![stage.call(|mut api| async move {
        let started = api.producer.init_producer(InitProducerRequest {}).await?;
        let producer = started.into_inner().producer_id;
        for numbers in sent {
            let accepted = api.produce(batch(producer, *numbers)).await?;
            assert_eq!(accepted.error, None, "{numbers:?}");
        }
        as_status(api.produce(batch(producer, refused)).await?.error)
    })]
}
