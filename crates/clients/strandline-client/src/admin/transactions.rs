//! Lists, describes and aborts transactions.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use model::{BrokerId, Timestamp};
use rpc::v1;

use super::Admin;
use crate::call_error::CallError;
use crate::consumer::read_partitions;
use crate::topic_partition::TopicPartition;
use crate::unary::TransactionApi;
use crate::wire::{self, Problem};

/// The transactions that the caller may describe.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TransactionListings {
    /// Open ones first, oldest first.
    pub transactions: Vec<TransactionListing>,
    /// False if a coordinator did not confirm the list, which may then be outdated.
    pub is_current: bool,
}

/// A transactional id and its last transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TransactionListing {
    /// The id.
    pub transactional_id: String,
    /// `ongoing`, `committing` or `aborting` while it is open; otherwise `committed`, `aborted` or `empty`.
    pub state: String,
    /// The current producer id.
    pub producer_id: u64,
    /// The current epoch.
    pub epoch: u64,
    /// Identifies the transaction among those of its id.
    pub number: u64,
    /// When the open transaction began; without one, when the id was last used.
    pub since: Timestamp,
    /// `None` if it is not open.
    pub open_for: Option<Duration>,
    /// An ongoing transaction is aborted at this age.
    pub timeout: Duration,
}

/// A transaction, without the topics and groups that the caller may not describe.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TransactionDescription {
    /// The summary.
    pub listing: TransactionListing,
    /// The partitions of an open transaction.
    pub partitions: BTreeSet<TopicPartition>,
    /// The groups whose offsets it commits.
    pub groups: Vec<String>,
    /// The broker that coordinates it, if known.
    pub coordinator: Option<BrokerId>,
}

impl Admin {
    /// Lists the open transactions, and with `all` also the ids that have none.
    pub async fn list_transactions(&self, all: bool) -> Result<TransactionListings, CallError> {
        let is_current = &AtomicBool::new(true);
        let listed = self.client.all_pages(|page_token| async move {
            let request = v1::ListTransactionsRequest {
                all,
                page_size: 0,
                page_token,
            };
            let page = self
                .idempotent(request, TransactionApi::list_transactions)
                .await?;
            is_current.fetch_and(page.is_current, Ordering::Relaxed);
            Ok((page.transactions, page.next_page_token))
        });
        let mut listed = listed.await?;
        // An id that begins its next transaction meanwhile comes again on a later page.
        let mut seen = BTreeSet::new();
        listed.retain(|info| seen.insert(info.transactional_id.clone()));
        Ok(TransactionListings {
            transactions: self.checked(listed.into_iter().map(read_listing).collect())?,
            is_current: is_current.load(Ordering::Relaxed),
        })
    }

    /// Returns an id's last transaction.
    pub async fn describe_transaction(
        &self,
        id: &str,
    ) -> Result<TransactionDescription, CallError> {
        let request = v1::DescribeTransactionRequest {
            transactional_id: id.to_owned(),
        };
        let found = self
            .idempotent(request, TransactionApi::describe_transaction)
            .await?;
        let info = found
            .info
            .ok_or_else(|| "the summary is missing".to_owned());
        Ok(TransactionDescription {
            listing: self.checked(info.and_then(read_listing))?,
            partitions: self.checked(read_partitions(found.partitions))?,
            groups: found.groups,
            coordinator: self.checked(found.coordinator.map(wire::broker).transpose())?,
        })
    }

    /// Aborts this transaction if it is still ongoing, and fences its producer.
    pub async fn abort_transaction(
        &self,
        transaction: &TransactionListing,
    ) -> Result<(), CallError> {
        let request = v1::AbortTransactionRequest {
            transactional_id: transaction.transactional_id.clone(),
            number: Some(wire::number_field(transaction.number)),
        };
        let aborted = self.idempotent(request, TransactionApi::abort_transaction);
        aborted.await.map(drop)
    }

    /// Aborts a producer's transaction in one partition, if no coordinator knows it. A finding names such a transaction.
    pub async fn abort_hanging_transaction(
        &self,
        partition: &TopicPartition,
        producer_id: u64,
    ) -> Result<(), CallError> {
        let request = v1::AbortHangingTransactionRequest {
            topic: partition.topic.to_string(),
            partition: rpc::wire_partition(partition.partition),
            producer_id: wire::number_field(producer_id),
        };
        let aborted = self.at_most_once(request, TransactionApi::abort_hanging_transaction);
        aborted.await.map(drop)
    }
}

fn read_listing(info: v1::TransactionInfo) -> Result<TransactionListing, Problem> {
    Ok(TransactionListing {
        transactional_id: info.transactional_id,
        state: info.state,
        producer_id: wire::count("producer_id", info.producer_id)?,
        epoch: wire::count("epoch", info.epoch.into())?,
        number: wire::count("number", info.number)?,
        since: Timestamp::from_millis(info.since_ms),
        open_for: wire::known_count("open_ms", info.open_ms)?.map(Duration::from_millis),
        timeout: wire::duration("timeout_ms", info.timeout_ms)?,
    })
}
