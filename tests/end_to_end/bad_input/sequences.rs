//! Idempotent producers with wrong sequence numbers.

use rpc::v1::{InitProducerRequest, PlainRecords, ProducerSequence, Record};

use super::provocations::plain;
use super::stage::{Seen, Stage, status_of};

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
        plain(
            "numbered",
            PlainRecords {
                records,
                sequence,
                ..PlainRecords::default()
            },
        )
    };
    vec![stage.call(|mut api| async move {
        let producer = api
            .producer
            .init_producer(InitProducerRequest {})
            .await?
            .into_inner()
            .producer_id;
        for numbers in sent {
            api.produce(batch(producer, *numbers)).await?;
        }
        let result = api.produce(batch(producer, refused)).await?;
        match result.error {
            Some(error) => Err(status_of(&error)),
            None => Ok(()),
        }
    })]
}
