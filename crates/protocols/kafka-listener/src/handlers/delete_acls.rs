//! Removes the rules that match filters, in one change. As in Kafka, each filter lists all that it matches.

use std::collections::BTreeSet;

use broker::AccessChange;
use kafka_wire::ErrorCode;
use kafka_wire::messages::delete_acls::{
    DeleteAclsFilter, DeleteAclsFilterResult, DeleteAclsMatchingAcl, DeleteAclsRequest,
    DeleteAclsResponse,
};
use model::access::{AccessRule, Operation, RuleFilter};
use tokio::task::yield_now;

use super::access::{AccessRejection, EntryOutcomes, apply, check_request};
use super::{KafkaHandler, acls};
use crate::call::KafkaRequestContext;

/// The most rules that the filters of one request are compared with, in total.
const COMPARISONS_MAX: usize = 20_000_000;

/// The most matches of one request, as in Kafka.
const MATCHES_MAX: usize = 10_000;

impl KafkaHandler for DeleteAclsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> DeleteAclsResponse {
        let (outcomes, matches) = delete(&self.filters, call).await;
        let result = |at| {
            let (error_code, error_message) = outcomes.error(at);
            let deleted: &[AccessRule] = matches.get(at).map(Vec::as_slice).unwrap_or_default();
            DeleteAclsFilterResult {
                error_code,
                error_message,
                matching_acls: deleted.iter().map(matching_acl).collect(),
            }
        };
        DeleteAclsResponse {
            filter_results: (0..self.filters.len()).map(result).collect(),
            ..DeleteAclsResponse::default()
        }
    }
}

/// Also returns the deleted rules of each filter.
async fn delete(
    filters: &[DeleteAclsFilter],
    call: &KafkaRequestContext,
) -> (EntryOutcomes, Vec<Vec<AccessRule>>) {
    if let Err(rejection) = check_request(call, Operation::Alter, filters.len()) {
        return (EntryOutcomes::refused(rejection), Vec::new());
    }
    let mut search = AclSearch {
        rules: call.broker.rules(&RuleFilter::default(), None, usize::MAX),
        comparisons_left: COMPARISONS_MAX,
        matches_left: MATCHES_MAX,
    };
    let (mut outcomes, mut matches) = (EntryOutcomes::default(), Vec::new());
    for filter in filters {
        matches.push(outcomes.push(search.find(filter)).unwrap_or_default());
        yield_now().await;
    }
    let distinct: BTreeSet<&AccessRule> = matches.iter().flatten().collect();
    let remove: Vec<_> = distinct.into_iter().cloned().collect();
    if !remove.is_empty() {
        let add = Vec::new();
        outcomes.shared = apply(call, AccessChange::UpdateRules { add, remove })
            .await
            .err();
    }
    if outcomes.shared.is_some() {
        matches.clear();
    }
    (outcomes, matches)
}

/// All rules, and what a request may still spend on them.
struct AclSearch {
    /// Sorted, by grantee first.
    rules: Vec<AccessRule>,
    comparisons_left: usize,
    matches_left: usize,
}

impl AclSearch {
    fn find(&mut self, filter: &DeleteAclsFilter) -> Result<Vec<AccessRule>, AccessRejection> {
        let Some(filter) = acls::filter(filter)? else {
            return Ok(Vec::new());
        };
        let mut rules = self.rules.as_slice();
        if let Some(grantee) = &filter.grantee {
            let start = rules.partition_point(|rule| rule.grantee < *grantee);
            let end = rules.partition_point(|rule| rule.grantee <= *grantee);
            rules = rules.get(start..end).unwrap_or_default();
        }
        if rules.len() > self.comparisons_left {
            let message = "the request has too many filters for this many ACLs; send the rest in another request";
            return Err(AccessRejection::new(ErrorCode::PolicyViolation, message));
        }
        self.comparisons_left -= rules.len();
        let found: Vec<_> = rules.iter().filter(|rule| filter.matches(rule)).collect();
        if found.len() > self.matches_left {
            let message = format!(
                "the request matches more than {MATCHES_MAX} ACLs; use narrower filters in several requests"
            );
            return Err(AccessRejection::new(ErrorCode::PolicyViolation, message));
        }
        self.matches_left -= found.len();
        Ok(found.into_iter().cloned().collect())
    }
}

fn matching_acl(rule: &AccessRule) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl {
        resource_type: rule.resource_type.code(),
        resource_name: rule.name.clone(),
        pattern_type: rule.pattern.code(),
        principal: rule.grantee.to_string(),
        host: acls::wire_host(rule),
        operation: rule.operation.code(),
        permission_type: rule.permission.code(),
        ..DeleteAclsMatchingAcl::default()
    }
}
