//! `/queue`: what is wrong with a queue, its counts, history, consumers, settings and bindings. Looking takes no lease.

use std::cmp::Reverse;

use maud::{Markup, html};
use readable::{count, counted, size};
use rpc::v1::{self, DeadLetterAction};

use super::activity::ShownActivity;
use super::bindings::binding_list;
use super::settings::settings;
use super::{ShownQueue, letters_address, millis_span, queue_command};
use crate::links;
use crate::parts::action::copy_button;
use crate::parts::finding::{Tone, finding, refusal};
use crate::parts::frame::{PageHeading, fact, section};
use crate::parts::list::{PAGE_SIZE, table};
use crate::parts::text::{name_link, none};
use crate::reply::{ConsoleArea, ConsolePage, PageResult};
use crate::visit::Visit;

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let destination = v1::Destination {
        name: visit.query().required("name")?.to_owned(),
        is_exchange: false,
    };
    let if_none = "No binding leads here. The default exchange reaches the queue by its name.";
    let (queue, activity, bindings) = tokio::join!(
        ShownQueue::load(visit, "name"),
        ShownActivity::load(visit),
        binding_list(visit, None, Some(destination), if_none),
    );
    let queue = queue?;
    let bind = links::in_vhost("bind", &queue.info.vhost).with("to", &queue.info.name);
    let bind = html! { @if !queue.info.exclusive { a.more href=(bind) { "Add a binding" } } };
    let receive = queue_command(visit, "receive", Vec::new(), &[queue.info.name.as_str()]);
    let content = html! {
        (heading(&queue))
        div #findings .findings { @if !queue.is_stream() { (findings(&queue, &receive)) } }
        (facts(&queue))
        @match &activity {
            Ok(activity) => { (activity.render(visit, &queue)) }
            Err(error) => {
                div #rates { (refusal("Its rates and consumers are missing.", error)) }
                div #gaps {} div #charts {} div #consumers {}
            }
        }
        (section("settings", "Settings", html! {}, settings(&queue.info)))
        @if !queue.partitions.is_empty() { (partitions(&queue)) }
        (section("bindings", "Bindings that lead here", bind, bindings))
    };
    let page = ConsolePage::new(ConsoleArea::Queues, queue.info.name.as_str(), content);
    Ok(page.refreshing().into())
}

fn heading(queue: &ShownQueue) -> Markup {
    let info = &queue.info;
    let topic = name_link(links::topic(&info.topic), &info.topic);
    let summary = html! {
        @if info.topic.is_empty() { "A list: it stores the messages that are sent to it." }
        @else if queue.is_stream() { "A stream: AMQP clients read the topic " (topic) " by offset." }
        @else { "A window: it hands out the records of the topic " (topic) "." }
        @if !info.share_group.is_empty() { " It belongs to the share group " (name_link(links::group(&info.share_group), &info.share_group)) "." }
    };
    let may_purge = queue.may_read && !queue.is_stream() && !info.exclusive;
    let actions = html! {
        @if queue.may_write { a.button.primary href=(queue.action("queue/send")) { "Send a message" } }
        @if queue.may_read && !info.exclusive { a.button href=(queue.action("queue/messages")) { "Look at messages" } }
        @if may_purge { a.button href=(queue.action("queue/purge")) { "Purge" } }
        @if queue.may_delete { a.button.danger href=(queue.action("queue/delete")) { "Delete" } }
    };
    let heading = PageHeading {
        trail: vec![(links::in_vhost("queues", &info.vhost), "Queues")],
        title: &info.name,
        summary,
        actions,
    };
    heading.render()
}

/// `receive` is the command that receives from the queue.
fn findings(queue: &ShownQueue, receive: &str) -> Markup {
    let (counts, options) = (
        &queue.counts,
        queue.info.options.clone().unwrap_or_default(),
    );
    let warn = |headline: String, detail: &str, actions: Markup| {
        finding(
            Tone::Warning,
            html! { (headline) },
            html! { (detail) },
            actions,
        )
    };
    let mut found = Vec::new();
    // A worker that polls is no consumer, but it holds messages. A share group's page knows its members.
    if counts.ready > 0
        && counts.consumers == 0
        && counts.held == 0
        && queue.info.share_group.is_empty()
    {
        let headline = format!(
            "{} ready, and no consumer.",
            counted(counts.ready, "message")
        );
        let age = counts.oldest_age_ms.map(millis_span);
        let age = age.map(|age| format!("The oldest has waited {age}. "));
        let detail = age.unwrap_or_default() + "Start a worker, unless one polls this queue.";
        found.push(warn(
            headline,
            &detail,
            copy_button("Copy a command to receive", receive),
        ));
    }
    let is_at = |limit: Option<i64>, value: i64| limit.is_some_and(|limit| value >= limit.max(1));
    if is_at(options.max_length, counts.ready + counts.delayed)
        || is_at(options.max_bytes, counts.bytes)
    {
        let link = html! { a.button href="#settings" { "See the limit" } };
        let detail = "With each new message, one is refused or dies.";
        found.push(warn("The queue is full.".to_owned(), detail, link));
    }
    if counts.ready > 0 && is_at(options.max_held, counts.held) {
        let link = html! { a.button href="#settings" { "See the limit" } };
        let headline = "The workers hold as many messages as the queue allows.".to_owned();
        found.push(warn(headline, "The others wait until a lease ends.", link));
    }
    if counts.dead > 0 {
        let detail = match options.dead_letters() {
            DeadLetterAction::Forward => {
                "Dead letters stay here until their target has stored them."
            }
            _ => "Dead letters stay until they are redriven or deleted.",
        };
        let address = letters_address("dead-letters", &queue.info);
        let may_look = queue.may_read && !queue.info.exclusive;
        let link = html! { @if may_look { a.button href=(address) { "Look at them" } } };
        found.push(warn(
            format!("{} waiting.", counted(counts.dead, "dead letter")),
            detail,
            link,
        ));
    }
    html! { @for one in &found { (one) } }
}

