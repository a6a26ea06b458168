//! Reports a test that this machine cannot run.

use std::fs::File;
use std::io::Write;

/// Prints it past the test runner's capture, and appends it to the file that `STRAND_TEST_SKIPPED` names, if any.
pub(crate) fn skip(test: &str, reason: &str) {
    let line = format!("{test}: {reason}\n");
    let _ = std::io::stderr().write_all(format!("SKIPPED {line}").as_bytes());
    if let Some(path) = std::env::var_os("STRAND_TEST_SKIPPED") {
        let list = File::options().create(true).append(true).open(path);
        list.unwrap().write_all(line.as_bytes()).unwrap();
    }
}
