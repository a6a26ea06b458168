//! Checks that the binary starts. This test also makes `cargo test --workspace` build `strand`, which the broker tests
//! run.

#![allow(clippy::expect_used)]

use std::process::Command;

#[test]
fn strand_prints_its_version() {
    let ran = Command::new(env!("CARGO_BIN_EXE_strand"))
        .arg("--version")
        .output()
        .expect("strand runs");
    assert!(ran.status.success(), "{ran:?}");
    let version = String::from_utf8_lossy(&ran.stdout);
    assert_eq!(
        version.trim(),
        concat!("strand ", env!("CARGO_PKG_VERSION"))
    );
}
