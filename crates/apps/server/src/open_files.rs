//! Raises the soft limit of open files to the hard limit, as the Go and Java runtimes do.
//!
//! Login shells and many containers set it to 1,024 for programs that use `select`. A broker does not use `select`, is
//! fastest with a file or two per partition, and needs a socket per connection. Its only child processes are its own
//! workers.

use std::num::NonZeroUsize;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use segment_log::LogDirectorySettings;

use crate::machine;

/// `OPEN_MAX` of macOS, which rejects more even if the hard limit is "unlimited".
const OPEN_MAX: u64 = 10_240;

/// Raises the soft limit of open files as far as the system allows. Call it before opening logs or sockets.
pub fn raise_open_files_limit() {
    let before = getrlimit(Resource::Nofile);
    let Some(soft) = before.current else { return };
    let wanted = [before.maximum, Some(OPEN_MAX)];
    let higher = wanted
        .into_iter()
        .filter(|limit| limit.is_none_or(|limit| limit > soft));
    for limit in higher {
        let raised = Rlimit {
            current: limit,
            maximum: before.maximum,
        };
        match setrlimit(Resource::Nofile, raised) {
            Ok(()) => {
                let now = getrlimit(Resource::Nofile).current;
                tracing::info!(before = soft, now, "raised the soft limit of open files");
                return;
            }
            Err(error) => {
                tracing::debug!(soft, wanted = limit, %error, "cannot raise the limit of open files");
            }
        }
    }
}

/// The HTTP port's connections: a quarter of the files that [`fit`] leaves to connections, within bounds. A full port
/// closes an idle one, and a browser reconnects unnoticed.
pub(crate) fn http_connections_max() -> usize {
    let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    (limit / 16).clamp(64, 256) as usize
}

/// Caps the number of open segment files by the process's file and mapping limits.
pub(crate) fn fit_open_files_limit(wanted: LogDirectorySettings) -> LogDirectorySettings {
    let limit = getrlimit(Resource::Nofile).current;
    let limit = limit.map_or(usize::MAX, |limit| limit.try_into().unwrap_or(usize::MAX));
    // Every open segment file may be mapped, too.
    let maps = machine::maps_max().and_then(|maps| usize::try_from(maps).ok());
    let limit = limit.min(maps.unwrap_or(usize::MAX));
    let fitting = fit(wanted, limit);
    if fitting.open_segments_max < wanted.open_segments_max {
        let (wanted, now) = (wanted.open_segments_max, fitting.open_segments_max);
        tracing::info!(
            limit,
            wanted,
            now,
            "lowered open_segments_max to a quarter of the limit of open files, or of vm.max_map_count"
        );
    }
    fitting
}

/// A quarter of `limit` is left to connections and small files. Readers get up to another quarter, writers the rest.
fn fit(wanted: LogDirectorySettings, limit: usize) -> LogDirectorySettings {
    let at_least_one = |count| NonZeroUsize::new(count).unwrap_or(NonZeroUsize::MIN);
    let read = wanted.open_segments_max.min(at_least_one(limit / 4));
    let written = at_least_one((limit - limit / 4).saturating_sub(read.get()));
    LogDirectorySettings {
        open_segments_max: read,
        writable_files_max: wanted.writable_files_max.min(written),
        ..wanted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn segment_files_take_three_quarters_of_the_limit_at_most() {
        let bounds = |limit| {
            let fitting = fit(LogDirectorySettings::default(), limit);
            (
                fitting.open_segments_max.get(),
                fitting.writable_files_max.get(),
            )
        };
        assert_eq!(bounds(1_024), (256, 512));
        assert_eq!(bounds(20_000), (1_024, 13_976));
        assert_eq!(bounds(usize::MAX), (1_024, 32_768));
    }
}
