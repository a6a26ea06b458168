//! Checks that the binary starts. This test also makes `cargo test --workspace` build `strand`, which the broker tests
//! run.

#![allow(clippy::expect_used)]

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::process::Command;

#[test]
fn strand_prints_its_version_and_then_its_formats() {
    let ran = Command::new(env!("CARGO_BIN_EXE_strand"))
        .arg("--version")
        .output()
        .expect("strand runs");
    assert!(ran.status.success(), "{ran:?}");
    let version = String::from_utf8_lossy(&ran.stdout);
    let expected = [
        concat!("strand ", env!("CARGO_PKG_VERSION")),
        "reads metadata formats up to 15",
        "reads peer formats up to 5",
        "reads data directory formats up to 3",
    ];
    let lines: Vec<_> = version.lines().collect();
    assert_eq!(
        lines, expected,
        "a new format belongs in docs/operate/upgrades.md too"
    );
}

#[test]
fn an_argument_that_is_not_utf8_is_a_usage_error() {
    let ran = Command::new(env!("CARGO_BIN_EXE_strand"))
        .args(["topic", "create", "--json"])
        .arg(OsStr::from_bytes(b"caf\xe9"))
        .output()
        .expect("strand runs");
    assert_eq!(ran.status.code(), Some(2), "{ran:?}");
    assert!(ran.stderr.starts_with(br#"{"error":"#), "{ran:?}");
}
