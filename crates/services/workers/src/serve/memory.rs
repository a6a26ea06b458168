//! Bounds a worker's heap, also where the kernel refuses the limit that is asked for.

use std::io;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// No process has mapped more.
const MAPPED_BYTES_MAX: u64 = 1 << 47;

/// Sets the limit on data, above which the kernel refuses allocations.
pub(super) fn limit_heap(bytes: u64) -> io::Result<()> {
    let maximum = getrlimit(Resource::Data).maximum;
    let set = limit_with(bytes, &mut |limit| {
        let current = Some(maximum.map_or(limit, |most| most.min(limit)));
        Ok(setrlimit(Resource::Data, Rlimit { current, maximum })?)
    });
    set.map_err(|error| io::Error::other(format!("its memory cannot be limited: {error}")))
}

/// macOS counts all that a process has mapped, which is many gigabytes at its start, and refuses a limit below that. So the
/// lowest limit that it takes is the size to which the heap is added.
fn limit_with(bytes: u64, set_limit: &mut dyn FnMut(u64) -> io::Result<()>) -> io::Result<()> {
    if set_limit(bytes).is_ok() {
        return Ok(());
    }
    let (mut refused, mut taken) = (bytes, MAPPED_BYTES_MAX);
    while refused + (1 << 20) < taken {
        let middle = refused.midpoint(taken);
        match set_limit(middle) {
            Ok(()) => taken = middle,
            Err(_) => refused = middle,
        }
    }
    set_limit(taken + bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kernel_that_counts_all_mappings_gets_a_limit_above_them() {
        let (mapped, heap, mut in_force) = (400 << 30, 256 << 20, 0);
        let set = limit_with(heap, &mut |limit| {
            if limit < mapped {
                return Err(io::ErrorKind::InvalidInput.into());
            }
            in_force = limit;
            Ok(())
        });
        set.unwrap();
        assert!((heap..=heap + (1 << 20)).contains(&(in_force - mapped)));
    }
}
