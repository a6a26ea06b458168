//! The error topic of a transform holds records of its source unchanged, so reading it also needs Read on that source.

use std::collections::BTreeMap;

use model::access::{Operation, ResourceType};
use parking_lot::RwLock;

use super::question::{AccessQuestion, AccessQuestionKind};
use crate::Broker;

/// The end of every error topic's name.
const SUFFIX: &str = ".errors";

/// The source of each error topic, by name.
pub(super) struct ErrorTopicSources(RwLock<Option<BTreeMap<String, String>>>);

impl Default for ErrorTopicSources {
    /// A broker without transforms has no error topics.
    fn default() -> Self {
        Self(RwLock::new(Some(BTreeMap::new())))
    }
}

impl ErrorTopicSources {
    /// The further topics that a request needs Read on; `None` while that is unknown. A source may be an error topic too.
    pub(super) fn of(&self, question: AccessQuestion<'_>) -> Option<Vec<String>> {
        let reading = AccessQuestionKind::Operation(Operation::Read, ResourceType::Topic);
        let (mut topic, mut sources) = (question.name, Vec::new());
        // A name that begins with a slash stands for something else, such as a queue.
        if question.kind != reading || !topic.ends_with(SUFFIX) || topic.starts_with('/') {
            return Some(sources);
        }
        let known = self.0.read();
        let known = known.as_ref()?;
        while let Some(source) = known.get(topic).filter(|it| !sources.contains(*it)) {
            sources.push(source.clone());
            topic = source;
        }
        Some(sources)
    }
}

impl Broker {
    /// Sets the source of each error topic. While that is `None`, a closed cluster asks the readers of all topics that are
    /// named like one to try again.
    pub fn set_error_topics(&self, sources: Option<BTreeMap<String, String>>) {
        *self.security.error_topics.0.write() = sources;
    }
}

#[cfg(test)]
mod tests {
    use model::access::Resource;

    use super::*;

    #[test]
    fn only_reading_an_error_topic_needs_its_sources_to_be_known() {
        let sources = ErrorTopicSources(RwLock::new(None));
        let of = |operation, name| sources.of(AccessQuestion::of(operation, Resource::topic(name)));
        assert_eq!(of(Operation::Read, "a.errors"), None);
        assert_eq!(of(Operation::Write, "a.errors"), Some(vec![]));
        for other in ["a", "/queues/a.errors"] {
            assert_eq!(of(Operation::Read, other), Some(vec![]));
        }
        // Deleted transforms can leave a cycle.
        let pairs = [("a.errors", "b.errors"), ("b.errors", "a.errors")];
        *sources.0.write() = Some(pairs.map(|(a, b)| (a.to_owned(), b.to_owned())).into());
        assert_eq!(
            of(Operation::Read, "a.errors").unwrap(),
            ["b.errors", "a.errors"]
        );
    }
}
