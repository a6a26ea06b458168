//! Sets and removes dynamic broker configs.

use model::BrokerId;

use crate::command::UpdateBrokerConfigs;
use crate::outcome::{CommandOutcome, CommandReply, Effect};
use crate::refusal::MetadataRefusal;
use crate::state::ClusterState;

impl ClusterState {
    /// The value set for one broker, or the cluster-wide default if `broker` is `None`.
    pub fn broker_config(&self, broker: Option<BrokerId>, name: &str) -> Option<&str> {
        Some(self.broker_configs.as_ref()?.get(&broker)?.get(name)?)
    }

    pub(super) fn update_broker_configs(
        &mut self,
        command: &UpdateBrokerConfigs,
    ) -> Result<CommandOutcome, MetadataRefusal> {
        self.formed()?;
        if let Some(broker) = command.broker.filter(|id| !self.brokers.contains_key(id)) {
            return Err(MetadataRefusal::UnknownBroker { broker });
        }
        let before = self.broker_configs.clone();
        let all = self.broker_configs.get_or_insert_default();
        let configs = all.entry(command.broker).or_default();
        configs.retain(|name, _| !command.remove.contains(name));
        configs.extend(command.set.clone());
        all.retain(|_, configs| !configs.is_empty());
        Ok(match self.broker_configs == before {
            true => CommandOutcome::unchanged(CommandReply::BrokerConfigsUpdated),
            false => CommandOutcome::changed(
                CommandReply::BrokerConfigsUpdated,
                Effect::BrokerConfigsChanged,
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use model::ClusterId;

    use super::*;
    use crate::command::FormCluster;
    use crate::{ClusterLimits, Command};

    #[test]
    fn version_7_is_written_permanently_once_a_config_is_set() {
        let update = |set: &[(&str, &str)], remove: &[&str]| {
            Command::UpdateBrokerConfigs(UpdateBrokerConfigs {
                broker: None,
                set: set
                    .iter()
                    .map(|(name, value)| (name.to_string(), value.to_string()))
                    .collect(),
                remove: remove.iter().map(ToString::to_string).collect(),
            })
        };
        let form = Command::FormCluster(FormCluster {
            cluster: ClusterId::from_bytes([7; 16]),
            initial_brokers: 1,
            limits: ClusterLimits::default(),
        });
        let mut state = ClusterState::new();
        for (command, version, value) in [
            (form, 6, None),
            (update(&[("rate", "5")], &[]), 7, Some("5")),
            (update(&[], &["rate"]), 7, None),
        ] {
            let bytes = command.encode().unwrap();
            state.apply(&Command::decode(&bytes).unwrap()).unwrap();
            let snapshot = state.encode_snapshot();
            assert_eq!([bytes[3], snapshot[3]], [version; 2]);
            assert_eq!(ClusterState::decode_snapshot(&snapshot).unwrap(), state);
            assert_eq!(state.broker_config(None, "rate"), value);
        }
        let mut as_version_6 = update(&[], &[]).encode().unwrap().to_vec();
        as_version_6[3] = 6;
        assert!(Command::decode(&as_version_6).is_err());
    }
}
