//! What the transforms read and write, without their programs, and the cycles that dead letters close among them.

use std::collections::{BTreeMap, BTreeSet};

use prost::Message;
use queue_service::{DEFAULT_VHOST, Topology};
use registry::CatalogState;
use rpc::{Reason, v1};

use crate::definition::{InputTopic, StoredTransform};
use crate::{TransformResult, TransformService};

/// Some fields of a [`StoredTransform`]. Decoding them copies no program, so lanes can afford it in each round.
#[derive(Message)]
pub(crate) struct StoredLinks {
    #[prost(message, required, tag = "1")]
    spec: LinkedQueues,
    #[prost(uint32, tag = "2")]
    pub(crate) version: u32,
    #[prost(message, required, tag = "6")]
    pub(crate) source: InputTopic,
    #[prost(message, required, tag = "7")]
    pub(crate) errors: InputTopic,
    #[prost(string, repeated, tag = "9")]
    pub(crate) written: Vec<String>,
}

/// Some fields of a [`v1::TransformSpec`].
#[derive(Message)]
struct LinkedQueues {
    #[prost(string, repeated, tag = "5")]
    queues: Vec<String>,
    #[prost(string, tag = "6")]
    vhost: String,
}

impl StoredLinks {
    /// Of all transforms but the one with this name. The supervisor reports those that cannot be read.
    pub(crate) fn of_others(state: &CatalogState, name: &str) -> Vec<Self> {
        let others = state.transforms.iter().filter(|(other, _)| *other != name);
        others
            .filter_map(|(_, stored)| Self::decode(&stored[..]).ok())
            .collect()
    }

    fn of(transform: &StoredTransform) -> Self {
        Self {
            spec: LinkedQueues {
                queues: transform.spec.queues.clone(),
                vhost: transform.spec.vhost.clone(),
            },
            version: transform.version,
            source: transform.source.clone(),
            errors: transform.errors.clone(),
            written: transform.written.clone(),
        }
    }

    /// The topics that get its outputs, also as dead letters of its queues.
    fn reached(&self, topology: &Topology) -> Vec<String> {
        let vhost = Some(&*self.spec.vhost).filter(|it| !it.is_empty());
        let find = |name: &String| topology.queue(vhost.unwrap_or(DEFAULT_VHOST), name).ok();
        let queues = self.spec.queues.iter().filter_map(find).cloned();
        let dead = topology.dead_letter_topics(queues.collect());
        let dead = dead.iter().map(ToString::to_string);
        dead.chain(self.written.iter().cloned()).collect()
    }
}

impl TransformService {
    /// Checks that no output comes back to the source as a dead letter. A binding or a policy can close such a cycle at any
    /// time, so lanes check it too.
    pub(crate) fn check_dead_letters(&self, transform: &StoredTransform) -> TransformResult<()> {
        let others = StoredLinks::of_others(&self.registry.catalog.state(), &transform.spec.name);
        let own = StoredLinks::of(transform);
        if !self
            .queues
            .topology(|known| comes_back(&own, &others, known))
        {
            return Ok(());
        }
        let message = format!(
            "dead letters lead from its destinations back to `{}`, so records would go round for ever; change the queue's dead-letter exchange, or that exchange's bindings",
            transform.spec.source
        );
        Err(v1::Error::new(Reason::TransformCycle, message))
    }
}

fn comes_back(own: &StoredLinks, others: &[StoredLinks], topology: &Topology) -> bool {
    let mut windows = BTreeMap::<_, Vec<_>>::new();
    for queue in topology.topic_queues() {
        if let (Some((topic, _)), Some(_)) = (queue.topic(), &queue.dead_letter_target) {
            let on_topic = windows.entry(topic.as_str()).or_default();
            on_topic.push(queue.clone());
        }
    }
    let (mut open, mut seen) = (own.reached(topology), BTreeSet::new());
    while let Some(topic) = open.pop() {
        if seen.insert(topic.clone()) {
            let readers = others.iter().filter(|it| it.source.name == topic);
            open.extend(readers.flat_map(|it| it.reached(topology)));
            let dead = topology.dead_letter_topics(windows.remove(&*topic).unwrap_or_default());
            open.extend(dead.iter().map(ToString::to_string));
        }
    }
    seen.contains(&own.source.name)
}
