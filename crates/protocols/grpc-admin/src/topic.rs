//! The `Topic` service.

mod cleaning;
pub(crate) mod describe;
mod forwarded;
pub(crate) mod requests;
mod statistics;

use std::sync::Arc;

use broker::{Broker, TopicDetails};
use grpc_api::access::GrpcCaller;
use grpc_api::deadline::Deadline;
use grpc_api::forward::{Forwarder, LeaderHints};
use grpc_api::{page, served};
use model::TopicName;
use model::access::{Operation, Resource};
use rpc::v1;
use rpc::v1::topic_server::Topic;

/// Topics read at once while a list skips those that the caller may not see.
const SCAN_TOPICS: usize = 1_000;

/// Limit on the configs in an audit line, in characters.
const AUDITED_CONFIGS_MAX: usize = 500;

pub(crate) struct TopicService {
    broker: Arc<Broker>,
    forward: Forwarder,
    hints: LeaderHints,
    transforms: Arc<transforms::TransformService>,
}

impl TopicService {
    pub(crate) fn new(transforms: Arc<transforms::TransformService>, forward: Forwarder) -> Self {
        Self::register_meters();
        let broker = Arc::clone(transforms.queues.broker());
        Self {
            transforms,
            hints: LeaderHints::new(Arc::clone(&broker)),
            broker,
            forward,
        }
    }

    async fn create(
        &self,
        caller: &GrpcCaller,
        request: v1::CreateTopicRequest,
    ) -> Result<v1::CreateTopicResponse, v1::Error> {
        let wanted = requests::create(request)?;
        let allowed = caller.identity.check_create_topic(wanted.name.as_str());
        allowed.map_err(|refusal| caller.refusal(&refusal).with("topic", &wanted.name))?;
        let partitions = wanted
            .partitions
            .unwrap_or(self.broker.settings().default_partitions);
        // Applications often create their topics at every start.
        if !wanted.validate_only && self.broker.partition_count(&wanted.name).is_none() {
            caller.charge_topic_change(partitions)?;
        }
        let change = caller.begin_change(format!("created topic `{}`", wanted.name));
        let change = change.unless(wanted.validate_only);
        let created = self.broker.create_topic(wanted).await;
        let created = change.finish_with(created.map_err(|error| rpc_errors::change(&error)))?;
        Ok(v1::CreateTopicResponse {
            topic: Some(visible(caller, created.topic)),
            warning: created
                .warning
                .map(|warning| warning.to_string())
                .unwrap_or_default(),
        })
    }

    async fn get(
        &self,
        caller: &GrpcCaller,
        request: v1::GetTopicRequest,
        deadline: Deadline,
    ) -> Result<v1::GetTopicResponse, v1::Error> {
        let name = requests::allowed_name(caller, Operation::Describe, &request.name).await?;
        let topic = self
            .broker
            .topic(&name)
            .map_err(|error| rpc_errors::change(&error))?;
        let mut topic = visible(caller, topic);
        self.complete_statistics(caller, std::slice::from_mut(&mut topic), deadline)
            .await;
        caller.check_still_admitted()?;
        Ok(v1::GetTopicResponse { topic: Some(topic) })
    }

    async fn list(
        &self,
        caller: &GrpcCaller,
        request: v1::ListTopicsRequest,
        deadline: Deadline,
    ) -> Result<v1::ListTopicsResponse, v1::Error> {
        caller.check_admitted()?;
        let page::Page { mut after, size } = page::read(&request)?;
        // A token holds a name, so it may be given only after a visible topic, and only if another one follows.
        let (mut topics, mut limit) = (Vec::new(), size + 1);
        loop {
            let found = self.broker.topics(after.as_ref(), &request.prefix, limit);
            let shown = found.topics.into_iter();
            topics.extend(shown.filter(|topic| caller.may_describe(topic.name.as_str())));
            if topics.len() > size || found.next_after.is_none() {
                break;
            }
            (after, limit) = (found.next_after, SCAN_TOPICS);
            tokio::task::yield_now().await;
        }
        let has_more = topics.len() > size;
        topics.truncate(size);
        let last = topics.last().filter(|_| has_more);
        let next_page_token = last.map(|last| page::token(&last.name)).unwrap_or_default();
        let mut topics: Vec<_> = topics.into_iter().map(describe::topic).collect();
        self.complete_statistics(caller, &mut topics, deadline)
            .await;
        caller.check_still_admitted()?;
        Ok(v1::ListTopicsResponse {
            topics,
            next_page_token,
        })
    }

    async fn update(
        &self,
        caller: &GrpcCaller,
        request: v1::UpdateTopicRequest,
    ) -> Result<v1::UpdateTopicResponse, v1::Error> {
        let name = requests::allowed_name(caller, Operation::AlterConfigs, &request.name).await?;
        let configs = format!("set {:?}, removed {:?}", request.set, request.remove);
        let change =
            format!("changed the configs of topic `{name}`: {configs:.AUDITED_CONFIGS_MAX$}");
        let change = caller.begin_change(change).unless(request.validate_only);
        let set = request.set.into_iter().collect();
        let remove = request.remove.into_iter().collect();
        let updated = self
            .broker
            .update_topic(&name, set, remove, request.validate_only)
            .await;
        let updated = updated.map_err(|error| rpc_errors::change(&error).in_topic(name.as_str()));
        let mut topic = visible(caller, change.finish_with(updated)?);
        // AlterConfigs does not imply Describe.
        if !caller.may_describe(name.as_str()) {
            topic.partitions.clear();
        }
        Ok(v1::UpdateTopicResponse { topic: Some(topic) })
    }

