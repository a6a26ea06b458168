//! `/queue/purge`: drops the ready and delayed messages.
//!
//! The preview's counts are not pinned, or a queue that keeps growing could never be purged.

use maud::html;
use readable::{count, counted};
use rpc::v1;

use super::{ShownQueue, queue_command, vhost};
use crate::links;
use crate::parts::action::{ActionButton, check_typed, unless_allowed};
use crate::parts::text::name;
use crate::reply::{PageError, PageReply, PageResult};
use crate::visit::Visit;

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let queue = visit.query().required("name")?;
    check_typed(visit, queue)?;
    let request = v1::PurgeQueueRequest {
        vhost: vhost(visit).to_owned(),
        queue: queue.to_owned(),
    };
    let purged = visit.api.queue().purge_queue(request).await?.into_inner();
    let notice = format!("Purged {}.", counted(purged.messages, "message"));
    Ok(PageReply::done(links::queue(vhost(visit), queue), notice))
}

pub(crate) async fn show(visit: &Visit, error: Option<PageError>) -> PageResult {
    let queue = ShownQueue::load(visit, "name").await?;
    let (info, counts) = (&queue.info, &queue.counts);
    let obstacle = unless_allowed(queue.may_read)
        .or(queue.is_stream().then_some("A stream cannot be purged."))
        .or(info
            .exclusive
            .then_some("Only the connection that declared the queue can purge it."))
        .or((counts.ready + counts.delayed == 0).then_some("There is nothing to purge."));
    let button = ActionButton {
        label: &format!("Purge {}", info.name),
        typed_name: Some(info.name.as_str()),
        obstacle,
        command: queue_command(visit, "purge", Vec::new(), &[info.name.as_str()]),
        ..ActionButton::default()
    };
    queue.preview("Purge the queue", error).around(html! {
        div.panel.fields {
            p {
                "This drops " (count(counts.ready)) " ready and " (counted(counts.delayed, "delayed message"))
                " for good, and any that arrive before you confirm."
            }
            ul.bullets {
                li { "The queue keeps " (counted(counts.held, "held message")) " and " (counted(counts.dead, "dead letter")) "." }
                @if !info.topic.is_empty() { li { "The records stay in the topic " (name(&info.topic)) "." } }
            }
            (button.render(visit))
        }
    })
}
