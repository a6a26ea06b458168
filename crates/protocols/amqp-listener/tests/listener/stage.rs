//! A broker with its AMQP port, and its users.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use amqp_listener::{AmqpListenerSettings, AmqpProtocolListener};
use broker::{AccessChange, Broker, BrokerSettings, SecuritySettings, UserChange, UserExpectation};
use broker_fixture::{StartedBroker, identity};
use model::access::{
    AccessRule, Grantee, Operation, PatternType, Permission, QuotaChange, QuotaEntity, QuotaKey,
    QuotaName, QuotaRate, ResourceType, Secret, UserName,
};
use model::{Clock, SystemClock};
use queue_service::QueueService;
use queue_service::{DEFAULT_VHOST, QueueCounts, QueuePath};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use segment_log::disk::{Disk, SimulatedDisk};
use tempfile::NamedTempFile;
use tls::{BrokerTls, ClusterKey, TlsSettings};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;

use crate::client::Client;
use crate::methods::declare;

/// Timeout for anything that must happen.
pub(crate) const PATIENCE: Duration = Duration::from_secs(20);

pub(crate) const PASSWORD: &str = "correct horse";

/// A broker whose AMQP port is served until this is dropped.
pub(crate) struct Stage {
    pub(crate) broker: Arc<Broker>,
    pub(crate) queues: Arc<QueueService>,
    pub(crate) stop: watch::Sender<bool>,
    /// Owns the connections' tasks.
    pub(crate) accepting: JoinSet<()>,
    disk: SimulatedDisk,
    mounted: Arc<dyn Disk>,
    tls: BrokerTls,
    pub(crate) address: SocketAddr,
    _started: StartedBroker,
}

impl Stage {
    pub(crate) async fn open() -> Self {
        Self::open_with(|_| {}).await
    }

    pub(crate) async fn open_with(set: impl FnOnce(&mut AmqpListenerSettings)) -> Self {
        Self::start(SecuritySettings::default(), set).await
    }

    /// A closed cluster with a cluster key.
    pub(crate) async fn closed() -> Self {
        let security = SecuritySettings {
            has_cluster_key: true,
            assume_closed: true,
            session_lifetime_max: None,
        };
        Self::start(security, |_| {}).await
    }

    async fn start(
        security: SecuritySettings,
        set: impl FnOnce(&mut AmqpListenerSettings),
    ) -> Self {
        let tls = match security.has_cluster_key {
            true => with_cluster_key(),
            false => BrokerTls::default(),
        };
        let disk = SimulatedDisk::new(0);
        let mounted = disk.mount();
        let mut settings = BrokerSettings::new(identity(0));
        settings.security = security;
        let started = StartedBroker::alone(mounted.clone(), settings).await;
        let (broker, queues) = (started.broker.clone(), started.queues.clone());
        let mut settings = AmqpListenerSettings::new(256 << 20);
        settings.check_interval = Duration::from_millis(100);
        set(&mut settings);
        let amqp = AmqpProtocolListener::new(queues.clone(), settings);
        let port = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = port.local_addr().unwrap();
        let (stop, stopped) = watch::channel(false);
        let mut accepting = JoinSet::new();
        accepting.spawn(accept(port, amqp, tls.clone(), stopped));
        Self {
            broker,
            queues,
            disk,
            mounted,
            stop,
            accepting,
            tls,
            address,
            _started: started,
        }
    }

    /// A client that has sent nothing.
    pub(crate) async fn connect(&self) -> Client {
        Client::new(self.dial().await)
    }

    /// A guest with channel 1.
    pub(crate) async fn client(&self) -> Client {
        self.connect().await.opened_as("guest", "guest").await
    }

    /// The same, after it has declared the queue `q`.
    pub(crate) async fn client_of_q(&self) -> Client {
        let mut client = self.client().await;
        client.call(declare("q")).await;
        client
    }

    /// A user with channel 1.
    pub(crate) async fn client_as(&self, user: &UserName) -> Client {
        let client = self.encrypted(None).await;
        client.opened_as(user.as_str(), PASSWORD).await
    }

