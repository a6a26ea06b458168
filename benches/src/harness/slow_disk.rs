//! Delays and counts syncs with a small C library that is preloaded into the broker and intercepts `fsync`. `strace`
//! could do the same, but it also stops the threads that never sync at each system call.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

const SOURCE: &str = include_str!("slow_disk.c");

/// Slows the syncs of a process started under its wrapper.
pub(crate) struct SlowDisk {
    library: PathBuf,
    /// A file that grows by one byte per sync.
    count: PathBuf,
    delay: Duration,
}

impl SlowDisk {
    /// Builds the library in `directory`. Each sync takes `delay` longer.
    pub(crate) fn new(directory: &Path, delay: Duration) -> Result<Self> {
        let (source, library) = (
            directory.join("slow_disk.c"),
            directory.join("slow_disk.so"),
        );
        fs::write(&source, SOURCE)?;
        let mut compiler = Command::new("cc");
        compiler.args(["-shared", "-fPIC", "-O2", "-o"]);
        let compiled = compiler.arg(&library).arg(&source).output();
        let compiled = compiled.context("a C compiler is needed to make syncs slow")?;
        let words = String::from_utf8_lossy(&compiled.stderr);
        ensure!(compiled.status.success(), "cc: {words}");
        let count = directory.join("syncs");
        fs::write(&count, "")?;
        Ok(Self {
            library,
            count,
            delay,
        })
    }

    /// The prefix for a server's command line. The server keeps its parent and process id. It has no effect on a
    /// statically linked binary.
    pub(crate) fn wrapper(&self) -> Vec<String> {
        vec![
            "env".to_owned(),
            format!("LD_PRELOAD={}", self.library.display()),
            format!("SLOW_DISK_COUNT={}", self.count.display()),
            format!("SLOW_DISK_MICROSECONDS={}", self.delay.as_micros()),
        ]
    }

    /// The number of syncs so far.
    pub(crate) fn syncs(&self) -> Result<usize> {
        let length = fs::metadata(&self.count)?.len();
        ensure!(
            length > 0,
            "no sync was seen: is the broker's binary static?"
        );
        Ok(usize::try_from(length)?)
    }
}
