//! A raw gRPC client over the generated types.

use std::mem;
use std::time::Duration;

use rpc::v1::cluster_client::ClusterClient;
use rpc::v1::consumer_client::ConsumerClient;
use rpc::v1::group_client::GroupClient;
use rpc::v1::produce_batch::Payload;
use rpc::v1::producer_client::ProducerClient;
use rpc::v1::security_client::SecurityClient;
use rpc::v1::topic_client::TopicClient;
use rpc::v1::{
    FetchPartition, FetchRequest, FetchResult, PlainRecords, ProduceBatch, ProduceRequest,
    ProduceResult, Record,
};
use tonic::metadata::MetadataMap;
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::Channel;
use tonic::{Request, Status};

use super::login::Login;

/// Larger than any message the tests need.
const MESSAGE_BYTES_MAX: usize = 256 << 20;

type Transport = InterceptedService<Channel, ExtraHeaders>;

/// Every service, over one connection.
#[derive(Clone, Debug)]
pub struct Api {
    /// Puts records into topics.
    pub producer: ProducerClient<Transport>,
    /// Reads records.
    pub consumer: ConsumerClient<Transport>,
    /// Coordinates consumer groups.
    pub group: GroupClient<Transport>,
    /// Creates, shows, changes and deletes topics.
    pub topic: TopicClient<Transport>,
    /// Shows the cluster.
    pub cluster: ClusterClient<Transport>,
    /// Manages users and rules.
    pub security: SecurityClient<Transport>,
}

impl Api {
    /// Connects to a broker's gRPC address.
    pub async fn connect(address: &str) -> Result<Self, tonic::transport::Error> {
        Self::connect_as(address, &Login::default()).await
    }

    /// The same, with a login's TLS and headers.
    pub async fn connect_as(address: &str, login: &Login) -> Result<Self, tonic::transport::Error> {
        let headers = ExtraHeaders(login.headers.clone());
        let channel = InterceptedService::new(login.channel(address).await?, headers);
        Ok(Self {
            producer: ProducerClient::new(channel.clone())
                .max_decoding_message_size(MESSAGE_BYTES_MAX)
                .max_encoding_message_size(MESSAGE_BYTES_MAX),
            consumer: ConsumerClient::new(channel.clone())
                .max_decoding_message_size(MESSAGE_BYTES_MAX),
            group: GroupClient::new(channel.clone()),
            topic: TopicClient::new(channel.clone()),
            cluster: ClusterClient::new(channel.clone()),
            security: SecurityClient::new(channel),
        })
    }

    /// Produces one batch and waits for its result.
    pub async fn produce(&mut self, batch: ProduceBatch) -> Result<ProduceResult, Status> {
        let request = ProduceRequest {
            batches: vec![batch],
            ..ProduceRequest::default()
        };
        let mut results = self.producer.produce(request).await?.into_inner().results;
        results
            .pop()
            .ok_or_else(|| Status::internal("a batch without a result"))
    }

    /// Fetches from one partition, waiting up to `max_wait` for records.
    pub async fn fetch(
        &mut self,
        from: FetchPartition,
        max_wait: Duration,
    ) -> Result<FetchResult, Status> {
        let max_wait_ms = i32::try_from(max_wait.as_millis()).unwrap_or(i32::MAX);
        let request = FetchRequest {
            partitions: vec![from],
            max_wait_ms,
            ..FetchRequest::default()
        };
        let mut results = self.consumer.fetch(request).await?.into_inner().results;
        results
            .pop()
            .ok_or_else(|| Status::internal("a partition without a result"))
    }
}

/// Adds headers to every call.
#[derive(Clone, Debug)]
pub struct ExtraHeaders(Vec<(&'static str, String)>);

impl Interceptor for ExtraHeaders {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        let mut headers = mem::take(request.metadata_mut()).into_headers();
        for (name, value) in &self.0 {
            headers.insert(*name, value.parse().expect("a header's value"));
        }
        *request.metadata_mut() = MetadataMap::from_headers(headers);
        Ok(request)
    }
}

/// A batch of plain records with these values.
pub fn batch_of(
    topic: &str,
    partition: i32,
    values: impl IntoIterator<Item = impl Into<Vec<u8>>>,
) -> ProduceBatch {
    let record = |value: Vec<u8>| Record {
        value: Some(value.into()),
        ..Record::default()
    };
    let records = values.into_iter().map(|value| record(value.into()));
    batch_of_records(topic, partition, records.collect())
}

/// A batch of these plain records.
pub fn batch_of_records(topic: &str, partition: i32, records: Vec<Record>) -> ProduceBatch {
    let payload = Payload::Records(PlainRecords {
        records,
        ..PlainRecords::default()
    });
    ProduceBatch {
        topic: topic.to_owned(),
        partition: Some(partition),
        payload: Some(payload),
        expected_base_offset: None,
    }
}
