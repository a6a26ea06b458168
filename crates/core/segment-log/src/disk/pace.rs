//! Chooses the step size of background disk work. A producer's sync may have to wait for one such step.

use std::time::Duration;

/// If a step takes N times this long, the next step is N times the minimum size, up to `FACTOR_MAX` times.
const STEP_TIME: Duration = Duration::from_millis(3);
const FACTOR_MAX: u128 = 8;

/// The size of the next step, a multiple of `least`. Steps stay small on a fast disk, and grow on a disk where each
/// step has a high fixed cost.
pub(crate) fn next_step_bytes(least: u64, last_step: Duration) -> u64 {
    least * (last_step.as_micros() / STEP_TIME.as_micros()).clamp(1, FACTOR_MAX) as u64
}

/// The size of the next truncation of a deleted file. Once three quarters of the disk are in use, steps have their
/// maximum size, because deleting must then keep up with writing even at the cost of latency.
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
