//! `/queues`: the queues of a vhost, with their counts and rates.

use maud::{Markup, html};
use readable::{count, rate};
use rpc::v1::{self, Operation, QueueOrder};

use super::{letters_address, navigation, oldest, queue_command, vhost};
use crate::links;
use crate::parts::chart::sparkline;
use crate::parts::finding::{Tone, gaps};
use crate::parts::frame::{PageHeading, empty};
use crate::parts::list::{PAGE_SIZE, chosen, is_reversed, position, sort_column, table};
use crate::parts::text::{known, name, name_link, none};
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageResult};
use crate::visit::{Visit, on_any_topic};

const ORDERS: [(&str, QueueOrder); 9] = [
    ("name", QueueOrder::Name),
    ("ready", QueueOrder::Ready),
    ("delayed", QueueOrder::Delayed),
    ("held", QueueOrder::Held),
    ("dead", QueueOrder::Dead),
    ("consumers", QueueOrder::Consumers),
    ("oldest", QueueOrder::Oldest),
    ("sent", QueueOrder::Sent),
    ("acknowledged", QueueOrder::Acknowledged),
];

/// The page that the address selects.
pub(super) async fn search(
    visit: &Visit,
    filter: v1::QueueFilter,
) -> Result<v1::ListQueueSummariesResponse, PageError> {
    let request = v1::ListQueueSummariesRequest {
        vhost: Some(vhost(visit).to_owned()),
        contains: visit.query().text("find").to_owned(),
        filter: filter.into(),
        order: chosen(visit, "sort", &ORDERS)?.1.into(),
        reverse: is_reversed(visit),
        page_size: PAGE_SIZE,
        page_token: visit.query().text("after").to_owned(),
    };
    let found = visit.api.monitor().list_queue_summaries(request).await?;
    Ok(found.into_inner())
}

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let (find, after) = (visit.query().text("find"), visit.query().text("after"));
    let (page, navigation, [may_create]) = tokio::join!(
        search(visit, v1::QueueFilter::All),
        navigation(visit, "queues", true),
        visit.may([on_any_topic(Operation::Create)]),
    );
    let page = page?;
    let create = links::in_vhost("create-queue", vhost(visit));
    let heading = PageHeading {
        title: "Queues",
        summary: html! { "A queue gives each message to one worker at a time." },
        actions: html! { @if may_create { a.button.primary href=(create) { "Create a queue" } } },
        ..PageHeading::default()
    };
    let content = html! {
        (heading.render())
        (gaps(page.coverage.as_ref()))
        (navigation)
        div #list {
            @if !page.queues.is_empty() || !after.is_empty() {
                (queue_table(visit, &page))
            } @else if find.is_empty() {
                (first_queue(visit))
            } @else {
                (empty("No queue matches", html! { p { "No name contains " code { (name(find)) } "." } }))
            }
        }
    };
    let page = ConsolePage::new(ConsoleArea::Queues, "Queues", content);
    Ok(page.refreshing().into())
}

fn first_queue(visit: &Visit) -> Markup {
    let commands = [
        queue_command(visit, "create", Vec::new(), &["mail"]),
        queue_command(visit, "send", Vec::new(), &["mail", "hello"]),
        queue_command(visit, "receive", vec!["--ack".to_owned()], &["mail"]),
    ];
    let title = match visit.is_cluster_closed {
        true => "No queues that you may see",
        false => "No queues yet",
    };
    let content = html! {
        p { "Create one, send a message and receive it. From a terminal:" }
        pre tabindex="0" { (commands.join("\n")) }
        p { "The queues that AMQP clients declare, and those of Kafka share groups, appear here too." }
    };
    empty(title, content)
}

pub(super) fn queue_table(visit: &Visit, page: &v1::ListQueueSummariesResponse) -> Markup {
    let sort = visit.query().get("sort").unwrap_or("name");
    let columns = html! {
        (sort_column(visit, sort, ("name", "Queue"), ""))
        (sort_column(visit, sort, ("ready", "Ready"), "n"))
        (sort_column(visit, sort, ("delayed", "Delayed"), "n"))
        (sort_column(visit, sort, ("held", "Held"), "n"))
        (sort_column(visit, sort, ("dead", "Dead"), "n"))
        (sort_column(visit, sort, ("consumers", "Consumers"), "n"))
        (sort_column(visit, sort, ("oldest", "Oldest"), "n"))
        (sort_column(visit, sort, ("sent", "Sent/s"), "n"))
        (sort_column(visit, sort, ("acknowledged", "Acked/s"), "n"))
        th.n scope="col" { "Last hour" }
    };
    html! {
        (table("Queues", columns, html! { @for queue in &page.queues { (row(queue)) } }))
        @if let Some(page_position) = &page.position { (position(visit, page_position, page.queues.len())) }
    }
}

fn row(summary: &v1::QueueSummary) -> Markup {
    let queue = &summary.info.clone().unwrap_or_default();
    let counts = queue.counts.as_ref();
    let number = |pick: fn(&v1::MessageCounts) -> i64| known(counts.map(pick).map(count));
    // A stream has no leases, and its readers are not counted.
    let leased = |pick: fn(&v1::MessageCounts) -> i64| match queue.kind.as_str() {
        "stream" => none(),
        _ => number(pick),
    };
    let dead = match counts.filter(|counts| counts.dead > 0) {
        Some(counts) => html! {
            a.warn href=(letters_address("dead-letters", queue)) { (count(counts.dead)) }
        },
        None => leased(|counts| counts.dead),
    };
    let age = match queue.kind.as_str() {
        "stream" => none(),
        _ => oldest(queue.counts),
    };
    // A share group's members do not attach to its queue.
    let consumers = match queue.share_group.as_str() {
        "" => leased(|counts| counts.consumers),
        group => html! { a href=(links::group(group)) { "Members" } },
    };
    let cells = [
        ("n", number(|counts| counts.ready)),
        ("n", leased(|counts| counts.delayed)),
        ("n", leased(|counts| counts.held)),
        ("n", dead),
        ("n", consumers),
        ("n", age),
        ("n", known(summary.rates.map(|it| rate(it.sent)))),
        (
            "n",
            known(summary.rates.and_then(|it| it.acknowledged).map(rate)),
        ),
        ("", sparkline(&summary.last_hour, Tone::Good)),
    ];
    html! {
        tr data-row {
            th.wrap scope="row" {
                (name_link(links::queue(&queue.vhost, &queue.name), &queue.name))
                @if !queue.topic.is_empty() { span.note { (queue.kind) " of " (name(&queue.topic)) } }
                @if counts.is_none() { span.note.warn { "Its leader did not answer." } }
            }
            @for (class, cell) in &cells { td class=(class) { (cell) } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_counts_are_not_shown_as_zero() {
        let shown = row(&v1::QueueSummary::default()).into_string();
        assert_eq!(shown.matches("Not known").count(), 8, "{shown}");
    }

    #[test]
    fn waiting_messages_without_an_age_have_an_unknown_one() {
        let unknown = |kind: &str, ready| {
            let mut summary = v1::QueueSummary::default();
            let queue = summary.info.insert(v1::QueueInfo::default());
            queue.kind = kind.to_owned();
            queue.counts.get_or_insert_default().ready = ready;
            row(&summary).0.matches("Not known").count()
        };
        assert_eq!(unknown("window", 1), unknown("window", 0) + 1);
        assert_eq!(unknown("stream", 1), unknown("stream", 0));
    }
}
