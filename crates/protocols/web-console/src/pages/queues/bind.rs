//! `/bind`: adds a binding.

use maud::{Markup, html};
use rpc::v1::{self, Operation};

use super::amqp::{argument_flags, parse_table, table_text};
use super::bindings::{destination_link, exchange_link};
use super::exchange::routing;
use super::{describe_exchange, exchange_preview, on_exchange, vhost, vhost_command};
use crate::address::hidden;
use crate::links;
use crate::parts::action::{ActionButton, unless_allowed};
use crate::parts::draft::{DraftValues, is_editing};
use crate::parts::frame::section;
use crate::parts::list::chosen;
use crate::parts::preview::{lines_field, text_field, word_field};
use crate::parts::text::{name, none};
use crate::reply::{PageError, PageReply, PageResult};
use crate::visit::{Visit, on_cluster};

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let binding = requested(visit)?;
    let address = links::exchange(vhost(visit), &binding.source);
    let request = v1::BindRequest {
        vhost: vhost(visit).to_owned(),
        binding: Some(binding),
    };
    let notice = match visit.api.exchange().bind(request).await?.get_ref().created {
        true => "The binding is added.",
        false => "The binding existed already.",
    };
    Ok(PageReply::done(address, notice))
}

pub(super) fn requested(visit: &Visit) -> Result<v1::BindingInfo, PageError> {
    let query = visit.query();
    Ok(v1::BindingInfo {
        source: query.required("source")?.to_owned(),
        destination: Some(v1::Destination {
            name: query.required("to")?.to_owned(),
            is_exchange: chosen(visit, "kind", &[("queue", false), ("exchange", true)])?.1,
        }),
        key: query.text("key").to_owned(),
        arguments: parse_table(query, "arguments")?,
    })
}

pub(crate) async fn show(visit: &Visit, error: Option<PageError>) -> PageResult {
    let query = visit.query();
    // A link names only one end, and the form sends both.
    let preview = match query.present("source").and(query.present("to")) {
        Some(_) if !is_editing(query) => preview(visit).await,
        _ => Ok(html! {}),
    };
    let error = error.or(preview.as_ref().err().cloned());
    exchange_preview(visit, "Add a binding", error).around(html! {
        (DraftValues::InAddress.form(visit, preview.as_ref().ok(), html! {
            @if let Some(vhost) = query.get("vhost") { (hidden("vhost", vhost)) }
            div.filters {
                (text_field(query, "source", "From the exchange", ""))
                (word_field(query, "kind", "To the", &["queue", "exchange"]))
                (text_field(query, "to", "Named", ""))
                (text_field(query, "key", "Key, pattern or weight", ""))
            }
            (lines_field(query, "arguments", "Arguments, one a line, such as x-match: any", 2))
            p.quiet { "3 is a number, true a boolean, and \"3\" text." }
            p.confirm { button { "Preview" } }
        }))
        (preview.unwrap_or_default())
    })
}

async fn preview(visit: &Visit) -> Result<Markup, PageError> {
    let binding = requested(visit)?;
    let source = describe_exchange(visit, &binding.source)
        .await?
        .exchange
        .unwrap_or_default();
    let [may_bind] = visit
        .may([on_exchange(visit, Operation::Read, &binding.source)])
        .await;
    let definitions = v1::CheckDefinitionsRequest {
        bindings: vec![binding.clone()],
        ..Default::default()
    };
    let exists = may_bind && is_new(visit, definitions).await? == Some(false);
    let button = ActionButton {
        label: "Add the binding",
        obstacle: unless_allowed(may_bind).or(exists.then_some("This binding exists.")),
        command: binding_command(visit, "bind", &binding),
        ..ActionButton::default()
    };
    let content = html! { div.panel.fields { (about(visit, &binding)) p { (routing(&source)) } (button.render(visit)) } };
    Ok(section("preview", "Preview", html! {}, content))
}

/// Fails as creating this one definition would. `None` for a visitor who may not ask, and learns it from the button.
pub(super) async fn is_new(
    visit: &Visit,
    mut request: v1::CheckDefinitionsRequest,
) -> Result<Option<bool>, PageError> {
    if visit.may([on_cluster(Operation::Describe)]).await == [false] {
        return Ok(None);
    }
    request.vhost = vhost(visit).to_owned();
    let mut client = visit.api.exchange();
    let mut checked = client.check_definitions(request).await?.into_inner();
    let verdict = checked.verdicts.pop().unwrap_or_default();
    verdict
        .error
        .map_or(Ok(Some(verdict.created)), |error| Err(error.into()))
}

pub(super) fn about(visit: &Visit, binding: &v1::BindingInfo) -> Markup {
    html! {
        dl.about {
            dt { "From" } dd { "exchange " (exchange_link(vhost(visit), &binding.source)) }
            dt { "To" } dd { (destination_link(vhost(visit), binding.destination.as_ref())) }
            dt { "Key" } dd.mono { @if binding.key.is_empty() { (none()) } @else { (name(&binding.key)) } }
            @if !binding.arguments.is_empty() { dt { "Arguments" } dd.mono { (name(&table_text(&binding.arguments, 2_000))) } }
        }
    }
}

/// Empty if the arguments cannot be typed.
pub(super) fn binding_command(visit: &Visit, verb: &str, binding: &v1::BindingInfo) -> String {
    let Some((to, arguments)) = binding
        .destination
        .as_ref()
        .zip(argument_flags(&binding.arguments))
    else {
        return String::new();
    };
    let kind = if to.is_exchange { "exchange" } else { "queue" };
    let options = vec![
        format!("--{kind}={}", to.name),
        format!("--key={}", binding.key),
    ];
    vhost_command(
        visit,
        &["exchange", verb],
        [options, arguments].concat(),
        &[&binding.source],
    )
}
