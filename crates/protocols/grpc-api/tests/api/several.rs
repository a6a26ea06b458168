//! Three brokers in one process: each serves any request and reports the leader.

mod full;
mod joining;
mod monitor;
mod passed_on;
mod relay;
mod transactions;

use std::sync::Arc;
use std::time::Duration;

use broker::{Broker, BrokerIdentity, BrokerSettings, Formation};
use broker_fixture::{Around, FakeGossip, Network, StartedBroker, identity};
use futures_util::future::join_all;
use grpc_api::GrpcApiSettings;
use model::batch::Codec;
use model::{BrokerId, Clock, ClusterId, PartitionIndex, ReplicaId, SystemClock, TopicName};
use queue_service::QueueConnectionDetails;
use replication::ReplicationSettings;
use rpc::v1;
use rpc::v1::consumer_client::ConsumerClient;
use rpc::v1::exchange_client::ExchangeClient;
use rpc::v1::producer_client::ProducerClient;
use rpc::v1::topic_client::TopicClient;
use segment_log::disk::SimulatedDisk;
use tokio::net::TcpListener;
use tokio_stream::StreamExt;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::Request;
use tonic::transport::{Channel, Endpoint, Server};

use crate::stage::{batch, encoded, from, plain, values};
use relay::Relay;

const BROKERS: u32 = 3;
const PATIENCE: Duration = Duration::from_secs(30);
/// Unreplicated bytes that a partition accepts.
const UNCOMMITTED_BYTES_MAX: u64 = 1 << 20;
/// The connection window, as small as on a broker with many connections.
const WINDOW_BYTES: u32 = 64 << 10;

struct Member {
    broker: Arc<Broker>,
    address: String,
    channel: Channel,
    /// Proxies the other brokers' connections to this API.
    relay: Arc<Relay>,
    started: StartedBroker,
}

/// Three brokers that have formed a cluster.
struct Several(Vec<Member>);

impl Several {
    async fn open() -> Self {
        Self::open_on(Arc::default()).await
    }

    async fn open_on(network: Arc<Network>) -> Self {
        Self::open_with(network, GrpcApiSettings::new("0.0.0-test")).await
    }

    async fn open_with(network: Arc<Network>, api: GrpcApiSettings) -> Self {
        let gossip = Arc::<FakeGossip>::default();
        let starting =
            (0..BROKERS).map(|id| member(id, network.clone(), gossip.clone(), api.clone()));
        let several = Self(join_all(starting).await);
        for member in &several.0 {
            eventually(|| member.broker.readiness().is_ready()).await;
            // One may be ready before it knows of the others.
            eventually(|| member.broker.describe_cluster().brokers.len() == BROKERS as usize).await;
        }
        several
    }

    /// Creates a topic and waits until every broker knows all its leaders.
    async fn create(&self, topic: &str, partitions: i32) {
        let request = v1::CreateTopicRequest {
            name: topic.to_owned(),
            partitions: Some(partitions),
            replication_factor: Some(3),
            ..v1::CreateTopicRequest::default()
        };
        let mut api = TopicClient::new(self.0[1].channel.clone());
        api.create_topic(request).await.unwrap();
        for partition in 0..partitions {
            self.leader(topic, partition).await;
        }
    }

    /// The leader that all brokers agree on.
    async fn leader(&self, topic: &str, partition: i32) -> usize {
        let topic = TopicName::new(topic).unwrap();
        let partition = PartitionIndex::new(u32::try_from(partition).unwrap());
        let known = || {
            let said = self.0.iter().map(|m| m.broker.leader_of(&topic, partition));
            let mut said: Vec<_> = said.collect();
            said.dedup();
            let [Some(leader)] = said[..] else {
                return None;
            };
            Some(leader.get() as usize)
        };
        let found = std::cell::Cell::new(None);
        eventually(|| known().inspect(|it| found.set(Some(*it))).is_some()).await;
        found.get().unwrap()
    }

    fn producer(&self, via: usize) -> ProducerClient<Channel> {
        ProducerClient::new(self.0[via].channel.clone())
    }

    fn consumer(&self, via: usize) -> ConsumerClient<Channel> {
        ConsumerClient::new(self.0[via].channel.clone())
    }

    fn told(&self, leader: usize) -> Option<v1::Leader> {
        Some(v1::Leader {
            broker: i32::try_from(leader).unwrap(),
            grpc_address: self.0[leader].address.clone(),
        })
    }
}

