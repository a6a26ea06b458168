//! A timer for loops whose next step is often due at once.

use tokio::time::{Instant, sleep_until};

/// Waits until `due`. tokio's own timer waits for its next millisecond even if `due` is now.
pub(crate) async fn reached(due: Instant) {
    if due > Instant::now() {
        sleep_until(due).await;
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn only_a_time_in_the_future_is_waited_for() {
        assert_eq!(reached(Instant::now()).now_or_never(), Some(()));
        let later = Instant::now() + Duration::from_secs(60);
        assert_eq!(reached(later).now_or_never(), None);
    }
}
