//! Requests that need a right on the cluster.

use kafka_wire::messages::alter_client_quotas::{
    AlterClientQuotasEntry, AlterClientQuotasRequest, ClientQuotaOp,
};
use kafka_wire::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use kafka_wire::messages::alter_replica_log_dirs::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest,
};
use kafka_wire::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion,
};
use kafka_wire::messages::client_quota_entity::ClientQuotaEntityPart;
use kafka_wire::messages::create_acls::{AclCreation, CreateAclsRequest};
use kafka_wire::messages::delete_acls::{DeleteAclsFilter, DeleteAclsRequest};
use kafka_wire::messages::describe_acls::DescribeAclsRequest;
use kafka_wire::messages::describe_log_dirs::{DescribableLogDirTopic, DescribeLogDirsRequest};
use kafka_wire::messages::describe_user_scram_credentials::{
    DescribeUserScramCredentialsRequest, ScramUserName,
};
use kafka_wire::messages::elect_leaders::{ElectLeadersRequest, ElectLeadersTopicPartitions};
use kafka_wire::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsTopics,
};
use model::access::{Operation, Permission, ResourceType};

use super::Names;

/// Its rules do not apply to the anonymous client of these tests.
const GRANTEE: &str = "Role:others";

impl Names {
    pub(in crate::rights) fn describe_log_dirs(&self) -> DescribeLogDirsRequest {
        DescribeLogDirsRequest {
            topics: Some(vec![DescribableLogDirTopic {
                topic: self.topic.to_owned(),
                partitions: vec![0],
            }]),
        }
    }

    pub(in crate::rights) fn alter_replica_log_dirs(&self) -> AlterReplicaLogDirsRequest {
        AlterReplicaLogDirsRequest {
            dirs: vec![AlterReplicaLogDir {
                topics: vec![AlterReplicaLogDirTopic {
                    name: self.topic.to_owned(),
                    partitions: vec![0],
                }],
                ..Default::default()
            }],
        }
    }

    pub(in crate::rights) fn elect_leaders(&self) -> ElectLeadersRequest {
        ElectLeadersRequest {
            topic_partitions: Some(vec![ElectLeadersTopicPartitions {
                topic: self.topic.to_owned(),
                partitions: vec![0],
            }]),
            ..Default::default()
        }
    }

    pub(in crate::rights) fn alter_reassignments(&self) -> AlterPartitionReassignmentsRequest {
        AlterPartitionReassignmentsRequest {
            topics: vec![ReassignableTopic {
                name: self.topic.to_owned(),
                partitions: vec![ReassignablePartition::default()],
            }],
            ..Default::default()
        }
    }

    pub(in crate::rights) fn list_reassignments(&self) -> ListPartitionReassignmentsRequest {
        ListPartitionReassignmentsRequest {
            topics: Some(vec![ListPartitionReassignmentsTopics {
                name: self.topic.to_owned(),
                partition_indexes: vec![0],
            }]),
            ..Default::default()
        }
    }

    pub(in crate::rights) fn describe_acls(&self) -> DescribeAclsRequest {
        DescribeAclsRequest {
            resource_type_filter: ResourceType::Topic.code(),
            resource_name_filter: Some(self.topic.to_owned()),
            principal_filter: Some(GRANTEE.to_owned()),
            operation: Operation::Read.code(),
            permission_type: Permission::Allow.code(),
            ..Default::default()
        }
    }

    pub(in crate::rights) fn create_acls(&self) -> CreateAclsRequest {
        CreateAclsRequest {
            creations: vec![AclCreation {
                resource_type: ResourceType::Topic.code(),
                resource_name: self.topic.to_owned(),
                principal: GRANTEE.to_owned(),
                host: "*".to_owned(),
                operation: Operation::Read.code(),
                permission_type: Permission::Allow.code(),
                ..Default::default()
            }],
        }
    }

    pub(in crate::rights) fn delete_acls(&self) -> DeleteAclsRequest {
        DeleteAclsRequest {
            filters: vec![DeleteAclsFilter {
                resource_type_filter: ResourceType::Topic.code(),
                resource_name_filter: Some(self.topic.to_owned()),
                principal_filter: Some(GRANTEE.to_owned()),
                operation: Operation::Read.code(),
                permission_type: Permission::Allow.code(),
                ..Default::default()
            }],
        }
    }

    pub(in crate::rights) fn alter_client_quotas(&self) -> AlterClientQuotasRequest {
        AlterClientQuotasRequest {
            entries: vec![AlterClientQuotasEntry {
                entity: vec![ClientQuotaEntityPart {
                    entity_type: "user".to_owned(),
                    entity_name: Some(self.group.to_owned()),
                }],
                ops: vec![ClientQuotaOp {
                    key: "producer_byte_rate".to_owned(),
                    value: 1e6,
                    remove: false,
                }],
            }],
            ..Default::default()
        }
    }

    pub(in crate::rights) fn describe_credentials(&self) -> DescribeUserScramCredentialsRequest {
        DescribeUserScramCredentialsRequest {
            users: Some(vec![ScramUserName {
                name: self.group.to_owned(),
            }]),
        }
    }

    pub(in crate::rights) fn alter_credentials(&self) -> AlterUserScramCredentialsRequest {
        AlterUserScramCredentialsRequest {
            deletions: vec![ScramCredentialDeletion {
                name: self.group.to_owned(),
                mechanism: 1,
            }],
            ..Default::default()
        }
    }
}
