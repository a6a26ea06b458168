//! Lists the quotas whose entity matches a filter (KIP-546).

use std::collections::BTreeMap;

use broker::ListedQuota;
use kafka_wire::messages::describe_client_quotas::{
    ClientQuotaComponent, ClientQuotaValue, DescribeClientQuotasEntry, DescribeClientQuotasRequest,
    DescribeClientQuotasResponse,
};
use model::access::{Operation, QuotaName};

use super::KafkaHandler;
use super::access::{AccessRejection, check_request};
use super::client_quotas::{ByEntityType, wire_entity};
use crate::call::KafkaRequestContext;

/// A component's match types.
const EXACT: i8 = 0;
const DEFAULT: i8 = 1;
const SPECIFIED: i8 = 2;

impl KafkaHandler for DescribeClientQuotasRequest {
    async fn handle(self, call: &KafkaRequestContext) -> DescribeClientQuotasResponse {
        match describe(&self, call) {
            Ok(entries) => DescribeClientQuotasResponse {
                entries: Some(entries),
                ..DescribeClientQuotasResponse::default()
            },
            Err(rejection) => DescribeClientQuotasResponse {
                error_code: rejection.code.into(),
                error_message: Some(rejection.message),
                ..DescribeClientQuotasResponse::default()
            },
        }
    }
}

/// What one part of an entity must be.
enum QuotaNameFilter {
    Only(QuotaName),
    /// Any name, or the default.
    Present,
}

fn describe(
    request: &DescribeClientQuotasRequest,
    call: &KafkaRequestContext,
) -> Result<Vec<DescribeClientQuotasEntry>, AccessRejection> {
    check_request(call, Operation::DescribeConfigs, request.components.len())?;
    let mut filters = ByEntityType::new();
    for component in &request.components {
        filters.set(&component.entity_type, name_filter(component)?)?;
    }
    let matches = |filter: Option<&QuotaNameFilter>, name: Option<&QuotaName>| match filter {
        Some(QuotaNameFilter::Only(only)) => name == Some(only),
        Some(QuotaNameFilter::Present) => name.is_some(),
        // A strict filter excludes entities with parts that it does not name.
        None => !request.strict || name.is_none(),
    };
    let mut by_entity: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for ListedQuota { entity, key, rate } in call.broker.quotas() {
        if matches(filters.user.as_ref(), entity.user.as_ref())
            && matches(filters.client_id.as_ref(), entity.client_id.as_ref())
        {
            by_entity.entry(entity).or_default().push(ClientQuotaValue {
                key: key.as_str().to_owned(),
                value: rate.get(),
            });
        }
    }
    let entries = by_entity.into_iter();
    let entries = entries.map(|(entity, values)| DescribeClientQuotasEntry {
        entity: wire_entity(entity),
        values,
    });
    Ok(entries.collect())
}

fn name_filter(component: &ClientQuotaComponent) -> Result<QuotaNameFilter, AccessRejection> {
    match (component.match_type, &component.match_name) {
        (EXACT, Some(name)) => Ok(QuotaNameFilter::Only(QuotaName::Named(name.clone()))),
        (DEFAULT, None) => Ok(QuotaNameFilter::Only(QuotaName::Default)),
        (SPECIFIED, None) => Ok(QuotaNameFilter::Present),
        _ => Err(AccessRejection::invalid(
            "a filter needs match type 0 (exact) with a name, or 1 (default) or 2 (any) without one",
        )),
    }
}
