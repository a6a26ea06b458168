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
use crate::records::count::RecordCounter;
use crate::records::read::kept_ranges;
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

/// The committed records of a small topic. Its statistics count offsets, and so markers and compaction's gaps too.
pub(crate) async fn count_records(
    visit: &Visit,
    stats: &v1::GetTopicSummaryResponse,
) -> Option<i64> {
    const BYTES_MAX: i64 = 256 << 10;
    const PARTITIONS_MAX: i32 = 32;
    let topic = stats.topic.as_ref()?;
    if topic.bytes? > BYTES_MAX || topic.partitions > PARTITIONS_MAX {
        return None;
    }
    let (mut counter, mut records) = (RecordCounter::new(&visit.api), 0);
    let isolation = v1::IsolationLevel::ReadCommitted;
    let ranges = kept_ranges(&visit.api, &topic.name, 0..topic.partitions, isolation);
    for (partition, kept) in (0..topic.partitions).zip(ranges.await.ok()?) {
        records += counter.count(&topic.name, partition, kept.ok()?).await?;
    }
    Some(records)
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
