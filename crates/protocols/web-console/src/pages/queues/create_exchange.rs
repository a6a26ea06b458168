//! `/create-exchange`.

use maud::{Markup, html};
use model::exchange::ExchangeKind;
use rpc::v1::{self, Operation};

use super::amqp::{argument_flags, parse_table, table_text};
use super::bind::is_new;
use super::exchange::routing;
use super::exchanges::flags;
use super::{exchange_preview, on_exchange, vhost, vhost_command};
use crate::address::hidden;
use crate::links;
use crate::parts::action::{ActionButton, unless_allowed};
use crate::parts::draft::{DraftValues, is_editing};
use crate::parts::frame::section;
use crate::parts::list::chosen;
use crate::parts::preview::{lines_field, word_field};
use crate::parts::text::name;
use crate::reply::{PageError, PageReply, PageResult};
use crate::visit::Visit;

/// Field and label. Each field is named as the option of `strand exchange create`.
const SWITCHES: [(&str, &str); 3] = [
    ("internal", "Only for other exchanges"),
    ("auto-delete", "Delete with its last binding"),
    ("transient", "Declared as not durable"),
];

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let exchange = requested(visit)?;
    let address = links::exchange(vhost(visit), &exchange.name);
    let request = v1::CreateExchangeRequest {
        vhost: vhost(visit).to_owned(),
        exchange: Some(exchange),
    };
    let response = visit.api.exchange().create_exchange(request).await?;
    let notice = match response.get_ref().created {
        true => "The exchange is created.",
        false => "The exchange existed already, with these settings.",
    };
    Ok(PageReply::done(address, notice))
}

fn requested(visit: &Visit) -> Result<v1::ExchangeInfo, PageError> {
    let [internal, auto_delete, transient] =
        SWITCHES.map(|(field, _)| chosen(visit, field, &[("no", false), ("yes", true)]));
    Ok(v1::ExchangeInfo {
        name: visit.query().required("name")?.to_owned(),
        r#type: chosen(visit, "type", &ExchangeKind::ALL.map(|it| (it.name(), ())))?
            .0
            .to_owned(),
        internal: internal?.1,
        auto_delete: auto_delete?.1,
        transient: transient?.1,
        arguments: parse_table(visit.query(), "arguments")?,
    })
}

pub(crate) async fn show(visit: &Visit, error: Option<PageError>) -> PageResult {
    let query = visit.query();
    let preview = match query.get("name").filter(|_| !is_editing(query)) {
        Some(_) => preview(visit).await,
        None => Ok(html! {}),
    };
    let error = error.or(preview.as_ref().err().cloned());
    exchange_preview(visit, "Create an exchange", error).around(html! {
        (DraftValues::InAddress.form(visit, preview.as_ref().ok(), html! {
            @if let Some(vhost) = query.get("vhost") { (hidden("vhost", vhost)) }
            label { "Name" input.mono name="name" value=(query.text("name")) required autocomplete="off" spellcheck="false"; }
            div.filters {
                (word_field(query, "type", "Type", &ExchangeKind::ALL.map(ExchangeKind::name)))
                @for (field, label) in SWITCHES { (word_field(query, field, label, &["no", "yes"])) }
            }
            (lines_field(query, "arguments", "Arguments, one a line, such as alternate-exchange: unrouted", 2))
            p.confirm { button { "Preview" } }
        }))
        (preview.unwrap_or_default())
    })
}

async fn preview(visit: &Visit) -> Result<Markup, PageError> {
    let exchange = requested(visit)?;
    let [may_create] = visit
        .may([on_exchange(visit, Operation::Create, &exchange.name)])
        .await;
    let definitions = v1::CheckDefinitionsRequest {
        exchanges: vec![exchange.clone()],
        ..Default::default()
    };
    let exists = may_create && is_new(visit, definitions).await? == Some(false);
    let command = argument_flags(&exchange.arguments).map(|mut options| {
        options.push(format!("--type={}", exchange.r#type));
        let set = SWITCHES
            .iter()
            .filter(|(field, _)| visit.query().text(field) == "yes");
        options.extend(set.map(|(field, _)| format!("--{field}")));
        vhost_command(visit, &["exchange", "create"], options, &[&exchange.name])
    });
    let button = ActionButton {
        label: &format!("Create {}", exchange.name),
        obstacle: unless_allowed(may_create).or(exists.then_some("This exchange exists.")),
        command: command.unwrap_or_default(),
        ..ActionButton::default()
    };
    let content = html! {
        div.panel.fields {
            p { code { (name(&exchange.name)) } " in the vhost " code { (name(vhost(visit))) } " is " (flags(&exchange)) "." }
            ul.bullets {
                li { (routing(&exchange)) }
                @if !exchange.arguments.is_empty() { li { "Arguments: " code { (name(&table_text(&exchange.arguments, 2_000))) } } }
            }
            (button.render(visit))
        }
    };
    Ok(section("preview", "Preview", html! {}, content))
}
