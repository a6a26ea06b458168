//! Imports definitions by the plan of `strand exchange import`. A refused one spares the others.

use std::collections::BTreeMap;
use std::mem;

use axum::http::StatusCode;
use axum::response::IntoResponse;
use definitions::{ImportDefinition, ImportItem, ImportKind, ImportOmissions, ImportPlan};
use futures_util::future::join_all;
use rpc::v1;
use serde_json::{Value, json};

use crate::call::ManagementCall;
use crate::reply::{ApiResult, ManagementError, done, json};
use crate::{users, vhosts};

/// Concurrent requests share the syncs of the topology's log.
const REQUESTS_IN_FLIGHT: usize = 128;

/// As in AMQP.
const VHOST_BYTES_MAX: usize = 255;

/// The refusals that the report lists. It counts the others.
const REFUSALS_MAX: usize = 10_000;

#[derive(Default)]
struct ImportedDefinitions {
    counts: BTreeMap<&'static str, u64>,
    omissions: ImportOmissions,
    refused: Vec<Value>,
    more_refused: u64,
    revoked: Vec<Value>,
    first_refusal: Option<ManagementError>,
}

pub(crate) async fn run(call: &ManagementCall, file: &[u8], vhost: Option<&str>) -> ApiResult {
    // gRPC would take an empty vhost for `/`, and the plan copies a long one into each item.
    if vhost.is_some_and(|vhost| !(1..=VHOST_BYTES_MAX).contains(&vhost.len())) {
        return Err(ManagementError::not_found());
    }
    let text = model::text::decode(file).map_err(|error| error.to_string());
    // After decoding, because the check would misread the quotes of UTF-16.
    crate::parsed_size::check_definitions(text.as_deref().unwrap_or_default().as_bytes())?;
    let plan = text.and_then(|text| ImportPlan::of(definitions::parse(&text)?, vhost));
    let mut plan = plan.map_err(|fault| {
        ManagementError::invalid(format!(
            "the body is no JSON of definitions: {fault}; nothing was imported"
        ))
    })?;
    if vhost.is_some() {
        mem::take(&mut plan.users).abandon(
            "the path names one vhost",
            "post the file to /api/definitions",
            &mut plan.omissions,
        );
    }
    let mut imported = ImportedDefinitions::default();
    let error = imported
        .apply(call, plan)
        .await
        .err()
        .or(imported.first_refusal);
    let mut report = json!({"imported": imported.counts, "not_imported": imported.omissions.to_json(), "refused": imported.refused, "revoked": imported.revoked});
    if imported.more_refused > 0 {
        report["more_refused"] = imported.more_refused.into();
    }
    match error {
        None if imported.omissions.0.is_empty() && imported.revoked.is_empty() => done(),
        None => Ok(json(&report)),
        Some(error) => {
            report["error"] = error.error.into();
            report["reason"] = format!(
                "{}; the import is incomplete, and can be repeated",
                error.reason
            )
            .into();
            Ok((error.status, json(&report)).into_response())
        }
    }
}

impl ImportedDefinitions {
    /// Users come last: the file may change the sender's own password.
    async fn apply(&mut self, call: &ManagementCall, plan: ImportPlan) -> ApiResult<()> {
        self.omissions = plan.omissions;
        let kinds: Vec<_> = plan
            .items
            .chunk_by(|one, next| one.kind() == next.kind())
            .collect();
        for of_a_kind in kinds {
            for items in of_a_kind.chunks(REQUESTS_IN_FLIGHT) {
                let requests: Vec<_> = items.iter().map(|item| create(call, item)).collect();
                for (item, outcome) in items.iter().zip(join_all(requests).await) {
                    self.note(item.kind(), &item.label(), outcome)?;
                }
            }
        }
        for (vhost, options) in plan.settings {
            let outcome = vhosts::configure(call, &vhost, options.into()).await;
            self.note(ImportKind::VhostSettings, &vhost, outcome)?;
        }
        let existing = users::all(call)
            .await?
            .into_iter()
            .map(|it| {
                (
                    it.name,
                    it.imported
                        .then(|| it.permissions.into_iter().map(|it| it.vhost).collect()),
                )
            })
            .collect();
        let (mut changes, sender) = (
            plan.users.changes(&existing, &mut self.omissions),
            call.user(),
        );
        changes.sort_by_key(|(name, _)| Some(name.as_str()) == sender.as_deref());
        for (name, change) in changes {
            let lost = change.clear_permissions.clone();
            let outcome = users::update(call, name.as_str(), change.into()).await;
            if outcome.is_ok() {
                let entry = |vhost| json!({"user": name.as_str(), "vhost": vhost});
                self.revoked.extend(lost.iter().map(entry));
            }
            self.note(ImportKind::Users, name.as_str(), outcome.map(drop))?;
        }
        Ok(())
    }

    /// Fails if the cluster is unavailable.
    fn note(&mut self, kind: ImportKind, name: &str, outcome: ApiResult<()>) -> ApiResult<()> {
        match outcome {
            Ok(()) => *self.counts.entry(kind.name()).or_default() += 1,
            Err(error) if error.status == StatusCode::SERVICE_UNAVAILABLE => return Err(error),
            Err(_) if self.refused.len() >= REFUSALS_MAX => self.more_refused += 1,
            Err(error) => {
                self.refused
                    .push(json!({"kind": kind.name(), "name": name, "error": error.reason}));
                self.first_refusal.get_or_insert_with(|| {
                    ManagementError::invalid(format!("{name}: {}", error.reason))
                });
            }
        }
        Ok(())
    }
}

async fn create(call: &ManagementCall, item: &ImportItem) -> ApiResult<()> {
    let (vhost, mut api) = (item.vhost.clone(), call.api.exchange());
    let created = match &item.definition {
        ImportDefinition::Vhost => return vhosts::create(call, &vhost).await.map(drop),
        ImportDefinition::Policy(it) => {
            let policy = Some(it.clone().into());
            let request = v1::SetPolicyRequest { vhost, policy };
            api.set_policy(request).await.map(drop)
        }
        ImportDefinition::Exchange(it) => {
            let exchange = Some(it.clone().into());
            let request = v1::CreateExchangeRequest { vhost, exchange };
            api.create_exchange(request).await.map(drop)
        }
        ImportDefinition::Queue(it) => {
            let queue = (**it).clone().into();
            let request = v1::CreateQueueRequest { vhost, ..queue };
            call.api.queue().create_queue(request).await.map(drop)
        }
        ImportDefinition::Binding(it) => {
            let binding = Some(it.clone().into());
            api.bind(v1::BindRequest { vhost, binding }).await.map(drop)
        }
    };
    Ok(created?)
}
