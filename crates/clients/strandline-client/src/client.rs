//! The handle to a cluster.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rpc::v1;
use thiserror::Error;
use tokio::sync::watch;
use tonic::Status;

use crate::admin::{Admin, BrokerDescription};
use crate::admin_socket::admin_socket_path;
use crate::brokers::{BrokerPool, ConnectionPurpose};
use crate::call_error::CallError;
use crate::close_guard::ConnectionCloseGuard;
use crate::connector::{BrokerChannel, ClientTransport, Connector};
use crate::profile::{DEFAULT_SERVER, Profile};
use crate::queue::WorkQueue;
use crate::security::{ClientSecurity, ConnectError, TLS_FAILED, TokenInUse};
use crate::settings::{ClientSettings, capped};
use crate::unary::{Clusters, Consumers, Producers, Queues, ServiceClient};
use crate::unreachable::UnreachableAddresses;
use crate::wire::Problem;

/// An invalid broker address.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("`{address}` is not HOST:PORT, as in 127.0.0.1:7700")]
pub struct AddressError {
    /// The rejected text.
    pub address: String,
}

/// A handle to a cluster. Clones share the connections to its brokers.
///
/// One reachable address is enough, because any broker serves any call. The client discovers the other brokers from it
/// and fails over to them.
#[derive(Clone, Debug)]
pub struct Client {
    brokers: Arc<BrokerPool>,
    settings: Arc<ClientSettings>,
    retried: watch::Sender<Option<CallError>>,
    pub(crate) rack: Option<Arc<str>>,
    pub(crate) isolation: v1::IsolationLevel,
}

impl Client {
    /// Creates a client for the broker at `address` (`HOST:PORT`). It connects lazily, so the first call reports an
    /// unreachable address. Requires a tokio runtime.
    ///
    /// An address with a `/`, or `unix:PATH`, is a broker's admin socket. Every call then goes through that socket.
    pub fn connect(address: &str) -> Result<Self, AddressError> {
        Self::connect_with(address, ClientSettings::default())
    }

    /// Like [`Client::connect`], with settings.
    pub fn connect_with(address: &str, settings: ClientSettings) -> Result<Self, AddressError> {
        Self::connect_to_any(&[address.to_owned()], settings)
    }

    /// Like [`Client::connect_with`], with several bootstrap addresses, tried in order.
    ///
    /// # Errors
    /// Fails on the first invalid address, or if `addresses` is empty.
    pub fn connect_to_any(
        addresses: &[String],
        settings: ClientSettings,
    ) -> Result<Self, AddressError> {
        let connector = Connector::new(settings.connect_timeout);
        Self::over(addresses, settings, connector)
    }

    /// Like [`Client::connect_to_any`], with TLS and credentials.
    ///
    /// # Errors
    /// Also fails if a certificate or secret is unreadable or malformed. The first call reports a failed handshake or
    /// login.
    pub fn connect_secure(
        addresses: &[String],
        settings: ClientSettings,
        security: ClientSecurity,
    ) -> Result<Self, ConnectError> {
        let connector = match addresses {
            [only] if admin_socket_path(only).is_some() => Connector::new(settings.connect_timeout),
            _ => Connector::secure(settings.connect_timeout, &security)?,
        };
        Ok(Self::over(addresses, settings, connector)?)
    }

    /// Like [`Client::connect_secure`], with a profile's addresses and security, and the default settings.
    pub fn connect_profile(profile: &Profile) -> Result<Self, ConnectError> {
        let default = [DEFAULT_SERVER.to_owned()];
        let addresses = match profile.server.as_slice() {
            [] => default.as_slice(),
            given => given,
        };
        Self::connect_secure(addresses, ClientSettings::default(), profile.security())
    }

    fn over(
        addresses: &[String],
        settings: ClientSettings,
        connector: Connector,
    ) -> Result<Self, AddressError> {
        let settings = Arc::new(settings);
        Ok(Self {
            brokers: Arc::new(BrokerPool::new(addresses, settings.clone(), connector)?),
            settings,
            retried: watch::Sender::new(None),
            rack: None,
            isolation: v1::IsolationLevel::ReadCommitted,
        })
    }

    /// A handle whose consumers also return the records of open and aborted transactions, each with its
    /// [`RecordOutcome`](crate::RecordOutcome). Its latest offsets are the high watermarks.
    #[must_use]
    pub fn read_uncommitted(&self) -> Self {
        Self {
            isolation: v1::IsolationLevel::ReadUncommitted,
            ..self.clone()
        }
    }

    /// A handle whose consumers wait for open transactions and skip aborted ones, as those of a new client do. Its latest
    /// offsets are the last stable ones.
    #[must_use]
    pub fn read_committed(&self) -> Self {
        Self {
            isolation: v1::IsolationLevel::ReadCommitted,
            ..self.clone()
        }
    }

    /// A handle whose consumers read from a replica on a broker with this `--rack`, where one is in sync.
    #[must_use]
    pub fn in_rack(&self, rack: &str) -> Self {
        Self {
            rack: (!rack.is_empty()).then(|| rack.into()),
            ..self.clone()
        }
    }

