//! `/queue/send`: one message. Its form posts `step=preview` first, so that no value stands in an address.

use maud::{Markup, html};
use readable::size;
use rpc::v1;

use super::{ShownQueue, length_limit, millis_span, parse_millis, queue_command, vhost};
use crate::address::{FormFields, hidden};
use crate::links;
use crate::parts::action::{ActionButton, unless_allowed};
use crate::parts::draft::{DraftValues, is_editing};
use crate::parts::frame::section;
use crate::parts::preview::{lines_field, text_field};
use crate::parts::text::name;
use crate::records::{header_list, parse_headers, value_body, value_line};
use crate::reply::{PageError, PageReply, PageResult};
use crate::visit::Visit;

/// A longer value is not offered as a command.
const COMMAND_VALUE_BYTES_MAX: usize = 4 << 10;

pub(crate) async fn act(visit: &Visit) -> PageResult {
    if visit.form.text("step") != "confirm" {
        return show(visit, None).await;
    }
    let queue = visit.query().required("name")?;
    let request = v1::SendRequest {
        vhost: vhost(visit).to_owned(),
        queue: queue.to_owned(),
        messages: vec![entry(&visit.form)?],
    };
    let sent = visit.api.queue().send(request).await?.into_inner();
    if let Some(error) = sent.results.into_iter().find_map(|result| result.error) {
        return Err(error.into());
    }
    let notice = "The message is sent. A quorum of replicas has it.";
    Ok(PageReply::done(links::queue(vhost(visit), queue), notice))
}

fn entry(form: &FormFields) -> Result<v1::SendEntry, PageError> {
    let lines = |field: &str| form.text(field).replace("\r\n", "\n");
    let record = v1::Record {
        key: form.get("key").map(|key| key.to_owned().into()),
        value: Some(lines("value").into()),
        headers: parse_headers(&lines("headers"))?,
        ..Default::default()
    };
    Ok(v1::SendEntry {
        record: Some(record),
        priority: form.number::<u8>("priority")?.unwrap_or(0).into(),
        delay_ms: parse_millis("delay", form.text("delay"))?.unwrap_or(0),
        ttl_ms: None,
    })
}

pub(crate) async fn show(visit: &Visit, error: Option<PageError>) -> PageResult {
    let (queue, form) = (ShownQueue::load(visit, "name").await?, &visit.form);
    let preview = match form.get("step").filter(|_| !is_editing(form)) {
        Some(_) => entry(form).map(|entry| preview(visit, &queue, entry)),
        None => Ok(html! {}),
    };
    let error = error.or(preview.as_ref().err().cloned());
    let has_priorities = queue
        .info
        .options
        .as_ref()
        .is_some_and(|options| options.max_priority() > 0);
    queue.preview("Send a message", error).around(html! {
        @if let Ok(preview) = &preview { (preview) }
        (DraftValues::Posted.form(visit, preview.as_ref().ok(), html! {
            (lines_field(form, "value", "Value", 9))
            (lines_field(form, "headers", "Headers, one a line as name: value", 2))
            div.filters {
                (text_field(form, "key", "Key", "none"))
                @if queue.info.topic.is_empty() { (text_field(form, "delay", "Delay, such as 15min", "none")) }
                @if has_priorities { (text_field(form, "priority", "Priority", "0")) }
            }
            p.confirm { button { "Preview" } }
        }))
    })
}

fn preview(visit: &Visit, queue: &ShownQueue, entry: v1::SendEntry) -> Markup {
    let button = ActionButton {
        label: "Send this message",
        fields: html! { (hidden("step", "confirm")) (visit.form.hidden_except(&["step"])) },
        obstacle: unless_allowed(queue.may_write),
        command: send_command(visit, &queue.info.name, &entry).unwrap_or_default(),
        ..ActionButton::default()
    };
    let record = entry.record.unwrap_or_default();
    let options = queue.info.options.clone().unwrap_or_default();
    let priority = i64::from(entry.priority).min(options.max_priority());
    let content = html! {
        div.panel.fields {
            div { (value_body(record.value.as_deref())) }
            dl.about {
                dt { "Size" } dd { (size(record.value().len() as i64)) }
                @if record.key.is_some() { dt { "Key" } dd.mono { (value_line(record.key.as_deref())) } }
                @if !record.headers.is_empty() { dt { "Headers" } dd { (header_list(&record.headers)) } }
                @if entry.delay_ms > 0 { dt { "Delay" } dd { (millis_span(entry.delay_ms)) } }
                @if entry.priority > 0 {
                    dt { "Priority" }
                    dd { (priority) @if priority < i64::from(entry.priority) { ", the highest of this queue" } }
                }
            }
            (length_limit::after_send(&options, &queue.counts, record.value().len() as i64))
            @if !queue.info.topic.is_empty() {
                p { "It is written to the topic " (name(&queue.info.topic)) ", so all readers of that topic get it." }
            }
            (button.render(visit))
        }
    };
    section("preview", "Preview", html! {}, content)
}

fn send_command(visit: &Visit, queue: &str, entry: &v1::SendEntry) -> Option<String> {
    let record = entry.record.as_ref()?;
    let value = str::from_utf8(record.value()).ok();
    let value = value.filter(|value| value.len() <= COMMAND_VALUE_BYTES_MAX)?;
    let headers = record.headers.iter().map(|header| {
        let (key, value) = (
            String::from_utf8_lossy(&header.key),
            String::from_utf8_lossy(header.value()),
        );
        format!("--header={key}={value}")
    });
    let others = [
        visit.form.get("key").map(|key| format!("--key={key}")),
        (entry.delay_ms > 0).then(|| format!("--delay={}ms", entry.delay_ms)),
        (entry.priority > 0).then(|| format!("--priority={}", entry.priority)),
    ];
    let options = headers.chain(others.into_iter().flatten()).collect();
    Some(queue_command(visit, "send", options, &[queue, value]))
}