async fn member(
    id: u32,
    network: Arc<Network>,
    gossip: Arc<FakeGossip>,
    api: GrpcApiSettings,
) -> Member {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let direct = listener.local_addr().unwrap();
    let relay = Relay::before(direct).await;
    let address = relay.address.to_string();
    let clock: Arc<dyn Clock> = Arc::new(SystemClock);
    let disk = SimulatedDisk::new(id.into());
    let replica = ReplicaId::new(id.into());
    let settings = BrokerSettings {
        formation: Formation::Founded {
            cluster: ClusterId::from_bytes([3; 16]),
            initial_brokers: BROKERS,
        },
        ..BrokerSettings::new(BrokerIdentity {
            grpc_address: address.clone(),
            peer_address: format!("broker-{id}:7701"),
            ..identity(id as u8)
        })
    };
    let around = Around {
        groups: ReplicationSettings {
            uncommitted_bytes_max: UNCOMMITTED_BYTES_MAX,
            ..ReplicationSettings::new(replica)
        },
        peers: network.of(replica),
        gossip: gossip.of(BrokerId::new(id)),
    };
    let started = StartedBroker::start(disk.mount(), clock.clone(), settings, around);
    let started = started.await.unwrap();
    let api = grpc_admin::routes(started.transforms.clone(), clock, api);
    let server = grpc_api::tuned(Server::builder(), 100)
        .initial_connection_window_size(WINDOW_BYTES)
        .initial_stream_window_size(WINDOW_BYTES)
        .add_routes(api.await.unwrap().routes);
    let serving = server.serve_with_incoming(TcpListenerStream::new(listener));
    tokio::spawn(async move { serving.await.unwrap() });
    let channel = Endpoint::from_shared(format!("http://{direct}")).unwrap();
    Member {
        broker: started.broker.clone(),
        channel: channel.connect_lazy(),
        address,
        relay,
        started,
    }
}

async fn eventually(condition: impl Fn() -> bool) {
    let waiting = async {
        while !condition() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(PATIENCE, waiting).await.unwrap();
}

fn forwarded<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    let header = "1".parse().unwrap();
    request
        .metadata_mut()
        .insert("strandline-forwarded", header);
    request
}

#[tokio::test]
async fn any_broker_accepts_batches_and_names_the_leader_of_forwarded_ones() {
    let several = Several::open().await;
    several.create("t", 3).await;
    for via in 0..3 {
        let batches = (0..3).map(|partition| plain("t", partition, &["a", "b"]));
        let request = v1::ProduceRequest {
            batches: batches.collect(),
            acks: 0,
        };
        let answer = several.producer(via).produce(request).await.unwrap();
        for (partition, result) in (0..).zip(answer.into_inner().results) {
            assert_eq!((result.error, result.batch), (None, i64::from(partition)));
            assert_eq!(result.base_offset, via as i64 * 2);
            let leader = several.leader("t", partition).await;
            let expected = if leader == via {
                None
            } else {
                several.told(leader)
            };
            assert_eq!(result.leader, expected);
        }
    }
}

#[tokio::test]
async fn a_stream_through_another_broker_keeps_the_order_of_batches_and_results() {
    let several = Several::open().await;
    several.create("t", 3).await;
    let via = (several.leader("t", 0).await + 1) % 3;
    let requests = (0..300).map(|n| {
        let bytes = batch(&[&n.to_string()], Codec::None).to_bytes();
        let mut batch = encoded("t", bytes);
        batch.partition = Some(if n % 10 == 9 { 77 } else { n % 3 });
        v1::ProduceStreamRequest {
            batch: Some(batch),
            acks: 0,
        }
    });
    let requests: Vec<_> = requests.collect();
    let stream = several
        .producer(via)
        .produce_stream(tokio_stream::iter(requests))
        .await;
    let mut stream = stream.unwrap().into_inner();
    let mut results = Vec::new();
    while let Some(response) = stream.next().await {
        results.extend(response.unwrap().results);
    }
    assert_eq!(results.len(), 300);
    let mut next = [0; 3];
    for (number, result) in (0..).zip(&results) {
        assert_eq!(result.batch, number);
        if number % 10 == 9 {
            let reason = &result.error.as_ref().unwrap().reason;
            assert_eq!(reason, "UNKNOWN_PARTITION");
        } else {
            let end = &mut next[usize::try_from(number % 3).unwrap()];
            assert_eq!((&result.error, result.base_offset), (&None, *end));
            *end += 1;
        }
    }
}

#[tokio::test]
async fn a_forwarded_request_is_refused_with_the_leaders_address() {
    let several = Several::open().await;
    several.create("t", 1).await;
    let leader = several.leader("t", 0).await;
    let via = (leader + 1) % 3;
    let request = v1::ProduceRequest {
        batches: vec![plain("t", 0, &["v"])],
        acks: 0,
    };
    let answer = several.producer(via).produce(forwarded(request)).await;
    let error = answer.unwrap().into_inner().results.remove(0).error;
    let error = error.unwrap();
    assert_eq!(error.reason, "NOT_LEADER");
    assert_eq!(error.metadata["leader"], leader.to_string());
    assert_eq!(error.metadata["leader_address"], several.0[leader].address);
}

