//! Keeps the end of the issued schema ids in the cluster's metadata too, so that a catalog that has lost its last records
//! issues none of their ids again. Stored records would decode by the wrong schema.
//!
//! Each broker has a config of its own for it. So brokers cannot lower each other's, and every release applies the command.

use broker::Broker;
use metadata::Command;
use metadata::command::UpdateBrokerConfigs;

const CONFIG: &str = "schema.ids.end";

/// The first id that no broker has noted as issued.
pub(crate) fn noted_end(broker: &Broker) -> u32 {
    broker.state(|state| {
        let ends = state
            .brokers()
            .filter_map(|it| state.broker_config(Some(it.id), CONFIG));
        ends.filter_map(|it| it.parse().ok()).max().unwrap_or(0)
    })
}

/// Notes that the ids below `end` are issued, unless that is known. One broker's calls must not overlap.
pub(crate) async fn note_end(broker: &Broker, end: u32) {
    if end > noted_end(broker) {
        let command = Command::UpdateBrokerConfigs(UpdateBrokerConfigs {
            broker: Some(broker.settings().identity.broker),
            set: [(CONFIG.to_owned(), end.to_string())].into(),
            remove: [].into(),
        });
        // After a failure, every broker that follows the catalog tries again.
        let _ = broker.change(command).await;
    }
}
