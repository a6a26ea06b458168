//! Lists and describes transactions. Every broker has replicas of all coordinators, so a list needs no merging.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::time::Duration;

use broker::Broker;
use model::TransactionOutcome::{Abort, Commit};
use model::access::{Operation, Resource};
use model::{Timestamp, TransactionalId};
use rpc::{Reason, v1};
use transaction_service::{Participant, TransactionPhase, TransactionRecord, is_enabled};

use super::{TransactionRpcService, allowed_id};
use crate::access::GrpcCaller;
use crate::deadline::Deadline;
use crate::numbers::{broker_id, count};
use crate::stop::shutting_down;
use crate::{failure, page};

/// How long a list waits for the coordinators.
const REFRESH_WAIT_MAX: Duration = Duration::from_secs(2);

/// Whether it has ended, its time and its id.
type TransactionOrder = (bool, i64, TransactionalId);

impl TransactionRpcService {
    pub(super) async fn list(
        &self,
        caller: &GrpcCaller,
        request: v1::ListTransactionsRequest,
    ) -> Result<v1::ListTransactionsResponse, v1::Error> {
        caller.check_admitted()?;
        let size = page::size(request.page_size)?;
        let after = page::position(&request.page_token, |text| {
            let (has_ended, rest) = text.split_once(':')?;
            let (since, id) = rest.split_once(':')?;
            Some((
                has_ended.parse().ok()?,
                since.parse().ok()?,
                TransactionalId::new(id).ok()?,
            ))
        })?;
        self.broker.refresh_metadata().await;
        let is_current =
            !is_enabled(&self.broker) || self.broker.refresh_coordinators(REFRESH_WAIT_MAX).await;
        let (broker, viewer) = (self.broker.clone(), caller.clone());
        let selecting = move || first_after(&broker, &viewer, request.all, after, size + 1);
        let mut found = tokio::task::spawn_blocking(selecting)
            .await
            .map_err(|_| shutting_down())?;
        let has_more = found.len() > size && found.pop_last().is_some();
        let last = found.keys().next_back().filter(|_| has_more);
        let token = last
            .map(|(has_ended, since, id)| page::token(&format_args!("{has_ended}:{since}:{id}")));
        caller.check_still_admitted()?;
        let now = self.clock.now();
        Ok(v1::ListTransactionsResponse {
            transactions: found
                .iter()
                .map(|((.., id), record)| info(id, record, now))
                .collect(),
            next_page_token: token.unwrap_or_default(),
            is_current,
        })
    }

    pub(super) async fn describe(
        &self,
        caller: &GrpcCaller,
        request: v1::DescribeTransactionRequest,
        deadline: Deadline,
    ) -> Result<v1::DescribeTransactionResponse, v1::Error> {
        let id = allowed_id(caller, Operation::Describe, &request.transactional_id).await?;
        if let Some(hop) = self.hop_for(caller, &id) {
            return hop
                .call(request, deadline, |mut api, request| async move {
                    api.describe_transaction(request).await
                })
                .await;
        }
        let record = self.broker.describe_transaction(&id).await;
        let record = record.map_err(|error| failure::transaction(&error))?;
        let record = record.ok_or_else(|| unknown_id(&id))?;
        let described = description(&self.broker, caller, &id, &record, self.clock.now());
        caller.check_still_admitted()?;
        Ok(described)
    }
}

/// The first `most` visible transactions that follow `after`. It visits only the ids near the page.
fn first_after(
    broker: &Broker,
    caller: &GrpcCaller,
    all: bool,
    after: Option<TransactionOrder>,
    most: usize,
) -> BTreeMap<TransactionOrder, TransactionRecord> {
    let mut found = BTreeMap::new();
    // Returns whether it fits the page, visible or not.
    let mut consider = |(id, record): (&TransactionalId, &TransactionRecord)| {
        let order = (!record.is_open(), record.since.as_millis(), id.clone());
        let fits = found.len() < most || Some(&order) < found.keys().next_back();
        if fits && Some(&order) > after.as_ref() && may_describe_id(caller, id) {
            found.insert(order, record.clone());
            if found.len() > most {
                found.pop_last();
            }
        }
        fits
    };
    let start = |of_ended: bool| match &after {
        Some((has_ended, since, id)) if *has_ended == of_ended => {
            Bound::Excluded((Timestamp::from_millis(*since), id.clone()))
        }
        _ => Bound::Unbounded,
    };
    let is_past_open = matches!(after, Some((true, ..)));
    broker.visit_coordinators(&mut |coordinator| {
        for open in coordinator.open_transactions_from(start(false)) {
            if is_past_open || !consider(open) {
                break;
            }
        }
        for unused in coordinator.unused_transactions(start(true)) {
            if !all || !consider(unused) {
                break;
            }
        }
    });
    found
}

/// Whether a response may name this id.
pub fn may_describe_id(caller: &GrpcCaller, id: &TransactionalId) -> bool {
    caller
        .identity
        .may(Operation::Describe, Resource::transactional_id(id.as_str()))
}

/// A transaction, without the topics and groups that the caller may not describe.
pub fn description(
    broker: &Broker,
    caller: &GrpcCaller,
    id: &TransactionalId,
    record: &TransactionRecord,
    now: Timestamp,
) -> v1::DescribeTransactionResponse {
    let (mut partitions, mut groups) = (BTreeSet::new(), Vec::new());
    for participant in &*record.participants {
        match participant {
            Participant::Partition(of) => partitions.extend(
                broker
                    .topic_of_id(of.topic)
                    .map(|topic| (topic, of.partition)),
            ),
            Participant::Group(group) => groups.push(group.to_string()),
        }
    }
    let mut partitions = rpc::by_topic(partitions.iter().map(|(topic, index)| (topic, *index)));
    partitions.retain(|of| caller.may_describe(&of.topic));
    groups.retain(|group| {
        caller
            .identity
            .may(Operation::Describe, Resource::group(group))
    });
    v1::DescribeTransactionResponse {
        info: Some(info(id, record, now)),
        partitions,
        groups,
        coordinator: broker.coordinator_of(id.coordinator_key()).map(broker_id),
    }
}

fn info(id: &TransactionalId, record: &TransactionRecord, now: Timestamp) -> v1::TransactionInfo {
    let state = match record.phase {
        TransactionPhase::Empty => "empty",
        TransactionPhase::Ongoing => "ongoing",
        TransactionPhase::Ending(Commit, _) => "committing",
        TransactionPhase::Ending(Abort, _) => "aborting",
        TransactionPhase::Ended(Commit) => "committed",
        TransactionPhase::Ended(Abort) => "aborted",
    };
    let since_ms = record.since.as_millis();
    v1::TransactionInfo {
        transactional_id: id.to_string(),
        state: state.to_owned(),
        producer_id: rpc::wire_producer(record.producer.id),
        epoch: record.producer.epoch.into(),
        number: count(record.number.0),
        since_ms,
        open_ms: record
            .is_open()
            .then(|| (now.as_millis() - since_ms).max(0)),
        timeout_ms: i64::try_from(record.timeout.as_millis()).unwrap_or(i64::MAX),
    }
}

pub(super) fn unknown_id(id: &TransactionalId) -> v1::Error {
    let message =
        format!("there is no transactional id `{id}`; see `strand transaction list --all`");
    v1::Error::new(Reason::UnknownTransactionalId, message).with("transactional_id", id)
}
