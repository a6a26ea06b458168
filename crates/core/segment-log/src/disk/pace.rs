//! The size of each step of background work on a disk. A producer's sync may have to wait for one step.

use std::time::Duration;

/// A step that takes several times this long is followed by one of as many times the least size.
const STEP_TIME: Duration = Duration::from_millis(3);
const FACTOR_MAX: u128 = 8;

/// A multiple of `least`. Steps stay small on a fast disk, and grow where each has a high fixed cost.
pub(crate) fn next_step_bytes(least: u64, last_step: Duration) -> u64 {
    least * (last_step.as_micros() / STEP_TIME.as_micros()).clamp(1, FACTOR_MAX) as u64
}

/// A step of a deletion. Once three quarters of the disk are in use, deleting must keep up with writing, whatever that does
/// to latency.
pub(super) fn next_cut_bytes(least: u64, last_step: Duration, used: u64, available: u64) -> u64 {
    let is_urgent = available <= used / 3;
    next_step_bytes(least, if is_urgent { Duration::MAX } else { last_step })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deletions_take_the_largest_steps_on_a_filling_disk() {
        let step = |used| next_cut_bytes(1, Duration::ZERO, used, 100 - used);
        assert_eq!([0, 74, 75, 100].map(step), [1, 1, 8, 8]);
    }

    #[test]
    fn steps_shrink_again_after_a_stall_and_grow_only_with_their_fixed_cost() {
        for (fixed_ms, settles_at) in [(0, 1), (2, 1), (10, 5), (500, 8)] {
            let mut step = next_step_bytes(1, Duration::from_secs(60));
            for _ in 0..5 {
                step = next_step_bytes(1, Duration::from_millis(fixed_ms + step));
            }
            assert_eq!(step, settles_at, "{fixed_ms} ms");
        }
    }
}
