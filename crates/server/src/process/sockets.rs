//! Binds the broker's TCP listeners.

use std::collections::BTreeMap;

use crate::RunError;
use crate::listen::{BoundListener, bind};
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
    pub(super) fn bind(settings: &Settings) -> Result<Self, RunError> {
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
        let amqp = bind_amqp(settings)?;
        let clients = ClientListeners {
            grpc,
            kafka,
            further,
            management: bind_management(settings, amqp.as_ref())?,
            registry: bind_registry(settings)?,
            amqp,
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

/// Only a configured address must be free: several brokers, or RabbitMQ, may share a machine.
fn bind_amqp(settings: &Settings) -> Result<Option<BoundListener>, RunError> {
    if settings.is_amqp_off {
        return Ok(None);
    }
    if let Some(address) = &settings.amqp {
        return Ok(Some(bind(table::AMQP.name, address)?));
    }
    let bound = bind(table::AMQP.name, &on_loopback(model::ports::AMQP));
    if let Err(error) = &bound {
        tracing::warn!(%error, "the broker runs without an AMQP port");
    }
    Ok(bound.ok())
}

/// The default port is left to whichever broker has AMQP's: tools expect the same one behind both.
fn bind_management(
    settings: &Settings,
    amqp: Option<&BoundListener>,
) -> Result<Option<BoundListener>, RunError> {
    match &settings.management {
        Some(Some(address)) => Ok(Some(bind(table::MANAGEMENT.name, address)?)),
        None if amqp.is_some_and(|amqp| amqp.address.port() == model::ports::AMQP) => {
            let bound = bind(
                table::MANAGEMENT.name,
                &on_loopback(model::ports::MANAGEMENT),
            );
            if let Err(error) = &bound {
                tracing::warn!(%error, "the broker runs without a management port");
            }
            Ok(bound.ok())
        }
        _ => Ok(None),
    }
}

/// Only a configured address must be free: another registry may have the default.
fn bind_registry(settings: &Settings) -> Result<Option<BoundListener>, RunError> {
    if let Some(address) = &settings.registry {
        return Ok(address
            .as_ref()
            .map(|it| bind(table::REGISTRY.name, it))
            .transpose()?);
    }
    let bound = bind(table::REGISTRY.name, &on_loopback(model::ports::REGISTRY));
    Ok(bound
        .inspect_err(|error| tracing::warn!(%error, "the broker runs without a registry port"))
        .ok())
}

fn on_loopback(port: u16) -> ListenAddress {
    let host = "127.0.0.1".to_owned();
    ListenAddress { host, port }
}
