//! Queues, exchanges, dead letters and connections. Each page shows one vhost, which its address names in `vhost`.

mod activity;
mod amqp;
pub(crate) mod bind;
mod bindings;
pub(crate) mod connection;
pub(crate) mod connections;
pub(crate) mod create;
pub(crate) mod create_exchange;
pub(crate) mod dead_letters;
pub(crate) mod delete;
pub(crate) mod delete_exchange;
pub(crate) mod detail;
pub(crate) mod exchange;
pub(crate) mod exchanges;
mod length_limit;
mod letters;
pub(crate) mod list;
mod message;
pub(crate) mod peek;
pub(crate) mod purge;
pub(crate) mod redrive;
pub(crate) mod send;
mod settings;
pub(crate) mod unbind;
pub(crate) mod whole_message;

use maud::{Markup, html};
use model::access::AmqpResource;
use readable::{span, visible};
use rpc::v1::{self, Operation};

use crate::address::PageAddress;
use crate::links::{self, DEFAULT_VHOST};
use crate::parts::frame::{ViewTab, tabs};
use crate::parts::preview::{PreviewFrame, command_with, text_field};
use crate::parts::text::{known, none};
use crate::reply::{ConsoleArea, PageError};
use crate::visit::{Visit, on_cluster, on_group, on_topic};

/// With more vhosts, the name is typed instead of chosen.
const VHOST_CHOICES_MAX: usize = 100;

fn vhost(visit: &Visit) -> &str {
    visit.query().get("vhost").unwrap_or(DEFAULT_VHOST)
}

/// A queue, and what the visitor may do with it.
struct ShownQueue {
    info: v1::QueueInfo,
    counts: v1::MessageCounts,
    partitions: Vec<v1::QueuePartition>,
    /// Covers purging, and everything about dead letters.
    may_read: bool,
    may_write: bool,
    may_delete: bool,
}

impl ShownQueue {
    /// Describes the queue that a parameter of the address names.
    async fn load(visit: &Visit, parameter: &str) -> Result<Self, PageError> {
        let request = v1::DescribeQueueRequest {
            vhost: vhost(visit).to_owned(),
            queue: visit.query().required(parameter)?.to_owned(),
        };
        let described = visit.api.queue().describe_queue(request).await?;
        let described = described.into_inner();
        let mut info = described.queue.unwrap_or_default();
        let own = AmqpResource::topic_name(&info.vhost, "queue", &info.name);
        let topic = match info.topic.as_str() {
            "" => own.as_str(),
            topic => topic,
        };
        let queries = [
            on_topic(Operation::Read, &own),
            on_topic(Operation::Read, topic),
            on_group(Operation::Read, &info.share_group),
            on_topic(Operation::Write, &own),
            on_topic(Operation::Write, topic),
            on_topic(Operation::Delete, &own),
        ];
        let [read, read_topic, read_group, write, write_topic, may_delete] =
            visit.may(queries).await;
        Ok(Self {
            counts: info.counts.take().unwrap_or_default(),
            partitions: described.partitions,
            may_read: read && read_topic && (read_group || info.share_group.is_empty()),
            may_write: write && write_topic,
            may_delete,
            info,
        })
    }

    fn is_stream(&self) -> bool {
        self.info.kind == "stream"
    }

    fn address(&self) -> PageAddress {
        links::queue(&self.info.vhost, &self.info.name)
    }

    /// `queue/messages`, `queue/send`, `queue/purge` or `queue/delete`.
    fn action(&self, path: &str) -> PageAddress {
        links::in_vhost(path, &self.info.vhost).with("name", &self.info.name)
    }

    fn trail(&self) -> Vec<(PageAddress, &str)> {
        vec![
            (links::in_vhost("queues", &self.info.vhost), "Queues"),
            (self.address(), self.info.name.as_str()),
        ]
    }

    fn preview<'a>(&'a self, title: &'a str, error: Option<PageError>) -> PreviewFrame<'a> {
        PreviewFrame {
            area: ConsoleArea::Queues,
            trail: self.trail(),
            title,
            error,
        }
    }
}

/// `dead-letters`, `dead-letters/redrive` or `dead-letters/delete` of a queue.
fn letters_address(path: &str, queue: &v1::QueueInfo) -> PageAddress {
    links::in_vhost(path, &queue.vhost).with("queue", &queue.name)
}

