//! Encodes responses as chunks, without copying the stored batches.

use std::mem;

use peer_rpc::framing::{MessageWriter, Pieces, field_bytes};
use prost::Message;
use rpc::v1;

/// `results` of FetchResponse and of SubscribeResponse.
const RESULTS_FIELD: u32 = 1;
/// `batches` of FetchResult.
const BATCHES_FIELD: u32 = 8;

/// A message without large fields.
pub(super) fn of(message: &impl Message) -> Pieces {
    let mut writer = MessageWriter::default();
    writer.message(message);
    writer.finish()
}

pub(super) fn of_fetch(mut message: v1::FetchResponse) -> Pieces {
    let results = mem::take(&mut message.results);
    of_results(results, &message)
}

pub(super) fn of_subscription(mut message: v1::SubscribeResponse) -> Pieces {
    let results = mem::take(&mut message.results);
    of_results(results, &message)
}

/// A message of results and some other fields.
fn of_results(results: Vec<v1::FetchResult>, others: &impl Message) -> Pieces {
    let sized = |mut result: v1::FetchResult| {
        let batches = mem::take(&mut result.batches);
        let of_batches = batches
            .iter()
            .map(|batch| field_bytes(BATCHES_FIELD, batch.len()));
        let bytes = result.encoded_len() + of_batches.sum::<usize>();
        (bytes, result, batches)
    };
    let results: Vec<_> = results.into_iter().map(sized).collect();
    let of_results = results
        .iter()
        .map(|(bytes, ..)| field_bytes(RESULTS_FIELD, *bytes));
    let mut writer = MessageWriter::default();
    writer.begin(of_results.sum::<usize>() + others.encoded_len());
    for (bytes, result, batches) in results {
        writer.nested(RESULTS_FIELD, bytes);
        writer.fields(&result);
        for batch in batches {
            writer.bytes_field(BATCHES_FIELD, batch);
        }
    }
    writer.fields(others);
    writer.finish()
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    fn concat(pieces: Pieces) -> Vec<u8> {
        Vec::from(pieces).concat()
    }

    fn result(partition: i32, batches: &[usize]) -> v1::FetchResult {
        let batch = |bytes: &usize| Bytes::from(vec![7; *bytes]);
        v1::FetchResult {
            topic: "t".to_owned(),
            partition,
            next_offset: 300,
            batches: batches.iter().map(batch).collect(),
            error: Some(v1::Error::default()),
            ..v1::FetchResult::default()
        }
    }

    #[test]
    fn the_pieces_are_the_message_and_large_batches_are_not_copied() {
        let message = v1::SubscribeResponse {
            results: vec![
                result(1, &[100_000, 3, 70_000]),
                result(2, &[]),
                result(3, &[1]),
            ],
            used_bytes: 170_004,
        };
        let pieces = of_subscription(message.clone());
        assert_eq!(pieces[1].len(), 100_000);
        let whole = concat(pieces);
        assert_eq!(
            whole[..5],
            [
                &[0][..],
                &u32::try_from(whole.len() - 5).unwrap().to_be_bytes()
            ]
            .concat()
        );
        assert_eq!(v1::SubscribeResponse::decode(&whole[5..]).unwrap(), message);
    }

    #[test]
    fn an_empty_message_is_its_prefix() {
        let all = [
            of_subscription(v1::SubscribeResponse::default()),
            of_fetch(v1::FetchResponse::default()),
            of(&v1::ProduceStreamResponse::default()),
        ];
        assert_eq!(all.map(concat), [[0; 5]; 3]);
    }
}