    /// Connects over TLS, with the certificate of `user` if there is one.
    pub(crate) async fn encrypted(&self, user: Option<&UserName>) -> Client {
        let authority = self.tls.certificate_authority().unwrap();
        let mut roots = RootCertStore::empty();
        let authority = CertificateDer::from_pem_slice(authority.as_bytes()).unwrap();
        roots.add(authority).unwrap();
        #[allow(deprecated, reason = "ring has no post-quantum key exchange")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let config =
            ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
        let config = config.unwrap().with_root_certificates(roots);
        let config = match user {
            None => config.with_no_client_auth(),
            Some(user) => {
                let (serial, now) = (self.broker.user(user).unwrap().serial, SystemClock.now());
                let (certificate, key) =
                    self.tls.user_certificate(user, serial, now, None).unwrap();
                let chain = vec![CertificateDer::from_pem_slice(certificate.as_bytes()).unwrap()];
                let key = PrivateKeyDer::from_pem_slice(key.expose().as_bytes()).unwrap();
                config.with_client_auth_cert(chain, key).unwrap()
            }
        };
        let name = ServerName::try_from("localhost").unwrap();
        let connected = TlsConnector::from(Arc::new(config)).connect(name, self.dial().await);
        Client::new(connected.await.unwrap())
    }

    async fn dial(&self) -> TcpStream {
        let stream = TcpStream::connect(self.address).await.unwrap();
        stream.set_nodelay(true).unwrap();
        stream
    }

    /// Shrinks the disk until `bytes` are free.
    pub(crate) fn leave_free(&self, bytes: u64) {
        const CAPACITY: u64 = 1 << 40;
        self.disk.set_capacity(CAPACITY);
        let used = CAPACITY - self.mounted.free_bytes().unwrap();
        self.disk.set_capacity(used + bytes);
    }

    pub(crate) async fn change(&self, change: AccessChange) {
        let admin = self.broker.admin_caller();
        self.broker.change_access(&admin, change).await.unwrap();
    }

    /// Limits every client.
    pub(crate) async fn set_quota(&self, key: QuotaKey, per_second: f64) {
        let entity = QuotaEntity {
            user: None,
            client_id: Some(QuotaName::Default),
        };
        let rate = QuotaRate::new(per_second);
        let quota = QuotaChange { entity, key, rate };
        self.change(AccessChange::UpdateQuotas(vec![quota])).await;
    }

    /// Adds a user with [`PASSWORD`] and these rights.
    pub(crate) async fn add_user(&self, name: &str, rights: &[(Operation, &str)]) -> UserName {
        let name = UserName::new(name).unwrap();
        let mut user = UserChange::new(name.clone(), UserExpectation::Missing);
        let credentials = self.broker.password_credentials(Secret::new(PASSWORD));
        user.set = credentials.await.unwrap();
        self.change(AccessChange::PutUser(user)).await;
        self.change_rights(&name, rights, &[]).await;
        name
    }

    pub(crate) async fn change_rights(
        &self,
        user: &UserName,
        add: &[(Operation, &str)],
        remove: &[(Operation, &str)],
    ) {
        let rule = |(operation, name): &(Operation, &str)| AccessRule {
            grantee: Grantee::User(user.clone()),
            resource_type: ResourceType::Topic,
            pattern: PatternType::Literal,
            name: (*name).to_owned(),
            host: None,
            operation: *operation,
            permission: Permission::Allow,
        };
        let add: Vec<_> = add.iter().map(rule).collect();
        let remove: Vec<_> = remove.iter().map(rule).collect();
        if !add.is_empty() || !remove.is_empty() {
            self.change(AccessChange::UpdateRules { add, remove }).await;
        }
    }

    pub(crate) async fn counts(&self, queue: &str) -> QueueCounts {
        let path = QueuePath::new(DEFAULT_VHOST, queue);
        let queue = self.queues.find_queue(&path).await.unwrap();
        self.queues.queue_status(&queue).await.unwrap().total
    }

    /// Waits until a queue has these counts of ready and held messages.
    pub(crate) async fn wait_for_counts(&self, queue: &str, ready: u64, held: u64) {
        eventually(async || {
            let counts = self.counts(queue).await;
            (counts.ready, counts.held) == (ready, held)
        })
        .await;
    }
}

pub(crate) async fn eventually(holds: impl AsyncFn() -> bool) {
    let waiting = async {
        while !holds().await {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(PATIENCE, waiting).await.expect("it holds in time");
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

pub(crate) async fn accept(
    port: TcpListener,
    amqp: Arc<AmqpProtocolListener>,
    tls: BrokerTls,
    stopped: watch::Receiver<bool>,
) {
    let mut connections = JoinSet::new();
    while let Ok((stream, _)) = port.accept().await {
        let (amqp, tls, stopped) = (amqp.clone(), tls.clone(), stopped.clone());
        stream.set_nodelay(true).unwrap();
        connections.spawn(async move {
            if let Ok(socket) = tls.accept(stream).await {
                amqp.serve(socket, Box::new(|| {}), stopped).await;
            }
        });
    }
}
