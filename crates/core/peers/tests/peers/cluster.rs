//! Brokers in one process, each with its own cores, port and identity.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use bytes::Bytes;
use model::{BrokerId, ClusterId, DiskId, ReplicaId};
use peers::{
    ClusterMembership, FormError, JoinCodec, MembershipStatus, PeerLimits, PeerNetwork,
    PeerSettings, PromiseStore, Seeds, form,
};
use tokio::sync::oneshot;

/// Timeout of every wait in these tests.
pub(crate) const PATIENCE: Duration = Duration::from_secs(30);

/// An in-memory identity file.
#[derive(Clone, Default)]
pub(crate) struct Memory(Arc<Mutex<MembershipStatus>>);

impl Memory {
    pub(crate) fn status(&self) -> MembershipStatus {
        *self.0.lock().unwrap()
    }

    pub(crate) fn set(&self, status: MembershipStatus) {
        *self.0.lock().unwrap() = status;
    }
}

impl PromiseStore for Memory {
    fn load(&mut self) -> io::Result<MembershipStatus> {
        Ok(self.status())
    }

    fn keep(&mut self, status: &MembershipStatus) -> io::Result<()> {
        self.set(*status);
        Ok(())
    }
}

/// Reads a replica id of 8 bytes.
pub(crate) struct JoinsAs(pub(crate) &'static str);

impl JoinCodec for JoinsAs {
    fn command(&self) -> Bytes {
        Bytes::from_static(self.0.as_bytes())
    }

    fn replica(&self, answer: &[u8]) -> Result<ReplicaId, String> {
        let bytes = answer.try_into().map_err(|_| "no replica id".to_owned())?;
        Ok(ReplicaId::new(u64::from_be_bytes(bytes)))
    }
}

/// A broker's identity and port, whether or not it is running.
pub(crate) struct Broker {
    pub(crate) settings: PeerSettings,
    pub(crate) memory: Memory,
    pub(crate) fresh: ClusterId,
}

pub(crate) struct Running {
    pub(crate) network: Arc<PeerNetwork>,
    stop: oneshot::Sender<()>,
    core: JoinHandle<()>,
}

/// Creates brokers `0..count` on free ports, without starting them.
pub(crate) fn brokers(count: u32) -> Vec<Broker> {
    let ports: Vec<_> = (0..count)
        .map(|_| TcpListener::bind("127.0.0.1:0").unwrap())
        .collect();
    let addresses: Vec<_> = ports
        .iter()
        .map(|listener| listener.local_addr().unwrap().to_string())
        .collect();
    (0..count)
        .map(|number| broker(number, count, &addresses))
        .collect()
}

pub(crate) fn broker(number: u32, initial_brokers: u32, addresses: &[String]) -> Broker {
    let mut id = [7; 16];
    id[0] = number as u8;
    let advertised_peer = addresses[number as usize].clone();
    Broker {
        settings: PeerSettings {
            metadata_format: 0,
            cluster_name: "test".to_owned(),
            broker: BrokerId::new(number),
            disk: DiskId::from_bytes(id),
            start_counter: 1,
            epoch: model::DiskEpoch::default(),
            status: MembershipStatus::Empty,
            initial_brokers,
            advertised_peer,
            advertised_grpc: format!("clients.of.{number}:7700"),
            seeds: Seeds::List(addresses.to_vec()),
            limits: PeerLimits {
                refused_wait: Duration::from_millis(200),
                backoff_max: Duration::from_millis(200),
                ..PeerLimits::default()
            },
            jitter_seed: number.into(),
            tls: tls::BrokerTls::default(),
        },
        memory: Memory::default(),
        fresh: ClusterId::from_bytes(id),
    }
}

impl Broker {
    pub(crate) fn address(&self) -> SocketAddr {
        self.settings.advertised_peer.parse().unwrap()
    }

    /// Makes the broker an initial member of `cluster`, with its broker id as replica id.
    pub(crate) fn is_member(&mut self, cluster: ClusterId) {
        let status = MembershipStatus::Member(ClusterMembership {
            cluster,
            replica: ReplicaId::new(self.settings.broker.get().into()),
            initial_brokers: Some(self.settings.initial_brokers),
        });
        self.memory.set(status);
    }

    /// Starts or restarts the broker.
    pub(crate) fn start(&mut self) -> Running {
        self.settings.start_counter += 1;
        self.settings.status = self.memory.status();
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_all().build().unwrap();
        let cores = [runtime.handle().clone()];
        let (stop, stopped) = oneshot::channel();
        let core = std::thread::spawn(move || runtime.block_on(stopped).unwrap_or_default());
        let listener = listen(self.address());
        let network = PeerNetwork::start(self.settings.clone(), Some(listener), &cores).unwrap();
        Running {
            network,
            stop,
            core,
        }
    }
}

impl Running {
    pub(crate) async fn form(&self, broker: &Broker) -> Result<ClusterMembership, FormError> {
        self.form_saying(broker, "let me in").await
    }

    /// Like `form`, with `command` as the request for a replica id.
    pub(crate) async fn form_saying(
        &self,
        broker: &Broker,
        command: &'static str,
    ) -> Result<ClusterMembership, FormError> {
        let mut memory = broker.memory.clone();
        let joins = JoinsAs(command);
        let formed = form(&self.network, &mut memory, broker.fresh, &joins);
        let formed = tokio::time::timeout(PATIENCE, formed).await;
        formed.expect("forms in time")
    }

    pub(crate) async fn stop(self) {
        self.network.shutdown().await;
        drop(self.network);
        drop(self.stop);
        tokio::task::spawn_blocking(move || self.core.join().unwrap())
            .await
            .unwrap();
    }
}

pub(crate) fn free_address() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.local_addr().unwrap().to_string()
}

/// Retries, because connections of the previous process may linger at the address.
fn listen(address: SocketAddr) -> TcpListener {
    let began = std::time::Instant::now();
    loop {
        match TcpListener::bind(address) {
            Ok(listener) => return listener,
            Err(error) if began.elapsed() > PATIENCE => panic!("{address}: {error}"),
            Err(_) => std::thread::yield_now(),
        }
    }
}

/// Waits until a condition holds.
pub(crate) async fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let began = std::time::Instant::now();
    while !holds() {
        assert!(
            began.elapsed() < PATIENCE,
            "timed out waiting until: {what}"
        );
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}
