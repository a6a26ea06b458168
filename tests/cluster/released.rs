//! The last release's binary and data, from archives next to the checkout.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use strandline_tests::harness::{Broker, Plan, skip};
use tempfile::TempDir;

/// Unpacks a file of the release into `home`, or returns what is missing.
pub(crate) fn released(home: &TempDir, name: &str) -> Result<PathBuf, String> {
    let packed = format!(
        "{}/../../shared/released/87c8b2a/{name}.xz",
        env!("CARGO_MANIFEST_DIR")
    );
    if !Path::new(&packed).exists() {
        return Err(format!("there is no {packed}"));
    }
    let unpacked = home.path().join(name);
    let file = File::create(&unpacked).expect("the file can be created");
    let mut unpack = Command::new("xz");
    let unpack = unpack
        .args(["--decompress", "--stdout", &packed])
        .stdout(file);
    let status = unpack.status().map_err(|error| format!("xz: {error}"))?;
    assert!(status.success(), "{packed} cannot be unpacked: {status}");
    fs::set_permissions(&unpacked, Permissions::from_mode(0o755)).expect("it is our file");
    Ok(unpacked)
}

#[test]
fn what_the_last_release_stored_before_it_was_killed_is_all_there() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let archive = match released(&home, "data.tar") {
        Ok(archive) => archive,
        Err(lacking) => return skip("data of the last release", &lacking),
    };
    let unpacked = Command::new("tar")
        .arg("-xf")
        .arg(archive)
        .current_dir(&home)
        .status();
    assert!(unpacked.expect("tar runs").success());
    let broker = Broker::start_as(Plan {
        data: Some(home.path().join("data")),
        ..Plan::default()
    });
    let read = |topic: &str| {
        let consume = ["consume", topic, "--from-beginning", "--until-end"];
        broker.strand(&consume).ok().text().to_string()
    };
    for (topic, records) in [("apache-none", 2_000), ("keyed", 5_000), ("compacted", 500)] {
        assert_eq!(read(topic).lines().count(), records, "{topic}");
    }
    for codec in ["gzip", "snappy", "lz4", "zstd"] {
        assert_eq!(read(&format!("apache-{codec}")), read("apache-none"));
    }
    broker.strand_in(&["produce", "cut"], b"1001\n").ok();
    assert!(read("cut").lines().eq((401..=1001).map(|n| n.to_string())));
    let group = broker
        .strand(&["group", "describe", "readers", "--json"])
        .ok()
        .json();
    let committed = [0, 1].map(|partition| group["partitions"][partition]["committed"].as_u64());
    assert_eq!(committed, [Some(1281), Some(719)]);
}
