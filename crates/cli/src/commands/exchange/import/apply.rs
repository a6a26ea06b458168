//! Creates the planned definitions: one kind after the other, many of a kind at once.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use strandline_client::{Admin, CallError, ExitClass, NewQueue};

use super::plan::{ImportDefinition, ImportItem};
use super::report::ImportReport;
use crate::failure::CliError;
use crate::progress;
use crate::retry::retry_quietly;
use crate::waiting::answered;

/// Concurrent requests share the syncs of the topology's log.
const REQUESTS_IN_FLIGHT: usize = 256;

const RETRY_FOR: Duration = Duration::from_secs(30);

/// A definition's vhost, and what makes it the same as another.
type ImportIdentity = (String, String);

/// A refusal is reported and the import goes on. If the cluster becomes unavailable, it ends.
pub(super) async fn run(
    items: &[ImportItem],
    is_dry_run: bool,
    admin: &Admin,
    report: &mut ImportReport,
) -> Result<(), CliError> {
    let existing = &answered(existing(items, is_dry_run, admin)).await?;
    let bar = progress::counting(items.len() as u64, "definitions");
    for of_a_kind in items.chunk_by(|a, b| a.kind() == b.kind()) {
        let requests = of_a_kind.iter().map(|item| async move {
            let outcome = match existing.contains(&identity(&item.vhost, &item.definition)) {
                true => Ok(false),
                false if is_dry_run => Ok(true),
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
                Err(error) => {
                    bar.finish_and_clear();
                    return Err(
                        CliError::from(error).followed_by("the import is incomplete: run it again")
                    );
                }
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

/// What needs no request. A real import declares exchanges, queues and bindings again, so that the broker compares them.
async fn existing(
    items: &[ImportItem],
    is_dry_run: bool,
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
        let admin = admin.clone().in_vhost(&vhost);
        let mut definitions = vec![ImportDefinition::Vhost];
        if with_policies {
            definitions.extend(
                admin
                    .list_policies()
                    .await?
                    .into_iter()
                    .map(ImportDefinition::Policy),
            );
        }
        if is_dry_run {
            definitions.extend(
                admin
                    .list_exchanges()
                    .await?
                    .into_iter()
                    .map(ImportDefinition::Exchange),
            );
            definitions.extend(
                admin
                    .list_bindings(None, None)
                    .await?
                    .into_iter()
                    .map(ImportDefinition::Binding),
            );
            definitions.extend(admin.list_queues("").await?.into_iter().map(|queue| {
                ImportDefinition::Queue(Box::new(NewQueue {
                    name: queue.name,
                    ..NewQueue::default()
                }))
            }));
        }
        found.extend(
            definitions
                .iter()
                .map(|definition| identity(&vhost, definition)),
        );
    }
    Ok(found)
}

fn identity(vhost: &str, definition: &ImportDefinition) -> ImportIdentity {
    let within = match definition {
        ImportDefinition::Exchange(exchange) => format!("exchange {}", exchange.name),
        ImportDefinition::Queue(queue) => format!("queue {}", queue.name),
        // Every field counts, and tables hold doubles, which have no order.
        ImportDefinition::Vhost | ImportDefinition::Policy(_) | ImportDefinition::Binding(_) => {
            format!("{definition:?}")
        }
    };
    (vhost.to_owned(), within)
}
