//! Invalid input gets a Kafka error code or closes the connection. Other clients are unaffected.

use std::time::Duration;

use bytes::Bytes;
use kafka_listener::KafkaListenerSettings;
use kafka_wire::messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use kafka_wire::messages::metadata::MetadataRequest;
use kafka_wire::messages::produce::ProduceRequest;
use kafka_wire::{Api, ErrorCode, Wire, WireReader};
use tokio::io::AsyncWriteExt;

use crate::stage::{Stage, batch, forged, produce_request};

/// Where a batch has its magic, and the lower half of its attributes.
const MAGIC_AT: usize = 16;
const ATTRIBUTES_AT: usize = 22;
const COUNT_AT: usize = 57;

#[tokio::test]
async fn frames_that_are_none_end_their_connection_and_no_other() {
    let stage = Stage::open().await;
    let mut other = stage.client().await;
    let too_long = [&i32::MAX.to_be_bytes()[..], &[0, 3, 0, 0]].concat();
    let negative = [&(-5_i32).to_be_bytes()[..], &[0, 0, 0, 3]].concat();
    let too_short = [&2_i32.to_be_bytes()[..], &[0, 3, 0, 0]].concat();
    let unknown_api = [&8_i32.to_be_bytes()[..], &[3, 231, 0, 0, 0, 0, 0, 0, 0, 0]].concat();
    let unknown_version = [
        &10_i32.to_be_bytes()[..],
        &[0, 3, 0, 99, 0, 0, 0, 0, 255, 255],
    ]
    .concat();
    // A list of two billion topics in four bytes.
    let many_topics = [
        &14_i32.to_be_bytes()[..],
        &[0, 3, 0, 1, 0, 0, 0, 0, 255, 255, 0x7f, 255, 255, 255],
    ]
    .concat();
    for frame in [
        b"GET / HTTP/1.1\r\n\r\n".to_vec(),
        vec![0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc],
        too_long,
        negative,
        too_short,
        unknown_api,
        unknown_version,
        many_topics,
    ] {
        let mut client = stage.client().await;
        client.stream.write_all(&frame).await.unwrap();
        assert_eq!(client.next().await, None, "{frame:?}");
        let asked = MetadataRequest::default();
        assert_eq!(other.ask(&asked, 12).await.brokers.len(), 1);
    }
}

#[tokio::test]
async fn an_unsupported_api_versions_request_gets_the_supported_versions() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let asked = client.send(&ApiVersionsRequest::default(), 4).await;
    let known = client.answer::<ApiVersionsRequest>(4, asked).await;
    let mut frame = vec![0, 0, 0, 11, 0, 18, 0, 77, 0, 0, 0, 9, 255, 255, 0];
    client.stream.write_all(&frame).await.unwrap();
    let mut answer = WireReader::new(client.next().await.unwrap());
    let said = Api::ApiVersions
        .read_response_header(0, &mut answer)
        .unwrap();
    assert_eq!(said, 9);
    let versions = ApiVersionsResponse::read(&mut answer, Api::ApiVersions.form(0)).unwrap();
    assert_eq!(
        versions.error_code,
        i16::from(ErrorCode::UnsupportedVersion)
    );
    assert_eq!(
        (
            versions.api_keys[0].api_key,
            versions.api_keys[0].max_version
        ),
        (18, 4)
    );
    // The connection stays usable.
    frame[7] = 0;
    client.stream.write_all(&frame).await.unwrap();
    assert!(client.next().await.is_some());
    let produce = known.api_keys.iter().find(|api| api.api_key == 0).unwrap();
    assert_eq!(
        (produce.min_version, produce.max_version),
        (0, 13),
        "librdkafka looks for 0"
    );
    assert_eq!(known.api_keys.len(), Api::ALL.len());
}

