//! The handle through which a group replies to a request.

use std::fmt;
use std::sync::Arc;

use crate::PeerReply;

/// How a group has answered a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplyOutcome {
    /// The group replied.
    Reply(PeerReply),
    /// The group refused the request, which had no effect.
    Refused(Arc<str>),
    /// The slot was dropped.
    Dropped,
}

/// A one-shot reply handle, usable at any later time and from any thread. Dropping it fails the call with
/// [`PeerCallError::Dropped`](crate::PeerCallError::Dropped).
pub struct ReplySlot(Option<Box<dyn FnOnce(ReplyOutcome) + Send>>);

impl ReplySlot {
    /// Creates a slot that calls `answer` exactly once. `answer` must not block.
    pub fn new(answer: impl FnOnce(ReplyOutcome) + Send + 'static) -> Self {
        Self(Some(Box::new(answer)))
    }

    /// Sends the reply.
    pub fn answer(mut self, reply: PeerReply) {
        self.give(ReplyOutcome::Reply(reply));
    }

    /// Reports that the request had no effect, and why.
    pub fn refuse(mut self, reason: impl Into<Arc<str>>) {
        self.give(ReplyOutcome::Refused(reason.into()));
    }

    /// Replies with `Ok`, or refuses with `Err`.
    pub fn respond(self, answer: Result<PeerReply, String>) {
        match answer {
            Ok(reply) => self.answer(reply),
            Err(reason) => self.refuse(reason),
        }
    }

    fn give(&mut self, answered: ReplyOutcome) {
        if let Some(answer) = self.0.take() {
            answer(answered);
        }
    }
}

impl Drop for ReplySlot {
    fn drop(&mut self) {
        self.give(ReplyOutcome::Dropped);
    }
}

impl fmt::Debug for ReplySlot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ReplySlot")
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn a_slot_answers_once_also_when_it_is_dropped() {
        let (sender, answers) = mpsc::channel();
        let slot = || {
            let sender = sender.clone();
            ReplySlot::new(move |answered| sender.send(answered).unwrap())
        };
        slot().answer(PeerReply::of_head("a"));
        slot().refuse("no");
        drop(slot());
        let got: Vec<_> = answers.try_iter().collect();
        assert_eq!(
            got,
            [
                ReplyOutcome::Reply(PeerReply::of_head("a")),
                ReplyOutcome::Refused("no".into()),
                ReplyOutcome::Dropped
            ]
        );
    }
}