/// `strand queue VERB …` in the page's vhost.
fn queue_command(visit: &Visit, verb: &str, options: Vec<String>, operands: &[&str]) -> String {
    vhost_command(visit, &["queue", verb], options, operands)
}

fn vhost_command(
    visit: &Visit,
    words: &[&str],
    mut options: Vec<String>,
    operands: &[&str],
) -> String {
    if vhost(visit) != DEFAULT_VHOST {
        options.push(format!("--vhost={}", vhost(visit)));
    }
    command_with(words, &options, operands)
}

/// An operation on an exchange of the page's vhost.
fn on_exchange(visit: &Visit, operation: Operation, name: &str) -> v1::AccessQuery {
    on_topic(
        operation,
        &AmqpResource::topic_name(vhost(visit), "exchange", name),
    )
}

async fn describe_exchange(
    visit: &Visit,
    name: &str,
) -> Result<v1::DescribeExchangeResponse, PageError> {
    let request = v1::DescribeExchangeRequest {
        vhost: vhost(visit).to_owned(),
        exchange: name.to_owned(),
    };
    let found = visit.api.exchange().describe_exchange(request).await?;
    Ok(found.into_inner())
}

fn exchange_preview<'a>(
    visit: &Visit,
    title: &'a str,
    error: Option<PageError>,
) -> PreviewFrame<'a> {
    PreviewFrame {
        area: ConsoleArea::Queues,
        trail: vec![(links::in_vhost("exchanges", vhost(visit)), "Exchanges")],
        title,
        error,
    }
}

/// The area's tabs and the form below them, with the vhost unless there is only one.
async fn navigation(visit: &Visit, current: &str, is_searchable: bool) -> Markup {
    let views = [
        ("queues", "Queues"),
        ("exchanges", "Exchanges"),
        ("dead-letters", "Dead letters"),
        ("connections", "Connections"),
    ];
    // Asking first keeps a page that refreshes out of the audit log.
    let [may_list] = visit.may([on_cluster(Operation::Describe)]).await;
    let views = views
        .into_iter()
        .filter(|(path, _)| may_list || *path != "connections");
    let views = views.map(|(path, label)| ViewTab {
        label,
        address: links::in_vhost(path, vhost(visit)),
        count: None,
        is_current: path == current,
    });
    let chooser = vhost_chooser(visit, may_list).await;
    html! {
        (tabs("views", "Queues", views))
        @if is_searchable || chooser.is_some() {
            form.filters action=(visit.address.path()) {
                (visit.query().hidden_except(&["vhost", "find", "after"]))
                @if let Some(chooser) = &chooser { (chooser) }
                @if is_searchable {
                    label.grow {
                        "Name contains"
                        input name="find" type="search" value=(visit.query().text("find"));
                    }
                }
                button { "Show" }
            }
        }
    }
}

async fn vhost_chooser(visit: &Visit, may_list: bool) -> Option<Markup> {
    let mut names = Vec::new();
    if may_list {
        let mut exchanges = visit.api.exchange();
        if let Ok(listed) = exchanges.list_vhosts(v1::ListVhostsRequest {}).await {
            names = listed.into_inner().vhosts;
        }
    }
    match names.len() {
        1 => None,
        2..=VHOST_CHOICES_MAX => Some(html! {
            label {
                "Vhost"
                select.short name="vhost" {
                    @for one in &names {
                        option value=(one) selected[one.as_str() == vhost(visit)] { (visible(one)) }
                    }
                }
            }
        }),
        _ => Some(text_field(visit.query(), "vhost", "Vhost", DEFAULT_VHOST)),
    }
}

/// A field such as `30s`, in milliseconds.
fn parse_millis(field: &str, text: &str) -> Result<Option<i64>, PageError> {
    if text.trim().is_empty() {
        return Ok(None);
    }
    match model::vocabulary::duration(text, None) {
        Ok(duration) => Ok(Some(readable::millis_of(duration))),
        Err(error) => Err(PageError::invalid(format!(
            "`{text}` is not a valid {field}: {error}"
        ))),
    }
}

/// The age of the oldest ready or held message.
pub(crate) fn oldest(counts: Option<v1::MessageCounts>) -> Markup {
    match counts {
        Some(counts) if counts.ready + counts.held == 0 => none(),
        _ => known(counts.and_then(|it| it.oldest_age_ms).map(millis_span)),
    }
}

fn millis_span(millis: i64) -> String {
    match millis {
        1..100 => format!("{millis} ms"),
        _ => span(millis as f64 / 1_000.0),
    }
}