#[tokio::test]
async fn fetches_offsets_and_deletions_reach_the_leaders_of_all_partitions() {
    let several = Several::open().await;
    several.create("t", 3).await;
    let batches = (0..3).map(|partition| plain("t", partition, &["a", "b", "c"]));
    let request = v1::ProduceRequest {
        batches: batches.collect(),
        acks: 0,
    };
    several.producer(0).produce(request).await.unwrap();
    for via in 0..3 {
        let mut api = several.consumer(via);
        let request = v1::FetchRequest {
            partitions: (0..3).map(|partition| from("t", partition, 1)).collect(),
            max_wait_ms: 10_000,
            ..v1::FetchRequest::default()
        };
        let results = api.fetch(request).await.unwrap().into_inner().results;
        for (partition, result) in (0..).zip(results) {
            assert_eq!((result.partition, &result.error), (partition, &None));
            assert_eq!(values(&result.records), ["b", "c"]);
        }
        let query = |partition| v1::OffsetQuery {
            topic: "t".to_owned(),
            partition,
            position: Some(v1::offset_query::Position::Latest(v1::Latest {})),
        };
        let request = v1::ListOffsetsRequest {
            queries: (0..3).map(query).collect(),
            isolation: None,
        };
        let results = api
            .list_offsets(request)
            .await
            .unwrap()
            .into_inner()
            .results;
        let offsets: Vec<_> = results.iter().map(|result| result.offset).collect();
        assert_eq!(offsets, [Some(3); 3]);
    }
    let delete = |partition| v1::DeleteRecordsPartition {
        topic: "t".to_owned(),
        partition,
        before_offset: Some(2),
    };
    let request = v1::DeleteRecordsRequest {
        partitions: (0..3).map(delete).collect(),
    };
    let mut api = TopicClient::new(several.0[2].channel.clone());
    let results = api
        .delete_records(request)
        .await
        .unwrap()
        .into_inner()
        .results;
    let starts: Vec<_> = results.iter().map(|r| (r.log_start, &r.error)).collect();
    assert_eq!(starts, [(2, &None); 3]);
}

#[tokio::test]
async fn decompressed_and_forwarded_records_wait_for_fetch_memory() {
    let several = Several::open().await;
    several.create("t", 1).await;
    let leader = several.leader("t", 0).await;
    let value = "v".repeat(2 << 20);
    let batches = vec![encoded("t", batch(&[&value], Codec::Zstd).to_bytes())];
    let produced = v1::ProduceRequest { batches, acks: 0 };
    several.producer(leader).produce(produced).await.unwrap();
    for via in [leader, (leader + 1) % 3] {
        let (broker, mut api) = (&several.0[via].broker, several.consumer(via));
        let taken = match via == leader {
            // Small responses still pass.
            true => broker.reserve_fetched(u64::MAX).await,
            false => broker.reserve_forwarded(u64::MAX).await,
        };
        let request = v1::FetchRequest {
            partitions: vec![from("t", 0, 0)],
            ..v1::FetchRequest::default()
        };
        let fetch = tokio::spawn(async move { api.fetch(request).await });
        eventually(|| fetch.is_finished() || broker.is_short_of_fetch_memory()).await;
        assert!(!fetch.is_finished(), "through broker {via} of {leader}");
        // It keeps its turn, although the next in line takes everything.
        let mut next = Box::pin(broker.reserve_forwarded(u64::MAX));
        let _ = futures_util::poll!(&mut next);
        drop(taken);
        eventually(|| fetch.is_finished()).await;
        let results = fetch.await.unwrap().unwrap().into_inner().results;
        assert!(values(&results[0].records) == [&*value]);
    }
}

#[tokio::test]
async fn forwarded_records_are_counted_while_the_local_ones_wait() {
    let several = Several::open().await;
    several.create("t", 3).await;
    let via = several.leader("t", 0).await;
    let (broker, value) = (&several.0[via].broker, "v".repeat(100_000));
    let batches = (0..3)
        .map(|partition| plain("t", partition, &[&value]))
        .collect();
    several
        .producer(via)
        .produce(v1::ProduceRequest { batches, acks: 0 })
        .await
        .unwrap();
    let _taken = broker.reserve_fetched(u64::MAX).await;
    let request = v1::FetchRequest {
        partitions: (0..3).map(|partition| from("t", partition, 0)).collect(),
        ..v1::FetchRequest::default()
    };
    let mut api = several.consumer(via);
    tokio::spawn(async move { api.fetch(request).await });
    eventually(|| broker.is_short_of_fetch_memory()).await;
    assert!(futures_util::poll!(broker.reserve_forwarded(u64::MAX)).is_pending());
}

