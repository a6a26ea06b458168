//! Sets and removes quotas (KIP-546). The valid entries of a request are applied together.

use std::collections::BTreeMap;

use broker::{AccessChange, Broker};
use kafka_wire::messages::alter_client_quotas::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, AlterClientQuotasResult, ClientQuotaOp,
};
use model::access::{
    Operation, QuotaChange, QuotaEntity, QuotaKey, QuotaName, QuotaRate, UserName,
};

use super::access::{AccessRejection, EntryOutcomes, apply, check_request};
use super::{KafkaHandler, client_quotas};
use crate::call::KafkaRequestContext;

impl KafkaHandler for AlterClientQuotasRequest {
    async fn handle(self, call: &KafkaRequestContext) -> AlterClientQuotasResponse {
        let outcomes = alter(&self, call).await;
        let entries = self.entries.into_iter().enumerate().map(|(at, entry)| {
            let (error_code, error_message) = outcomes.error(at);
            AlterClientQuotasResult {
                error_code,
                error_message,
                entity: entry.entity,
            }
        });
        AlterClientQuotasResponse {
            entries: entries.collect(),
            ..AlterClientQuotasResponse::default()
        }
    }
}

async fn alter(request: &AlterClientQuotasRequest, call: &KafkaRequestContext) -> EntryOutcomes {
    // Each change repeats its entity in the metadata command.
    let counts = request.entries.iter().map(|entry| entry.ops.len().max(1));
    if let Err(rejection) = check_request(call, Operation::AlterConfigs, counts.sum()) {
        return EntryOutcomes::refused(rejection);
    }
    let (mut outcomes, changes) = validate(request, &call.broker);
    if !request.validate_only && !changes.is_empty() {
        outcomes.shared = apply(call, AccessChange::UpdateQuotas(changes)).await.err();
    }
    outcomes
}

/// Also returns the changes of the valid entries.
fn validate(
    request: &AlterClientQuotasRequest,
    broker: &Broker,
) -> (EntryOutcomes, Vec<QuotaChange>) {
    let entries = request.entries.iter();
    let entities: Vec<_> = entries
        .map(|entry| client_quotas::entity(&entry.entity))
        .collect();
    let mut counts: BTreeMap<&QuotaEntity, usize> = BTreeMap::new();
    for entity in entities.iter().flatten() {
        *counts.entry(entity).or_default() += 1;
    }
    let (mut outcomes, mut all) = (EntryOutcomes::default(), Vec::new());
    for (entry, entity) in request.entries.iter().zip(&entities) {
        let checked = match entity {
            Ok(entity) if counts.get(entity) == Some(&1) => changes(entity, &entry.ops, broker),
            Ok(entity) => Err(AccessRejection::invalid(format!(
                "the request names {entity} twice"
            ))),
            Err(rejection) => Err(rejection.clone()),
        };
        all.extend(outcomes.push(checked).unwrap_or_default());
    }
    (outcomes, all)
}

fn changes(
    entity: &QuotaEntity,
    ops: &[ClientQuotaOp],
    broker: &Broker,
) -> Result<Vec<QuotaChange>, AccessRejection> {
    let mut changes: Vec<QuotaChange> = Vec::new();
    for op in ops {
        let key = op
            .key
            .parse::<QuotaKey>()
            .map_err(AccessRejection::invalid)?;
        if changes.iter().any(|earlier| earlier.key == key) {
            return Err(AccessRejection::invalid(format!(
                "the quota {key} is named twice"
            )));
        }
        let rate = QuotaRate::new(op.value).filter(|_| !op.remove);
        if rate.is_none() && !op.remove {
            let message = format!(
                "the quota {key} must be positive and finite, not {}",
                op.value
            );
            return Err(AccessRejection::invalid(message));
        }
        let entity = entity.clone();
        let change = QuotaChange { entity, key, rate };
        broker::check_quota(&change)?;
        if let Some(reason) = rate.and_then(|_| why_no_client(&change.entity, broker)) {
            return Err(AccessRejection::invalid(reason));
        }
        changes.push(change);
    }
    Ok(changes)
}

/// Why no client would have a quota of this entity.
fn why_no_client(entity: &QuotaEntity, broker: &Broker) -> Option<String> {
    let Some(QuotaName::Named(name)) = &entity.user else {
        return None;
    };
    match UserName::new(name) {
        Ok(user) => broker.why_not_a_user(&user),
        Err(_) if name == "ANONYMOUS" => None,
        Err(_) => Some(format!(
            "no user can be named {name:?}; for each user, use the default entity"
        )),
    }
}
