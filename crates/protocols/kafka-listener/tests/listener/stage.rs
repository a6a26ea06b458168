//! A broker with its Kafka port, and clients for it.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use broker::{Broker, BrokerIdentity, BrokerSettings, SecuritySettings};
use broker_fixture::{StartedBroker, identity};
use bytes::Bytes;
use kafka_listener::{KafkaListenerSettings, KafkaProtocolListener};
use kafka_wire::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use kafka_wire::messages::produce::{
    PartitionProduceData, PartitionProduceResponse, ProduceRequest, TopicProduceData,
};
use kafka_wire::{ApiRequest, Wire, WireReader, request_frame};
use model::batch::{Batch, BatchBuilder, CRC_COVERS_FROM, Codec, ProducerStamp};
use model::{Clock, SystemClock};
use queue_service::QueueService;
use segment_log::disk::RealDisk;
use tempfile::{NamedTempFile, TempDir};
use tls::{BrokerTls, ClusterKey, TlsSettings};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::timeout;

/// The position of a batch's checksum.
const CRC_AT: usize = 17;

/// Timeout for any response.
pub(crate) const PATIENCE: Duration = Duration::from_secs(20);

/// A broker whose Kafka port is served until this is dropped.
pub(crate) struct Stage {
    pub(crate) broker: Arc<Broker>,
    pub(crate) queues: Arc<QueueService>,
    pub(crate) kafka: Arc<KafkaProtocolListener>,
    pub(crate) tls: BrokerTls,
    pub(crate) address: std::net::SocketAddr,
    /// How many requests have counted as activity.
    pub(crate) activity: Arc<AtomicUsize>,
    pub(crate) stop: watch::Sender<bool>,
    _started: StartedBroker,
    _directory: TempDir,
}

impl Stage {
    pub(crate) async fn open() -> Self {
        Self::open_with(|_| {}).await
    }

    pub(crate) async fn open_with(set: impl FnOnce(&mut KafkaListenerSettings)) -> Self {
        Self::start(SecuritySettings::default(), set).await
    }

    /// A closed cluster with a cluster key.
    pub(crate) async fn closed() -> Self {
        Self::closed_with(None).await
    }

    pub(crate) async fn closed_with(session_lifetime_max: Option<Duration>) -> Self {
        let security = SecuritySettings {
            has_cluster_key: true,
            assume_closed: true,
            session_lifetime_max,
        };
        Self::start(security, |_| {}).await
    }

    async fn start(
        security: SecuritySettings,
        set: impl FnOnce(&mut KafkaListenerSettings),
    ) -> Self {
        let directory = TempDir::new().unwrap();
        let tls = match security.has_cluster_key {
            true => with_cluster_key(),
            false => BrokerTls::default(),
        };
        let disk = Arc::new(RealDisk::new(directory.path()));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let identity = BrokerIdentity {
            kafka_address: Some(address.to_string()),
            ..identity(0)
        };
        let mut settings = BrokerSettings::new(identity);
        settings.security = security;
        let started = StartedBroker::alone(disk, settings).await;
        let (broker, queues) = (started.broker.clone(), started.queues.clone());
        let mut settings = KafkaListenerSettings::new(16 << 20, 64 << 20);
        settings.tls = tls.clone();
        set(&mut settings);
        let kafka = KafkaProtocolListener::new(queues.clone(), settings);
        let (stop, stopped) = watch::channel(false);
        let activity = Arc::new(AtomicUsize::new(0));
        tokio::spawn(accept(
            listener,
            kafka.clone(),
            tls.clone(),
            activity.clone(),
            stopped,
        ));
        Self {
            broker,
            queues,
            kafka,
            tls,
            address,
            activity,
            stop,
            _started: started,
            _directory: directory,
        }
    }

    pub(crate) async fn client(&self) -> Client {
        Client::new(TcpStream::connect(self.address).await.unwrap())
    }

    /// Creates a topic and a client.
    pub(crate) async fn client_of(&self, topic: &str, partitions: i32) -> Client {
        let mut client = self.client().await;
        let wanted = CreatableTopic {
            name: topic.to_owned(),
            num_partitions: partitions,
            replication_factor: -1,
            ..CreatableTopic::default()
        };
        let request = CreateTopicsRequest {
            topics: vec![wanted],
            ..CreateTopicsRequest::default()
        };
        let created = client.ask(&request, 7).await;
        assert_eq!(created.topics[0].error_code, 0, "{created:?}");
        client
    }
}

fn with_cluster_key() -> BrokerTls {
    let file = NamedTempFile::new().unwrap();
    std::fs::write(file.path(), ClusterKey::generate().unwrap().expose()).unwrap();
    let settings = TlsSettings {
        cluster_key: Some(file.path().to_owned()),
        ..TlsSettings::default()
    };
    BrokerTls::load(settings, SystemClock.now()).unwrap()
}

