//! Describes share groups.

use std::collections::BTreeSet;

use broker::{GroupDetails, GroupProtocol, MemberDescription};
use kafka_wire::messages::consumer_group_describe::{
    DescribedAssignment, DescribedTopicPartitions,
};
use kafka_wire::messages::share_group_describe::{
    DescribedShareGroup, DescribedShareMember, ShareGroupDescribeRequest,
    ShareGroupDescribeResponse,
};
use model::access::Resource;
use model::{MemberId, TopicName};

use super::KafkaHandler;
use super::consumer_group_describe::check_topics;
use super::describe_groups::{find, state};
use super::operations::if_asked;
use crate::call::KafkaRequestContext;
use crate::rights::{self, KafkaRefusal};

impl KafkaHandler for ShareGroupDescribeRequest {
    async fn handle(self, call: &KafkaRequestContext) -> ShareGroupDescribeResponse {
        rights::allow_empty(call, &self.group_ids);
        let mut groups = Vec::new();
        for group_id in BTreeSet::from_iter(self.group_ids) {
            let found = find(&group_id, GroupProtocol::Share, call).await;
            let found = found.and_then(|group| check_topics(&group, call).map(|()| group));
            groups.push(match found {
                Ok(group) => DescribedShareGroup {
                    authorized_operations: if_asked(
                        self.include_authorized_operations,
                        Resource::group(&group_id),
                        call,
                    ),
                    ..show(group_id, group, call)
                },
                Err(KafkaRefusal { code, reason }) => DescribedShareGroup {
                    error_code: code.into(),
                    error_message: call.message(reason),
                    group_id,
                    ..DescribedShareGroup::default()
                },
            });
        }
        ShareGroupDescribeResponse {
            groups,
            ..ShareGroupDescribeResponse::default()
        }
    }
}

fn show(group_id: String, group: GroupDetails, call: &KafkaRequestContext) -> DescribedShareGroup {
    let assigned = |topic: &TopicName| {
        Some(DescribedTopicPartitions {
            topic_id: *call.broker.id_of_topic(topic)?.as_bytes(),
            topic_name: topic.to_string(),
            partitions: (0..call.broker.partition_count(topic)?.cast_signed()).collect(),
        })
    };
    let member = |(id, member): (MemberId, MemberDescription)| {
        let topics = member.settings.subscription.topics;
        DescribedShareMember {
            member_id: id.to_string(),
            rack_id: None,
            member_epoch: member.epoch.cast_signed(),
            client_id: member.settings.client_id,
            client_host: member.settings.client_host,
            subscribed_topic_names: topics.iter().map(ToString::to_string).collect(),
            assignment: DescribedAssignment {
                topic_partitions: topics.iter().filter_map(assigned).collect(),
            },
        }
    };
    let epoch = group.epoch.cast_signed();
    DescribedShareGroup {
        group_id,
        group_state: state(group.listing.state).to_owned(),
        group_epoch: epoch,
        assignment_epoch: epoch,
        assignor_name: group.last_assignor.to_owned(),
        members: group.members.into_iter().map(member).collect(),
        ..DescribedShareGroup::default()
    }
}
