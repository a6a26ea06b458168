//! `/queues`: the queues of a vhost, with their counts.

use maud::{Markup, html};
use readable::count;
use rpc::v1::{self, Operation};

use super::{letters_address, millis_span, navigation, queue_command, queue_page, vhost};
use crate::links;
use crate::parts::frame::{PageHeading, empty};
use crate::parts::list::{PAGE_SIZE, pager, table};
use crate::parts::text::{known, name, name_link, none};
use crate::reply::{ConsoleArea, ConsolePage, PageResult};
use crate::visit::{Visit, on_any_topic};

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let (find, after) = (visit.query().text("find"), visit.query().text("after"));
    let (page, navigation, [may_create]) = tokio::join!(
        queue_page(visit, find, PAGE_SIZE, after),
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
        (navigation)
        div #list {
            @if !page.queues.is_empty() || !after.is_empty() {
                (queue_table(&page.queues))
                (pager(visit, "", &page.next_page_token))
            } @else if find.is_empty() {
                (first_queue(visit))
            } @else {
                (empty("No queue matches", html! { p { "No name starts with " code { (name(find)) } "." } }))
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

pub(super) fn queue_table(queues: &[v1::QueueInfo]) -> Markup {
    let columns = html! {
        th scope="col" { "Queue" }
        th.n scope="col" { "Ready" }
        th.n.later scope="col" { "Delayed" }
        th.n.late scope="col" { "Held" }
        th.n scope="col" { "Dead" }
        th.n.late scope="col" { "Consumers" }
        th.n.later scope="col" { "Oldest" }
    };
    table(
        "Queues",
        columns,
        html! { @for queue in queues { (row(queue)) } },
    )
}

fn row(queue: &v1::QueueInfo) -> Markup {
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
    let oldest = counts.map(|counts| match counts.oldest_age_ms {
        Some(age) => html! { (millis_span(age)) },
        None => none(),
    });
    // A share group's members do not attach to its queue.
    let consumers = match queue.share_group.as_str() {
        "" => leased(|counts| counts.consumers),
        group => html! { a href=(links::group(group)) { "Members" } },
    };
    let cells = [
        ("n", number(|counts| counts.ready)),
        ("n later", leased(|counts| counts.delayed)),
        ("n late", leased(|counts| counts.held)),
        ("n", dead),
        ("n late", consumers),
        ("n later", known(oldest)),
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
        let shown = row(&v1::QueueInfo::default()).into_string();
        assert_eq!(shown.matches("Not known").count(), 6, "{shown}");
    }
}
