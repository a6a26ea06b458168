//! Cargo features: tests share one set, and the shipped binary has none of the tests'.

use std::collections::BTreeSet;
use std::path::Path;

use crate::{cargo, packages, root, sources};

/// Simulated disks and processes, conformance suites and planted bugs; tokio's paused clock; entries of fuzz targets.
const TEST_ONLY_FEATURES: [&str; 3] = ["testing", "test-util", "fuzzing"];

/// Otherwise `cargo test -p NAME` after `cargo test --workspace` compiles most of the dependencies again.
#[test]
fn every_packages_tests_select_the_features_of_the_whole_workspace() {
    let whole = selected(&["--workspace"]);
    for package in packages() {
        let name = package["name"].as_str().unwrap();
        // Without `test-features`: itself, a macro, and a package without tests.
        if ["test-features", "boxed", "broker-fixture"].contains(&name) {
            continue;
        }
        let own = selected(&["--package", name]);
        for (dependency, features) in own.difference(&whole) {
            let wanted: Vec<_> = whole.iter().filter(|(one, _)| one == dependency).collect();
            assert!(
                wanted.is_empty(),
                "`cargo test -p {name}` builds {dependency} with [{features}], the workspace as {wanted:?}: add the rest \
                 to tests/features/Cargo.toml, or for a crate of this workspace to the dev-dependencies of {name}"
            );
        }
    }
}

/// Only dev-dependencies enable them. The `strand` that `cargo test` builds has them too.
#[test]
fn cargo_build_compiles_no_test_only_code() {
    for packages in ["--package=strandline", "--workspace"] {
        let built = selected(&[packages, "--edges", "no-dev"]);
        assert!(
            built
                .iter()
                .any(|(name, _)| name.starts_with("segment-log v"))
        );
        for (name, features) in built {
            let mut features = features.split(',');
            let wrong = features.find(|feature| TEST_ONLY_FEATURES.contains(feature));
            assert_eq!(wrong, None, "{name}, with {packages}");
        }
    }
}

/// Released brokers have stored such frames. The tests would not miss the feature, because they always have it.
#[test]
fn cargo_build_compiles_the_decoders_of_zstds_legacy_frames() {
    let built = selected(&["--package=strandline", "--edges", "no-dev"]);
    let zstd = built.iter().find(|(name, _)| name.starts_with("zstd v"));
    assert!(zstd.unwrap().1.contains("legacy"), "{zstd:?}");
}

/// A library without tests has them switched off, because each costs a compilation.
#[test]
fn no_library_has_tests_that_are_switched_off() {
    let sources = sources();
    for package in packages() {
        let mut targets = package["targets"].as_array().unwrap().iter();
        let Some(library) = targets.find(|target| target["kind"][0] == "lib") else {
            continue;
        };
        let directory = Path::new(library["src_path"].as_str().unwrap())
            .parent()
            .unwrap();
        for (path, text) in sources
            .iter()
            .filter(|(path, _)| root().join(path).starts_with(directory))
        {
            let has_tests = text.contains("#[cfg(test)]");
            assert!(
                !has_tests || library["test"] == true,
                "{}: remove `test = false`",
                path.display()
            );
            let fences = text
                .lines()
                .filter_map(|line| Some(line.trim().strip_prefix("//")?.split_once(" ```")?.1));
            let has_examples = fences
                .step_by(2)
                .any(|language| ["", "rust", "no_run"].contains(&language));
            assert!(
                !has_examples || library["doctest"] == true,
                "{}: remove `doctest = false`",
                path.display()
            );
        }
    }
}

/// Each package that cargo would build, with its features.
fn selected(arguments: &[&str]) -> BTreeSet<(String, String)> {
    let tree = ["tree", "--prefix", "none", "--format", "{p}|{f}"];
    let tree = cargo(&[&tree, arguments].concat());
    let lines = tree.lines().map(|line| line.trim_end_matches(" (*)"));
    let pairs = lines.filter_map(|line| line.split_once('|'));
    pairs
        .map(|(name, features)| (name.to_owned(), features.to_owned()))
        .collect()
}
