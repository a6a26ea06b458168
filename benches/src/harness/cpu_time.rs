//! A process's CPU time, user plus system.

use std::fs;
use std::io;
use std::path::Path;

/// Kernel's `USER_HZ`, the unit of `/proc/<pid>/stat` on every Linux there is today.
const TICKS_PER_SECOND: f64 = 100.0;

/// CPU seconds of a running process. Both sources undercount: `schedstat` has nanosecond resolution but misses exited
/// threads, and `stat` misses partial ticks. The larger value is therefore the more accurate.
pub(crate) fn cpu_seconds(process: u32) -> io::Result<f64> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat"))?;
    let ticks = ticks(&stat).ok_or(io::ErrorKind::InvalidData)?;
    Ok((ticks as f64 / TICKS_PER_SECOND).max(threads_seconds(process, |_| true)?))
}

/// CPU seconds of a JVM's just-in-time compilers; zero for other programs.
pub(crate) fn compiler_seconds(process: u32) -> io::Result<f64> {
    threads_seconds(process, |task| {
        fs::read_to_string(task.join("comm")).is_ok_and(|name| name.contains("CompilerThre"))
    })
}

/// The processes that a process has started, oldest first.
pub(crate) fn children_of(process: u32) -> io::Result<Vec<u32>> {
    let child = |entry: fs::DirEntry| {
        let stat = fs::read_to_string(entry.path().join("stat")).ok()?;
        let field = |number: usize| {
            stat.rsplit_once(") ")?
                .1
                .split(' ')
                .nth(number - 3)?
                .parse::<u64>()
                .ok()
        };
        (field(4)? == u64::from(process)).then_some((field(22)?, first_number(&stat)? as u32))
    };
    let mut children: Vec<_> = fs::read_dir("/proc")?.flatten().filter_map(child).collect();
    children.sort();
    Ok(children.into_iter().map(|(_, id)| id).collect())
}

fn threads_seconds(process: u32, counts: fn(&Path) -> bool) -> io::Result<f64> {
    let mut nanoseconds = 0;
    for task in fs::read_dir(format!("/proc/{process}/task"))? {
        let task = task?.path();
        if counts(&task) {
            // A thread may end meanwhile.
            let schedstat = fs::read_to_string(task.join("schedstat")).unwrap_or_default();
            nanoseconds += first_number(&schedstat).unwrap_or(0);
        }
    }
    Ok(nanoseconds as f64 / 1e9)
}

/// Sums `utime` and `stime`, fields 14 and 15 (1-based) of `/proc/<pid>/stat`. Field 2, the name in parentheses, may
/// contain any character.
fn ticks(stat: &str) -> Option<u64> {
    let (_, rest) = stat.rsplit_once(") ")?;
    let mut fields = rest.split(' ').skip(11);
    let user: u64 = fields.next()?.parse().ok()?;
    let system: u64 = fields.next()?.parse().ok()?;
    Some(user + system)
}

/// The first field of `schedstat`: nanoseconds spent on a processor.
fn first_number(schedstat: &str) -> Option<u64> {
    schedstat.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::*;

    #[test]
    fn ticks_are_found_behind_a_name_with_spaces_and_parentheses() {
        let stat = "7 (a) b (c) S 1 7 7 0 -1 4194560 94 0 0 0 12 30 0 0 20 0 1 0 9 8 7";
        assert_eq!(ticks(stat), Some(42));
        assert_eq!(ticks("7 (a"), None);
    }

    #[test]
    fn a_busy_process_uses_about_as_much_as_it_was_busy() {
        let before = cpu_seconds(std::process::id()).unwrap();
        let start = Instant::now();
        while start.elapsed().as_millis() < 50 {}
        let used = cpu_seconds(std::process::id()).unwrap() - before;
        // The range is wide because other tests add CPU time and other processes take it away.
        assert!((0.005..1.0).contains(&used), "{used}");
    }
}
