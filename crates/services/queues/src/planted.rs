//! Deliberate bugs that prove the tests can detect them. Only tests enable the `testing` feature.
//!
//! Each keeps the engine's invariants, so only a history of the clients' calls reveals it.

/// A bug that a test can plant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QueueBug {
    /// A message is handed out again while its first lease runs.
    HandToSecondHolder,
    /// A message that is accepted under its first lease returns.
    ReturnAccepted,
    /// A message that fails or is requeued is dropped.
    LoseReleased,
    /// An earlier lease settles a message that is held under a later one.
    SettleStaleLease,
    /// A resent round is applied again.
    ApplyRoundTwice,
    /// No number of failed deliveries kills a message.
    IgnoreDeliveryLimit,
    /// A list takes the records of its intake whatever its mark.
    IgnoreIntakeMark,
}

impl QueueBug {
    /// Every bug that needs no transform.
    pub const ALL: [Self; 6] = [
        Self::HandToSecondHolder,
        Self::ReturnAccepted,
        Self::LoseReleased,
        Self::SettleStaleLease,
        Self::ApplyRoundTwice,
        Self::IgnoreDeliveryLimit,
    ];
}

#[cfg(feature = "testing")]
static PLANTED: std::sync::OnceLock<QueueBug> = std::sync::OnceLock::new();

/// Plants a bug for the life of the process. Only the first call has an effect.
#[cfg(feature = "testing")]
pub fn plant(bug: QueueBug) {
    PLANTED.get_or_init(|| bug);
}

/// Whether this bug is planted.
#[cfg(feature = "testing")]
pub(crate) fn has(bug: QueueBug) -> bool {
    PLANTED.get() == Some(&bug)
}

/// Always false without the feature.
#[cfg(not(feature = "testing"))]
#[inline(always)]
pub(crate) const fn has(_bug: QueueBug) -> bool {
    false
}
