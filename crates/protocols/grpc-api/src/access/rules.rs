//! What each gRPC method needs. A method that is missing here is refused for every caller.

use model::access::Operation::{self, Alter, AlterConfigs, Describe, DescribeConfigs};
use model::access::QuotaKey::{self, FetchBytes, ProduceBytes, TopicChanges};

use GrpcRight::{Admitted, Cluster, DescribeUsers, Nothing, PerResource};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum GrpcRight {
    /// Not even credentials are looked at.
    Nothing,
    /// Any authenticated caller, and anonymous ones if some rule allows them anything.
    Admitted,
    /// This operation on the cluster.
    Cluster(Operation),
    /// Describe on the cluster, but not by the tag `monitoring`.
    DescribeUsers,
    /// The caller is admitted, and the handler checks the topics, groups, queues and exchanges that the request names.
    PerResource,
}

pub(super) struct GrpcMethodRule {
    pub(super) name: &'static str,
    pub(super) right: GrpcRight,
    /// The quota that a call waits for, besides request time. Streams wait between their messages instead.
    pub(super) quota: Option<QuotaKey>,
}

/// The rule for a request's path.
pub(super) fn of(path: &str) -> Option<&'static GrpcMethodRule> {
    let (service, method) = path.strip_prefix('/')?.split_once('/')?;
    let (_, methods) = RULES.iter().find(|(name, _)| *name == service)?;
    methods.iter().find(|rule| rule.name == method)
}

const fn rule(name: &'static str, right: GrpcRight) -> GrpcMethodRule {
    let quota = None;
    GrpcMethodRule { name, right, quota }
}

const fn limited(name: &'static str, quota: QuotaKey) -> GrpcMethodRule {
    let (right, quota) = (PerResource, Some(quota));
    GrpcMethodRule { name, right, quota }
}

const RULES: &[(&str, &[GrpcMethodRule])] = &[
    ("strandline.v1.Producer", PRODUCER),
    ("strandline.v1.Consumer", CONSUMER),
    ("strandline.v1.Group", GROUP),
    ("strandline.v1.Transaction", TRANSACTION),
    ("strandline.v1.Topic", TOPIC),
    ("strandline.v1.Cluster", CLUSTER),
    ("strandline.v1.Security", SECURITY),
    ("strandline.v1.Monitor", MONITOR),
    ("strandline.v1.Queue", QUEUE),
    ("strandline.v1.Exchange", EXCHANGE),
    ("strandline.v1.Schema", SCHEMA),
    ("strandline.v1.Transform", TRANSFORM),
    ("grpc.health.v1.Health", HEALTH),
    ("grpc.reflection.v1.ServerReflection", REFLECTION),
    ("grpc.reflection.v1alpha.ServerReflection", REFLECTION),
];

const PRODUCER: &[GrpcMethodRule] = &[
    limited("Produce", ProduceBytes),
    rule("ProduceStream", PerResource),
    rule("InitProducer", PerResource),
];

const CONSUMER: &[GrpcMethodRule] = &[
    limited("Fetch", FetchBytes),
    rule("Subscribe", PerResource),
    rule("ListOffsets", PerResource),
];

const GROUP: &[GrpcMethodRule] = &[
    rule("Heartbeat", PerResource),
    rule("CommitOffsets", PerResource),
    rule("JoinGroup", PerResource),
    rule("LeaveGroup", PerResource),
    rule("FetchOffsets", PerResource),
    rule("ListGroups", PerResource),
    rule("DescribeGroup", PerResource),
    rule("ResetOffsets", PerResource),
    rule("DeleteGroup", PerResource),
];

const TRANSACTION: &[GrpcMethodRule] = &[
    rule("EndTransaction", PerResource),
    rule("AddPartitions", PerResource),
    rule("AddOffsets", PerResource),
    rule("InitTransactions", PerResource),
    rule("ListTransactions", PerResource),
    rule("DescribeTransaction", PerResource),
    rule("AbortTransaction", PerResource),
    rule("AbortHangingTransaction", Cluster(Alter)),
];

