//! HTTP/2 flow-control windows, drawn from a budget that all connections share.
//!
//! A large window speeds up bulk transfer on one connection (measured: 17 to 100 %), but a client can make the broker
//! buffer that much. The first connections get large windows, later ones what remains, and every one at least HTTP/2's
//! default of 64 KiB.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::transport::Server;

/// Connection and stream window sizes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct WindowSizes {
    connection_bytes: u32,
    stream_bytes: u32,
}

/// From the largest to the unbudgeted minimum.
pub(super) const WINDOW_SIZES: [WindowSizes; 3] = [
    WindowSizes {
        connection_bytes: 16 << 20,
        stream_bytes: 8 << 20,
    },
    WindowSizes {
        connection_bytes: 2 << 20,
        stream_bytes: 1 << 20,
    },
    WindowSizes {
        connection_bytes: 64 << 10,
        stream_bytes: 64 << 10,
    },
];

/// The budget for the windows of all connections. Clones share it.
#[derive(Clone)]
pub(super) struct WindowBudget {
    /// A permit is 1 KiB.
    left: Arc<Semaphore>,
    kibibytes: usize,
}

/// A connection's share of the budget, released on drop.
pub(super) struct WindowGrant {
    /// Index into [`WINDOW_SIZES`].
    pub(super) width: usize,
    _share: Option<OwnedSemaphorePermit>,
}

impl WindowBudget {
    pub(super) fn new(bytes: u64) -> Self {
        let kibibytes = usize::try_from(bytes / 1024).unwrap_or(Semaphore::MAX_PERMITS);
        let kibibytes = kibibytes.min(Semaphore::MAX_PERMITS);
        Self {
            left: Arc::new(Semaphore::new(kibibytes)),
            kibibytes,
        }
    }

    /// Takes the largest available window. Only the first half of the budget grants the top size.
    pub(super) fn take(&self) -> WindowGrant {
        let from_first_half = self.left.available_permits() * 2 > self.kibibytes;
        let last = WINDOW_SIZES.len() - 1;
        let widths = WINDOW_SIZES.iter().enumerate().take(last);
        for (width, size) in widths.skip(usize::from(!from_first_half)) {
            let share = size.connection_bytes / 1024;
            if let Ok(share) = self.left.clone().try_acquire_many_owned(share) {
                return WindowGrant {
                    width,
                    _share: Some(share),
                };
            }
        }
        WindowGrant {
            width: last,
            _share: None,
        }
    }
}

impl WindowSizes {
    /// Applies these window sizes to `server`.
    pub(super) fn of(self, server: Server) -> Server {
        server
            .initial_connection_window_size(self.connection_bytes)
            .initial_stream_window_size(self.stream_bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_connections_get_wide_windows_and_all_together_no_more_than_the_budget() {
        let windows = WindowBudget::new(64 << 20);
        let mut taken: Vec<_> = (0..30).map(|_| windows.take()).collect();
        let count = |taken: &[WindowGrant], width| {
            taken.iter().filter(|window| window.width == width).count()
        };
        assert_eq!(count(&taken, 0), 2);
        assert_eq!(count(&taken, 1), 16);
        assert_eq!(count(&taken, 2), 12);
        taken.retain(|window| window.width != 0);
        assert_eq!(windows.take().width, 1, "half of the budget is in use");
        taken.clear();
        assert_eq!(
            windows.take().width,
            0,
            "closed connections give theirs back"
        );
    }

    #[test]
    fn a_budget_too_small_for_any_grants_the_minimum() {
        assert_eq!(WindowBudget::new(1 << 20).take().width, 2);
    }
}
