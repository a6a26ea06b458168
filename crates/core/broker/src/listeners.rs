//! Publishes the addresses of this broker's additional Kafka listeners in the metadata.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use metadata::command::UpdateBrokerConfigs;
use metadata::{ClusterState, Command};
use model::BrokerId;

use crate::Broker;

/// The broker config that holds the addresses, as a comma-separated list of `NAME=HOST:PORT`.
const CONFIG: &str = "kafka.listeners";

const RETRY_AFTER: Duration = Duration::from_millis(500);

/// Failures are logged once per this many attempts, starting with the tenth.
const LOGGED_EVERY: u32 = 60;

/// The addresses that a broker has published, by the listener's name.
pub(crate) fn published(state: &ClusterState, broker: BrokerId) -> BTreeMap<&str, &str> {
    let text = state
        .broker_config(Some(broker), CONFIG)
        .unwrap_or_default();
    text.split(',')
        .filter_map(|one| one.split_once('='))
        .collect()
}

/// Publishes this broker's listeners, unless the metadata already has the same ones.
pub(crate) async fn run(broker: Arc<Broker>) {
    broker.until_shutdown(publish(&broker)).await;
}

async fn publish(broker: &Broker) {
    broker.registered().await;
    let here = Some(broker.settings.identity.broker);
    let listeners = broker.settings.kafka_listeners.iter();
    let listeners: Vec<_> = listeners
        .map(|(name, address)| format!("{name}={address}"))
        .collect();
    let text = listeners.join(",");
    if broker.state(|state| state.broker_config(here, CONFIG).unwrap_or_default() == text) {
        return;
    }
    let command = Command::UpdateBrokerConfigs(UpdateBrokerConfigs {
        broker: here,
        set: [(CONFIG.to_owned(), text)].into(),
        remove: [].into(),
    });
    let mut attempts = 0;
    while let Err(error) = broker.change(command.clone()).await {
        attempts += 1;
        if attempts % LOGGED_EVERY == 10 {
            tracing::warn!(%error, "the other brokers do not know this one's kafka_listeners yet, retrying");
        }
        tokio::time::sleep(RETRY_AFTER).await;
    }
}
