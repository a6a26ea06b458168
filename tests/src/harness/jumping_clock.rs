//! A wall clock of one broker that a test can set. Linux has no namespace for it, so a library is preloaded.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::process::Command;

use tempfile::TempDir;

use super::binary::linked_binary;
use super::cluster::{Cluster, PATIENT_TIMERS};
use super::ran::run;
use super::running::TIMEOUT;

/// The clock. It must outlive its broker's starts.
#[derive(Debug)]
pub struct JumpingClock {
    offset: File,
    _home: TempDir,
}

impl JumpingClock {
    /// Gives a broker that does not run a clock of its own. A static binary loads no library, so whatever
    /// `STRAND_TEST_BINARY` says, the broker then runs the unoptimised, dynamically linked `strand`, with slow timers.
    #[track_caller]
    pub fn install(cluster: &mut Cluster, id: u32) -> Self {
        let home = tempfile::tempdir().expect("a temporary directory");
        let (path, library) = (home.path().join("offset"), home.path().join("clock.so"));
        let mut compile = Command::new("cc");
        compile
            .args(["-shared", "-fPIC", "-x", "c", "-", "-ldl"])
            .arg(format!("-DOFFSET_PATH={path:?}"))
            .arg("-o")
            .arg(&library);
        run(compile, include_bytes!("jumping_clock.c"), TIMEOUT).ok();
        let clock = Self {
            offset: File::create(path).expect("the file is created"),
            _home: home,
        };
        clock.set(0);
        cluster.run_as(id, Some(&linked_binary()));
        let preload = format!("LD_PRELOAD={}", library.display());
        let under = &mut cluster.member_mut(id).under;
        under.extend(["env".to_owned(), preload]);
        under.extend(PATIENT_TIMERS.map(|(name, value)| format!("{name}={value}")));
        clock
    }

    /// From now on the clock is this many seconds ahead of the machine's.
    #[track_caller]
    pub fn set(&self, seconds: i64) {
        let written = self.offset.write_all_at(&seconds.to_ne_bytes(), 0);
        written.expect("the offset is written");
    }
}
