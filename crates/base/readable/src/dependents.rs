//! What depends on a topic, queue, exchange or transform, and what its deletion does to that.
//!
//! The console and the command line list the definitions; this module knows how they refer to each other.

use std::fmt;

use model::name::DEFAULT_VHOST;

/// Something that can be deleted, or can depend on something else.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterPart<'a> {
    /// A topic by its name.
    Topic(&'a str),
    /// A queue.
    Queue {
        /// Its vhost.
        vhost: &'a str,
        /// Its name.
        name: &'a str,
    },
    /// An exchange.
    Exchange {
        /// Its vhost.
        vhost: &'a str,
        /// Its name.
        name: &'a str,
    },
    /// A transform by its name.
    Transform(&'a str),
}

impl<'a> ClusterPart<'a> {
    /// `topic`, `queue`, `exchange` or `transform`.
    pub fn noun(self) -> &'static str {
        match self {
            Self::Topic(_) => "topic",
            Self::Queue { .. } => "queue",
            Self::Exchange { .. } => "exchange",
            Self::Transform(_) => "transform",
        }
    }

    /// Its name, without a vhost.
    pub fn name(self) -> &'a str {
        match self {
            Self::Topic(name) | Self::Transform(name) => name,
            Self::Queue { name, .. } | Self::Exchange { name, .. } => name,
        }
    }

    fn queue(vhost: &'a str, name: &'a str) -> Self {
        let vhost = if vhost.is_empty() {
            DEFAULT_VHOST
        } else {
            vhost
        };
        Self::Queue { vhost, name }
    }
}

/// What a transform refers to.
#[derive(Clone, Debug, Default)]
pub struct TransformLinks {
    /// Its name.
    pub name: String,
    /// The topic that it reads, also if it names a stream.
    pub source_topic: String,
    /// The topics that it writes to.
    pub topics: Vec<String>,
    /// The queues that it writes to.
    pub queues: Vec<String>,
    /// The vhost of those queues; empty for the default.
    pub vhost: String,
    /// The topic of its failed records.
    pub error_topic: String,
    /// Whether that topic has records that were not retried.
    pub has_open_errors: bool,
}

/// What a queue refers to.
#[derive(Clone, Debug, Default)]
pub struct QueueLinks {
    /// Its vhost.
    pub vhost: String,
    /// Its name.
    pub name: String,
    /// The topic of a window or stream; otherwise empty.
    pub topic: String,
    /// Where its dead letters go; the empty name is the default exchange.
    pub dead_letter_exchange: Option<String>,
    /// Their routing key, which for the default exchange names a queue.
    pub dead_letter_routing_key: Option<String>,
}

/// What an exchange refers to, besides its bindings.
#[derive(Clone, Debug, Default)]
pub struct ExchangeLinks {
    /// Its vhost.
    pub vhost: String,
    /// Its name.
    pub name: String,
    /// The exchange for the messages that it cannot route.
    pub alternate: Option<String>,
}

/// The definitions that a caller can see.
#[derive(Clone, Debug, Default)]
pub struct ClusterLinks {
    /// The transforms.
    pub transforms: Vec<TransformLinks>,
    /// The queues.
    pub queues: Vec<QueueLinks>,
    /// The exchanges.
    pub exchanges: Vec<ExchangeLinks>,
}

/// Something that a deletion affects. It displays as a sentence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DependentPart<'a> {
    /// The sentence's subject.
    pub part: ClusterPart<'a>,
    /// The rest of the sentence, without a full stop.
    pub effect: &'static str,
}

impl fmt::Display for DependentPart<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (noun, name) = (self.part.noun(), self.part.name());
        write!(f, "The {noun} {name} {}.", self.effect)
    }
}

