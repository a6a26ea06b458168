//! Reads a queue's messages without leasing them. A peek counts as no delivery, and does not keep a queue from
//! expiring.

use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use model::PartitionIndex;
use model::batch::Record;
use queues::{LivingState, MessageFacts, MessageId, PeekPosition};
use tokio::time::timeout;
use topology::QueueDefinition;

use crate::logs::PeekQuery;
use crate::stream::memory_of;
use crate::{QueueError, QueueService};

/// The most reads of one partition for one page. Aborted and compacted records can leave every one of them empty.
const READS_MAX: usize = 64;

/// How long a page that has messages waits for more.
const FURTHER_WAIT_MAX: Duration = Duration::from_secs(1);

/// Where a page begins.
pub type PeekCursor = (PartitionIndex, PeekPosition);

/// A message that was read without a lease.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeekedRecord {
    pub partition: PartitionIndex,
    pub id: MessageId,
    pub facts: MessageFacts,
    /// `None` if the record cannot be decoded.
    pub record: Option<Record>,
}

impl QueueService {
    /// Returns up to `count` messages of about `bytes_max` in total, ordered by partition, and the cursor of the next
    /// page. The next page may be empty.
    #[boxed]
    pub async fn peek_messages(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        state: LivingState,
        from: Option<PeekCursor>,
        count: u32,
        bytes_max: usize,
    ) -> Result<(Vec<PeekedRecord>, Option<PeekCursor>), QueueError> {
        let (first, from) = from.unwrap_or((PartitionIndex::new(0), PeekPosition::FIRST));
        let mut query = PeekQuery {
            queue: queue.number,
            state,
            from,
            count,
            bytes_max: bytes_max.max(1),
        };
        let mut found = Vec::new();
        let mut logs = self.logs_of(queue)?;
        logs.retain(|log| log.partition >= first);
        for log in logs {
            for reads in 0.. {
                if query.count == 0 || query.bytes_max == 0 || reads == READS_MAX {
                    return Ok((found, Some((log.partition, query.from))));
                }
                let read = async {
                    self.queue_link(&log).flushed().await;
                    self.peek_in(&log, query).await
                };
                let (messages, next) = match found.is_empty() {
                    true => read.await?,
                    false => match timeout(FURTHER_WAIT_MAX, read).await {
                        Ok(Ok(more)) => more,
                        // The next page waits for this partition, or reports its error.
                        _ => return Ok((found, Some((log.partition, query.from)))),
                    },
                };
                let bytes: u64 = messages
                    .iter()
                    .flat_map(|it| &it.record)
                    .map(memory_of)
                    .sum();
                query.count = query.count.saturating_sub(messages.len() as u32);
                query.bytes_max = query.bytes_max.saturating_sub(bytes as usize);
                query.from = next.unwrap_or(PeekPosition::FIRST);
                found.extend(messages);
                if next.is_none() {
                    break;
                }
            }
        }
        Ok((found, None))
    }
}
