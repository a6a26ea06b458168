//! What the producer's task knows of one transaction.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use rpc::v1;

use crate::batch_producer::{ProduceError, TransactionEpoch};
use crate::client::Client;
use crate::topic_partition::TopicPartition;
use crate::unary::{RetryPolicy, TransactionApi};

#[derive(Debug)]
pub(crate) struct TransactionScope {
    pub(crate) epoch: Arc<TransactionEpoch>,
    /// The error of the first record that failed.
    pub(crate) failure: OnceLock<ProduceError>,
    partitions: Mutex<BTreeSet<TopicPartition>>,
}

impl TransactionScope {
    pub(super) fn new(epoch: Arc<TransactionEpoch>) -> Self {
        Self {
            epoch,
            failure: OnceLock::new(),
            partitions: Mutex::default(),
        }
    }

    /// Adds several new partitions with one sync. Nothing waits for that: a batch that comes first adds its own.
    pub(crate) fn announce<'a>(
        &self,
        client: &Client,
        partitions: impl Iterator<Item = &'a TopicPartition>,
    ) {
        let mut known = self
            .partitions
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let new: BTreeSet<_> = partitions.filter(|&of| known.insert(of.clone())).collect();
        if new.len() < 2 {
            return;
        }
        let request = v1::AddPartitionsRequest {
            producer: Some(self.epoch.message()),
            partitions: rpc::by_topic(new.iter().map(|of| (&of.topic, of.partition))),
        };
        let client = client.clone();
        tokio::spawn(async move {
            client
                .call(RetryPolicy::Never, request, TransactionApi::add_partitions)
                .await
        });
    }
}