#[tokio::test]
async fn a_stream_without_acknowledgements_ends_after_its_forwarded_batches() {
    let network = Arc::<Network>::default();
    let several = Several::open_on(network.clone()).await;
    several.create("t", 1).await;
    let mut api = several.producer((several.leader("t", 0).await + 1) % 3);
    let request = v1::ProduceStreamRequest {
        batch: Some(plain("t", 0, &["v"])),
        acks: v1::Acks::None.into(),
    };
    let commits = network.hold_responses();
    let mut responses = api
        .produce_stream(tokio_stream::once(request))
        .await
        .unwrap()
        .into_inner();
    let early = tokio::time::timeout(Duration::from_millis(200), responses.message()).await;
    assert!(early.is_err(), "{early:?}");
    commits.add_permits(1_000);
    assert_eq!(responses.message().await.unwrap(), None);
}

#[tokio::test]
async fn a_fetch_that_waits_at_several_leaders_ends_with_the_first_record() {
    let several = Several::open().await;
    several.create("t", 3).await;
    let request = v1::FetchRequest {
        partitions: (0..3).map(|partition| from("t", partition, 0)).collect(),
        max_wait_ms: 20_000,
        ..v1::FetchRequest::default()
    };
    let mut api = several.consumer(0);
    let waiting = tokio::spawn(async move { api.fetch(request).await });
    // The result is the same whether or not the request is already waiting.
    let produced = v1::ProduceRequest {
        batches: vec![plain("t", 2, &["v"])],
        acks: 0,
    };
    several.producer(1).produce(produced).await.unwrap();
    let answer = tokio::time::timeout(Duration::from_secs(15), waiting).await;
    let results = answer.unwrap().unwrap().unwrap().into_inner().results;
    assert_eq!(values(&results[2].records), ["v"]);
}

#[tokio::test]
async fn a_subscription_joins_what_several_leaders_have_within_the_credit() {
    let several = Several::open().await;
    several.create("t", 3).await;
    let (wishes, queue) = tokio::sync::mpsc::unbounded_channel();
    let wish = |request| v1::SubscribeRequest {
        leave: Vec::new(),
        request: Some(request),
    };
    let start = v1::SubscribeStart {
        partitions: (0..3).map(|partition| from("t", partition, 0)).collect(),
        credit_bytes: 4_000,
        ..v1::SubscribeStart::default()
    };
    wishes
        .send(wish(v1::subscribe_request::Request::Start(start)))
        .unwrap();
    let queue = tokio_stream::wrappers::UnboundedReceiverStream::new(queue);
    let mut stream = several
        .consumer(0)
        .subscribe(queue)
        .await
        .unwrap()
        .into_inner();
    let mut expected = Vec::new();
    for n in 0..60 {
        let value = format!("{n:0>100}");
        let request = v1::ProduceRequest {
            batches: vec![plain("t", n % 3, &[&value])],
            acks: 0,
        };
        several.producer(1).produce(request).await.unwrap();
        expected.push(value);
    }
    let mut seen = Vec::new();
    let mut ends = [0; 3];
    while seen.len() < expected.len() {
        let message = tokio::time::timeout(PATIENCE, stream.next()).await;
        let message = message.unwrap().unwrap().unwrap();
        for result in message.results {
            assert_eq!(result.error, None);
            for record in &result.records {
                let end = &mut ends[usize::try_from(result.partition).unwrap()];
                assert_eq!(record.offset, Some(*end));
                *end += 1;
            }
            seen.extend(values(&result.records));
        }
        if message.used_bytes > 0 {
            let credit = v1::subscribe_request::Request::CreditBytes(message.used_bytes);
            wishes.send(wish(credit)).unwrap();
        }
    }
    seen.sort_unstable();
    assert_eq!(seen, expected);
}

#[tokio::test]
async fn a_small_limit_on_messages_does_not_limit_the_listings_of_another_broker() {
    let mut api = GrpcApiSettings::new("0.0.0-test");
    api.message_bytes_max = 64 << 10;
    let several = Several::open_with(Arc::default(), api).await;
    let details = || QueueConnectionDetails {
        user: "u".repeat(250),
        ..Default::default()
    };
    let queues = &several.0[1].started.queues;
    let _connections = Vec::from_iter((0..1_000).map(|_| queues.open_queue_connection(details())));
    let request = v1::ListConnectionsRequest {
        broker: Some(1),
        page_size: 1_000,
        ..Default::default()
    };
    let mut client = ExchangeClient::new(several.0[0].channel.clone());
    let listed = client.list_connections(request).await.unwrap().into_inner();
    assert_eq!(listed.connections.len(), 1_000);
}
