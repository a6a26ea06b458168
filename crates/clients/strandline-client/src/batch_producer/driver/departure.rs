//! Leaves a broker that answers but reaches no leader, for one that may.

use std::future::pending;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::time::Instant;

use crate::client::Client;

/// The least time with a broker, and between two searches for another: all of them may lack the leader.
const STAY_MIN: Duration = Duration::from_secs(1);

/// The departure from the broker of one stream.
pub(super) struct Departure {
    stay: Duration,
    not_before: Instant,
    search: Option<BoxFuture<'static, bool>>,
    /// Whether the client has moved to another broker.
    pub(super) has_left: bool,
}

impl Departure {
    pub(super) fn new(delivery_timeout: Duration) -> Self {
        let stay = STAY_MIN.min(delivery_timeout / 4);
        Self {
            stay,
            not_before: Instant::now() + stay,
            search: None,
            has_left: false,
        }
    }

    /// Begins a search, unless one runs or it is too early.
    pub(super) fn begin(&mut self, client: &Client, from: &str) {
        if self.search.is_none() && Instant::now() >= self.not_before {
            let (client, from) = (client.clone(), from.to_owned());
            let search = async move {
                client.leave_for_reachable(&from).await;
                client.address() != from
            };
            self.search = Some(search.boxed());
        }
    }

    /// Runs the search to its end; without one, never returns. Cancel safe.
    pub(super) async fn searched(&mut self) {
        let Some(search) = &mut self.search else {
            return pending().await;
        };
        self.has_left = search.await;
        (self.search, self.not_before) = (None, Instant::now() + self.stay);
    }
}
