//! Requests may be as large as Kafka allows, and a client that only announces one blocks no other.

use std::sync::atomic::Ordering;
use std::time::Duration;

use broker_fixture::eventually;
use bytes::Bytes;
use kafka_listener::{KafkaListenerSettings, KafkaProtocolListener};
use kafka_wire::ErrorCode;
use kafka_wire::messages::delete_groups::DeleteGroupsRequest;
use kafka_wire::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use kafka_wire::messages::produce::ProduceRequest;
use kafka_wire::messages::sync_group::{SyncGroupRequest, SyncGroupRequestAssignment};
use tls::BrokerTls;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpSocket;
use tokio::sync::watch;
use tokio::time::timeout;

use crate::fetching::fetch_request;
use crate::stage::{Client, Stage, batch, produce_request};

/// As a broker has it by default.
fn defaults(settings: &mut KafkaListenerSettings) {
    *settings = KafkaListenerSettings::new(100 << 20, 512 << 20);
}

fn large_batch(bytes: usize) -> Bytes {
    batch(&[&"x".repeat(bytes)]).to_bytes()
}

/// Connections that start a large produce request and then stall.
async fn announcers(stage: &Stage, count: usize, length: u32, sent: usize) -> Vec<Client> {
    let mut announcers = Vec::new();
    for _ in 0..count {
        let mut client = stage.client().await;
        client.stream.write_u32(length).await.unwrap();
        client.stream.write_all(&vec![0; sent]).await.unwrap();
        announcers.push(client);
    }
    announcers
}

#[tokio::test]
async fn a_request_of_forty_batches_of_a_mebibyte_is_answered() {
    let stage = Stage::open_with(defaults).await;
    let mut client = stage.client_of("t", 40).await;
    let one = large_batch((1 << 20) - 100);
    for first in [0, 1] {
        let request = produce_request("t", -1, vec![one.clone(); 40]);
        let answer = client.ask::<ProduceRequest>(&request, 9).await;
        let partitions = &answer.responses[0].partition_responses;
        assert_eq!(partitions.len(), 40);
        for answer in partitions {
            assert_eq!((answer.error_code, answer.base_offset), (0, first));
        }
    }
}

#[tokio::test]
async fn a_stalled_large_request_blocks_no_other_producer() {
    let stage = Stage::open_with(defaults).await;
    let mut client = stage.client_of("t", 1).await;
    for sent in [2, 100 << 10, 600 << 10] {
        let silent = announcers(&stage, 60, 100 << 20, sent).await;
        let written = client.produce("t", large_batch(300_000));
        let written = timeout(Duration::from_secs(10), written).await;
        let written = written.expect("stalled clients block no producer");
        assert_eq!(written.error_code, i16::from(ErrorCode::None));
        drop(silent);
    }
}

#[tokio::test]
async fn memory_that_the_silent_hold_is_taken_from_them_once_it_is_needed() {
    let little = |settings: &mut KafkaListenerSettings| {
        *settings = KafkaListenerSettings::new(1 << 20, 8 << 20);
        settings.stall_max = Duration::from_secs(6);
    };
    let stage = Stage::open_with(little).await;
    let mut client = stage.client_of("t", 1).await;
    let _silent = announcers(&stage, 60, 1 << 20, 20 << 10).await;
    let written = client.produce("t", large_batch(300_000)).await;
    assert_eq!(written.error_code, i16::from(ErrorCode::None));
}

#[tokio::test]
async fn an_oversized_request_is_refused_per_partition_and_the_connection_stays_open() {
    let stage =
        Stage::open_with(|settings| *settings = KafkaListenerSettings::new(1 << 20, 8 << 20)).await;
    let mut client = stage.client_of("t", 12).await;
    let oversized = produce_request("t", -1, vec![large_batch(900_000); 12]);
    let small = produce_request("t", -1, vec![large_batch(10)]);
    for (offset, version) in (0..).zip([3, 8, 9, 12]) {
        let first = client.send(&oversized, version).await;
        let second = client.send(&small, version).await;
        let answer = client.answer::<ProduceRequest>(version, first).await;
        let answers = answer.responses[0].partition_responses.iter();
        let codes: Vec<_> = answers.map(|one| (one.index, one.error_code)).collect();
        let refused = (0..12).map(|index| (index, i16::from(ErrorCode::MessageTooLarge)));
        assert_eq!(codes, refused.collect::<Vec<_>>());
        let reason = &answer.responses[0].partition_responses[0].error_message;
        let names_limit = |reason: &String| reason.contains("the limit of 1048576 bytes");
        assert_eq!(reason.as_ref().is_some_and(names_limit), version >= 8);
        let answer = client.answer::<ProduceRequest>(version, second).await;
        let written = &answer.responses[0].partition_responses[0];
        assert_eq!((written.error_code, written.base_offset), (0, offset));
    }
}

