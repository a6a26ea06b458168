//! Guards the error topics of transforms. An error topic holds unchanged records of its source topic, so reading it
//! also needs Read on the source.

use std::collections::BTreeMap;

use model::access::{Operation, Resource, ResourceType};
use parking_lot::RwLock;

use super::question::{AccessQuestion, AccessQuestionKind};
use crate::Broker;

/// The end of every error topic's name.
const SUFFIX: &str = ".errors";

/// The source topic of an error topic. With `None`, any topic may be the source, so readers need Read on all topics.
pub(super) type ErrorTopicSource = Option<String>;

/// The source of each error topic, by the error topic's name. Holds `None` while the sources are unknown.
pub(super) struct ErrorTopicSources(RwLock<Option<BTreeMap<String, ErrorTopicSource>>>);

impl Default for ErrorTopicSources {
    /// A broker without transforms has no error topics.
    fn default() -> Self {
        Self(RwLock::new(Some(BTreeMap::new())))
    }
}

impl ErrorTopicSources {
    /// The sources that a request needs Read on; `None` while they are unknown. A source may be an error topic too.
    pub(super) fn of(&self, question: AccessQuestion<'_>) -> Option<Vec<ErrorTopicSource>> {
        let is = |operation| {
            question.kind == AccessQuestionKind::Operation(operation, ResourceType::Topic)
        };
        let mut topic = question.name;
        let mut sources = Vec::new();
        let is_guarded = is(Operation::Read) || is(Operation::AlterConfigs);
        // A name that begins with a slash stands for something else, such as a queue.
        if !is_guarded || !topic.ends_with(SUFFIX) || topic.starts_with('/') {
            return Some(sources);
        }
        let known = self.0.read();
        let known = known.as_ref()?;
        if is(Operation::AlterConfigs) {
            // An error topic without a stored source is recognised only by its configs. Changing them would lift the
            // guard, so it needs the same rights as reading.
            sources.extend(known.get(topic).filter(|it| it.is_none()).cloned());
            return Some(sources);
        }
        while let Some(source) = known.get(topic).filter(|it| !sources.contains(*it)) {
            sources.push(source.clone());
            let Some(next) = source else { break };
            topic = next;
        }
        Some(sources)
    }
}

impl<'a> AccessQuestion<'a> {
    /// The question about `source` that must also be allowed for this request about an error topic.
    pub(super) fn on_source(self, source: Option<&'a str>) -> Self {
        match source {
            Some(topic) => Self::of(Operation::Read, Resource::topic(topic)),
            None => Self {
                kind: AccessQuestionKind::AnySource,
                ..self
            },
        }
    }
}

impl Broker {
    /// Sets the source of each error topic, with `None` for a topic whose source is not stored. While `sources` itself
    /// is `None`, a closed cluster tells clients to retry a read of any topic that is named like an error topic, unless
    /// they may read every topic.
    pub fn set_error_topics(&self, sources: Option<BTreeMap<String, Option<String>>>) {
        *self.security.error_topics.0.write() = sources;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_reading_an_error_topic_needs_its_sources() {
        let sources = ErrorTopicSources(RwLock::new(None));
        let of = |operation, name| sources.of(AccessQuestion::of(operation, Resource::topic(name)));
        assert_eq!(of(Operation::Read, "a.errors"), None);
        assert_eq!(of(Operation::Write, "a.errors"), Some(vec![]));
        for other in ["a", "/queues/a.errors"] {
            assert_eq!(of(Operation::Read, other), Some(vec![]));
        }
        let named = |name: &str| Some(name.to_owned());
        let pairs = [
            // Deleted transforms can leave a cycle.
            ("a.errors", named("b.errors")),
            ("b.errors", named("a.errors")),
            ("c.errors", named("d.errors")),
            ("d.errors", None),
        ];
        *sources.0.write() = Some(pairs.map(|(name, of)| (name.to_owned(), of)).into());
        assert_eq!(
            of(Operation::Read, "a.errors").unwrap(),
            [named("b.errors"), named("a.errors")]
        );
        assert_eq!(
            of(Operation::Read, "c.errors").unwrap(),
            [named("d.errors"), None]
        );
        assert_eq!(of(Operation::AlterConfigs, "c.errors"), Some(vec![]));
        assert_eq!(of(Operation::AlterConfigs, "d.errors"), Some(vec![None]));
    }
}
