//! A broker with its API on a loopback port, and clients for it.

use std::sync::Arc;

use broker::{Broker, BrokerSettings};
use broker_fixture::{StartedBroker, identity};
use bytes::Bytes;
use grpc_api::{GrpcApiSettings, StreamStopper};
use model::batch::{Batch, Codec};
use model::{Clock, SystemClock, Timestamp};
use queue_service::QueueService;
use rpc::v1;
use rpc::v1::cluster_client::ClusterClient;
use rpc::v1::consumer_client::ConsumerClient;
use rpc::v1::producer_client::ProducerClient;
use rpc::v1::topic_client::TopicClient;
use segment_log::disk::RealDisk;
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::Status;
use tonic::service::Routes;
use tonic::transport::{Channel, Endpoint, Server};

/// A broker whose API is served until this is dropped.
pub(crate) struct Stage {
    pub(crate) broker: Arc<Broker>,
    pub(crate) queues: Arc<QueueService>,
    pub(crate) transforms: Arc<transforms::TransformService>,
    pub(crate) channel: Channel,
    /// The same services without a connection. A request brings its origin in its extensions.
    pub(crate) routes: Routes,
    pub(crate) stop: StreamStopper,
    _started: StartedBroker,
    _directory: TempDir,
}

impl Stage {
    pub(crate) async fn open() -> Self {
        Self::open_with(|_| {}, |_| {}).await
    }

    pub(crate) async fn open_with(
        set_broker: impl FnOnce(&mut BrokerSettings),
        set_api: impl FnOnce(&mut GrpcApiSettings),
    ) -> Self {
        let directory = TempDir::new().unwrap();
        let disk = Arc::new(RealDisk::new(directory.path()));
        let mut broker_settings = BrokerSettings::new(identity(0));
        set_broker(&mut broker_settings);
        let started = StartedBroker::alone(disk, broker_settings).await;
        let (broker, queues) = (started.broker.clone(), started.queues.clone());
        let transforms = started.transforms.clone();
        let mut settings = GrpcApiSettings::new("0.0.0-test");
        set_api(&mut settings);
        let api = grpc_admin::routes(transforms.clone(), Arc::new(SystemClock), settings)
            .await
            .unwrap();
        grpc_admin::set_serving(&api.health, true).await;
        let channel = serve(api.routes.clone()).await;
        Self {
            broker,
            queues,
            transforms,
            channel,
            routes: api.routes,
            stop: api.stop,
            _started: started,
            _directory: directory,
        }
    }

    pub(crate) fn producer(&self) -> ProducerClient<Channel> {
        let client = ProducerClient::new(self.channel.clone());
        client.max_encoding_message_size(usize::MAX)
    }

    pub(crate) fn consumer(&self) -> ConsumerClient<Channel> {
        let client = ConsumerClient::new(self.channel.clone());
        client.max_decoding_message_size(32 << 20)
    }

    pub(crate) fn topics(&self) -> TopicClient<Channel> {
        TopicClient::new(self.channel.clone())
    }

    pub(crate) fn cluster(&self) -> ClusterClient<Channel> {
        ClusterClient::new(self.channel.clone())
    }

    pub(crate) async fn create(&self, name: &str, partitions: i32, configs: &[(&str, &str)]) {
        let configs = configs
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let request = v1::CreateTopicRequest {
            name: name.to_owned(),
            partitions: Some(partitions),
            configs: configs.collect(),
            ..v1::CreateTopicRequest::default()
        };
        self.topics().create_topic(request).await.unwrap();
    }

    /// Produces batches in one call, waiting for the quorum.
    pub(crate) async fn produce(&self, batches: Vec<v1::ProduceBatch>) -> Vec<v1::ProduceResult> {
        let request = v1::ProduceRequest { batches, acks: 0 };
        let response = self.producer().produce(request).await.unwrap();
        response.into_inner().results
    }

    /// Fetches one partition from an offset.
    pub(crate) async fn fetch(
        &self,
        topic: &str,
        offset: i64,
        format: v1::RecordFormat,
    ) -> v1::FetchResult {
        let request = v1::FetchRequest {
            partitions: vec![from(topic, 0, offset)],
            format: format.into(),
            ..v1::FetchRequest::default()
        };
        let response = self.consumer().fetch(request).await.unwrap();
        response.into_inner().results.remove(0)
    }
}

/// Serves on a loopback port, and returns a channel to it.
pub(crate) async fn serve(routes: Routes) -> Channel {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    let server = grpc_api::tuned(Server::builder(), 100).add_routes(routes);
    tokio::spawn(server.serve_with_incoming(TcpListenerStream::new(listener)));
    Endpoint::from_shared(address).unwrap().connect_lazy()
}

pub(crate) fn from(topic: &str, partition: i32, offset: i64) -> v1::FetchPartition {
    v1::FetchPartition {
        topic: topic.to_owned(),
        partition,
        offset,
        max_bytes: 0,
    }
}

/// A record with nothing but a value.
pub(crate) fn value(value: &str) -> v1::Record {
    v1::Record {
        value: Some(Bytes::copy_from_slice(value.as_bytes())),
        ..v1::Record::default()
    }
}

/// Plain records for a partition.
pub(crate) fn plain(topic: &str, partition: i32, values: &[&str]) -> v1::ProduceBatch {
    let records = v1::PlainRecords {
        records: values.iter().copied().map(value).collect(),
        ..v1::PlainRecords::default()
    };
    v1::ProduceBatch {
        topic: topic.to_owned(),
        partition: Some(partition),
        payload: Some(v1::produce_batch::Payload::Records(records)),
        expected_base_offset: None,
    }
}

/// The bytes of a batch for partition 0.
pub(crate) fn encoded(topic: &str, bytes: impl Into<Bytes>) -> v1::ProduceBatch {
    v1::ProduceBatch {
        topic: topic.to_owned(),
        partition: Some(0),
        payload: Some(v1::produce_batch::Payload::Encoded(bytes.into())),
        expected_base_offset: None,
    }
}

/// A valid batch.
pub(crate) fn batch(values: &[&str], codec: Codec) -> Batch {
    let records: Vec<_> = values.iter().copied().map(value).collect();
    rpc::encode(&records, codec, None, SystemClock.now()).unwrap()
}

/// The values of records, as text.
pub(crate) fn values(records: &[v1::Record]) -> Vec<String> {
    let text = |record: &v1::Record| {
        let value = record.value.clone().unwrap_or_default();
        String::from_utf8_lossy(&value).into_owned()
    };
    records.iter().map(text).collect()
}

/// The reason of a failed call.
pub(crate) fn reason<T>(answer: Result<T, Status>) -> String {
    v1::Error::from_status(&answer.err().unwrap()).reason
}

/// The reason inside a result.
pub(crate) fn reason_in(error: Option<v1::Error>) -> String {
    error.unwrap_or_default().reason
}

/// An arbitrary valid timestamp.
pub(crate) fn some_time() -> Timestamp {
    Timestamp::from_millis(1_000_000)
}
