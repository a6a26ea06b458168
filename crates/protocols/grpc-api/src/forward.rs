//! Forwards requests to partition leaders. One hop only, so two brokers with stale leader information cannot loop.

mod by_target;
mod channels;
pub(crate) mod headers;
mod leader_stream;
mod watched;

use std::collections::HashMap;
use std::iter;
use std::sync::Arc;
use std::time::Duration;

use broker::{Broker, Caller};
use model::access::Principal;
use model::{BrokerId, PartitionIndex, TopicName};
use rpc::v1::cluster_client::ClusterClient;
use rpc::v1::consumer_client::ConsumerClient;
use rpc::v1::exchange_client::ExchangeClient;
use rpc::v1::group_client::GroupClient;
use rpc::v1::monitor_client::MonitorClient;
use rpc::v1::producer_client::ProducerClient;
use rpc::v1::security_client::SecurityClient;
use rpc::v1::topic_client::TopicClient;
use rpc::v1::transaction_client::TransactionClient;
use rpc::{Reason, v1};
use tonic::Request;
use tonic::Status;
use tonic::transport::Channel;

use crate::access::{GrpcCaller, ends_call};
use crate::failure;
use crate::numbers::broker_id;
use crate::settings::GrpcApiSettings;
pub use by_target::{TargetParts, groups};
use channels::Channels;
use headers::{FOR_HEADER, FORWARDED_HEADER};
pub(crate) use leader_stream::LeaderStream;

/// Added to a forwarded request's timeout to cover the round trip.
const ROUND_TRIP_MARGIN: Duration = Duration::from_secs(10);

/// A broker to forward to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForwardTarget {
    pub(crate) broker: BrokerId,
    pub(crate) address: String,
}

impl ForwardTarget {
    /// The target as a response names a leader.
    pub fn to_leader(&self) -> Option<v1::Leader> {
        Some(v1::Leader {
            broker: broker_id(self.broker),
            grpc_address: self.address.clone(),
        })
    }

    /// The error for a request that was not applied because this broker is unreachable.
    pub(crate) fn unreachable(&self, cause: impl std::fmt::Display) -> v1::Error {
        let Self { broker, address } = self;
        let message = format!(
            "broker {broker} leads the partition and could not be reached at {address} ({cause}); try again in a moment"
        );
        v1::Error::new(Reason::NotLeader, message)
            .with("leader", broker)
            .with("leader_address", address)
    }

    /// The results of a forwarded request in order, followed by endless errors for the partitions that got none.
    pub fn results<R>(
        &self,
        answered: Result<Vec<R>, v1::Error>,
    ) -> impl Iterator<Item = Result<R, v1::Error>> {
        let (results, failure) = match answered {
            Ok(results) => (results, None),
            Err(error) => (Vec::new(), Some(error)),
        };
        let missing = move || {
            failure
                .clone()
                .unwrap_or_else(|| self.unreachable("no result"))
        };
        let results = results.into_iter().map(Ok);
        results.chain(iter::repeat_with(missing).map(Err))
    }

    /// Maps the status of a failed call. Only for requests that are safe to repeat.
    pub fn failure(&self, status: &Status) -> v1::Error {
        let error = v1::Error::from_status(status);
        if error.reason.is_empty() {
            self.unreachable(status.message())
        } else {
            self.unless_unauthenticated(error)
        }
    }

    /// Makes `NOT_PROVEN` retryable: the target did not accept this broker, which says nothing about the client.
    pub(crate) fn unless_unauthenticated(&self, error: v1::Error) -> v1::Error {
        if ends_call(&error) {
            self.unreachable("it does not accept this broker without the cluster key")
        } else {
            error
        }
    }
}

/// Forwards requests. Clones share the connections.
#[derive(Clone)]
pub struct Forwarder {
    broker: Arc<Broker>,
    channels: Arc<Channels>,
    /// Separate connections for batches: backpressure from a full partition fills the whole connection and must not
    /// block reads.
    batch_channels: Arc<Channels>,
    response_bytes_max: usize,
    /// The client whose rights the target checks. `None`: this broker acts for itself.
    client: Option<Caller>,
}

macro_rules! clients {
    ($($visibility:vis $service:ident: $Client:ident,)*) => {$(
        /// A client of this service at the target.
        $visibility fn $service(&self, to: &ForwardTarget) -> Result<$Client<Channel>, v1::Error> {
            let client = $Client::new(self.channels.to(to)?);
            Ok(client.max_decoding_message_size(self.response_bytes_max))
        }
    )*};
}

impl Forwarder {
    /// A forwarder with new connections and the rights of this broker.
    pub fn new(broker: Arc<Broker>, settings: &GrpcApiSettings) -> Self {
        Self {
            channels: Arc::new(Channels::new(&broker, settings.tls.clone())),
            batch_channels: Arc::new(Channels::new(&broker, settings.tls.clone())),
            broker,
            response_bytes_max: settings.response_bytes_max(),
            client: None,
        }
    }

