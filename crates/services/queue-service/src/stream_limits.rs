//! Raises the message size limit of streams that earlier releases created to the limit of new streams.

use std::collections::{BTreeMap, BTreeSet};

use broker::ChangeError;
use topology::QueueStorage;

use crate::QueueService;

const CONFIG: &str = "max.message.bytes";

/// The most topics that one call changes. The sweep that calls it has other work, which must not wait long.
const TOPICS_AT_ONCE: usize = 16;

/// Raises the limit on some of the streams' own topics that have none set, and returns their number. A limit that a
/// user has set stays.
pub(crate) async fn raise_defaults(service: &QueueService) -> Result<usize, ChangeError> {
    let own: Vec<_> = service.topology(|known| {
        let streams = known.topic_queues().filter(|it| it.own_topic().is_some());
        streams
            .filter_map(|it| it.topic().map(|(_, id)| id))
            .collect()
    });
    let broker = &service.broker;
    let limited: Vec<_> = broker.state(|state| {
        let topics = own.into_iter().filter_map(|id| state.topic(id));
        let limited = topics.filter(|it| !it.overrides().contains_key(CONFIG));
        let names = limited.map(|it| it.name().clone());
        names.take(TOPICS_AT_ONCE).collect()
    });
    for topic in &limited {
        let limit = QueueStorage::STREAM_BATCH_BYTES_MAX.to_string();
        let set = BTreeMap::from([(CONFIG.to_owned(), limit)]);
        broker
            .update_topic(topic, set, BTreeSet::new(), false)
            .await?;
    }
    Ok(limited.len())
}