async fn accept(
    listener: TcpListener,
    kafka: Arc<KafkaProtocolListener>,
    tls: BrokerTls,
    activity: Arc<AtomicUsize>,
    stopped: watch::Receiver<bool>,
) {
    while let Ok((stream, _)) = listener.accept().await {
        let (kafka, tls) = (kafka.clone(), tls.clone());
        let (activity, stopped) = (activity.clone(), stopped.clone());
        let on_request = move || {
            activity.fetch_add(1, Ordering::Relaxed);
        };
        tokio::spawn(async move {
            if let Ok(socket) = tls.accept(stream).await {
                kafka
                    .serve(socket, None, Box::new(on_request), stopped)
                    .await;
            }
        });
    }
}

/// TCP or TLS.
pub(crate) trait ClientStream: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin> ClientStream for T {}

pub(crate) struct Client {
    pub(crate) stream: Box<dyn ClientStream>,
    asked: i32,
}

impl Client {
    pub(crate) fn new(stream: impl ClientStream + 'static) -> Self {
        Self {
            stream: Box::new(stream),
            asked: 0,
        }
    }

    /// Whether the broker closes the connection instead of responding.
    pub(crate) async fn is_closed_by<R: ApiRequest>(&mut self, request: &R, version: i16) -> bool {
        self.send(request, version).await;
        self.next().await.is_none()
    }

    /// Sends a request and returns its correlation id.
    pub(crate) async fn send<R: ApiRequest>(&mut self, request: &R, version: i16) -> i32 {
        self.asked += 1;
        let frame = request_frame(request, version, self.asked, "tests").unwrap();
        self.stream.write_all(&frame.concat()).await.unwrap();
        self.stream.flush().await.unwrap();
        self.asked
    }

    /// The next response, which must be to this request.
    pub(crate) async fn answer<R: ApiRequest>(&mut self, version: i16, to: i32) -> R::Response {
        let bytes = self.next().await.expect("the connection lives");
        let mut reader = WireReader::new(bytes);
        let said = R::API.read_response_header(version, &mut reader).unwrap();
        assert_eq!(said, to, "responses come in the order of the requests");
        let response = R::Response::read(&mut reader, R::API.form(version)).unwrap();
        reader.end().unwrap();
        response
    }

    pub(crate) async fn ask<R: ApiRequest>(&mut self, request: &R, version: i16) -> R::Response {
        let asked = self.send(request, version).await;
        self.answer::<R>(version, asked).await
    }

    /// The next frame; `None` once the broker has closed the connection.
    pub(crate) async fn next(&mut self) -> Option<Bytes> {
        let read = async {
            let length = self.stream.read_u32().await.ok()?;
            let mut bytes = vec![0; length as usize];
            self.stream.read_exact(&mut bytes).await.ok()?;
            Some(Bytes::from(bytes))
        };
        timeout(PATIENCE, read)
            .await
            .expect("an answer comes in time")
    }

    /// Produces one batch, in the newest version that names topics.
    pub(crate) async fn produce(&mut self, topic: &str, batch: Bytes) -> PartitionProduceResponse {
        let request = produce_request(topic, -1, vec![batch]);
        let mut response = self.ask(&request, 12).await;
        response.responses.remove(0).partition_responses.remove(0)
    }
}

/// Batches for a topic, each for the next partition.
pub(crate) fn produce_request(topic: &str, acks: i16, batches: Vec<Bytes>) -> ProduceRequest {
    let partition = |(index, batch)| PartitionProduceData {
        index,
        records: Some(batch),
    };
    ProduceRequest {
        acks,
        timeout_ms: 10_000,
        topic_data: vec![TopicProduceData {
            name: topic.to_owned(),
            partition_data: (0..).zip(batches).map(partition).collect(),
            ..TopicProduceData::default()
        }],
        ..ProduceRequest::default()
    }
}

/// Records with these values.
pub(crate) fn batch(values: &[&str]) -> Batch {
    let mut builder = BatchBuilder::new(Codec::None);
    for value in values {
        builder.push(SystemClock.now(), None, Some(value.as_bytes()), &[]);
    }
    builder.build().unwrap()
}

/// The same, of an idempotent producer.
pub(crate) fn numbered(values: &[&str], stamp: ProducerStamp) -> Bytes {
    let mut batch = batch(values);
    batch.set_producer(stamp);
    batch.to_bytes()
}

/// A batch with some bytes changed, whose checksum is right all the same.
pub(crate) fn forged(batch: &Batch, change: impl FnOnce(&mut [u8])) -> Bytes {
    let mut bytes = batch.to_bytes().to_vec();
    change(&mut bytes);
    let covered = &bytes[CRC_COVERS_FROM..];
    let crc = crc_fast::checksum(crc_fast::CrcAlgorithm::Crc32Iscsi, covered) as u32;
    bytes[CRC_AT..CRC_AT + 4].copy_from_slice(&crc.to_be_bytes());
    bytes.into()
}
