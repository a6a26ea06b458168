//! Plans the acceptance of data loss on replicas in doubt.

use model::{PartitionIndex, TopicName};

use crate::command::{AcceptLoss, AcceptedDoubt};
use crate::doubt::DoubtStatus;
use crate::refusal::MetadataRefusal;
use crate::state::ClusterState;

impl ClusterState {
    /// Builds a command that accepts the currently open doubts of one partition, or of the whole topic.
    pub fn plan_accept_loss(
        &self,
        name: &TopicName,
        partition: Option<PartitionIndex>,
    ) -> Result<AcceptLoss, MetadataRefusal> {
        let topic = self.require_topic(name)?;
        if let Some(wanted) = partition {
            topic.require_partition(wanted)?;
        }
        let all = (0..).map(PartitionIndex::new).zip(topic.partitions());
        let doubts: Vec<_> = all
            .filter(|(index, _)| partition.is_none_or(|wanted| wanted == *index))
            .flat_map(|(index, known)| known.doubts.iter().map(move |doubt| (index, doubt)))
            .filter(|(_, doubt)| doubt.state == DoubtStatus::Open)
            .map(|(partition, doubt)| AcceptedDoubt {
                partition,
                replica: doubt.replica,
                since: doubt.since,
            })
            .collect();
        if doubts.is_empty() {
            return Err(MetadataRefusal::NothingInDoubt {
                topic: name.clone(),
                partition: partition.map(PartitionIndex::get),
            });
        }
        Ok(AcceptLoss {
            topic: topic.id(),
            doubts,
        })
    }
}