fn facts(queue: &ShownQueue) -> Markup {
    let counts = &queue.counts;
    let number = |label: &str, value: i64, note: &str| fact(label, html! { (count(value)) }, note);
    let again = format!("{} again", count(counts.redelivered_total));
    html! {
        dl #facts .facts {
            @if queue.is_stream() { (number("Records", counts.ready, "")) } @else {
                (number("Ready", counts.ready, ""))
                (number("Delayed", counts.delayed, ""))
                (number("Held", counts.held, ""))
                (number("Dead", counts.dead, ""))
                @if queue.info.share_group.is_empty() { (number("Consumers", counts.consumers, "")) }
                @if let Some(age) = counts.oldest_age_ms { (fact("Oldest", html! { (millis_span(age)) }, "")) }
                @if queue.info.topic.is_empty() { (fact("Size", html! { (size(counts.bytes)) }, "")) }
                (number("Delivered", counts.delivered_total, &again))
                (number("Acknowledged", counts.acknowledged_total, ""))
                (number("Died", counts.dead_total, "in all"))
                (dropped(queue.info.dropped.as_ref()))
            }
        }
    }
}

fn dropped(dropped: Option<&v1::DroppedMessages>) -> Markup {
    let Some(dropped) = dropped else {
        return fact("Dropped", html! { "?" }, "a leader has not reported them");
    };
    let mut reasons: Vec<_> = dropped.by_reason.iter().collect();
    reasons.sort_by_key(|(reason, messages)| (Reverse(**messages), *reason));
    let total = reasons.iter().map(|(_, messages)| **messages).sum();
    let named = |(reason, messages): &(&String, &i64)| {
        format!("{} {}", count(**messages), reason.replace('_', " "))
    };
    let note = reasons.iter().map(named).collect::<Vec<_>>().join(", ");
    fact("Dropped", html! { (count(total)) }, &note)
}

fn partitions(queue: &ShownQueue) -> Markup {
    let counted_ones = queue.partitions.iter();
    let counted_ones = counted_ones.filter_map(|one| Some((one, one.counts.as_ref()?)));
    let mut shown: Vec<_> = counted_ones.collect();
    shown.sort_by_key(|(_, counts)| Reverse(counts.ready));
    shown.truncate(PAGE_SIZE as usize);
    let has_leases = !queue.is_stream();
    let columns = html! {
        th scope="col" { "Partition" }
        @if has_leases {
            th.n scope="col" { "Ready" }
            th.n scope="col" { "Delayed" }
            th.n scope="col" { "Held" }
            th.n scope="col" { "Dead" }
            th.n scope="col" { "First unsettled offset" }
        } @else { th.n scope="col" { "Records" } }
    };
    let rows = html! {
        @for (one, counts) in &shown {
            tr data-row {
                th scope="row" { (one.partition) }
                td.n { (count(counts.ready)) }
                @if has_leases {
                    td.n { (count(counts.delayed)) }
                    td.n { (count(counts.held)) }
                    td.n { (count(counts.dead)) }
                    td.n {
                        @if let Some(start) = one.start_offset {
                            a href=(links::records_from(&queue.info.topic, one.partition, start)) { (count(start)) }
                        } @else { (none()) }
                    }
                }
            }
        }
    };
    let total = count(queue.partitions.len() as i64);
    let beside = html! { p { (shown.len()) " of " (total) ", fullest first" } };
    section(
        "partitions",
        "Partitions",
        beside,
        table("Counts by partition", columns, rows),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn findings_of(ready: i64, held: i64, consumers: i64) -> String {
        let queue = ShownQueue {
            info: v1::QueueInfo::default(),
            counts: v1::MessageCounts {
                ready,
                held,
                consumers,
                ..Default::default()
            },
            partitions: Vec::new(),
            may_read: true,
            may_write: true,
            may_delete: true,
        };
        findings(&queue, "").into_string()
    }

    #[test]
    fn ready_messages_are_a_finding_only_while_no_worker_shows() {
        assert!(findings_of(3, 0, 0).contains("3 messages ready, and no consumer."));
        for (ready, held, consumers) in [(0, 0, 0), (3, 1, 0), (3, 0, 1)] {
            assert_eq!(findings_of(ready, held, consumers), "");
        }
    }
}