const TOPIC: &[GrpcMethodRule] = &[
    limited("CreateTopic", TopicChanges),
    limited("DeleteTopic", TopicChanges),
    limited("CreatePartitions", TopicChanges),
    rule("GetTopic", PerResource),
    rule("ListTopics", PerResource),
    rule("UpdateTopic", PerResource),
    rule("DeleteRecords", PerResource),
    rule("ApplyRetention", PerResource),
    rule("CompactTopic", PerResource),
    rule("EraseKey", PerResource),
    rule("DescribeCompaction", PerResource),
    // It gives up acknowledged records.
    rule("AcceptLoss", Cluster(Alter)),
];

const CLUSTER: &[GrpcMethodRule] = &[
    rule("DescribeCluster", Admitted),
    rule("DescribeVersions", Admitted),
    rule("ListBrokers", Admitted),
    rule("DescribePartitions", PerResource),
    rule("ListMoves", Cluster(Describe)),
    rule("TransferLeadership", Cluster(Alter)),
    rule("ReassignPartitions", Cluster(Alter)),
    rule("Rebalance", Cluster(Alter)),
    rule("Drain", Cluster(Alter)),
    rule("Undrain", Cluster(Alter)),
    rule("Decommission", Cluster(Alter)),
];

const SECURITY: &[GrpcMethodRule] = &[
    rule("WhoAmI", Admitted),
    rule("CheckOwnAccess", Admitted),
    // These two concern only the caller's own sessions.
    rule("CreateSession", Admitted),
    rule("DeleteSession", Admitted),
    rule("GetReport", DescribeUsers),
    rule("CheckAccess", DescribeUsers),
    rule("ListUsers", DescribeUsers),
    rule("ListTokens", DescribeUsers),
    rule("ListRules", DescribeUsers),
    rule("SetClosed", Cluster(Alter)),
    rule("CreateUser", Cluster(Alter)),
    rule("UpdateUser", Cluster(Alter)),
    rule("UpdateAmqpUser", Cluster(Alter)),
    rule("DeleteUser", Cluster(Alter)),
    rule("CreateCertificate", Cluster(Alter)),
    rule("CreateToken", Cluster(Alter)),
    rule("DeleteToken", Cluster(Alter)),
    rule("UpdateRules", Cluster(Alter)),
    rule("ListQuotas", Cluster(DescribeConfigs)),
    rule("UpdateQuotas", Cluster(AlterConfigs)),
];

const MONITOR: &[GrpcMethodRule] = &[
    rule("ListFindings", PerResource),
    rule("ListTopicSummaries", PerResource),
    rule("GetTopicSummary", PerResource),
    rule("ListGroupSummaries", PerResource),
    rule("GetGroupHistory", PerResource),
    rule("ListQueueSummaries", PerResource),
    rule("GetQueueActivity", PerResource),
    rule("GetClusterSummary", Cluster(Describe)),
    rule("PreviewDrain", Cluster(Describe)),
    rule("PreviewDecommission", Cluster(Describe)),
    rule("PreviewPartitions", PerResource),
    rule("GetBrokerSample", Cluster(Describe)),
    rule("GetGroupSample", Cluster(Describe)),
    rule("GetQueueSample", Cluster(Describe)),
];

const QUEUE: &[GrpcMethodRule] = &[
    limited("Send", ProduceBytes),
    limited("Take", FetchBytes),
    limited("PeekMessages", FetchBytes),
    limited("ListDeadLetters", FetchBytes),
    rule("Acknowledge", PerResource),
    rule("ExtendLease", PerResource),
    rule("Release", PerResource),
    rule("Reject", PerResource),
    rule("Receive", PerResource),
    rule("CreateQueue", PerResource),
    rule("DeleteQueue", PerResource),
    rule("ListQueues", PerResource),
    rule("DescribeQueue", PerResource),
    rule("PurgeQueue", PerResource),
    GrpcMethodRule {
        quota: Some(ProduceBytes),
        ..rule("ImportMessages", Cluster(Alter))
    },
    rule("FindImportPosition", Cluster(Alter)),
    rule("Redrive", PerResource),
    rule("DeleteDeadLetters", PerResource),
];

