//! Sets the cluster's identity and limits.

use crate::command::FormCluster;
use crate::limits::ClusterLimits;
use crate::outcome::{CommandOutcome, CommandReply, Effect};
use crate::refusal::MetadataRefusal;
use crate::state::{ClusterState, FormedCluster};

impl ClusterState {
    pub(super) fn form_cluster(
        &mut self,
        command: &FormCluster,
    ) -> Result<CommandOutcome, MetadataRefusal> {
        let answer = CommandReply::ClusterFormed {
            cluster: command.cluster,
        };
        if let Some(formed) = self.formed {
            if formed.cluster == command.cluster {
                return Ok(CommandOutcome::unchanged(answer));
            }
            return Err(MetadataRefusal::OtherCluster {
                ours: formed.cluster,
                theirs: command.cluster,
            });
        }
        check_limits(&command.limits)?;
        if !(1..=command.limits.brokers).contains(&command.initial_brokers) {
            return Err(MetadataRefusal::BadInitialBrokers {
                wanted: command.initial_brokers,
                limit: command.limits.brokers,
            });
        }
        self.formed = Some(FormedCluster {
            cluster: command.cluster,
            initial_brokers: command.initial_brokers,
            limits: command.limits,
        });
        // Ids 0..N-1 are reserved for the initial disks, in whatever order they register.
        self.next_replica = u64::from(command.initial_brokers);
        Ok(CommandOutcome::changed(answer, Effect::ClusterFormed))
    }

    /// A limit may drop below current usage: that blocks additions and removes nothing.
    pub(super) fn set_limits(
        &mut self,
        limits: ClusterLimits,
    ) -> Result<CommandOutcome, MetadataRefusal> {
        let formed = self.formed()?;
        check_limits(&limits)?;
        self.formed = Some(FormedCluster { limits, ..formed });
        Ok(CommandOutcome::unchanged(CommandReply::LimitsSet))
    }
}

fn check_limits(limits: &ClusterLimits) -> Result<(), MetadataRefusal> {
    match limits.out_of_bounds() {
        Some((name, wanted, ceiling)) => Err(MetadataRefusal::LimitOutOfBounds {
            name: name.to_owned(),
            wanted,
            ceiling,
        }),
        None => Ok(()),
    }
}
