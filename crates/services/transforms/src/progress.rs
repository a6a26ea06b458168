//! A transform's progress: its group's offsets. Their metadata counts its records, so the counts are exact too.
//!
//! ```text
//! metadata = inputs outputs filtered errors retried skipped      decimal, with spaces
//! ```

use broker::{Broker, FetchOffsets, LogAddress, StableOffsets};
use model::Offset;
use rpc::v1;
use transaction_service::{CallFailure, offsets_from_coordinator};

use crate::TransformResult;
use crate::definition::StoredTransform;
use crate::lane::producer::persist;

/// A partition of the source, or `None` for the error topic.
pub(crate) type InputKey = Option<u32>;

#[derive(Clone)]
pub(crate) struct InputPosition {
    pub(crate) key: InputKey,
    pub(crate) log: LogAddress,
    pub(crate) next: Offset,
    pub(crate) totals: v1::TransformTotals,
    /// Whether a transaction may still change it.
    pub(crate) is_pending: bool,
}

impl StoredTransform {
    /// Waits until no transaction may change them. The caller must have fenced their lane.
    pub(crate) async fn stable_positions(
        &self,
        broker: &Broker,
        keys: &[InputKey],
    ) -> TransformResult<Vec<InputPosition>> {
        persist(&|| {
            Box::pin(async move {
                let stable = Some(self.positions(broker, keys).await?)
                    .filter(|all| !all.iter().any(|it| it.is_pending));
                stable.ok_or_else(|| CallFailure {
                    reason: "its last transaction is still ending".to_owned(),
                    is_transient: true,
                })
            })
        })
        .await
    }

    /// The committed positions, or else the starts.
    pub(crate) async fn positions(
        &self,
        broker: &Broker,
        keys: &[InputKey],
    ) -> Result<Vec<InputPosition>, CallFailure> {
        let start = |key: &InputKey| {
            let (topic, partition) =
                key.map_or((&self.errors, 0), |partition| (&self.source, partition));
            let next = Offset::new(topic.starts.get(partition as usize).copied().unwrap_or(0));
            Some(InputPosition {
                key: *key,
                log: topic.log(partition)?,
                next,
                totals: v1::TransformTotals::default(),
                is_pending: false,
            })
        };
        let mut positions: Vec<_> = keys.iter().filter_map(start).collect();
        let group = self.group().map_err(|error| CallFailure {
            reason: error.message,
            is_transient: false,
        })?;
        let partitions = Some(
            positions
                .iter()
                .map(|it| (it.log.topic.clone(), it.log.partition))
                .collect(),
        );
        let StableOffsets { committed, pending } =
            offsets_from_coordinator(broker, FetchOffsets { group, partitions }).await?;
        let mut committed = std::collections::BTreeMap::from_iter(committed);
        for position in &mut positions {
            let named = (position.log.topic.clone(), position.log.partition);
            position.is_pending = pending.contains(&named);
            if let Some(Some(committed)) = committed.remove(&named) {
                position.next = committed.offset;
                for (count, text) in counts(&mut position.totals)
                    .into_iter()
                    .zip(committed.metadata.split(' '))
                {
                    *count = text.parse().unwrap_or(0);
                }
            }
        }
        Ok(positions)
    }
}

pub(crate) fn metadata(mut totals: v1::TransformTotals) -> String {
    counts(&mut totals).map(|count| count.to_string()).join(" ")
}

pub(crate) fn add(totals: &mut v1::TransformTotals, mut more: v1::TransformTotals) {
    counts(totals)
        .into_iter()
        .zip(counts(&mut more))
        .for_each(|(count, more)| *count += *more);
}

fn counts(totals: &mut v1::TransformTotals) -> [&mut u64; 6] {
    let v1::TransformTotals {
        inputs,
        outputs,
        filtered,
        errors,
        retried,
        skipped,
    } = totals;
    [inputs, outputs, filtered, errors, retried, skipped]
}
