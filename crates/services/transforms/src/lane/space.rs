//! Waits for room on a full disk without beginning a transaction. Each aborted one would write markers, which may use the
//! space that the disk keeps in reserve.

use broker::{AppendTerms, Broker, LogAddress, LogCallError};
use bytes::Bytes;
use model::Offset;
use model::batch::{Batch, BatchBuilder, Codec, Record, Records};
use model::limits::DECOMPRESSED_BYTES_MAX;

use crate::route::TransformRoute;
use crate::{TransformResult, unavailable};

/// No log gets this far, so an append at this offset stores no record.
const UNREACHABLE: Offset = Offset::new(1 << 62);

/// A partition that has had no room, and one of the outputs for it.
pub(super) struct SpaceProbe {
    log: LogAddress,
    record: Record,
}

impl SpaceProbe {
    /// A real output passes the topic's other checks, which come first.
    pub(super) fn new(log: &LogAddress, refused: &[Batch]) -> Option<Self> {
        let records = refused
            .iter()
            .filter_map(|it| Records::of(it, DECOMPRESSED_BYTES_MAX).ok());
        let mut record = records.flatten().flatten().find(|it| it.value.is_some())?;
        // Slices would keep the whole batch in memory.
        let detach = |bytes: &mut Bytes| *bytes = Bytes::copy_from_slice(bytes);
        for header in &mut record.headers {
            detach(&mut header.key);
            header.value.iter_mut().for_each(detach);
        }
        (record.key.iter_mut().chain(&mut record.value)).for_each(detach);
        let log = log.clone();
        Some(Self { log, record })
    }

    /// Fails while the partition is a destination and has no room.
    pub(super) async fn check(
        &self,
        broker: &Broker,
        route: &TransformRoute,
    ) -> TransformResult<()> {
        let mut logs = route.targets.iter().filter_map(|it| it.log(0).ok());
        if !logs.any(|it| it.id == self.log.id) {
            return Ok(());
        }
        let (record, mut builder) = (&self.record, BatchBuilder::new(Codec::Zstd));
        let (key, value) = (record.key.as_deref(), record.value.as_deref());
        builder.push(broker.clock().now(), key, value, &record.headers);
        let batch = [builder.build().map_err(unavailable)?];
        let terms = AppendTerms::At {
            offset: UNREACHABLE,
            is_freeing: false,
        };
        match broker.append_to_log(&self.log, &batch, terms).await {
            Err(LogCallError::NoSpace(reason)) => Err(unavailable(reason)),
            _ => Ok(()),
        }
    }
}
