//! Brokers that are silent, unreachable or without a leader.

use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use rpc::v1::producer_server::{Producer, ProducerServer};
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;
use tokio::time::timeout;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::transport::Server;
use tonic::{Request, Response, Status, Streaming};

use super::*;
use crate::ClientSettings;
use crate::batch_producer::{BatchProducer, OutgoingBatch};

#[tokio::test]
async fn unsent_batches_are_retried_with_acks_none() {
    let client = Client::connect("127.0.0.1:1").unwrap();
    let settings = BatchProducerSettings {
        acks: Acks::None,
        delivery_timeout: Duration::from_millis(300),
        ..BatchProducerSettings::default()
    };
    let producer = BatchProducer::open(&client, settings);
    let batch = OutgoingBatch::of_values(0, &[""]);
    let began = Instant::now();
    let first = producer.send(batch.clone()).await.unwrap();
    let second = producer.send(batch).await.unwrap();
    for delivery in [first, second] {
        let ended = delivery.await;
        assert!(
            matches!(ended, Err(ProduceError::NotSent { .. })),
            "{ended:?}"
        );
    }
    assert!(began.elapsed() >= Duration::from_millis(300));
    producer.close().await.unwrap();
}

#[tokio::test]
async fn batches_that_no_broker_reads_time_out_with_acks_none() {
    unread_batches_end_as_not_sent(Acks::None).await;
}

#[tokio::test]
async fn batches_that_no_broker_reads_are_not_kept_after_their_timeout() {
    unread_batches_end_as_not_sent(Acks::Quorum).await;
}

#[tokio::test]
async fn a_broken_stream_does_not_leave_the_broker_that_another_call_has_moved_to() {
    let failing = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let sound = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addresses = [&failing, &sound].map(|it| it.local_addr().unwrap().to_string());
    let client = Client::connect_to_any(&addresses, Default::default()).unwrap();
    let settings = BatchProducerSettings {
        idempotent: false,
        ..BatchProducerSettings::default()
    };
    let producer = BatchProducer::open(&client, settings);
    let batch = OutgoingBatch::of_values(0, &["the value"]);
    let delivery = producer.send(batch).await.unwrap();
    let socket = receive_the_value(&failing).await;
    client.fail_over_from(&addresses[0]);
    drop(socket);
    let error = delivery.await.unwrap_err().to_string();
    assert!(error.contains(&addresses[0]), "{error}");
    assert_eq!(client.address(), addresses[1]);
}

#[tokio::test]
async fn an_overdue_batch_does_not_end_a_stream_that_is_still_connecting() {
    for acks in [Acks::Quorum, Acks::None] {
        let broker = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addresses = [
            broker.local_addr().unwrap().to_string(),
            "127.0.0.1:1".to_owned(),
        ];
        let client = Client::connect_to_any(&addresses, Default::default()).unwrap();
        let settings = BatchProducerSettings {
            acks,
            idempotent: false,
            ..BatchProducerSettings::default()
        };
        let producer = BatchProducer::open(&client, settings);
        let batch = OutgoingBatch::of_values(0, &["the value"]);
        let overdue = Instant::now() - BACKOFF_MAX;
        let _delivery = producer.send_by(batch, overdue).await.unwrap();
        timeout(Duration::from_secs(20), receive_the_value(&broker))
            .await
            .unwrap();
    }
}

#[tokio::test]
#[cfg(target_os = "linux")]
async fn a_batch_whose_stream_never_connects_is_not_sent() {
    let (address, _open) = silent_address().await;
    let settings = BatchProducerSettings {
        idempotent: false,
        ..BatchProducerSettings::default()
    };
    let addresses = [address, "127.0.0.1:1".to_owned()];
    let client = Client::connect_to_any(&addresses, Default::default()).unwrap();
    let producer = BatchProducer::open(&client, settings);
    let delivery = producer.send_by(OutgoingBatch::of_values(0, &[""]), Instant::now());
    let ended = delivery.await.unwrap().await;
    assert!(
        matches!(ended, Err(ProduceError::NotSent { .. })),
        "{ended:?}"
    );
    assert_eq!(client.address(), addresses[1]);
}

