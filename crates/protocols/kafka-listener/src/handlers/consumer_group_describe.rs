//! Describes groups that use the consumer protocol (KIP-848).

use std::collections::BTreeSet;

use broker::{GroupDetails, GroupProtocol, MemberDescription, NamedPartition};
use kafka_wire::messages::consumer_group_describe::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, DescribedAssignment,
    DescribedConsumerGroup, DescribedTopicPartitions, Member,
};
use model::access::{Operation, Resource};
use model::{MemberId, TopicName};

use super::KafkaHandler;
use super::describe_groups::{find, state};
use super::operations::if_asked;
use crate::call::KafkaRequestContext;
use crate::numbers;
use crate::rights::{self, KafkaRefusal};

/// Values of `member_type`.
const CLASSIC: i8 = 0;
const CONSUMER: i8 = 1;

impl KafkaHandler for ConsumerGroupDescribeRequest {
    async fn handle(self, call: &KafkaRequestContext) -> ConsumerGroupDescribeResponse {
        rights::allow_empty(call, &self.group_ids);
        let mut groups = Vec::new();
        for group_id in BTreeSet::from_iter(self.group_ids) {
            let found = find(&group_id, GroupProtocol::Consumer, call).await;
            let found = found.and_then(|group| check_topics(&group, call).map(|()| group));
            groups.push(match found {
                Ok(group) => DescribedConsumerGroup {
                    authorized_operations: if_asked(
                        self.include_authorized_operations,
                        Resource::group(&group_id),
                        call,
                    ),
                    ..show(group_id, group, call)
                },
                Err(KafkaRefusal { code, reason }) => DescribedConsumerGroup {
                    error_code: code.into(),
                    error_message: call.message(reason),
                    group_id,
                    ..DescribedConsumerGroup::default()
                },
            });
        }
        ConsumerGroupDescribeResponse {
            groups,
            ..ConsumerGroupDescribeResponse::default()
        }
    }
}

/// Refuses a group with a topic that the caller may not describe, as Kafka does. The message must not name the topic.
pub(super) fn check_topics(
    group: &GroupDetails,
    call: &KafkaRequestContext,
) -> Result<(), KafkaRefusal> {
    let mut topics: BTreeSet<&TopicName> = BTreeSet::new();
    for member in group.members.values() {
        topics.extend(&member.settings.subscription.topics);
        topics.extend(
            member
                .assigned
                .iter()
                .chain(&member.target)
                .map(|(topic, _)| topic),
        );
    }
    for topic in topics {
        if let Err(refusal) =
            rights::check(call, Operation::Describe, Resource::topic(topic.as_str()))
        {
            let reason = "the group consumes a topic that this client may not describe; the audit log names it";
            return Err(KafkaRefusal::new(refusal.code, reason));
        }
    }
    Ok(())
}

fn show(
    group_id: String,
    group: GroupDetails,
    call: &KafkaRequestContext,
) -> DescribedConsumerGroup {
    let epoch = group.epoch.cast_signed();
    let member = |(id, member): (MemberId, MemberDescription)| {
        let wanted = member.settings.subscription;
        Member {
            member_id: id.to_string(),
            instance_id: member.settings.instance,
            member_epoch: member.epoch.cast_signed(),
            client_id: member.settings.client_id,
            client_host: member.settings.client_host,
            subscribed_topic_names: wanted.topics.iter().map(ToString::to_string).collect(),
            subscribed_topic_regex: wanted.pattern,
            assignment: by_topic(&member.assigned, call),
            target_assignment: by_topic(&member.target, call),
            member_type: if member.is_classic { CLASSIC } else { CONSUMER },
            ..Member::default()
        }
    };
    DescribedConsumerGroup {
        group_id,
        group_state: state(group.listing.state).to_owned(),
        group_epoch: epoch,
        assignment_epoch: epoch,
        assignor_name: group.last_assignor.to_owned(),
        members: group.members.into_iter().map(member).collect(),
        ..DescribedConsumerGroup::default()
    }
}

fn by_topic(
    partitions: &BTreeSet<NamedPartition>,
    call: &KafkaRequestContext,
) -> DescribedAssignment {
    let mut topics: Vec<DescribedTopicPartitions> = Vec::new();
    for (topic, partition) in partitions {
        let partition = numbers::wire_partition(*partition);
        match topics
            .last_mut()
            .filter(|last| last.topic_name == topic.as_str())
        {
            Some(last) => last.partitions.push(partition),
            None => topics.push(DescribedTopicPartitions {
                topic_id: call
                    .broker
                    .id_of_topic(topic)
                    .map(|id| *id.as_bytes())
                    .unwrap_or_default(),
                topic_name: topic.to_string(),
                partitions: vec![partition],
            }),
        }
    }
    DescribedAssignment {
        topic_partitions: topics,
    }
}
