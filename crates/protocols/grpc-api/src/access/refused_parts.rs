//! Checks requests that have one result per partition: refused parts are taken out, and their errors merged back in.

use std::mem;
use std::sync::atomic::AtomicU32;

use model::TopicName;
use model::access::{Operation, Resource};
use model::name::TOPIC_NAME_BYTES_MAX;
use rpc::{Reason, v1};

use super::caller::{CallRoute, GrpcCaller, unexplained};
use super::ends_call;

/// A request with more refused parts fails as a whole: each error takes far more memory than its part.
const REFUSALS_MAX: usize = 10_000;

/// From this many refused parts on, only the first part of a run gets the whole error.
const REPEATED_ERRORS_MAX: usize = 100;

/// The refused parts of a request, each with its index in the request.
pub struct RefusedParts<T> {
    parts: Vec<(usize, T, v1::Error)>,
    is_everything: bool,
}

impl GrpcCaller {
    /// Whether [`GrpcCaller::take_refused`] would leave all parts that read these topics.
    pub(crate) fn may_read<'a>(&self, mut topics: impl Iterator<Item = &'a TopicName>) -> bool {
        // Not `may`: an open cluster must report a subscription that it would refuse.
        let refusals = AtomicU32::new(0);
        topics.all(|topic| {
            let topic = Resource::topic(topic.as_str());
            self.check_counted(Operation::Read, topic, &refusals)
                .is_ok()
        })
    }

    /// Removes the parts on whose topic the caller lacks `operation`. Fails if the caller may do nothing any more, a
    /// name is too long for a topic, or too many parts are refused.
    pub async fn take_refused<T: Send>(
        &self,
        operation: Operation,
        parts: &mut Vec<T>,
        topic: fn(&T) -> &str,
    ) -> Result<RefusedParts<T>, v1::Error> {
        let may = |part: &T| self.identity.may(operation, Resource::topic(topic(part)));
        let is_behind = self.route == CallRoute::FromBroker && !parts.iter().all(may);
        if is_behind {
            self.access.broker.refresh_metadata().await;
        }
        let errors = self.refusals(operation, parts, topic)?;
        let mut refused = Vec::with_capacity(errors.len());
        if !errors.is_empty() {
            let mut errors = errors.into_iter().peekable();
            for (index, part) in mem::take(parts).into_iter().enumerate() {
                match errors.next_if(|(at, _)| *at == index) {
                    Some((_, error)) => refused.push((index, part, error)),
                    None => parts.push(part),
                }
            }
        }
        Ok(RefusedParts {
            is_everything: parts.is_empty() && !refused.is_empty(),
            parts: refused,
        })
    }

    /// Checks each run of parts of one topic once.
    fn refusals<T>(
        &self,
        operation: Operation,
        parts: &[T],
        topic: fn(&T) -> &str,
    ) -> Result<Vec<(usize, v1::Error)>, v1::Error> {
        let (mut errors, mut start) = (Vec::<(usize, v1::Error)>::new(), 0);
        let refusals = AtomicU32::new(0);
        for run in parts.chunk_by(|left, right| topic(left) == topic(right)) {
            let name = run.first().map_or("", topic);
            if name.len() > TOPIC_NAME_BYTES_MAX {
                // A refusal would repeat the whole name.
                TopicName::new(name)?;
            }
            match self.check_counted(operation, Resource::topic(name), &refusals) {
                Ok(()) => {}
                Err(error) if ends_call(&error) || errors.len() + run.len() > REFUSALS_MAX => {
                    return Err(error);
                }
                Err(error) => {
                    let is_refusal = error.known_reason() == Some(Reason::NotAllowed);
                    for at in start..start + run.len() {
                        let copy =
                            match is_refusal && at > start && errors.len() >= REPEATED_ERRORS_MAX {
                                true => unexplained().with("topic", name),
                                false => error.clone(),
                            };
                        errors.push((at, copy));
                    }
                }
            }
            start += run.len();
        }
        Ok(errors)
    }
}

impl<T> RefusedParts<T> {
    pub(crate) fn is_empty(&self) -> bool {
        self.parts.is_empty()
    }

    /// Whether the request had parts and none is left to serve.
    pub fn is_everything(&self) -> bool {
        self.is_everything
    }

    /// The results of the whole request in its order, given those of the parts that were left.
    pub fn merge<R>(self, served: Vec<R>, failed: impl Fn(T, v1::Error) -> R) -> Vec<R> {
        if self.is_empty() {
            return served;
        }
        let mut results = Vec::with_capacity(served.len() + self.parts.len());
        let mut served = served.into_iter();
        for (index, part, error) in self.parts {
            let before = index.saturating_sub(results.len());
            results.extend(served.by_ref().take(before));
            results.push(failed(part, error));
        }
        results.extend(served);
        results
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refused_parts_return_to_their_positions() {
        let parts = [0, 2, 3].map(|index| (index, "refused", v1::Error::default()));
        let refused = RefusedParts {
            parts: parts.into(),
            is_everything: false,
        };
        assert_eq!(
            refused.merge(vec!["a", "b"], |part, _| part),
            ["refused", "a", "refused", "refused", "b"]
        );
    }
}
