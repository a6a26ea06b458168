//! A type-erased coordinator request: decided one or more times, then answered.

use metadata::ChangeError;
use model::GroupName;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::request::{CoordinatorRequest, DecisionContext};
use super::sessions::MemberSessions;
use crate::GroupError;

/// A request whose caller waits.
pub trait CoordinatorWork: Send {
    /// The group whose changes wake this request.
    fn group(&self) -> &GroupName;

    /// Returns whether the response is ready.
    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> bool;

    /// Whether a quorum must confirm the leadership before the response.
    fn is_read(&self) -> bool;

    /// When a parked request must be decided again at the latest.
    fn ask_again_at(&self) -> Option<Instant>;

    /// Whether the caller has disconnected.
    fn is_abandoned(&self) -> bool;

    /// Handles the caller's disconnect.
    fn lose(&self, sessions: &mut MemberSessions, now: Instant);

    /// Sends the response.
    fn answer(self: Box<Self>);

    /// Fails the request: it had no effect, or its outcome is unknown.
    fn refuse(self: Box<Self>, reason: &ChangeError);
}

/// Erases a request's type. Its response goes to `caller`.
pub fn coordinator_work<R: CoordinatorRequest>(
    request: R,
    caller: oneshot::Sender<Result<R::Answer, GroupError>>,
) -> Box<dyn CoordinatorWork> {
    Box::new(PendingGroupRequest {
        request,
        answer: None,
        caller,
    })
}

/// A request, its response once decided, and the channel to its caller.
struct PendingGroupRequest<R: CoordinatorRequest> {
    request: R,
    answer: Option<Result<R::Answer, GroupError>>,
    caller: oneshot::Sender<Result<R::Answer, GroupError>>,
}

impl<R: CoordinatorRequest> CoordinatorWork for PendingGroupRequest<R> {
    fn group(&self) -> &GroupName {
        self.request.group()
    }

    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> bool {
        self.answer = self.request.decide(context).transpose();
        self.answer.is_some()
    }

    fn is_read(&self) -> bool {
        R::IS_READ || matches!(&self.answer, Some(Ok(answer)) if self.request.needs_quorum(answer))
    }

    fn ask_again_at(&self) -> Option<Instant> {
        self.request.ask_again_at()
    }

    fn is_abandoned(&self) -> bool {
        self.caller.is_closed()
    }

    fn lose(&self, sessions: &mut MemberSessions, now: Instant) {
        self.request.on_disconnect(sessions, now);
    }

    fn answer(self: Box<Self>) {
        if let Some(answer) = self.answer {
            let _ = self.caller.send(answer);
        }
    }

    fn refuse(self: Box<Self>, reason: &ChangeError) {
        let group = self.request.group().clone();
        let error = match reason {
            ChangeError::NotLeader { leader } => GroupError::NotCoordinator {
                group,
                coordinator: *leader,
            },
            reason => GroupError::Unavailable {
                group,
                reason: reason.clone(),
            },
        };
        let _ = self.caller.send(Err(error));
    }
}
