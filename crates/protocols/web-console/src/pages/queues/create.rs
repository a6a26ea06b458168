//! `/create-queue`: a list, or a window on a topic.

use maud::{Markup, html};
use model::access::AmqpResource;
use readable::counted;
use rpc::v1::{self, Operation, queue_window::Start};

use super::{millis_span, parse_millis, queue_command, vhost};
use crate::address::hidden;
use crate::links;
use crate::pages::topics::topic_info;
use crate::parts::action::{ActionButton, unless_allowed};
use crate::parts::draft::{DraftValues, is_editing};
use crate::parts::frame::section;
use crate::parts::list::chosen;
use crate::parts::preview::{PreviewFrame, text_field, word_field};
use crate::parts::text::{name, name_link};
use crate::reply::{ConsoleArea, PageError, PageReply, PageResult};
use crate::visit::{Visit, on_topic};

/// Field, label and default. Each field is named as the option of `strand queue create`.
const SETTINGS: [(&str, &str, &str); 5] = [
    ("lease", "Lease", "30s"),
    ("attempts", "Attempts; 0 is no limit", "5"),
    ("backoff", "First backoff", "1s"),
    ("ttl", "Time to live", "no limit"),
    ("max-length", "Maximum length", "no limit"),
];

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let request = requested(visit)?;
    let address = links::queue(&request.vhost, &request.name);
    let created = visit.api.queue().create_queue(request).await?;
    let notice = match created.into_inner().created {
        true => "The queue is created.",
        false => "The queue existed already, with these settings.",
    };
    Ok(PageReply::done(address, notice))
}

fn requested(visit: &Visit) -> Result<v1::CreateQueueRequest, PageError> {
    let query = visit.query();
    let options = v1::QueueOptions {
        lease_ms: parse_millis("lease", query.text("lease"))?,
        attempts: query.number::<u32>("attempts")?.map(i64::from),
        backoff_ms: parse_millis("backoff", query.text("backoff"))?,
        message_ttl_ms: parse_millis("time to live", query.text("ttl"))?,
        max_length: query.number::<u32>("max-length")?.map(i64::from),
        ..Default::default()
    };
    let starts_latest = chosen(visit, "start", &[("earliest", false), ("latest", true)])?.1;
    if starts_latest && query.get("topic").is_none() {
        return Err(PageError::invalid(
            "only a window has a first record; name its topic, or choose `earliest`",
        ));
    }
    let window = query.get("topic").map(|topic| v1::QueueWindow {
        topic: topic.trim().to_owned(),
        start: starts_latest.then_some(Start::Latest(true)),
    });
    if window.is_some() && options.message_ttl_ms.or(options.max_length).is_some() {
        let message =
            "a window has no time to live or maximum length; its topic's retention applies";
        return Err(PageError::invalid(message));
    }
    Ok(v1::CreateQueueRequest {
        vhost: vhost(visit).to_owned(),
        name: query.required("name")?.to_owned(),
        window,
        options: Some(options),
        ..Default::default()
    })
}

pub(crate) async fn show(visit: &Visit, error: Option<PageError>) -> PageResult {
    let query = visit.query();
    let preview = match query.get("name").filter(|_| !is_editing(query)) {
        Some(_) => preview(visit).await,
        None => Ok(html! {}),
    };
    let frame = PreviewFrame {
        area: ConsoleArea::Queues,
        trail: vec![(links::in_vhost("queues", vhost(visit)), "Queues")],
        title: "Create a queue",
        error: error.or(preview.as_ref().err().cloned()),
    };
    frame.around(html! {
        (DraftValues::InAddress.form(visit, preview.as_ref().ok(), html! {
            @if let Some(vhost) = query.get("vhost") { (hidden("vhost", vhost)) }
            label { "Name" input.mono name="name" value=(query.text("name")) required autocomplete="off" spellcheck="false"; }
            div.filters {
                (text_field(query, "topic", "Hand out the records of a topic", "none: a list"))
                (word_field(query, "start", "Its first record", &["earliest", "latest"]))
            }
            div.filters { @for (field, label, hint) in SETTINGS { (text_field(query, field, label, hint)) } }
            p.confirm { button { "Preview" } }
        }))
        (preview.unwrap_or_default())
    })
}