const EXCHANGE: &[GrpcMethodRule] = &[
    limited("Publish", ProduceBytes),
    rule("CreateExchange", PerResource),
    rule("DeleteExchange", PerResource),
    rule("ListExchanges", PerResource),
    rule("DescribeExchange", PerResource),
    rule("Bind", PerResource),
    rule("Unbind", PerResource),
    rule("ListBindings", PerResource),
    rule("ExplainRoute", PerResource),
    rule("ListVhosts", PerResource),
    rule("ListPolicies", PerResource),
    rule("CheckDefinitions", Cluster(Describe)),
    rule("ListConnections", Cluster(Describe)),
    rule("CreateVhost", Cluster(Alter)),
    rule("ConfigureVhost", Cluster(Alter)),
    rule("DeleteVhost", Cluster(Alter)),
    rule("SetPolicy", PerResource),
    rule("DeletePolicy", PerResource),
    rule("CloseConnection", Cluster(Alter)),
];

const SCHEMA: &[GrpcMethodRule] = &[
    rule("ListSubjects", PerResource),
    rule("GetSchema", PerResource),
    rule("AddSchema", PerResource),
    rule("DeleteSchema", PerResource),
    rule("SetCompatibility", PerResource),
    rule("DecodeRecords", PerResource),
    rule("EncodeValues", PerResource),
];

const TRANSFORM: &[GrpcMethodRule] = &[
    limited("PutTransform", TopicChanges),
    rule("ListTransforms", PerResource),
    rule("ControlTransform", PerResource),
];

const HEALTH: &[GrpcMethodRule] = &[rule("Check", Nothing), rule("Watch", Nothing)];

const REFLECTION: &[GrpcMethodRule] = &[rule("ServerReflectionInfo", Admitted)];

#[cfg(test)]
mod tests {
    use prost::Message;
    use prost_types::FileDescriptorSet;

    use super::*;

    #[test]
    fn every_method_has_one_rule_and_every_rule_a_method() {
        let sets = [
            rpc::FILE_DESCRIPTOR_SET,
            tonic_health::pb::FILE_DESCRIPTOR_SET,
            tonic_reflection::pb::v1::FILE_DESCRIPTOR_SET,
            tonic_reflection::pb::v1alpha::FILE_DESCRIPTOR_SET,
        ];
        let files = sets.map(|set| FileDescriptorSet::decode(set).unwrap().file);
        let mut served = Vec::new();
        for file in files.iter().flatten() {
            for service in &file.service {
                let prefix = format!("/{}.{}", file.package(), service.name());
                let methods = service.method.iter();
                served.extend(methods.map(|method| format!("{prefix}/{}", method.name())));
            }
        }
        let mut ruled = Vec::new();
        for (service, methods) in RULES {
            ruled.extend(
                methods
                    .iter()
                    .map(|rule| format!("/{service}/{}", rule.name)),
            );
        }
        served.sort();
        ruled.sort();
        assert_eq!(ruled, served);
        assert!(served.iter().all(|path| of(path).is_some()));
    }

    #[test]
    fn only_an_exact_path_has_a_rule() {
        for path in [
            "",
            "/strandline.v1.Topic",
            "/strandline.v1.Topic/Check",
            "/strandline.v1.Topic/GetTopic/",
            "/grpc.health.v1.Health/../strandline.v1.Topic/GetTopic",
        ] {
            assert!(of(path).is_none(), "{path}");
        }
    }
}
