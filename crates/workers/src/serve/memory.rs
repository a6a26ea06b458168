//! Bounds a worker's heap, also where the kernel refuses the limit that is asked for.

use std::fs;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// No process has mapped more.
const MAPPED_BYTES_MAX: u64 = 1 << 47;

/// What keeps a worker within its memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MemoryBound {
    /// The kernel refuses further allocations.
    Kernel,
    /// The watchdog ends a worker that has more bytes than these.
    Watched(u64),
}

impl MemoryBound {
    /// Sets the limit on data.
    pub(super) fn establish(bytes: u64) -> Self {
        let maximum = getrlimit(Resource::Data).maximum;
        Self::with(bytes, &mut |limit| {
            let current = Some(maximum.map_or(limit, |most| most.min(limit)));
            setrlimit(Resource::Data, Rlimit { current, maximum }).is_ok()
        })
    }

    /// macOS counts all that a process has mapped, which is many gigabytes at its start, and refuses a limit below that. So the
    /// lowest limit that it takes is the size to which the heap is added.
    fn with(bytes: u64, set_limit: &mut dyn FnMut(u64) -> bool) -> Self {
        if set_limit(bytes) {
            return Self::Kernel;
        }
        let (mut refused, mut taken) = (bytes, MAPPED_BYTES_MAX);
        while refused + (1 << 20) < taken {
            let middle = refused.midpoint(taken);
            match set_limit(middle) {
                true => taken = middle,
                false => refused = middle,
            }
        }
        match taken < MAPPED_BYTES_MAX && set_limit(taken + bytes) {
            true => Self::Kernel,
            false => Self::Watched(bytes),
        }
    }

    /// Whether the watchdog must end the worker.
    pub(super) fn is_exceeded(self) -> bool {
        matches!(self, Self::Watched(limit) if data_bytes().is_some_and(|it| it > limit))
    }
}

/// The size of this process's data and stack, where `/proc` has it.
fn data_bytes() -> Option<u64> {
    let pages = fs::read_to_string("/proc/self/statm").ok()?;
    let pages: u64 = pages.split(' ').nth(5)?.parse().ok()?;
    Some(pages * rustix::param::page_size() as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kernel_that_counts_all_mappings_gets_a_limit_above_them() {
        let (mapped, heap, mut in_force) = (400 << 30, 256 << 20, 0);
        let bound = MemoryBound::with(heap, &mut |limit| {
            if limit >= mapped {
                in_force = limit;
            }
            limit >= mapped
        });
        assert_eq!(bound, MemoryBound::Kernel);
        assert!((heap..=heap + (1 << 20)).contains(&(in_force - mapped)));
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn without_any_limit_the_watchdog_measures_the_process() {
        let exceeds = |bytes| MemoryBound::with(bytes, &mut |_| false).is_exceeded();
        assert_eq!([exceeds(1 << 10), exceeds(1 << 40)], [true, false]);
    }
}
