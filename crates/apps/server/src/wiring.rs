//! Converts the process's settings to those of the crates it wires.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use broker::{BrokerIdentity, BrokerSettings, Formation, SecuritySettings};
use model::BrokerId;
use ports::PortSettings;
use tls::BrokerTls;

use crate::data_directory::DataDirectory;
use crate::listen::BoundListener;
use crate::settings::{ListenAddress, Settings, host_name};

/// This broker's identity; `peer_address` is its advertised peer address.
pub(crate) fn broker_identity(
    settings: &Settings,
    directory: &DataDirectory,
    (grpc, kafka): (SocketAddr, SocketAddr),
    peer_address: String,
) -> BrokerIdentity {
    BrokerIdentity {
        broker: BrokerId::new(settings.id),
        disk: directory.disk_id(),
        start_counter: directory.start_counter(),
        epoch: directory.epoch(),
        grpc_address: advertised(settings.advertise_grpc.as_ref(), &settings.grpc, grpc)
            .to_string(),
        peer_address,
        kafka_address: Some(
            advertised(settings.advertise_kafka.as_ref(), &settings.kafka, kafka).to_string(),
        ),
        rack: settings.rack.clone(),
    }
}

pub(crate) fn broker_settings(
    settings: &Settings,
    identity: BrokerIdentity,
    formation: Formation,
    kafka_listeners: &BTreeMap<String, BoundListener>,
    security: SecuritySettings,
) -> BrokerSettings {
    let kafka_listeners = kafka_listeners.iter().filter_map(|(name, bound)| {
        let (set, listener) = (
            settings.advertise_kafka_listeners.get(name),
            settings.kafka_listeners.get(name)?,
        );
        Some((
            name.clone(),
            advertised(set, listener, bound.address).to_string(),
        ))
    });
    BrokerSettings {
        formation,
        security,
        kafka_listeners: kafka_listeners.collect(),
        replicas_max: settings.replicas_max,
        auto_create_topics: settings.auto_create_topics,
        default_partitions: settings.default_partitions,
        produce_bytes_in_flight_max: settings.produce_bytes_in_flight_max,
        fetch_bytes_max: settings.fetch_bytes_max,
        fetch_bytes_in_flight_max: settings.fetch_bytes_in_flight_max,
        queue_memory_max: settings.queue_memory_max,
        fetch_wait_max: settings.fetch_wait_max,
        retention_interval: settings.retention_check_interval,
        producer_expiry: settings.producer_expiry,
        offsets_retention: settings.offsets_retention,
        offsets_memory_max: settings.offsets_memory_max,
        members_memory_max: settings.members_memory_max,
        scrub_interval: settings.scrub_interval,
        scrub_bytes_per_second: settings.scrub_bytes_per_second,
        ..BrokerSettings::new(identity)
    }
}

pub(crate) fn worker_settings(settings: &Settings) -> workers::WorkerSettings {
    workers::WorkerSettings {
        program: Some(workers::WorkerSettings::own_program()),
        count: settings.workers as usize,
        memory_bytes: settings.worker_memory,
        record_time: settings.worker_record_time,
    }
}

pub(crate) fn api_settings(settings: &Settings, tls: &BrokerTls) -> grpc_api::GrpcApiSettings {
    grpc_api::GrpcApiSettings {
        message_bytes_max: usize::try_from(settings.message_bytes_max).unwrap_or(usize::MAX),
        all_forwarded_bytes_max: settings.produce_bytes_in_flight_max,
        decoded_bytes_max: settings.request_bytes_max,
        tls: tls.clone(),
        data_directory: Some(settings.data.clone()),
        monitor_interval: settings.monitor_interval,
        ..grpc_api::GrpcApiSettings::new(env!("CARGO_PKG_VERSION"))
    }
}

pub(crate) fn port_settings(settings: &Settings) -> PortSettings {
    PortSettings {
        connections_max: settings.connections_max,
        require_tls: settings.security.require_tls,
        calls_max: settings.calls_max,
        streams_per_connection_max: settings.streams_per_connection_max,
        message_bytes_max: settings.message_bytes_max,
        request_bytes_max: settings.request_bytes_max,
    }
}

/// The advertised address: the configured one, or else the listener's with its bound port. A wildcard address is
/// unreachable, so the host name replaces it.
pub(crate) fn advertised(
    set: Option<&ListenAddress>,
    listener: &ListenAddress,
    bound: SocketAddr,
) -> ListenAddress {
    if let Some(set) = set {
        return set.clone();
    }
    let name = Some(host_name()).filter(|name| bound.ip().is_unspecified() && !name.is_empty());
    ListenAddress {
        host: name.unwrap_or_else(|| listener.host.clone()),
        port: bound.port(),
    }
}
