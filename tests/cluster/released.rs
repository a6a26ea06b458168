//! The binaries and data of earlier releases, from archives next to the checkout.

mod catalog;
mod data;
mod defaults;

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};
use strandline_tests::harness::{Cluster, eventually, skip, skip_optional};
use tempfile::TempDir;

const SHARED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../shared");

/// The newest metadata format of this build.
pub(crate) const METADATA_FORMAT: u32 = 15;

/// The newest peer format of this build.
const PEER_FORMAT: u32 = 5;

/// A released build.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Release {
    commit: &'static str,
}

/// It has no hibernation, security or queues. Only its data is tested.
const FIRST_RELEASE: Release = Release { commit: "87c8b2a" };

/// It has no transactions, compaction or schemas. Only its data is tested.
const SECOND_RELEASE: Release = Release { commit: "2aca2bb5" };

/// A rolling upgrade starts from this one.
pub(crate) const LAST_RELEASE: Release = Release { commit: "69a3f76c" };

/// How a broker of the last release is named as the obstacle to a newer format.
pub(crate) fn refusal(broker: u32) -> String {
    format!("broker {broker} reads only 14; upgrade it first")
}

impl Release {
    /// Unpacks its `strand` into `home`. Without the archive, reports `test` as skipped.
    #[track_caller]
    pub(crate) fn binary(self, home: &TempDir, test: &str) -> Option<PathBuf> {
        self.unpack(home, "strand", test)
    }

    #[track_caller]
    fn unpack(self, home: &TempDir, name: &str, test: &str) -> Option<PathBuf> {
        let packed = format!("{SHARED}/released/{}/{name}.xz", self.commit);
        let test = format!("{test} ({})", self.commit);
        if !Path::new(&packed).exists() {
            skip_optional(&test, &format!("there is no {packed}"));
            return None;
        }
        let unpacked = home.path().join(name);
        // Only xz opens the program for writing. Another test's child would inherit our descriptor, and make it busy.
        let copy = home.path().join(format!("{name}.xz"));
        fs::copy(&packed, &copy).expect("the archive is copied");
        let mut xz = Command::new("xz");
        match xz.args(["--decompress", "--force"]).arg(copy).status() {
            Ok(status) => assert!(status.success(), "{packed} cannot be unpacked: {status}"),
            Err(error) => {
                skip(&test, &format!("xz: {error}"));
                return None;
            }
        }
        fs::set_permissions(&unpacked, Permissions::from_mode(0o755)).expect("it is our file");
        Some(unpacked)
    }
}

/// Waits until `strand cluster describe` shows, through each broker, that those in `old` run the last release and the
/// others the tested version, with `metadata_format` in force.
#[track_caller]
pub(crate) fn await_shown(cluster: &Cluster, old: &[u32], metadata_format: u32) {
    let formats = |metadata| json!({"metadata": metadata, "peer": PEER_FORMAT});
    let broker = |id| match old.contains(&id) {
        true => json!(["0.3.0", formats(14)]),
        false => json!([env!("CARGO_PKG_VERSION"), formats(METADATA_FORMAT)]),
    };
    let brokers: Vec<_> = cluster.ids().into_iter().map(broker).collect();
    let expected = (formats(metadata_format), brokers);
    for asked in cluster.ids() {
        eventually(&format!("broker {asked} showing {expected:?}"), || {
            (versions_at(cluster, asked) == expected).then_some(())
        });
    }
}

/// Starts brokers of which the last runs a released binary.
#[track_caller]
pub(crate) fn start_with_last_as(released: &Path, brokers: u32, flags: &[&str]) -> Cluster {
    let mut cluster = Cluster::plan(brokers, flags);
    cluster.run_as(brokers - 1, Some(released));
    cluster.start_all();
    cluster
}

/// The formats in force, and each broker's `[version, reads]`, as one broker shows them.
#[track_caller]
pub(crate) fn versions_at(cluster: &Cluster, asked: u32) -> (Value, Vec<Value>) {
    let described = cluster
        .typed_at(asked, "cluster describe --json")
        .ok()
        .json();
    let brokers = described["brokers"].as_array().unwrap().iter();
    let brokers = brokers.map(|broker| json!([broker["version"], broker["reads"]]));
    (described["formats"].clone(), brokers.collect())
}

#[test]
fn a_broker_that_is_down_has_no_version_and_leaves_the_peer_format_unknown() {
    let mut cluster = Cluster::start(3);
    await_shown(&cluster, &[], METADATA_FORMAT);
    cluster.kill(2);
    let up = json!([env!("CARGO_PKG_VERSION"), {"metadata": METADATA_FORMAT, "peer": PEER_FORMAT}]);
    let down = json!([null, {"metadata": null, "peer": null}]);
    let expected = (
        json!({"metadata": METADATA_FORMAT, "peer": null}),
        vec![up.clone(), up, down],
    );
    eventually("broker 2 without a version", || {
        (versions_at(&cluster, 0) == expected).then_some(())
    });

    let table = cluster.strand_at(0, &["cluster", "describe"]).ok().text();
    let lines: Vec<_> = table
        .lines()
        .map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "))
        .collect();
    let up = format!(
        "{} metadata {METADATA_FORMAT}, peer {PEER_FORMAT}",
        env!("CARGO_PKG_VERSION")
    );
    for (start, end) in [
        ("formats ", " metadata 15, peer ?"),
        ("1 ", up.as_str()),
        ("2 ", " ? metadata ?, peer ?"),
    ] {
        let is_it = |line: &String| line.starts_with(start) && line.ends_with(end);
        assert!(lines.iter().any(is_it), "{start}..{end} in {table}");
    }
}