    async fn delete(
        &self,
        caller: &GrpcCaller,
        request: v1::DeleteTopicRequest,
    ) -> Result<v1::DeleteTopicResponse, v1::Error> {
        let name = requests::allowed_name(caller, Operation::Delete, &request.name).await?;
        caller.charge_topic_change(self.broker.partition_count(&name).unwrap_or(0))?;
        let change = caller.begin_change(format!("deleted topic `{name}`"));
        let deleted = self.broker.delete_topic(&name).await;
        let deleted = deleted.map_err(|error| rpc_errors::change(&error).in_topic(name.as_str()));
        let id = change.finish_with(deleted)?;
        Ok(v1::DeleteTopicResponse { id: id.to_string() })
    }

    async fn grow(
        &self,
        caller: &GrpcCaller,
        request: v1::CreatePartitionsRequest,
    ) -> Result<v1::CreatePartitionsResponse, v1::Error> {
        let name = requests::allowed_name(caller, Operation::Alter, &request.name).await?;
        let total = requests::count("total", request.total)?;
        let before = self.broker.partition_count(&name).unwrap_or(total);
        caller.charge_topic_change(total.saturating_sub(before))?;
        let change = caller.begin_change(format!("grew topic `{name}` to {total} partitions"));
        let grown = self.broker.create_partitions(&name, total, None).await;
        let grown = grown.map_err(|error| rpc_errors::change(&error).in_topic(name.as_str()));
        Ok(v1::CreatePartitionsResponse {
            topic: Some(visible(caller, change.finish_with(grown)?)),
        })
    }

    /// The access layer has checked the right.
    async fn accept(
        &self,
        caller: &GrpcCaller,
        request: v1::AcceptLossRequest,
    ) -> Result<v1::AcceptLossResponse, v1::Error> {
        let name = TopicName::new(&request.name)?;
        let partition = request.partition;
        let partition = partition.map(|number| rpc::partition("partition", number));
        let partition = partition.transpose()?;
        let which = partition.map(|partition| format!(", partition {partition}"));
        let change = format!(
            "accepted the loss of records in topic `{name}`{}",
            which.unwrap_or_default()
        );
        let change = caller.begin_change(change).unless(request.validate_only);
        let (broker, validate_only) = (&self.broker, request.validate_only);
        let begun = broker.begin_lost_logs_again(&name, partition, validate_only);
        let accepted = match begun.await {
            Ok(begun) if begun.is_empty() => {
                let accepted = broker.accept_loss(&name, partition, validate_only).await;
                accepted.map_err(|error| rpc_errors::change(&error))
            }
            begun => begun.map_err(|it| v1::Error::new(rpc::Reason::NotReady, it.to_string())),
        };
        let accepted = accepted.map_err(|error| error.in_topic(name.as_str()));
        let accepted = change.finish_with(accepted)?;
        Ok(v1::AcceptLossResponse {
            accepted: accepted.into_iter().map(describe::accepted_loss).collect(),
        })
    }
}

/// A topic, with its configs only if the caller may read them.
fn visible(caller: &GrpcCaller, mut topic: TopicDetails) -> v1::TopicInfo {
    let resource = Resource::topic(topic.name.as_str());
    if !caller.identity.may(Operation::DescribeConfigs, resource) {
        topic.configs.clear();
    }
    describe::topic(topic)
}

served! {
    impl Topic for TopicService by call_refreshed {}
    "CreateTopic" create_topic(CreateTopicRequest) -> CreateTopicResponse => create;
    "GetTopic" get_topic(GetTopicRequest) -> GetTopicResponse => get(deadline);
    "ListTopics" list_topics(ListTopicsRequest) -> ListTopicsResponse => list(deadline);
    "UpdateTopic" update_topic(UpdateTopicRequest) -> UpdateTopicResponse => update;
    "DeleteTopic" delete_topic(DeleteTopicRequest) -> DeleteTopicResponse => delete;
    "CreatePartitions" create_partitions(CreatePartitionsRequest) -> CreatePartitionsResponse => grow;
    "DeleteRecords" delete_records(DeleteRecordsRequest) -> DeleteRecordsResponse => delete_allowed(deadline);
    "AcceptLoss" accept_loss(AcceptLossRequest) -> AcceptLossResponse => accept;
    "ApplyRetention" apply_retention(ApplyRetentionRequest) -> ApplyRetentionResponse => retain_allowed(deadline);
    "CompactTopic" compact_topic(CompactTopicRequest) -> CompactTopicResponse => compact;
    "EraseKey" erase_key(EraseKeyRequest) -> EraseKeyResponse => erase;
    "DescribeCompaction" describe_compaction(DescribeCompactionRequest) -> DescribeCompactionResponse => cleaning_progress;
}
