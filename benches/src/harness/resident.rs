//! A process's resident memory.

use std::fs;

use anyhow::{Context, Result};

/// Resident memory in MiB.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Resident {
    /// `VmRSS`: anonymous memory, the executable and other mapped files.
    pub(crate) all: f64,
    /// `RssAnon`: heap and stacks.
    pub(crate) anonymous: f64,
}

impl Resident {
    /// Reads the current values.
    pub(crate) fn of(process: u32) -> Result<Self> {
        let status = fs::read_to_string(format!("/proc/{process}/status"))?;
        Self::parse(&status).context("a process without VmRSS and RssAnon")
    }

    fn parse(status: &str) -> Option<Self> {
        Some(Self {
            all: mebibytes(status, "VmRSS:")?,
            anonymous: mebibytes(status, "RssAnon:")?,
        })
    }
}

/// `VmHWM`: the highest `VmRSS` since the process started.
pub(crate) fn peak_mebibytes(process: u32) -> Result<f64> {
    let status = fs::read_to_string(format!("/proc/{process}/status"))?;
    mebibytes(&status, "VmHWM:").context("the process has ended")
}

fn mebibytes(status: &str, field: &str) -> Option<f64> {
    let value = status.lines().find_map(|line| line.strip_prefix(field))?;
    let kibibytes: f64 = value.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kibibytes / 1024.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_is_read_in_mebibytes() {
        let status = "Name:\tx\nVmRSS:\t    2048 kB\nRssAnon:\t 512 kB\n";
        let (all, anonymous) = (2.0, 0.5);
        assert_eq!(Resident::parse(status), Some(Resident { all, anonymous }));
        assert_eq!(Resident::parse("Name:\tx\n"), None);
    }
}
