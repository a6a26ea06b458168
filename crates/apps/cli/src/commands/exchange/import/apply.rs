//! Creates the planned definitions: one kind after the other, many of a kind at once.

use std::collections::BTreeSet;
use std::time::Duration;

use cli_records::failure::CliError;
use cli_records::progress;
use cli_records::retry::retry_quietly;
use definitions::{ImportDefinition, ImportItem};
use futures_util::{StreamExt, stream};
use strandline_client::{Admin, CallError, ExitClass, NewQueue};

use super::report::ImportReport;
use crate::waiting::answered;

/// Concurrent requests share the syncs of the topology's log.
const REQUESTS_IN_FLIGHT: usize = 256;

pub(super) const RETRY_FOR: Duration = Duration::from_secs(30);

/// A definition's vhost, and what makes it the same as another.
pub(super) type ImportIdentity = (String, String);

/// A refusal is reported and the import goes on. If the cluster becomes unavailable, it ends.
pub(super) async fn run(
    items: &[ImportItem],
    admin: &Admin,
    report: &mut ImportReport,
) -> Result<(), CliError> {
    let existing = &answered(existing(items, admin)).await?;
    let bar = progress::counting(items.len() as u64, "definitions");
    for of_a_kind in items.chunk_by(|a, b| a.kind() == b.kind()) {
        let requests = of_a_kind.iter().map(|item| async move {
            let outcome = match existing.contains(&identity(&item.vhost, &item.definition)) {
                true if !item.is_typed_policy() => Ok(false),
                // An older broker may have stored it for every type of queue.
                true => retry_quietly(RETRY_FOR, || create(item, admin))
                    .await
                    .map(|_| false),
                false => retry_quietly(RETRY_FOR, || create(item, admin)).await,
            };
            (item, outcome)
        });
        let mut outcomes = stream::iter(requests).buffer_unordered(REQUESTS_IN_FLIGHT);
        while let Some((item, outcome)) = outcomes.next().await {
            bar.inc(1);
            match outcome {
                Ok(is_new) => report.count(item.kind(), is_new),
                Err(CallError::Refused(refusal))
                    if refusal.exit_class != ExitClass::Unavailable =>
                {
                    report.refuse(item.kind(), item.label(), refusal);
                }
                Err(error) => return Err(error.into()),
            }
        }
    }
    bar.finish_and_clear();
    Ok(())
}

/// Returns false if it existed already.
async fn create(item: &ImportItem, admin: &Admin) -> Result<bool, CallError> {
    let admin = admin.clone().in_vhost(&item.vhost);
    match &item.definition {
        ImportDefinition::Vhost => admin.create_vhost(&item.vhost).await,
        ImportDefinition::Policy(policy) => admin.set_policy(policy.clone()).await.map(|()| true),
        ImportDefinition::Exchange(exchange) => admin.create_exchange(exchange.clone()).await,
        ImportDefinition::Queue(queue) => {
            Ok(admin.create_queue(NewQueue::clone(queue)).await?.is_new)
        }
        ImportDefinition::Binding(binding) => admin.bind(binding.clone()).await,
    }
}

/// The vhosts and policies that exist, and need neither a request nor its right. The broker compares the rest.
pub(super) async fn existing(
    items: &[ImportItem],
    admin: &Admin,
) -> Result<BTreeSet<ImportIdentity>, CallError> {
    let wanted: BTreeSet<_> = items.iter().map(|item| item.vhost.as_str()).collect();
    let with_policies = items
        .iter()
        .any(|item| matches!(item.definition, ImportDefinition::Policy(_)));
    let mut found = BTreeSet::new();
    for vhost in admin.list_vhosts().await? {
        if !wanted.contains(vhost.as_str()) {
            continue;
        }
        found.insert(identity(&vhost, &ImportDefinition::Vhost));
        if with_policies {
            let policies = admin.clone().in_vhost(&vhost).list_policies().await?;
            let policies = policies.into_iter().map(ImportDefinition::Policy);
            found.extend(policies.map(|policy| identity(&vhost, &policy)));
        }
    }
    Ok(found)
}

/// Every field counts, and tables hold doubles, which have no order.
pub(super) fn identity(vhost: &str, definition: &ImportDefinition) -> ImportIdentity {
    (vhost.to_owned(), format!("{definition:?}"))
}
