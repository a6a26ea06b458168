//! The gRPC clients with which pages call the broker's services, as the visitor.

use std::time::Duration;

pub(crate) use rpc::local::LocalApi as VisitorApi;
use tokio::time::{Instant, sleep};

use crate::reply::PageError;

/// The deadline of a call that reads, as a `grpc-timeout`.
pub(crate) const READ_TIMEOUT: &str = "5S";
/// The deadline of a call that changes something.
pub(crate) const CHANGE_TIMEOUT: &str = "30S";

const HANDOVER_PAUSES: [Duration; 3] = [
    Duration::from_millis(100),
    Duration::from_millis(300),
    Duration::from_millis(900),
];

/// How long an action waits for a new leader, and how often it tries.
pub(crate) const ELECTION_WAIT_MAX: Duration = Duration::from_secs(15);
pub(crate) const ELECTION_PAUSE: Duration = Duration::from_millis(500);

/// Repeats a read that has met a moving leader or coordinator, as any gRPC client must.
pub(crate) async fn across_handovers<T, F: Future<Output = Result<T, PageError>>>(
    read: impl FnMut() -> F,
) -> Result<T, PageError> {
    across_partial_handovers(read, |_| false).await
}

/// Also repeats a read that has succeeded, if `lacks_leader` says that a part of it has met a moving leader.
pub(crate) async fn across_partial_handovers<T, F: Future<Output = Result<T, PageError>>>(
    mut read: impl FnMut() -> F,
    lacks_leader: impl Fn(&T) -> bool,
) -> Result<T, PageError> {
    for pause in HANDOVER_PAUSES {
        match read().await {
            Err(error) if error.is_handover() => {}
            Ok(part) if lacks_leader(&part) => {}
            outcome => return outcome,
        }
        sleep(pause).await;
    }
    read().await
}

/// Repeats an action that was refused for want of a leader or coordinator, until one is elected. An action whose outcome
/// is unknown is not repeated.
pub(crate) async fn across_elections<T, F: Future<Output = Result<T, PageError>>>(
    mut act: impl FnMut() -> F,
) -> Result<T, PageError> {
    let deadline = Instant::now() + ELECTION_WAIT_MAX;
    loop {
        match act().await {
            Err(error) if error.is_handover() && Instant::now() < deadline => {}
            outcome => return outcome,
        }
        sleep(ELECTION_PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use rpc::Reason;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_action_is_repeated_only_if_it_had_no_effect_and_not_for_ever() {
        for (reason, waited) in [
            (Reason::NotLeader, ELECTION_WAIT_MAX),
            (Reason::OutcomeUnknown, Duration::ZERO),
        ] {
            let began = Instant::now();
            let refused = || std::future::ready(Err(rpc::v1::Error::new(reason, "no").into()));
            let outcome: Result<(), PageError> = across_elections(refused).await;
            assert_eq!(outcome.unwrap_err().reason, Some(reason));
            assert_eq!(began.elapsed().as_secs(), waited.as_secs());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_read_is_repeated_until_no_part_of_it_lacks_a_leader() {
        let mut leaderless = [2, 1, 0].into_iter();
        let read = || std::future::ready(Ok(leaderless.next().unwrap()));
        let outcome = across_partial_handovers(read, |parts: &i32| *parts > 0).await;
        assert_eq!(outcome.unwrap(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_handover_is_waited_for_and_not_for_ever() {
        for (reason, failures, expected) in [
            (Reason::NotCoordinator, 2, (true, 3)),
            (Reason::NotLeader, 9, (false, 4)),
            (Reason::UnknownVhost, 1, (false, 1)),
        ] {
            let mut reads = 0;
            let read = || {
                reads += 1;
                std::future::ready(
                    (reads > failures)
                        .then_some(())
                        .ok_or(rpc::v1::Error::new(reason, "no").into()),
                )
            };
            assert_eq!((across_handovers(read).await.is_ok(), reads), expected);
        }
    }
}
