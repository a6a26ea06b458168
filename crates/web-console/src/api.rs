//! The gRPC clients with which pages call the broker's services, as the visitor.

use std::time::Duration;

use rpc::Reason;
pub(crate) use rpc::local::LocalApi as VisitorApi;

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

/// Repeats a read that has met a moving leader or coordinator, as any gRPC client must.
pub(crate) async fn across_handovers<T, F: Future<Output = Result<T, PageError>>>(
    mut read: impl FnMut() -> F,
) -> Result<T, PageError> {
    for pause in HANDOVER_PAUSES {
        match read().await {
            Err(error)
                if matches!(
                    error.reason,
                    Some(Reason::NotCoordinator | Reason::NotLeader)
                ) => {}
            outcome => return outcome,
        }
        tokio::time::sleep(pause).await;
    }
    read().await
}

#[cfg(test)]
mod tests {
    use super::*;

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
