//! Finds transactions that are open in a partition although no coordinator will end them. That takes lost data or a bug.
//!
//! A coordinator knows a partition from before the transaction's first batch until after its marker. So a transaction
//! hangs if it is open before and after a moment at which no coordinator knew it. No clock is involved.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use broker::{Broker, LocalPartition, Located};
use model::{Offset, ProducerIdAndEpoch};
use replication::process::blocking;
use tokio::time::timeout;

use crate::{Participant, PartitionId, TransactionPhase, is_enabled};

/// A transaction in one partition that this broker leads.
#[allow(missing_docs)]
pub struct HangingTransaction {
    pub partition: Arc<LocalPartition>,
    pub producer: ProducerIdAndEpoch,
    pub first_offset: Offset,
    participant: Participant,
}

/// Like [`hanging_among`], for all partitions. Also sets their gauge.
#[boxed]
pub async fn hanging_transactions(
    broker: &Broker,
    within: Duration,
) -> Option<Vec<HangingTransaction>> {
    let hanging = match is_enabled(broker) {
        true => hanging_among(broker, broker.open_partitions(), within).await?,
        false => Vec::new(),
    };
    metrics::gauge!("strandline_transactions_hanging").set(hanging.len() as f64);
    Some(hanging)
}

/// The hanging transactions in those of the partitions that this broker leads. `None` if a coordinator or a quorum does
/// not confirm them in time. Sends nothing unless there is a suspect.
#[boxed]
pub async fn hanging_among(
    broker: &Broker,
    partitions: Vec<Located>,
    within: Duration,
) -> Option<Vec<HangingTransaction>> {
    let listing = blocking(move || partitions.iter().flat_map(open_in).collect());
    let mut suspects: Vec<_> = listing.await.ok()?;
    drop_coordinated(broker, &mut suspects);
    if suspects.is_empty() {
        return Some(suspects);
    }
    let confirming = async {
        broker.refresh_coordinators(within).await.then_some(())?;
        drop_coordinated(broker, &mut suspects);
        for suspect in &suspects {
            if !suspect.partition.group.is_confirmed() {
                suspect.partition.latest().await.ok()?;
            }
        }
        suspects.retain(|it| {
            let now = it.partition.group.producer(it.producer.id);
            it.partition.group.serves()
                && now.is_some_and(|now| now.open_from == Some(it.first_offset))
        });
        Some(suspects)
    };
    timeout(within, confirming).await.ok()?
}

fn open_in(found: &Located) -> Vec<HangingTransaction> {
    let group = &found.partition.group;
    let ends = group.ends();
    if ends.last_stable == ends.high_watermark || !group.serves() {
        return Vec::new();
    }
    let open = group.producers().into_iter().filter_map(|it| {
        Some(HangingTransaction {
            first_offset: it.open_from?,
            producer: it.producer,
            partition: found.partition.clone(),
            participant: Participant::Partition(PartitionId {
                topic: found.topic_id(),
                partition: found.partition.partition,
            }),
        })
    });
    open.collect()
}

/// Drops the transactions that will get a marker, by the local replicas of the coordinators.
fn drop_coordinated(broker: &Broker, suspects: &mut Vec<HangingTransaction>) {
    let mut known = BTreeMap::new();
    broker.visit_coordinators(&mut |coordinator| {
        for (_, record) in coordinator.open_transactions() {
            let producer = match record.phase {
                TransactionPhase::Ending(_, producer) => producer,
                _ => record.producer,
            };
            known.insert(producer.id, record.participants.clone());
        }
    });
    suspects.retain(|it| {
        known
            .get(&it.producer.id)
            .is_none_or(|all| !all.contains(&it.participant))
    });
}
