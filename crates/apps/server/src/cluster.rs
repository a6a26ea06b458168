//! Starts the peer network and forms or joins the cluster.

mod gossip;
mod joining;
mod policy;
mod promises;

use std::net::SocketAddr;
use std::sync::Arc;

use broker::{Broker, BrokerIdentity, Formation};
use model::{BrokerId, ClusterId, ReplicaId};
use peers::{ClusterMembership, PeerLimits, PeerNetwork, PeerSettings, Seeds, form};
use replication::Cores;
use tls::BrokerTls;

use crate::RunError;
use crate::data_directory::DataDirectory;
use crate::health::{Health, RECOVERING};
use crate::listen::BoundListener;
use crate::membership;
use crate::settings::Settings;
use crate::wiring::{advertised, broker_identity};

pub(crate) use gossip::PeerGossip;

use joining::ReplicaIdRequest;
pub(crate) use joining::announce_until_registered;
use policy::MetadataPeerPolicy;
use promises::IdentityFile;

/// Not-ready reason of a broker that waits for its cluster.
const NOT_IN_A_CLUSTER: &str = "the broker is not in a cluster yet: it waits for the other initial brokers, or for a \
                                member of the cluster; its log says for which";

/// Allowance for the envelope around a client message on the peer network, in bytes.
const ENVELOPE_BYTES: usize = 4 << 20;

/// Starts the peer listener and peer discovery.
pub(crate) fn start(
    settings: &Settings,
    directory: &DataDirectory,
    grpc: SocketAddr,
    peer: BoundListener,
    cores: &Arc<Cores>,
    tls: &BrokerTls,
) -> Result<Arc<PeerNetwork>, RunError> {
    let seeds: Vec<_> = settings
        .cluster_peers
        .iter()
        .map(ToString::to_string)
        .collect();
    let seeds = match seeds.as_slice() {
        [name] if settings.initial_brokers > 1 => Seeds::Name(name.clone()),
        _ => Seeds::List(seeds),
    };
    let advertised_peer = advertised(
        settings.advertise_peer.as_ref(),
        &settings.peer,
        peer.address,
    );
    let advertised_grpc = advertised(settings.advertise_grpc.as_ref(), &settings.grpc, grpc);
    let peer_settings = PeerSettings {
        metadata_format: metadata::format::FORMAT_VERSION.into(),
        cluster_name: settings.cluster_name.clone(),
        broker: BrokerId::new(settings.id),
        disk: directory.disk_id(),
        start_counter: directory.start_counter(),
        epoch: directory.epoch(),
        status: promises::status(directory.bond()),
        initial_brokers: settings.initial_brokers,
        advertised_peer: advertised_peer.to_string(),
        advertised_grpc: advertised_grpc.to_string(),
        seeds,
        limits: limits(settings),
        jitter_seed: uuid::Uuid::new_v4().as_u64_pair().0,
        tls: tls.clone(),
    };
    Ok(PeerNetwork::start(
        peer_settings,
        Some(peer.listener),
        cores.handles(),
    )?)
}

/// Raises the peer limits to fit the largest gRPC message plus its envelope. The largest batch fits at any setting.
fn limits(settings: &Settings) -> PeerLimits {
    let defaults = PeerLimits::default();
    let message = usize::try_from(settings.message_bytes_max).unwrap_or(usize::MAX);
    let frame = message.saturating_add(ENVELOPE_BYTES);
    PeerLimits {
        frame_bytes_max: frame.max(defaults.frame_bytes_max),
        queue_bytes_max: frame.max(defaults.queue_bytes_max),
        group_bytes_max: frame.max(defaults.group_bytes_max),
        ..defaults
    }
}

/// The broker's identity and membership, needed before its Raft groups open.
pub(crate) struct LocalMembership {
    pub(crate) identity: BrokerIdentity,
    pub(crate) formation: Formation,
    pub(crate) replica: ReplicaId,
}

impl LocalMembership {
    /// Forms the cluster with the other initial brokers or joins the existing one, without a timeout. A standalone
    /// broker returns at once.
    pub(crate) async fn form_or_join(
        settings: &Settings,
        directory: &DataDirectory,
        bound: (SocketAddr, SocketAddr),
        network: Option<&Arc<PeerNetwork>>,
        health: &Health,
    ) -> Result<Self, RunError> {
        let identity = |peer: &str| broker_identity(settings, directory, bound, peer.to_owned());
        let Some(network) = network else {
            return Ok(Self {
                replica: membership::standalone_replica_id(settings, directory),
                identity: identity(&settings.peer.to_string()),
                formation: Formation::Alone,
            });
        };
        let identity = identity(&network.settings().advertised_peer);
        let mut promises = IdentityFile(directory.stored().clone());
        let fresh = ClusterId::from_bytes(*uuid::Uuid::new_v4().as_bytes());
        let asking = ReplicaIdRequest::new(identity.clone());
        health.set_stage(NOT_IN_A_CLUSTER);
        let member = form(network, &mut promises, fresh, &asking).await?;
        health.set_stage(RECOVERING);
        tracing::info!(cluster = %member.cluster, replica = %member.replica, "joined the cluster");
        Ok(Self {
            replica: member.replica,
            identity,
            formation: formation(&member),
        })
    }
}

/// Whether this broker founded the cluster or joined later.
fn formation(member: &ClusterMembership) -> Formation {
    let cluster = member.cluster;
    match member.initial_brokers {
        Some(initial_brokers) => Formation::Founded {
            cluster,
            initial_brokers,
        },
        None => Formation::Joined { cluster },
    }
}

/// Starts validating peers against the cluster metadata.
pub(crate) fn install_peer_policy(network: &PeerNetwork, broker: &Arc<Broker>) {
    network.set_policy(Arc::new(MetadataPeerPolicy::new(broker)));
}