#[tokio::test]
async fn an_oversized_join_or_assignment_gets_an_error_that_ends_the_clients_retries() {
    let stage =
        Stage::open_with(|settings| *settings = KafkaListenerSettings::new(1 << 20, 8 << 20)).await;
    let mut client = stage.client().await;
    let large = bytes::Bytes::from(vec![0; 2 << 20]);
    let join = JoinGroupRequest {
        protocols: vec![JoinGroupRequestProtocol {
            name: "range".to_owned(),
            metadata: large.clone(),
        }],
        ..JoinGroupRequest::default()
    };
    let sync = SyncGroupRequest {
        assignments: vec![SyncGroupRequestAssignment {
            member_id: "a".to_owned(),
            assignment: large,
        }],
        ..SyncGroupRequest::default()
    };
    let refused = i16::from(ErrorCode::GroupMaxSizeReached);
    for (of_join, of_sync) in [(2, 1), (9, 5)] {
        assert_eq!(client.ask(&join, of_join).await.error_code, refused);
        assert_eq!(client.ask(&sync, of_sync).await.error_code, refused);
    }
}

/// About 3 MB of topics that cannot exist. The response repeats their names.
fn refused_request() -> ProduceRequest {
    let mut request = produce_request(&"x".repeat(30_000), -1, vec![Bytes::new()]);
    request.topic_data = vec![request.topic_data[0].clone(); 100];
    request
}

#[tokio::test]
async fn refusals_do_not_pile_up_for_a_client_that_does_not_read() {
    let stage = Stage::open_with(|settings| settings.idle_max = Duration::from_secs(3)).await;
    let mut client = stage.client().await;
    let frame = kafka_wire::request_frame(&refused_request(), 9, 1, "tests");
    let frame = frame.unwrap().concat();
    for _ in 0..30 {
        if client.stream.write_all(&frame).await.is_err() {
            return;
        }
    }
    panic!("the broker holds the responses to 90 MB of requests");
}

#[tokio::test]
async fn refusals_that_wait_behind_a_batch_count_as_responses() {
    let stage = broker_fixture::Stage::calm(3).await;
    stage.create(0, "t", 1, 3).await;
    let leader = stage.leader("t").await;
    // An eighth is for responses.
    let settings = KafkaListenerSettings::new(4 << 20, 32 << 20);
    let valid = produce_request("t", -1, vec![broker_fixture::batch(&["v"]).to_bytes()]);
    let _uncommitted = stage.node(leader).pause_core().await;
    let mut clients = Vec::new();
    for _ in 0..2 {
        let mut client = crate::cut_off::connect_with(&stage, leader, settings.clone()).await;
        client
            .send(
                &ProduceRequest {
                    timeout_ms: 3_000,
                    ..valid.clone()
                },
                9,
            )
            .await;
        client.send(&refused_request(), 9).await;
        clients.push(client);
    }
    let mut answered = 0;
    for mut client in clients {
        answered += usize::from(client.next().await.is_some() && client.next().await.is_some());
    }
    assert_eq!(answered, 1);
}

#[tokio::test]
async fn a_client_that_does_not_read_a_small_response_cannot_keep_a_large_one_waiting() {
    let stage = Stage::open().await;
    let mut settings = KafkaListenerSettings::new(4 << 20, 32 << 20);
    settings.stall_max = Duration::from_secs(6);
    let kafka = KafkaProtocolListener::new(stage.queues.clone(), settings);
    // The smallest buffers cannot take the small response.
    let (port, deaf) = (TcpSocket::new_v4().unwrap(), TcpSocket::new_v4().unwrap());
    port.set_send_buffer_size(1).unwrap();
    deaf.set_recv_buffer_size(1).unwrap();
    port.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let port = port.listen(1).unwrap();
    let mut deaf = Client::new(deaf.connect(port.local_addr().unwrap()).await.unwrap());
    let served = tokio::spawn(async move {
        let (accepted, _) = port.accept().await.unwrap();
        let socket = BrokerTls::default().accept(accepted).await.unwrap();
        let (_stop, stopped) = watch::channel(false);
        kafka.serve(socket, None, Box::new(|| {}), stopped).await;
    });
    let small = produce_request(&"x".repeat(14_000), -1, vec![Bytes::new()]);
    deaf.send(&small, 9).await;
    assert!(deaf.stream.read_u32().await.unwrap() < 16 << 10);
    deaf.send(&refused_request(), 9).await;
    let closed = timeout(Duration::from_secs(20), served).await;
    closed.expect("the broker closes the connection").unwrap();
}

#[tokio::test]
async fn a_request_behind_an_unread_response_blocks_no_other_producer() {
    let stage = Stage::open_with(|settings| settings.stall_max = Duration::from_secs(6)).await;
    let mut producer = stage.client_of("t", 1).await;
    for _ in 0..20 {
        producer.produce("t", large_batch(1_000_000)).await;
    }
    let before = stage.activity.load(Ordering::Relaxed);
    let mut deaf = stage.client().await;
    deaf.send(&fetch_request(0, 50 << 20), 12).await;
    // It counts eightfold, which is all the memory for decoded requests.
    let groups_names = vec!["x".repeat(30_000); 100];
    deaf.send(&DeleteGroupsRequest { groups_names }, 2).await;
    let have_arrived = async || stage.activity.load(Ordering::Relaxed) == before + 2;
    eventually("both requests have arrived", have_arrived).await;
    let written = producer.produce("t", large_batch(300_000)).await;
    assert_eq!(written.error_code, 0);
}
