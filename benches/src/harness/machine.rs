//! Describes the machine and its load, for the report.

use std::fmt::{self, Display};
use std::fs;
use std::thread::available_parallelism;

use serde::Serialize;

#[derive(Clone, Debug, Serialize)]
pub(crate) struct Machine {
    /// The number of usable processors.
    pub(crate) processors: usize,
    /// The CPU model name.
    pub(crate) model: String,
    /// The kernel's release.
    pub(crate) kernel: String,
    /// The 1, 5 and 15 minute load averages.
    pub(crate) load: String,
}

impl Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            processors,
            model,
            kernel,
            load,
        } = self;
        write!(
            f,
            "{processors} processors ({model}), Linux {kernel}, load {load}"
        )
    }
}

impl Machine {
    /// Reads the current values.
    pub(crate) fn look() -> Self {
        let read = |path| fs::read_to_string(path).unwrap_or_default();
        let cpuinfo = read("/proc/cpuinfo");
        let model = cpuinfo
            .lines()
            .find_map(|line| line.strip_prefix("model name"))
            .map(|rest| rest.trim_start_matches([' ', '\t', ':']).to_owned());
        let load = read("/proc/loadavg");
        Self {
            processors: available_parallelism().map_or(0, usize::from),
            model: model.unwrap_or_default(),
            kernel: read("/proc/sys/kernel/osrelease").trim().to_owned(),
            load: load.split(' ').take(3).collect::<Vec<_>>().join(" "),
        }
    }
}
