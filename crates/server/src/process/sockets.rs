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
        let clients = ClientListeners {
            grpc,
            kafka,
            further,
            // Last, so that any other listener may have its default port.
            amqp: bind_amqp(settings)?,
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
    let address = ListenAddress {
        host: "127.0.0.1".to_owned(),
        port: model::ports::AMQP,
    };
    let bound = bind(table::AMQP.name, &address);
    if let Err(error) = &bound {
        tracing::warn!(%error, "the broker runs without an AMQP port");
    }
    Ok(bound.ok())
}
