//! Binds the broker's TCP listeners.

use std::collections::BTreeMap;

use model::ports;

use crate::listen::{BindError, BoundListener, bind};
use crate::security::ExposedListener;
use crate::settings::{ListenAddress, Settings, table};

/// The broker's listening sockets.
pub(super) struct Sockets {
    pub(super) clients: ClientListeners,
    pub(super) http: BoundListener,
    /// `None` for a standalone broker.
    pub(super) peer: Option<BoundListener>,
}

/// The listeners that are served only once the broker has started.
pub(super) struct ClientListeners {
    pub(super) grpc: BoundListener,
    pub(super) kafka: BoundListener,
    /// Additional Kafka listeners, by name.
    pub(super) further: BTreeMap<String, BoundListener>,
    /// `None` if AMQP is off, or the default port was taken.
    pub(super) amqp: Option<BoundListener>,
    /// Likewise.
    pub(super) management: Option<BoundListener>,
    /// Likewise.
    pub(super) registry: Option<BoundListener>,
}

impl Sockets {
    pub(super) fn bind(settings: &Settings) -> Result<Self, BindError> {
        let grpc = bind(table::GRPC.name, &settings.grpc)?;
        let http = bind(table::HTTP.name, &settings.http)?;
        let kafka = bind(table::KAFKA.name, &settings.kafka)?;
        let mut further = BTreeMap::new();
        for (name, address) in &settings.kafka_listeners {
            further.insert(name.clone(), bind(table::KAFKA_LISTENERS.name, address)?);
        }
        let peer = match settings.is_standalone() {
            true => None,
            false => Some(bind(table::PEER.name, &settings.peer)?),
        };
        // Last, so that any other listener may have their default ports.
        let (default, warning) = (Some(ports::AMQP), "the broker runs without an AMQP port");
        let amqp = bind_optional(table::AMQP.name, &settings.amqp, default, warning)?;
        // The default port is left to whichever broker has AMQP's: tools expect the same one behind both.
        let amqp_port = amqp.as_ref().map(|amqp| amqp.address.port());
        let default = (amqp_port == Some(ports::AMQP)).then_some(ports::MANAGEMENT);
        let warning = "the broker runs without a management port";
        let management = bind_optional(
            table::MANAGEMENT.name,
            &settings.management,
            default,
            warning,
        )?;
        let default = Some(ports::REGISTRY);
        let warning = "the broker runs without a registry port";
        let registry = bind_optional(table::REGISTRY.name, &settings.registry, default, warning)?;
        let clients = ClientListeners {
            grpc,
            kafka,
            further,
            amqp,
            management,
            registry,
        };
        Ok(Self {
            clients,
            http,
            peer,
        })
    }

    /// The listeners beyond loopback.
    pub(super) fn exposed(&self) -> Vec<ExposedListener> {
        let all = self.clients.iter().chain([&self.http]).chain(&self.peer);
        all.filter(|bound| !bound.address.ip().to_canonical().is_loopback())
            .map(|bound| ExposedListener {
                setting: bound.setting,
                address: bound.address,
            })
            .collect()
    }
}

impl ClientListeners {
    pub(super) fn iter(&self) -> impl Iterator<Item = &BoundListener> {
        [&self.grpc, &self.kafka]
            .into_iter()
            .chain(self.further.values())
            .chain(&self.amqp)
            .chain(&self.management)
            .chain(&self.registry)
    }
}

/// Only a configured address must be free: another broker, RabbitMQ or another registry may have the default port.
fn bind_optional(
    setting: &'static str,
    configured: &Option<Option<ListenAddress>>,
    default_port: Option<u16>,
    warning: &str,
) -> Result<Option<BoundListener>, BindError> {
    if let Some(address) = configured {
        return address.as_ref().map(|it| bind(setting, it)).transpose();
    }
    Ok(default_port.and_then(|port| {
        let host = "127.0.0.1".to_owned();
        bind(setting, &ListenAddress { host, port })
            .inspect_err(|error| tracing::warn!(%error, "{warning}"))
            .ok()
    }))
}
