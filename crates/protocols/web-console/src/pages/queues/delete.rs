//! `/queue/delete`. A queue that was previewed as empty, unused or without dead letters is deleted only if it still is.

use maud::{Markup, html};
use readable::{ClusterPart, count, counted};
use rpc::v1;

use super::activity::ShownActivity;
use super::{ShownQueue, queue_command, vhost};
use crate::address::hidden;
use crate::links;
use crate::pages::topics::delete::reading_groups;
use crate::parts::action::{ActionButton, check_pinned, check_typed, unless_allowed};
use crate::parts::dependents::dependents;
use crate::parts::text::{name, name_link};
use crate::reply::{PageError, PageReply, PageResult};
use crate::visit::Visit;

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let queue = visit.query().required("name")?;
    check_typed(visit, queue)?;
    let counts = ShownQueue::load(visit, "name").await?.counts;
    check_pinned(visit, &pin(&counts), "the number of messages")?;
    let request = v1::DeleteQueueRequest {
        vhost: vhost(visit).to_owned(),
        queue: queue.to_owned(),
        if_unused: visit.form.get("if-unused").is_some(),
        if_empty: visit.form.get("if-empty").is_some(),
    };
    visit.api.queue().delete_queue(request).await?;
    let notice = format!("The queue `{queue}` is deleted.");
    let address = links::in_vhost("queues", vhost(visit));
    Ok(PageReply::done(address, notice))
}

/// `if_empty` is sent only for a queue without any message, so waiting messages and dead letters need a pin.
fn pin(counts: &v1::MessageCounts) -> String {
    format!(
        "{} {}",
        counts.ready + counts.delayed == 0,
        counts.dead == 0
    )
}

pub(crate) async fn show(visit: &Visit, error: Option<PageError>) -> PageResult {
    let queue = ShownQueue::load(visit, "name").await?;
    let (info, counts) = (&queue.info, &queue.counts);
    let owns_topic = queue.is_stream() && !info.arguments.contains_key("x-strandline-topic");
    let topic = name_link(links::topic(&info.topic), &info.topic);
    let readers = match owns_topic {
        true => reading_groups(visit, &info.topic).await,
        false => html! {},
    };
    let mut deleted = vec![ClusterPart::Queue {
        vhost: &info.vhost,
        name: &info.name,
    }];
    deleted.extend(owns_topic.then_some(ClusterPart::Topic(&info.topic)));
    let affected = dependents(visit, &deleted).await;
    let owner = match info.exclusive {
        true => exclusive_owner(visit).await,
        false => html! {},
    };
    let button = ActionButton {
        label: &format!("Delete {}", info.name),
        fields: html! {
            (hidden("pinned", pin(counts)))
            @if !queue.is_stream() {
                @if counts.consumers == 0 { (hidden("if-unused", "yes")) }
                @if counts.ready + counts.delayed + counts.held + counts.dead == 0 { (hidden("if-empty", "yes")) }
            }
        },
        typed_name: Some(info.name.as_str()),
        obstacle: unless_allowed(queue.may_delete),
        command: queue_command(visit, "delete", Vec::new(), &[info.name.as_str()]),
    };
    queue.preview("Delete the queue", error).around(html! {
        div.panel.fields {
            p { "This deletes the queue and its bindings for good." }
            ul.bullets {
                @if !queue.is_stream() {
                    li {
                        "It has " (count(counts.ready)) " ready, " (count(counts.delayed)) " delayed and "
                        (counted(counts.held, "held message")) ", and " (counted(counts.dead, "dead letter")) "."
                        " Any that arrive before you confirm may be deleted too."
                    }
                }
                @if counts.consumers > 0 { li.warn { "It is in use by " (counted(counts.consumers, "consumer")) "." } }
                @if owns_topic {
                    li.warn { "The topic " (topic) " is deleted too, with up to " (counted(counts.ready, "record")) "." }
                    (readers)
                } @else if !info.topic.is_empty() {
                    li { "The topic " (topic) " stays, with its records." }
                }
                @if !info.share_group.is_empty() {
                    li.warn { "The share group " (name(&info.share_group)) " loses its progress in this topic." }
                }
                (owner)
                (affected)
            }
            (button.render(visit))
        }
    })
}

/// Only its owner consumes from an exclusive queue, so a consumer's connection is the owner.
async fn exclusive_owner(visit: &Visit) -> Markup {
    let activity = ShownActivity::load(visit).await.ok();
    let connection = activity.and_then(|activity| activity.first_connection());
    html! {
        li.warn {
            "It is exclusive to "
            @if let Some(address) = connection { a href=(address) { "an open AMQP connection" } } @else { "an open AMQP connection" }
            ", which loses it and the messages that it waits for there."
        }
    }
}
