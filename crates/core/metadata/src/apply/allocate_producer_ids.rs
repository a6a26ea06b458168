//! Allocates a block of producer ids.

use model::ProducerId;

use crate::command::AllocateProducerIds;
use crate::limits::{PRODUCER_ID_END, PRODUCER_IDS_PER_BLOCK_MAX};
use crate::outcome::{CommandOutcome, CommandReply};
use crate::refusal::MetadataRefusal;
use crate::state::ClusterState;

impl ClusterState {
    pub(super) fn allocate_producer_ids(
        &mut self,
        command: AllocateProducerIds,
    ) -> Result<CommandOutcome, MetadataRefusal> {
        self.formed()?;
        let AllocateProducerIds { broker, count } = command;
        self.require_broker(broker)?;
        if !(1..=PRODUCER_IDS_PER_BLOCK_MAX).contains(&count) {
            return Err(MetadataRefusal::BadProducerIdCount {
                wanted: count,
                limit: PRODUCER_IDS_PER_BLOCK_MAX,
            });
        }
        let left = PRODUCER_ID_END.saturating_sub(self.next_producer);
        if count > left {
            return Err(MetadataRefusal::ProducerIdsExhausted {
                wanted: count,
                left,
            });
        }
        let first = ProducerId::new(self.next_producer);
        self.next_producer += count;
        // No effects: only the proposer uses the block.
        Ok(CommandOutcome::unchanged(CommandReply::ProducerIds {
            first,
            count,
        }))
    }
}
