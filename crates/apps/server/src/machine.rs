//! Resource limits of the machine or container; `None` where Linux's files are missing.

use std::fs::read_to_string;
use std::path::Path;

/// The files in which a cgroup controller has its limits.
struct LimitFiles {
    controller: &'static str,
    in_v2: &'static [&'static str],
    in_v1: &'static [&'static str],
}

/// Above `memory.high` (systemd's `MemoryHigh`) the kernel throttles a process nearly to a halt.
const MEMORY: LimitFiles = LimitFiles {
    controller: "memory",
    in_v2: &["memory.max", "memory.high"],
    in_v1: &["memory.limit_in_bytes"],
};

const THREADS: LimitFiles = LimitFiles {
    controller: "pids",
    in_v2: &["pids.max"],
    in_v1: &["pids.max"],
};

/// Physical memory, capped by the cgroup's limits.
pub(crate) fn memory_bytes() -> Option<u64> {
    let info = read_to_string("/proc/meminfo").ok()?;
    let line = info
        .lines()
        .find_map(|line| line.strip_prefix("MemTotal:"))?;
    let kibibytes: u64 = line.split_whitespace().next()?.parse().ok()?;
    let limit = own_limit(&MEMORY);
    Some(limit.unwrap_or(u64::MAX).min(kibibytes << 10))
}

/// The cgroup's limit on threads (`pids.max`).
pub(crate) fn threads_max() -> Option<u64> {
    own_limit(&THREADS)
}

/// The limit on memory mappings per process.
pub(crate) fn maps_max() -> Option<u64> {
    number_in(Path::new("/proc/sys/vm/max_map_count"))
}

fn own_limit(files: &LimitFiles) -> Option<u64> {
    let groups = read_to_string("/proc/self/cgroup").ok()?;
    lowest_limit(Path::new("/sys/fs/cgroup"), &groups, files)
}

/// The lowest limit among the cgroups (v1 or v2) in `/proc/self/cgroup` and their ancestors. A container sees its own
/// cgroup as the root.
fn lowest_limit(root: &Path, groups: &str, files: &LimitFiles) -> Option<u64> {
    let limits = groups.lines().filter_map(|line| {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        let (root, names) = match controllers {
            "" => (root.to_owned(), files.in_v2),
            _ if controllers.split(',').any(|one| one == files.controller) => {
                (root.join(controllers), files.in_v1)
            }
            _ => return None,
        };
        let groups = Path::new(group).ancestors();
        groups
            .flat_map(|group| names.iter().map(move |name| group.join(name)))
            .filter_map(|file| number_in(&root.join(file)))
            .min()
    });
    limits.min()
}

fn number_in(file: &Path) -> Option<u64> {
    read_to_string(file).ok()?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_of_a_group_and_those_above_it_counts() {
        let root = tempfile::tempdir().unwrap();
        for (file, limit) in [
            ("a/b/memory.max", "max"),
            ("a/memory.max", "700"),
            ("a/c/memory.high", "600"),
            ("memory.max", "900"),
            ("memory/memory.limit_in_bytes", "500"),
        ] {
            let file = root.path().join(file);
            std::fs::create_dir_all(file.parent().unwrap()).unwrap();
            std::fs::write(file, format!("{limit}\n")).unwrap();
        }
        let limit = |groups| lowest_limit(root.path(), groups, &MEMORY);
        assert_eq!(limit("0::/a/b\n"), Some(700));
        assert_eq!(limit("0::/a/c\n"), Some(600));
        assert_eq!(limit("4:memory:/not/seen/in/a/container\n"), Some(500));
        assert_eq!(limit("3:pids:/a\n"), None);
    }
}
