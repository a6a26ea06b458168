//! A channel's two prefetch limits. Both apply at once, also to running consumers.
//!
//! A queue knows only a limit per consumer. So each consumer's limit includes all that is left of the channel's, and
//! the channel holds back what several of them get beyond it.

/// How many messages a consumer without a limit may hold beyond those in the output.
pub(super) const WINDOW_MESSAGES: u32 = 8_000;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PrefetchLimits {
    /// Of each consumer; 0 is none.
    pub(super) each: u16,
    /// Of all consumers together; 0 is none.
    pub(super) global: u16,
    /// The unacknowledged deliveries of all consumers.
    pub(super) held: u32,
}

impl PrefetchLimits {
    /// The most that one consumer may hold.
    pub(super) fn lowest(self) -> Option<u32> {
        [self.each, self.global]
            .into_iter()
            .filter(|limit| *limit > 0)
            .min()
            .map(u32::from)
    }

    /// How many more deliveries the channel's limit allows.
    pub(super) fn allowance(self) -> u32 {
        match self.global {
            0 => u32::MAX,
            global => u32::from(global).saturating_sub(self.held),
        }
    }

    /// The limit of a consumer that holds `own` deliveries and has the limit `current`.
    pub(super) fn limit_of(self, own: u32, current: u32) -> u32 {
        let shared = u32::from(self.global).saturating_sub(self.held.saturating_sub(own));
        match (self.each, self.global) {
            (0, 0) => {
                let wanted = own.saturating_add(WINDOW_MESSAGES);
                let is_far = wanted.abs_diff(current) >= WINDOW_MESSAGES / 2;
                if is_far { wanted } else { current }
            }
            (each, 0) => each.into(),
            (0, _) => shared,
            (each, _) => shared.min(each.into()),
        }
    }
}