    /// The address of the broker for the next call.
    pub fn address(&self) -> String {
        self.brokers.current().0
    }

    /// Changes once for each call that brokers still refuse after 4 s, for example without a quorum. The client retries
    /// such a call until its `request_timeout`.
    pub fn retried_refusals(&self) -> watch::Receiver<Option<CallError>> {
        self.retried.subscribe()
    }

    pub(crate) fn report_retried(&self, error: CallError) {
        self.retried.send_replace(Some(error));
    }

    /// Lists the cluster's brokers and remembers them for failover. On error, the known brokers stay unchanged.
    pub async fn learn_brokers(&self) -> Result<Vec<BrokerDescription>, CallError> {
        let brokers = self.admin().list_brokers().await?;
        let addresses = brokers.iter().map(|broker| broker.grpc_address.clone());
        self.brokers.learn(addresses);
        Ok(brokers)
    }

    /// Asks the only known broker for the others, which this client may reach even if that broker cannot.
    pub(crate) async fn learn_others(&self) {
        let mut api = Clusters::over(self.current_broker().1, self.message_bytes_max());
        let listed = api.list_brokers(v1::ListBrokersRequest::default());
        if let Ok(Ok(listed)) = tokio::time::timeout(self.settings.connect_timeout, listed).await {
            let brokers = listed.into_inner().brokers.into_iter();
            self.brokers
                .learn(brokers.map(|broker| broker.grpc_address));
        }
    }

    /// Switches to another broker if `address` is the current one.
    pub(crate) fn fail_over_from(&self, address: &str) {
        self.brokers.fail_over_from(address);
    }

    /// The same for a broker that still answers, once another one accepts a connection.
    pub(crate) async fn leave_for_reachable(&self, address: &str) {
        self.brokers.leave_for_reachable(address).await;
    }

    pub(crate) fn unreachable_addresses(&self) -> &UnreachableAddresses {
        self.brokers.unreachable_addresses()
    }

    /// Returns the admin API for topics, consumer groups and the cluster.
    pub fn admin(&self) -> Admin {
        Admin::new(self.clone())
    }

    /// Returns a handle to a queue of the vhost `/`, without checking that it exists. For other vhosts, see
    /// [`Admin::queue`].
    pub fn queue(&self, name: &str) -> WorkQueue {
        self.admin().queue(name)
    }

    /// Opens a dedicated connection for producing. Under backpressure the broker stops reading the connection, which
    /// would also block consumers that shared it.
    pub(crate) fn producer_api_at(
        &self,
        address: &str,
        used_for: ConnectionPurpose,
    ) -> (Producers, ConnectionCloseGuard) {
        let (channel, severing) = self.brokers.own_channel(address, used_for);
        (
            ServiceClient::over(channel, self.message_bytes_max()),
            severing,
        )
    }

    pub(crate) fn queue_api_at(&self, address: &str) -> Queues {
        let channel = self.brokers.channel(address, ConnectionPurpose::Streams);
        ServiceClient::over(channel, self.message_bytes_max())
    }

    pub(crate) fn consumer_api_at(&self, address: &str) -> Consumers {
        let channel = self.brokers.channel(address, ConnectionPurpose::Streams);
        ServiceClient::over(channel, self.message_bytes_max())
    }

    /// The address and channel of the broker for the next call.
    pub(crate) fn current_broker(&self) -> (String, BrokerChannel) {
        self.brokers.current()
    }

    pub(crate) fn token_in_use(&self) -> TokenInUse {
        self.brokers.connector().token_in_use()
    }

    /// Whether the next call is encrypted or stays on this machine.
    pub(crate) fn is_private(&self) -> bool {
        let address = self.address();
        let is_loopback = |address: SocketAddr| address.ip().to_canonical().is_loopback();
        !self.is_plaintext()
            || address.starts_with("localhost:")
            || address.parse().is_ok_and(is_loopback)
    }

    pub(crate) fn is_plaintext(&self) -> bool {
        matches!(self.brokers.connector().transport(), ClientTransport::Plain)
    }

    pub(crate) fn brokers_known(&self) -> usize {
        self.brokers.count()
    }

    pub(crate) fn message_bytes_max(&self) -> usize {
        self.settings.message_bytes_max
    }

    pub(crate) fn request_timeout(&self) -> Duration {
        capped(self.settings.request_timeout)
    }

    /// Classifies a status received from `address`.
    pub(crate) fn call_error_at(&self, status: &Status, address: &str) -> CallError {
        match CallError::of(status, address, self.settings.request_timeout) {
            CallError::Refused(refusal)
                if refusal.reason == TLS_FAILED
                    && self.brokers.avoid_after_tls_failure(address) =>
            {
                CallError::Unreachable {
                    address: address.to_owned(),
                    cause: refusal.message,
                }
            }
            error => error,
        }
    }

    /// Reports a failed conversion as a malformed response.
    pub(crate) fn checked<T>(&self, converted: Result<T, Problem>) -> Result<T, CallError> {
        converted.map_err(|problem| self.malformed(problem))
    }

    pub(crate) fn malformed(&self, problem: impl Into<String>) -> CallError {
        CallError::Malformed {
            address: self.address(),
            problem: problem.into(),
        }
    }
}