#[tokio::test]
async fn batches_that_break_a_rule_are_refused_with_kafkas_codes_and_leave_no_trace() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    let good = batch(&["a", "b"]);
    let bytes = good.to_bytes();
    let mut damaged = bytes.to_vec();
    *damaged.last_mut().unwrap() ^= 1;
    let two: Bytes = [&bytes[..], &bytes[..]].concat().into();
    let cut = bytes.slice(..bytes.len() - 1);
    let large = batch(&[&"x".repeat(1 << 20)]).to_bytes();
    let attributes = |bits: u8| forged(&good, |bytes| bytes[ATTRIBUTES_AT] = bits);
    for (what, batch, code) in [
        ("wrong checksum", damaged.into(), ErrorCode::CorruptMessage),
        ("cut", cut, ErrorCode::CorruptMessage),
        ("nothing", Bytes::new(), ErrorCode::CorruptMessage),
        ("two batches", two, ErrorCode::InvalidRecord),
        (
            "the format of old",
            forged(&good, |bytes| bytes[MAGIC_AT] = 1),
            ErrorCode::InvalidRecord,
        ),
        (
            "a control batch",
            attributes(0x20),
            ErrorCode::InvalidRecord,
        ),
        (
            "of a transaction",
            attributes(0x10),
            ErrorCode::InvalidRecord,
        ),
        (
            "an unknown codec",
            attributes(7),
            ErrorCode::UnsupportedCompressionType,
        ),
        (
            "a wrong count",
            forged(&good, |bytes| bytes[COUNT_AT + 3] = 9),
            ErrorCode::InvalidRecord,
        ),
        ("too large", large, ErrorCode::MessageTooLarge),
    ] {
        let answer = client.produce("t", batch).await;
        assert_eq!(answer.error_code, i16::from(code), "{what}: {answer:?}");
        assert_eq!(answer.base_offset, -1, "{what}");
        assert!(answer.error_message.is_some(), "{what}");
    }
    assert_eq!(client.produce("t", bytes).await.base_offset, 0);
}

#[tokio::test]
async fn acks_that_are_none_and_topics_that_cannot_be_are_refused_for_each_partition() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    let batch = batch(&["a"]).to_bytes();
    let code = |response: &kafka_wire::messages::produce::ProduceResponse| {
        response.responses[0].partition_responses[0].error_code
    };
    let strange = client
        .ask(&produce_request("t", 2, vec![batch.clone()]), 9)
        .await;
    assert_eq!(code(&strange), i16::from(ErrorCode::InvalidRequiredAcks));
    let nameless = client
        .ask(&produce_request("a/b", -1, vec![batch.clone()]), 9)
        .await;
    assert_eq!(code(&nameless), i16::from(ErrorCode::InvalidTopicException));
    let mut by_id = produce_request("", -1, vec![batch]);
    by_id.topic_data[0].topic_id = [9; 16];
    let unknown = client.ask::<ProduceRequest>(&by_id, 13).await;
    assert_eq!(code(&unknown), i16::from(ErrorCode::UnknownTopicId));
}

#[tokio::test]
async fn clients_that_say_nothing_or_stop_half_way_are_dropped() {
    let soon = Duration::from_millis(50);
    let stage =
        Stage::open_with(|settings: &mut KafkaListenerSettings| settings.idle_max = soon).await;
    let mut silent = stage.client().await;
    assert_eq!(silent.next().await, None);
    let stage =
        Stage::open_with(|settings: &mut KafkaListenerSettings| settings.stall_max = soon).await;
    // The idle time between requests may exceed the timeout for receiving one.
    let mut thinks = stage.client_of("t", 1).await;
    for _ in 0..3 {
        thinks.produce("t", batch(&["a"]).to_bytes()).await;
        tokio::time::sleep(2 * soon).await;
    }
    let mut slow = stage.client().await;
    slow.stream
        .write_all(&[0, 0, 1, 0, 0, 3, 0, 12])
        .await
        .unwrap();
    assert_eq!(slow.next().await, None);
}
