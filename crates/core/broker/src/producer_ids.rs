//! Issues producer ids from blocks allocated in the metadata.

use std::time::Duration;

use boxed::boxed;
use metadata::command::AllocateProducerIds;
use metadata::{Command, CommandReply};
use model::ProducerId;
use tokio::sync::Mutex;
use tokio::time::sleep;

use crate::{Broker, ChangeError, InitProducerError};

/// How many ids are asked for at a time.
const BLOCK: u64 = 1_000;

/// How often the wait for a block checks that the metadata has a leader. A block that arrives later is never used.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The unissued ids of the current block.
#[derive(Debug, Default)]
pub(crate) struct ProducerIds(Mutex<std::ops::Range<u64>>);

impl Broker {
    /// Issues a unique producer id with epoch 0.
    ///
    /// # Errors
    /// [`InitProducerError`] if a new block could not be allocated.
    #[boxed]
    pub async fn init_producer(&self) -> Result<ProducerId, InitProducerError> {
        let mut block = self.producer_ids.0.lock().await;
        if let Some(id) = block.next() {
            return Ok(ProducerId::new(id));
        }
        let command = Command::AllocateProducerIds(AllocateProducerIds {
            broker: self.settings.identity.broker,
            count: BLOCK,
        });
        // An isolated broker must fail fast, so that clients retry elsewhere.
        let cut_off = async {
            sleep(LEADER_CHECK_INTERVAL).await;
            while self.metadata.leader().is_some() && self.metadata.hears_leader() {
                sleep(LEADER_CHECK_INTERVAL).await;
            }
        };
        let answer = tokio::select! {
            biased;
            answer = self.change(command) => answer?,
            () = cut_off => return Err(ChangeError::NoQuorum.into()),
        };
        match answer {
            CommandReply::ProducerIds { first, count } => {
                *block = first.get() + 1..first.get() + count;
                Ok(first)
            }
            _ => Err(ChangeError::OutcomeUnknown.into()),
        }
    }
}