    /// A forwarder that acts for the caller. `None` if its request was already forwarded.
    pub fn for_caller(&self, caller: &GrpcCaller) -> Option<Self> {
        (!caller.was_forwarded()).then(|| {
            let mut forward = self.clone();
            forward.client = Some(caller.identity.clone());
            forward
        })
    }

    /// A forwarder with the broker's own rights, for the steps of a call that is authorised already.
    pub fn for_broker(&self) -> Self {
        Self {
            client: None,
            ..self.clone()
        }
    }

    /// The partition's leader, if it is known and remote.
    pub fn remote_leader(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> Option<ForwardTarget> {
        let leader = self.broker.leader_of(topic, partition)?;
        self.broker(leader)
    }

    /// `None` for the local broker or an unknown address.
    pub fn broker(&self, broker: BrokerId) -> Option<ForwardTarget> {
        if broker == self.broker.settings().identity.broker {
            return None;
        }
        let address = self.broker.grpc_address_of(broker)?;
        Some(ForwardTarget { broker, address })
    }

    /// Builds a request that is marked as forwarded.
    pub fn request<T>(&self, message: T, timeout: Option<Duration>) -> Request<T> {
        let mut request = Request::new(message);
        let here = self.broker.settings().identity.broker;
        let client = match &self.client {
            Some(client) => headers::encode_client(client.principal(), client.host()),
            None => headers::encode_client(&Principal::Broker(here), None),
        };
        let metadata = request.metadata_mut();
        metadata.insert(FORWARDED_HEADER, here.get().into());
        metadata.insert_bin(FOR_HEADER, client);
        if let Some(timeout) = timeout {
            request.set_timeout(timeout.saturating_add(ROUND_TRIP_MARGIN));
        }
        request
    }

    pub(crate) fn producer(
        &self,
        to: &ForwardTarget,
    ) -> Result<ProducerClient<Channel>, v1::Error> {
        let client = ProducerClient::new(self.batch_channels.to(to)?);
        Ok(client.max_encoding_message_size(self.response_bytes_max))
    }

    clients! {
        pub(crate) consumer: ConsumerClient,
        pub(crate) group: GroupClient,
        pub(crate) transaction: TransactionClient,
        pub topic: TopicClient,
        pub exchange: ExchangeClient,
        pub cluster: ClusterClient,
        pub monitor: MonitorClient,
        pub security: SecurityClient,
    }
}

/// Adds leader hints to errors.
#[derive(Clone)]
pub struct LeaderHints(Arc<Broker>);

impl LeaderHints {
    /// Hints from what this broker knows of leaders.
    pub fn new(broker: Arc<Broker>) -> Self {
        Self(broker)
    }

    /// Adds `leader` and `leader_address` to a `NOT_LEADER` error if they are known. Never names the local broker,
    /// which just refused.
    pub fn complete(&self, error: v1::Error) -> v1::Error {
        let error = self.unless_others_serve(error);
        if error.known_reason() != Some(Reason::NotLeader)
            || error.metadata.contains_key("leader_address")
        {
            return error;
        }
        let reported = error.metadata.get("leader").and_then(|id| id.parse().ok());
        let here = self.0.settings().identity.broker;
        let leader = reported
            .map(BrokerId::new)
            .or_else(|| self.leader_of(&error.metadata))
            .filter(|leader| *leader != here);
        match leader.and_then(|leader| Some((leader, self.0.grpc_address_of(leader)?))) {
            Some((leader, address)) => error.with("leader", leader).with("leader_address", address),
            None => self.lost(&error.metadata).unwrap_or(error),
        }
    }

    /// Reports a stopped replica as `NOT_LEADER` if the others can elect a leader, so that clients fail over.
    fn unless_others_serve(&self, error: v1::Error) -> v1::Error {
        let has_stopped = error.known_reason() == Some(Reason::PartitionStopped);
        let stopped = has_stopped.then(|| partition_of(&error.metadata)).flatten();
        if !stopped
            .is_some_and(|(topic, partition)| self.0.tolerates_replica_loss(&topic, partition))
        {
            return error;
        }
        v1::Error {
            metadata: error.metadata,
            ..v1::Error::new(Reason::NotLeader, error.message)
        }
    }

    fn leader_of(&self, facts: &HashMap<String, String>) -> Option<BrokerId> {
        let (topic, partition) = partition_of(facts)?;
        self.0.leader_of(&topic, partition)
    }

    /// The error for a permanently leaderless partition, if this is one.
    fn lost(&self, facts: &HashMap<String, String>) -> Option<v1::Error> {
        let (topic, partition) = partition_of(facts)?;
        let lost = self.0.why_leaderless(&topic, partition)?;
        Some(failure::partition(&lost))
    }
}

fn partition_of(facts: &HashMap<String, String>) -> Option<(TopicName, PartitionIndex)> {
    let topic = TopicName::new(facts.get("topic")?).ok()?;
    let partition = PartitionIndex::new(facts.get("partition")?.parse().ok()?);
    Some((topic, partition))
}
