//! Defaults that depend on the machine, and checks against its limits.

use broker::BrokerSettings;

use super::error::SettingsError;
use crate::machine;

/// With less memory than this the budgets shrink in proportion.
const MEMORY_FOR_FULL_BUDGETS: u64 = 2 << 30;

/// No budget shrinks below the largest batch.
const BUDGET_MIN: u64 = model::limits::BATCH_BYTES_LIMIT;

/// Memory of an awake replica under light writes.
const REPLICA_BYTES: u64 = 256 << 10;

/// A partition's state of a producer takes up to 512 bytes, so all of them take up to a quarter of the memory. With
/// transactions it takes up to 800, or two fifths.
const MEMORY_PER_PRODUCER: u64 = 4 * 512;

/// Threads besides the configured ones: main, file deletion and some disk readers.
const OTHER_THREADS: u64 = 8;

pub(super) fn cores() -> String {
    let cores = std::thread::available_parallelism();
    cores.map_or(1, std::num::NonZero::get).to_string()
}

/// Workers count towards a container's memory.
pub(super) fn workers() -> String {
    let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get() as u64);
    let by_memory = machine::memory_bytes().unwrap_or(u64::MAX) / MEMORY_FOR_FULL_BUDGETS;
    (cores / 2).min(by_memory).clamp(1, 256).to_string()
}

/// A budget of whole mebibytes, scaled down on a small machine.
pub(super) fn budget(bytes: u64) -> String {
    fitted(bytes >> 20, machine::memory_bytes()).to_string()
}

pub(super) fn members_memory() -> String {
    members_memory_in(machine::memory_bytes()).to_string()
}

/// A checkpoint takes as much again for a moment.
fn members_memory_in(memory: Option<u64>) -> u64 {
    let quarter = memory.unwrap_or(u64::MAX) / 4;
    quarter.clamp(BUDGET_MIN, BrokerSettings::MEMBERS_MEMORY_DEFAULT)
}

pub(super) fn replicas() -> String {
    let memory = machine::memory_bytes().unwrap_or(u64::MAX);
    (memory / REPLICA_BYTES).clamp(1, REPLICAS_MAX).to_string()
}

/// The highest value of `replicas_max`.
pub(super) const REPLICAS_MAX: u64 = 10_000_000;

pub(super) fn producers() -> String {
    let memory = machine::memory_bytes().unwrap_or(u64::MAX);
    let producers = memory / MEMORY_PER_PRODUCER;
    producers.clamp(1, PRODUCERS_MAX).to_string()
}

/// The highest value of `producers_max`.
pub(super) const PRODUCERS_MAX: u64 = 1_000_000_000;

fn fitted(mebibytes: u64, memory: Option<u64>) -> u64 {
    let memory = memory.unwrap_or(u64::MAX).min(MEMORY_FOR_FULL_BUDGETS);
    ((mebibytes * memory / MEMORY_FOR_FULL_BUDGETS) << 20).max(BUDGET_MIN)
}

/// Fails if the thread limit is too low for the configured threads.
pub(super) fn check_threads(threads: u64, limit: Option<u64>) -> Result<(), SettingsError> {
    let needed = threads + OTHER_THREADS;
    match limit.filter(|limit| needed > *limit) {
        Some(limit) => Err(SettingsError::TooManyThreads { needed, limit }),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn budgets_shrink_with_a_small_container() {
        let memories = [None, Some(64 << 30), Some(1 << 30), Some(128 << 20)];
        assert_eq!(
            memories.map(|memory| fitted(512, memory) >> 20),
            [512, 512, 256, 64]
        );
    }

    #[test]
    fn the_members_of_groups_fit_into_a_small_container() {
        let memories = [None, Some(64 << 30), Some(1 << 30), Some(128 << 20)];
        assert_eq!(
            memories.map(|memory| members_memory_in(memory) >> 20),
            [1536, 1536, 256, 64]
        );
    }

    #[test]
    fn threads_beyond_the_limit_are_refused_with_both_numbers() {
        assert!(check_threads(10, None).is_ok() && check_threads(10, Some(18)).is_ok());
        let refusal = check_threads(72, Some(50)).unwrap_err().to_string();
        assert!(
            refusal.contains("80 threads") && refusal.contains("50"),
            "{refusal}"
        );
    }
}
