//! The list of topics, and creating, changing and deleting one.

pub(crate) mod change;
pub(crate) mod configs;
pub(crate) mod create;
pub(crate) mod delete;
mod grow;
pub(crate) mod list;

use maud::Markup;
use rpc::v1;

use crate::links;
use crate::parts::frame::preview_heading;
use crate::reply::PageError;
use crate::visit::Visit;

/// A topic with its partitions, and with its configs if the visitor may read them.
pub(crate) async fn topic_info(visit: &Visit, topic: &str) -> Result<v1::TopicInfo, PageError> {
    let request = v1::GetTopicRequest {
        name: topic.to_owned(),
    };
    let found = visit.api.topic().get_topic(request).await?;
    Ok(found.into_inner().topic.unwrap_or_default())
}

/// A topic's sizes and rates, if they can be had.
pub(crate) async fn topic_stats(visit: &Visit, topic: &str) -> Option<v1::GetTopicSummaryResponse> {
    let request = v1::GetTopicSummaryRequest {
        topic: topic.to_owned(),
    };
    let found = visit.api.monitor().get_topic_summary(request).await;
    found.ok().map(tonic::Response::into_inner)
}

/// The heading of an action on a topic.
fn action_heading(topic: &str, title: &str) -> Markup {
    let trail = vec![
        (links::page("topics"), "Topics"),
        (links::topic(topic), topic),
        (links::topic_part(topic, "settings"), "Settings"),
    ];
    preview_heading(trail, title)
}
