//! Single requests to a broker's Kafka port.

use std::io::{Read, Write};
use std::net::TcpStream;

use kafka_wire::messages::metadata::{MetadataRequest, MetadataRequestTopic};
use kafka_wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use kafka_wire::{ApiRequest, Wire, WireReader, request_frame};
use model::batch::{BatchBuilder, Codec};
use model::{Clock, SystemClock};

use super::TIMEOUT;

/// The bytes of a request.
pub fn frame<R: ApiRequest>(request: &R, version: i16) -> Vec<u8> {
    let frame = request_frame(request, version, 7, "test");
    frame.expect("it can be written").concat()
}

/// Sends a request over a new connection and returns the response.
pub fn ask<R: ApiRequest>(address: &str, request: &R, version: i16) -> R::Response {
    let mut stream = TcpStream::connect(address).expect("the port is open");
    let limited = stream.set_read_timeout(Some(TIMEOUT));
    limited.expect("a timeout can be set");
    stream
        .write_all(&frame(request, version))
        .expect("it is sent");
    let mut length = [0; 4];
    stream.read_exact(&mut length).expect("it is answered");
    let mut answer = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut answer).expect("it is answered");
    let mut reader = WireReader::new(answer.into());
    let said = R::API.read_response_header(version, &mut reader);
    assert_eq!(said.expect("a header"), 7);
    R::Response::read(&mut reader, R::API.form(version)).expect("an answer")
}

/// Writes one record to the first partition.
pub fn produce(topic: &str, value: &[u8]) -> ProduceRequest {
    let mut batch = BatchBuilder::new(Codec::None);
    batch.push(SystemClock.now(), None, Some(value), &[]);
    let records = batch.build().expect("one record").to_bytes();
    ProduceRequest {
        acks: -1,
        timeout_ms: 30_000,
        topic_data: vec![TopicProduceData {
            name: topic.to_owned(),
            partition_data: vec![PartitionProduceData {
                index: 0,
                records: Some(records),
            }],
            ..TopicProduceData::default()
        }],
        ..ProduceRequest::default()
    }
}

/// A metadata request for these topics, without auto-creation.
pub fn metadata(topics: impl IntoIterator<Item = impl Into<String>>) -> MetadataRequest {
    let topics = topics.into_iter().map(|name| MetadataRequestTopic {
        name: Some(name.into()),
        ..MetadataRequestTopic::default()
    });
    MetadataRequest {
        topics: Some(topics.collect()),
        allow_auto_topic_creation: false,
        ..MetadataRequest::default()
    }
}
