//! A dry run: asks the broker what it would do with the planned definitions.

use std::collections::{BTreeMap, BTreeSet};

use cli_records::failure::CliError;
use definitions::{ImportDefinition, ImportItem};
use strandline_client::{Admin, CallError, NewQueue, Refusal};

use super::apply::{existing, identity};
use super::report::ImportReport;
use crate::commands::exchange::type_and_name;
use crate::waiting::answered;

/// The definitions of one request, beside those that they name.
const CHUNK_ITEMS: usize = 500;

pub(super) async fn run(
    items: &[ImportItem],
    admin: &Admin,
    report: &mut ImportReport,
) -> Result<(), CliError> {
    let existing = answered(existing(items, admin)).await?;
    let mut by_vhost = BTreeMap::<&str, Vec<&ImportItem>>::new();
    for item in items {
        by_vhost.entry(&item.vhost).or_default().push(item);
    }
    for (vhost, items) in by_vhost {
        let admin = admin.clone().in_vhost(vhost);
        let verdicts = verdicts_in_chunks(&items, &admin).await?;
        for (item, verdict) in items.iter().zip(verdicts) {
            let exists = existing.contains(&identity(vhost, &item.definition));
            match verdict {
                Ok(is_new) => report.count(item.kind(), is_new && !exists),
                Err(_) if exists && !item.is_typed_policy() => report.count(item.kind(), false),
                Err(refusal) => report.refuse(item.kind(), item.label(), refusal),
            }
        }
    }
    Ok(())
}

/// One for each of a vhost's `items`.
async fn verdicts_in_chunks(
    items: &[&ImportItem],
    admin: &Admin,
) -> Result<Vec<Result<bool, Refusal>>, CallError> {
    let mut all = Vec::new();
    // The broker keeps nothing between requests, so each repeats the earlier exchanges and queues that it names.
    let mut earlier = BTreeMap::<_, Vec<usize>>::new();
    for chunk in items.chunks(CHUNK_ITEMS) {
        let names = chunk.iter().flat_map(|item| names_in(item));
        let named = names.filter_map(|name| earlier.get(&name)).flatten();
        let named: BTreeSet<_> = named.copied().collect();
        let repeated = named.iter().map(|at| items[*at]);
        let sent = repeated.chain(chunk.iter().copied());
        let mut verdicts = verdicts(sent.collect(), admin).await?;
        // Only the first chunk has the vhost, and it repeats nothing.
        let own = verdicts.split_off(verdicts.len() - chunk.len());
        for (item, verdict) in chunk.iter().zip(own) {
            if let [name] = names_in(item)[..] {
                earlier.entry(name).or_default().push(all.len());
            }
            all.push(verdict);
        }
    }
    Ok(all)
}

/// The type and name of an exchange or a queue, or of both ends of a binding.
fn names_in(item: &ImportItem) -> Vec<(&'static str, &str)> {
    match &item.definition {
        ImportDefinition::Vhost | ImportDefinition::Policy(_) => Vec::new(),
        ImportDefinition::Exchange(exchange) => vec![("exchange", &exchange.name)],
        ImportDefinition::Queue(queue) => vec![("queue", &queue.name)],
        ImportDefinition::Binding(binding) => vec![
            ("exchange", &binding.source),
            type_and_name(&binding.destination),
        ],
    }
}

/// One for the vhost, then one for each of the other `items`, which are in the order of their kinds.
async fn verdicts(
    items: Vec<&ImportItem>,
    admin: &Admin,
) -> Result<Vec<Result<bool, Refusal>>, CallError> {
    let (mut policies, mut exchanges) = (Vec::new(), Vec::new());
    let (mut queues, mut bindings) = (Vec::new(), Vec::new());
    for item in items {
        match &item.definition {
            ImportDefinition::Vhost => {}
            ImportDefinition::Policy(policy) => policies.push(policy.clone()),
            ImportDefinition::Exchange(exchange) => exchanges.push(exchange.clone()),
            ImportDefinition::Queue(queue) => queues.push(NewQueue::clone(queue)),
            ImportDefinition::Binding(binding) => bindings.push(binding.clone()),
        }
    }
    admin
        .check_definitions(policies, exchanges, queues, bindings)
        .await
}