async fn preview(visit: &Visit) -> Result<Markup, PageError> {
    let request = requested(visit)?;
    check(&request)?;
    if let Some(window) = &request.window {
        topic_info(visit, &window.topic).await?;
    }
    let resource = AmqpResource::topic_name(&request.vhost, "queue", &request.name);
    let same_name = v1::ListQueuesRequest {
        vhost: request.vhost.clone(),
        prefix: request.name.clone(),
        page_size: 1,
        ..Default::default()
    };
    let mut queues = visit.api.queue();
    let (first, [may_create]) = tokio::join!(
        queues.list_queues(same_name),
        visit.may([on_topic(Operation::Create, &resource)]),
    );
    let exists = first?
        .get_ref()
        .queues
        .iter()
        .any(|one| one.name == request.name);
    let options = request.options.clone().unwrap_or_default();
    let button = ActionButton {
        label: &format!("Create {}", request.name),
        obstacle: unless_allowed(may_create).or(exists.then_some("A queue of this name exists.")),
        command: queue_command(visit, "create", flags(&request), &[request.name.as_str()]),
        ..ActionButton::default()
    };
    let content = html! {
        div.panel.fields {
            p {
                code { (name(&request.name)) } " in the vhost " code { (name(&request.vhost)) }
                @if let Some(window) = &request.window {
                    " hands out the records of " (name_link(links::topic(&window.topic), &window.topic))
                    @if window.start.is_some() { " that are written from now on." } @else { ", from the earliest." }
                } @else { " stores the messages that are sent to it." }
            }
            ul.bullets {
                @if let Some(lease) = options.lease_ms { li { "A lease lasts " (millis_span(lease)) "." } }
                @if options.attempts == Some(0) { li { "Attempts are not limited." } }
                @if options.attempts() > 0 { li { "A message dies after " (counted(options.attempts(), "failed attempt")) "." } }
                @if let Some(wait) = options.backoff_ms { li { "After its first failure a message waits " (millis_span(wait)) "." } }
                @if let Some(ttl) = options.message_ttl_ms { li { "A message dies when it has been ready for " (millis_span(ttl)) "." } }
                @if let Some(length) = options.max_length { li { "Beyond " (counted(length, "message")) ", the oldest dies." } }
                li { "Other settings have their defaults, unless a policy sets them." }
            }
            (button.render(visit))
        }
    };
    Ok(section("preview", "Preview", html! {}, content))
}

/// What CreateQueue refuses of this form's fields. It has no dry run.
fn check(request: &v1::CreateQueueRequest) -> Result<(), PageError> {
    let (name, options) = (&request.name, request.options.as_ref());
    let lease_ms = options.and_then(|options| options.lease_ms);
    let waits = options.map_or([None; 2], |options| {
        [options.message_ttl_ms, options.backoff_ms]
    });
    let problem = if name.len() > usize::from(u8::MAX) || name.contains(['\r', '\n']) {
        "a queue's name has at most 255 bytes and no line breaks"
    } else if name.starts_with("amq.") {
        "queue names that start with `amq.` are reserved; choose another"
    } else if lease_ms.is_some_and(|millis| !(100..=12 * 3_600_000).contains(&millis)) {
        "a lease lasts 100 ms to 12 hours"
    } else if waits
        .into_iter()
        .flatten()
        .any(|millis| millis > 3_650 * 86_400_000)
    {
        "a time to live or a backoff lasts at most 3,650 days"
    } else {
        return Ok(());
    };
    Err(PageError::invalid(problem))
}

fn flags(request: &v1::CreateQueueRequest) -> Vec<String> {
    let (options, window) = (
        request.options.clone().unwrap_or_default(),
        request.window.as_ref(),
    );
    let flags = [
        window.map(|window| format!("--topic={}", window.topic)),
        window
            .filter(|window| window.start.is_some())
            .map(|_| "--start=latest".to_owned()),
        options.lease_ms.map(|millis| format!("--lease={millis}ms")),
        options
            .attempts
            .map(|attempts| format!("--attempts={attempts}")),
        options
            .backoff_ms
            .map(|millis| format!("--backoff={millis}ms")),
        options
            .message_ttl_ms
            .map(|millis| format!("--ttl={millis}ms")),
        options
            .max_length
            .map(|length| format!("--max-length={length}")),
    ];
    flags.into_iter().flatten().collect()
}
