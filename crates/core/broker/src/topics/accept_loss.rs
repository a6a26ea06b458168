//! Accepts the loss of records that replicas in doubt may lack, when too few intact replicas remain to elect a leader.

use boxed::boxed;
use metadata::Command;
use model::{BrokerId, PartitionIndex, TopicName};

use crate::{Broker, ChangeError};

/// A partition whose loss of records is accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LossAcceptance {
    /// The partition.
    pub partition: PartitionIndex,
    /// The brokers whose replicas may start with the records that they still have.
    pub brokers: Vec<BrokerId>,
    /// The known leader. If there is one, it restores the replicas and nothing is lost.
    pub leader: Option<BrokerId>,
}

impl Broker {
    /// Lets the replicas in doubt of a partition (`None`: all partitions) start with their remaining records unless a
    /// leader restores them. Covers current doubts only, never those of a later power cut. `validate_only` just lists
    /// them.
    ///
    /// # Errors
    /// [`ChangeError::Refused`] if no replica is in doubt.
    #[boxed]
    pub async fn accept_loss(
        &self,
        name: &TopicName,
        partition: Option<PartitionIndex>,
        validate_only: bool,
    ) -> Result<Vec<LossAcceptance>, ChangeError> {
        let command = self.state(|state| state.plan_accept_loss(name, partition))?;
        let mut accepted: Vec<LossAcceptance> = Vec::new();
        for doubt in &command.doubts {
            let broker = self.broker_of(doubt.replica);
            match accepted.last_mut() {
                Some(last) if last.partition == doubt.partition => last.brokers.extend(broker),
                _ => accepted.push(LossAcceptance {
                    partition: doubt.partition,
                    brokers: broker.into_iter().collect(),
                    leader: self.leader_of(name, doubt.partition),
                }),
            }
        }
        if !validate_only {
            tracing::warn!(topic = %name, ?accepted, "the loss of what replicas in doubt may have forgotten is accepted");
            self.change(Command::AcceptLoss(command)).await?;
        }
        Ok(accepted)
    }
}