impl ClusterLinks {
    /// What depends on any of the parts that are deleted together, such as a stream and its own topic.
    pub fn dependents(&self, deleted: &[ClusterPart<'_>]) -> Vec<DependentPart<'_>> {
        let is_deleted = |part: ClusterPart<'_>| deleted.contains(&part);
        let mut found = Vec::new();
        for transform in &self.transforms {
            let part = ClusterPart::Transform(&transform.name);
            let error_topic = ClusterPart::Topic(&transform.error_topic);
            let topics = transform.topics.iter().map(|name| ClusterPart::Topic(name));
            let queues = transform.queues.iter();
            let queues = queues.map(|name| ClusterPart::queue(&transform.vhost, name));
            let effect = if is_deleted(ClusterPart::Topic(&transform.source_topic)) {
                Some("reads it, and stops")
            } else if topics.chain(queues).any(is_deleted) {
                Some("writes to it, and stops")
            } else {
                is_deleted(error_topic).then_some("keeps its failed records in it")
            };
            found.extend(effect.map(|effect| DependentPart { part, effect }));
            if transform.has_open_errors && is_deleted(part) {
                found.push(DependentPart {
                    part: error_topic,
                    effect: "has failed records, which can no longer be retried",
                });
            }
        }
        for queue in &self.queues {
            let part = ClusterPart::queue(&queue.vhost, &queue.name);
            let effect = if is_deleted(ClusterPart::Topic(&queue.topic)) {
                Some("takes its messages from it")
            } else {
                let is_route_deleted = queue.dead_letter_target().is_some_and(is_deleted);
                is_route_deleted.then_some("sends its dead letters to it")
            };
            let effect = effect.filter(|_| !is_deleted(part));
            found.extend(effect.map(|effect| DependentPart { part, effect }));
        }
        for exchange in &self.exchanges {
            let (vhost, name) = (exchange.vhost.as_str(), exchange.name.as_str());
            let alternate = exchange.alternate.as_deref();
            if alternate.is_some_and(|name| is_deleted(ClusterPart::Exchange { vhost, name })) {
                found.push(DependentPart {
                    part: ClusterPart::Exchange { vhost, name },
                    effect: "passes it the messages that match no binding",
                });
            }
        }
        found
    }
}

impl QueueLinks {
    fn dead_letter_target(&self) -> Option<ClusterPart<'_>> {
        let vhost = self.vhost.as_str();
        Some(match self.dead_letter_exchange.as_deref()? {
            "" => ClusterPart::queue(vhost, self.dead_letter_routing_key.as_deref()?),
            name => ClusterPart::Exchange { vhost, name },
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deletion_names_what_refers_to_the_thing_and_nothing_else() {
        let queue = |name: &str, topic: &str, exchange: Option<&str>| QueueLinks {
            vhost: "/".to_owned(),
            name: name.to_owned(),
            topic: topic.to_owned(),
            dead_letter_exchange: exchange.map(str::to_owned),
            dead_letter_routing_key: Some("mail".to_owned()),
        };
        let links = ClusterLinks {
            transforms: vec![TransformLinks {
                name: "mask".to_owned(),
                source_topic: "orders".to_owned(),
                queues: vec!["mail".to_owned()],
                error_topic: "mask.errors".to_owned(),
                has_open_errors: true,
                ..TransformLinks::default()
            }],
            queues: vec![
                queue("packing", "orders", None),
                queue("jobs", "", Some("dead")),
                queue("waiting", "", Some("")),
            ],
            exchanges: vec![ExchangeLinks {
                vhost: "/".to_owned(),
                name: "events".to_owned(),
                alternate: Some("dead".to_owned()),
            }],
        };
        let names = |deleted: &[ClusterPart<'_>]| -> Vec<_> {
            let found = links.dependents(deleted);
            found.iter().map(|one| one.part.name()).collect()
        };
        let (orders, name) = (ClusterPart::Topic("orders"), "dead");
        assert_eq!(names(&[orders]), ["mask", "packing"]);
        assert_eq!(
            names(&[orders, ClusterPart::queue("/", "packing")]),
            ["mask"]
        );
        assert_eq!(
            names(&[ClusterPart::queue("/", "mail")]),
            ["mask", "waiting"]
        );
        assert_eq!(
            names(&[ClusterPart::Exchange { vhost: "/", name }]),
            ["jobs", "events"]
        );
        assert!(
            names(&[ClusterPart::Exchange {
                vhost: "shop",
                name
            }])
            .is_empty()
        );
        assert_eq!(names(&[ClusterPart::Transform("mask")]), ["mask.errors"]);
    }
}
