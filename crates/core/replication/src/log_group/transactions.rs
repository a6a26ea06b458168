//! Writes transaction markers, and reads the committed state of producers.

use boxed::boxed;
use model::batch::TransactionMarker;
use model::planted::Bug;
use model::{ProducerId, SpacePriority};

use super::LogGroup;
use crate::error::ProposeError;
use crate::producers::ProducerOverview;
use crate::raft::proposal::Proposal;

impl LogGroup {
    /// Returns once the marker, or an earlier copy of it, is on a quorum's disks.
    #[boxed]
    pub async fn write_marker(&self, marker: TransactionMarker) -> Result<(), ProposeError> {
        // Succeed at once if an earlier copy is applied. Otherwise, on a log that is slower than the caller's timeout,
        // every retry would time out too.
        let ended = self.producer(marker.producer.id).and_then(|it| it.ended);
        let is_repeated = marker.number.is_some() && marker.number <= ended;
        if is_repeated && !Bug::AppendRepeatedMarkers.is_planted() {
            return Ok(());
        }
        let size = TransactionMarker::BYTES as u64;
        let (term, bytes) = self.group.admit(size).await?;
        let space = self.log().reserve_as(SpacePriority::Consuming, size)?;
        let proposal = Proposal::Marker { marker, space };
        let written = self.group.write_and_wait(term, proposal, bytes);
        written.await.map(drop)
    }

    /// A producer as of the last applied entry.
    pub fn producer(&self, id: ProducerId) -> Option<ProducerOverview> {
        let applied = self.group.shared.applied.read();
        applied.machine.producers()?.overview(id)
    }

    /// All producers as of the last applied entry, by id.
    pub fn producers(&self) -> Vec<ProducerOverview> {
        let applied = self.group.shared.applied.read();
        applied.machine.producer_overviews()
    }
}
