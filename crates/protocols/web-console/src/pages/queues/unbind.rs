//! `/unbind`: removes a binding. Its arguments can be too long for an address, which has their digest.

use std::collections::{BTreeMap, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};

use maud::html;
use rpc::v1::{self, Operation, amqp_value::Kind};

use super::bind::{about, binding_command, requested};
use super::{describe_exchange, exchange_preview, on_exchange, vhost};
use crate::address::PageAddress;
use crate::links;
use crate::parts::action::{ActionButton, check_typed, unless_allowed};
use crate::reply::{PageError, PageReply, PageResult};
use crate::visit::Visit;

pub(super) fn address(vhost: &str, binding: &v1::BindingInfo) -> PageAddress {
    let to = binding.destination.clone().unwrap_or_default();
    links::in_vhost("unbind", vhost)
        .with("source", &binding.source)
        .with_optional("kind", to.is_exchange.then_some("exchange"))
        .with("to", to.name)
        .with("key", &binding.key)
        .with_optional("digest", digest(binding))
}

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let binding = find(visit).await?;
    let source = binding.source.clone();
    let exchange = describe_exchange(visit, &source).await?.exchange;
    if exchange.is_some_and(|it| it.auto_delete) {
        check_typed(visit, &source)?;
    }
    let request = v1::UnbindRequest {
        vhost: vhost(visit).to_owned(),
        binding: Some(binding),
    };
    let response = visit.api.exchange().unbind(request).await?;
    if !response.get_ref().removed {
        return Err(PageError::outdated(
            "the binding has arguments that only an AMQP client can name; unbind it there",
        ));
    }
    let address = match describe_exchange(visit, &source).await {
        Ok(_) => links::exchange(vhost(visit), &source),
        Err(_) => links::in_vhost("exchanges", vhost(visit)),
    };
    Ok(PageReply::done(address, "The binding is removed."))
}

pub(crate) async fn show(visit: &Visit, error: Option<PageError>) -> PageResult {
    let binding = find(visit).await?;
    let source = describe_exchange(visit, &binding.source)
        .await?
        .exchange
        .unwrap_or_default();
    let [may_unbind] = visit
        .may([on_exchange(visit, Operation::Read, &binding.source)])
        .await;
    let button = ActionButton {
        label: "Remove the binding",
        typed_name: source.auto_delete.then_some(&source.name),
        obstacle: unless_allowed(may_unbind),
        command: binding_command(visit, "unbind", &binding),
        ..ActionButton::default()
    };
    exchange_preview(visit, "Remove a binding", error).around(html! {
        div.panel.fields {
            (about(visit, &binding))
            p {
                "A message that no other binding matches is then dropped, unless there is an alternate exchange."
                @if source.auto_delete { " The exchange is deleted with its last binding, and any messages that it delays are lost." }
            }
            (button.render(visit))
        }
    })
}

async fn find(visit: &Visit) -> Result<v1::BindingInfo, PageError> {
    let (wanted, arguments) = (requested(visit)?, visit.query().number("digest")?);
    let mut request = v1::ListBindingsRequest {
        vhost: vhost(visit).to_owned(),
        source: Some(wanted.source),
        destination: wanted.destination,
        ..Default::default()
    };
    loop {
        let mut client = visit.api.exchange();
        let page = client.list_bindings(request.clone()).await?.into_inner();
        let is_wanted = |it: &v1::BindingInfo| it.key == wanted.key && digest(it) == arguments;
        match page.bindings.into_iter().find(is_wanted) {
            Some(binding) => return Ok(binding),
            None if page.next_page_token.is_empty() => {
                return Err(PageError::not_found("there is no such binding"));
            }
            None => request.page_token = page.next_page_token,
        }
    }
}

fn digest(binding: &v1::BindingInfo) -> Option<u64> {
    let mut hasher = DefaultHasher::new();
    hash_table(&binding.arguments, &mut hasher);
    (!binding.arguments.is_empty()).then(|| hasher.finish())
}

fn hash_table(table: &HashMap<String, v1::AmqpValue>, hasher: &mut DefaultHasher) {
    ("table", table.len()).hash(hasher);
    for (key, value) in BTreeMap::from_iter(table) {
        key.hash(hasher);
        hash_value(value, hasher);
    }
}

fn hash_value(value: &v1::AmqpValue, hasher: &mut DefaultHasher) {
    match &value.kind {
        Some(Kind::Table(table)) => hash_table(&table.entries, hasher),
        Some(Kind::Array(array)) => {
            ("array", array.values.len()).hash(hasher);
            array.values.iter().for_each(|it| hash_value(it, hasher));
        }
        plain => format!("{plain:?}").hash(hasher),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_that_are_shown_alike_have_different_addresses() {
        let kinds = [
            Kind::Binary("a".into()),
            Kind::Binary("b".into()),
            Kind::Integer(1),
            Kind::Number(1.0),
        ];
        let addresses = kinds.map(|kind| {
            let arguments = [("tenant".to_owned(), v1::AmqpValue { kind: Some(kind) })].into();
            address(
                "/",
                &v1::BindingInfo {
                    arguments,
                    ..Default::default()
                },
            )
            .to_string()
        });
        assert_eq!(std::collections::BTreeSet::from(addresses).len(), 4);
    }
}