/// Behind a load balancer or a port forward, an election must not send the producer to an address that drops packets.
#[tokio::test]
#[cfg(target_os = "linux")]
async fn a_broker_without_a_leader_is_left_only_for_one_that_accepts_a_connection() {
    let (silent, _open) = silent_address().await;
    // Eight attempts take longer than its first stay.
    for (refusals, last, expected) in [(8, silent.clone(), 0), (i64::MAX, serve(0).await, 2)] {
        let addresses = [serve(refusals).await, silent.clone(), last];
        let settings = ClientSettings {
            connect_timeout: Duration::from_secs(3600),
            ..ClientSettings::default()
        };
        let client = Client::connect_to_any(&addresses, settings).unwrap();
        let settings = BatchProducerSettings {
            idempotent: false,
            ..BatchProducerSettings::default()
        };
        let producer = BatchProducer::open(&client, settings);
        let delivery = producer.send(OutgoingBatch::of_values(0, &[""])).await;
        delivery.unwrap().await.unwrap();
        assert_eq!(client.address(), addresses[expected]);
    }
}

#[tokio::test]
async fn the_search_for_another_broker_goes_on_while_the_producer_backs_off() {
    let addresses = [serve(i64::MAX).await, serve(0).await];
    let client = Client::connect_to_any(&addresses, Default::default()).unwrap();
    let settings = BatchProducerSettings {
        idempotent: false,
        delivery_timeout: Duration::from_secs(3),
        ..BatchProducerSettings::default()
    };
    let producer = BatchProducer::open(&client, settings);
    let delivery = producer.send(OutgoingBatch::of_values(0, &[""])).await;
    delivery.unwrap().await.unwrap();
}

/// Linux drops the packets of connections beyond the backlog.
#[cfg(target_os = "linux")]
async fn silent_address() -> (String, impl Sized) {
    let silent = tokio::net::TcpSocket::new_v4().unwrap();
    silent.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let silent = silent.listen(0).unwrap();
    let address = silent.local_addr().unwrap().to_string();
    let backlog = tokio::net::TcpStream::connect(&address).await.unwrap();
    (address, (silent, backlog))
}

/// A broker that has no leader for the first `refusals` batches of each stream.
struct ElectingBroker {
    refusals: i64,
}

async fn serve(refusals: i64) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let service = ProducerServer::new(ElectingBroker { refusals });
    tokio::spawn(Server::builder().serve_with_incoming(service, TcpListenerStream::new(listener)));
    address
}

#[tonic::async_trait]
impl Producer for ElectingBroker {
    type ProduceStreamStream = BoxStream<'static, Result<v1::ProduceStreamResponse, Status>>;

    async fn produce_stream(
        &self,
        request: Request<Streaming<v1::ProduceStreamRequest>>,
    ) -> Result<Response<Self::ProduceStreamStream>, Status> {
        let refusals = self.refusals;
        let numbered = request.into_inner().zip(futures_util::stream::iter(0..));
        let responses = numbered.map(move |(request, batch)| {
            let result = v1::ProduceResult {
                batch,
                topic: request?.batch.unwrap().topic,
                records: 1,
                durability: v1::Durability::Fsync.into(),
                error: (batch < refusals).then(|| v1::Error::new(rpc::Reason::NotLeader, "none")),
                ..Default::default()
            };
            let results = vec![result];
            Ok(v1::ProduceStreamResponse { results })
        });
        Ok(Response::new(responses.boxed()))
    }

    async fn produce(
        &self,
        _: Request<v1::ProduceRequest>,
    ) -> Result<Response<v1::ProduceResponse>, Status> {
        Err(Status::unimplemented("only streams"))
    }

    async fn init_producer(
        &self,
        _: Request<v1::InitProducerRequest>,
    ) -> Result<Response<v1::InitProducerResponse>, Status> {
        Err(Status::unimplemented("only streams"))
    }
}

async fn receive_the_value(broker: &TcpListener) -> tokio::net::TcpStream {
    let (mut socket, _) = broker.accept().await.unwrap();
    let mut received = Vec::new();
    while !String::from_utf8_lossy(&received).contains("the value") {
        assert_ne!(socket.read_buf(&mut received).await.unwrap(), 0);
    }
    socket
}

async fn unread_batches_end_as_not_sent(acks: Acks) {
    // Accepts the connection but reads nothing, like a broker that applies backpressure.
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = Client::connect(&silent.local_addr().unwrap().to_string()).unwrap();
    let settings = BatchProducerSettings {
        acks,
        idempotent: false,
        delivery_timeout: Duration::from_millis(300),
        ..BatchProducerSettings::default()
    };
    let producer = BatchProducer::open(&client, settings);
    let batch = OutgoingBatch::of_values(0, &[&"x".repeat(1 << 20)]);
    let mut last = None;
    for _ in 0..20 {
        last = Some(producer.send(batch.clone()).await.unwrap());
    }
    let ended = timeout(Duration::from_secs(3), last.unwrap()).await;
    let ended = ended.expect("it ends in time");
    assert!(
        matches!(ended, Err(ProduceError::NotSent { .. })),
        "{ended:?}"
    );
}
