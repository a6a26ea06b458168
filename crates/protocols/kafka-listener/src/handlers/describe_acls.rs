//! Lists the rules that match a filter, grouped by resource pattern.

use std::collections::BTreeMap;

use kafka_wire::messages::delete_acls::DeleteAclsFilter;
use kafka_wire::messages::describe_acls::{
    AclDescription, DescribeAclsRequest, DescribeAclsResource, DescribeAclsResponse,
};
use model::access::Operation;

use super::access::{AccessRejection, check_request};
use super::{KafkaHandler, acls};
use crate::call::KafkaRequestContext;

impl KafkaHandler for DescribeAclsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> DescribeAclsResponse {
        match describe(self, call) {
            Ok(resources) => DescribeAclsResponse {
                resources,
                ..DescribeAclsResponse::default()
            },
            Err(rejection) => DescribeAclsResponse {
                error_code: rejection.code.into(),
                error_message: Some(rejection.message),
                ..DescribeAclsResponse::default()
            },
        }
    }
}

fn describe(
    request: DescribeAclsRequest,
    call: &KafkaRequestContext,
) -> Result<Vec<DescribeAclsResource>, AccessRejection> {
    check_request(call, Operation::Describe, 1)?;
    let filter = acls::filter(&DeleteAclsFilter {
        resource_type_filter: request.resource_type_filter,
        resource_name_filter: request.resource_name_filter,
        pattern_type_filter: request.pattern_type_filter,
        principal_filter: request.principal_filter,
        host_filter: request.host_filter,
        operation: request.operation,
        permission_type: request.permission_type,
    })?;
    let Some(filter) = filter else {
        return Ok(Vec::new());
    };
    let mut by_resource: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for rule in call.broker.rules(&filter, None, usize::MAX) {
        let acl = AclDescription {
            principal: rule.grantee.to_string(),
            host: acls::wire_host(&rule),
            operation: rule.operation.code(),
            permission_type: rule.permission.code(),
        };
        let resource = (rule.resource_type.code(), rule.name, rule.pattern.code());
        by_resource.entry(resource).or_default().push(acl);
    }
    let resources = by_resource.into_iter();
    let resources = resources.map(|((resource_type, resource_name, pattern_type), acls)| {
        DescribeAclsResource {
            resource_type,
            resource_name,
            pattern_type,
            acls,
        }
    });
    Ok(resources.collect())
}
