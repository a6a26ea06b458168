//! Single requests to a broker's Kafka port.

use std::io::{self, Read, Write};
use std::net::TcpStream;

use kafka_wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use kafka_wire::messages::metadata::{MetadataRequest, MetadataRequestTopic};
use kafka_wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use kafka_wire::messages::sasl_authenticate::SaslAuthenticateRequest;
use kafka_wire::messages::sasl_handshake::SaslHandshakeRequest;
use kafka_wire::{ApiRequest, SecretBytes, Wire, WireReader, request_frame};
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
    ask_over(&mut stream, request, version).expect("it is answered")
}

/// Sends a request over an open connection and returns the response.
pub fn ask_over<R: ApiRequest>(
    stream: &mut (impl Read + Write),
    request: &R,
    version: i16,
) -> io::Result<R::Response> {
    stream.write_all(&frame(request, version))?;
    read_response::<R>(stream, version)
}

/// Reads the response to a [`frame`].
pub fn read_response<R: ApiRequest>(
    stream: &mut impl Read,
    version: i16,
) -> io::Result<R::Response> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut answer = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut answer)?;
    let mut reader = WireReader::new(answer.into());
    let said = R::API.read_response_header(version, &mut reader);
    assert_eq!(said.expect("a header"), 7);
    Ok(R::Response::read(&mut reader, R::API.form(version)).expect("an answer"))
}

/// Logs in by SASL PLAIN with a password or a token. Returns the error code of the step that failed, or 0.
pub fn log_in(stream: &mut (impl Read + Write), user: &str, secret: &str) -> io::Result<i16> {
    let mechanism = "PLAIN".to_owned();
    let agreed = ask_over(stream, &SaslHandshakeRequest { mechanism }, 1)?;
    if agreed.error_code != 0 {
        return Ok(agreed.error_code);
    }
    let auth_bytes = SecretBytes(format!("\0{user}\0{secret}").into());
    Ok(ask_over(stream, &SaslAuthenticateRequest { auth_bytes }, 1)?.error_code)
}

/// Writes one record to the first partition over an open connection, and returns the error code.
pub fn produce_over(stream: &mut (impl Read + Write), topic: &str) -> io::Result<i16> {
    let answer = ask_over(stream, &produce(topic, b"record"), 9)?;
    Ok(answer.responses[0].partition_responses[0].error_code)
}

/// Reads the first partition from its beginning over an open connection, and returns the error code.
pub fn fetch_from(stream: &mut (impl Read + Write), topic: &str) -> io::Result<i16> {
    let request = FetchRequest {
        topics: vec![FetchTopic {
            topic: topic.to_owned(),
            partitions: vec![FetchPartition {
                partition_max_bytes: 1 << 20,
                ..FetchPartition::default()
            }],
            ..FetchTopic::default()
        }],
        ..FetchRequest::default()
    };
    Ok(ask_over(stream, &request, 12)?.responses[0].partitions[0].error_code)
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
