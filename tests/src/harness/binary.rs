//! Finds the `strand` binary and the examples of this workspace, and builds what is missing or older than its sources.

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::time::SystemTime;

/// The binary: built from the sources as they are, with the profile of the test that asks. `cargo test --workspace`
/// has built it already. `STRAND_TEST_BINARY` names another one: the static binary in CI, a release build in long runs.
pub fn strand_binary() -> &'static Path {
    static BINARY: OnceLock<PathBuf> = OnceLock::new();
    BINARY.get_or_init(|| match std::env::var_os("STRAND_TEST_BINARY") {
        Some(path) => path.into(),
        None => built("", "strand", |_| true),
    })
}

/// Whether the tests run the optimised binary that `STRAND_SHIPPED_BINARY` names.
pub fn runs_shipped_binary() -> bool {
    std::env::var_os("STRAND_SHIPPED_BINARY").is_some_and(|shipped| shipped == strand_binary())
}

/// A dynamically linked `strand` of the test's profile. Except for `test` and `long`, `deploy/image/build-static` leaves a static
/// one in its place.
pub(super) fn linked_binary() -> PathBuf {
    built("", "strand", |binary| {
        // The loader's path follows the program headers.
        let mut start = [0; 4096];
        let read = fs::File::open(binary).and_then(|mut file| file.read_exact(&mut start));
        read.is_ok() && start.windows(4).any(|part| part == b"/ld-")
    })
}

/// An example of this workspace. `cargo test --workspace` has built it already.
pub fn example_binary(name: &str) -> PathBuf {
    built("examples", name, |_| true)
}

fn built(directory: &str, name: &str, suits: fn(&Path) -> bool) -> PathBuf {
    // target/<profile>/deps/<this test>
    let test = std::env::current_exe().expect("a test knows its own path");
    let profile = test
        .ancestors()
        .nth(2)
        .expect("tests lie in target/<profile>/deps");
    let binary = (profile.join(directory)).join(format!("{name}{}", std::env::consts::EXE_SUFFIX));
    if !is_fresh(&binary) || !suits(&binary) {
        build(profile);
    }
    assert!(
        binary.exists() && suits(&binary),
        "cargo built no suitable {}",
        binary.display()
    );
    binary
}

/// Whether no source is newer than the binary; cargo lists them beside it.
fn is_fresh(binary: &Path) -> bool {
    let modified = |path: &Path| fs::metadata(path).and_then(|about| about.modified()).ok();
    let (Some(built), Ok(listed)) = (
        modified(binary),
        fs::read_to_string(binary.with_extension("d")),
    ) else {
        return false;
    };
    let Some((_, sources)) = listed.split_once(": ") else {
        return false;
    };
    let sources = sources.replace("\\ ", "\0");
    let is_older = |source: &str| {
        let source = source.replace('\0', " ");
        modified(Path::new(&source)).is_some_and(|changed: SystemTime| changed <= built)
    };
    sources.split_whitespace().all(is_older)
}

fn build(profile: &Path) {
    let target = profile
        .parent()
        .expect("a profile's directory lies in target");
    let name = match profile.file_name().and_then(|name| name.to_str()) {
        Some("debug") | None => "dev",
        Some(name) => name,
    };
    let workspace = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
    let status = cargo()
        // With examples, cargo selects the features of `cargo test --workspace`, so both share one build.
        .args([
            "build",
            "--quiet",
            "--workspace",
            "--bin=strand",
            "--examples",
        ])
        .args(["--profile", name, "--target-dir"])
        .arg(target)
        .current_dir(workspace)
        .status()
        .expect("cargo runs");
    assert!(
        status.success(),
        "cargo cannot build `strand` and the examples: {status}"
    );
}

/// Cargo, without the variables that describe the running package: `ring` is compiled again whenever they change.
fn cargo() -> Command {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            cargo.env_remove(name);
        }
    }
    cargo
}
