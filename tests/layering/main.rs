//! Rules that the compiler does not check: dependencies between crates, where openraft and `unsafe` may appear.

#![allow(clippy::expect_used, clippy::unwrap_used)]

mod boxing;
mod features;
mod pages;
mod words;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

/// The folders of `crates/`, from the lowest layer to the highest.
const FOLDERS: [&str; 6] = ["base", "core", "services", "clients", "protocols", "apps"];
/// The crates that do no I/O, or only the blocking kind.
const WITHOUT_RUNTIME: &str = "model metadata credentials segment-log queues topology kafka-wire amqp-wire readable \
                               definitions salvage";
const UNSAFE_FILES: [&str; 2] = [
    "crates/apps/cli/src/name_lookup.rs",
    "crates/core/segment-log/src/disk/mapping.rs",
];
/// The one of the tests: it takes the place of a function of the C library, so that simulations repeat themselves.
const ONLY_UNSAFE_TEST: &str = "tests/simulation/entropy.rs";
/// Larger than any file should be, in lines; most are under 400.
const FILE_LINES_MAX: usize = 600;

#[test]
fn no_crate_depends_on_a_later_folder() {
    let directories = crate_directories();
    let layer_of = |name: &str| {
        let folder = directories[name]
            .parent()
            .and_then(Path::file_name)
            .unwrap();
        let layer = FOLDERS.iter().position(|known| folder == *known);
        layer.unwrap_or_else(|| panic!("{name} is in none of {FOLDERS:?}"))
    };
    let mut wrong = Vec::new();
    for (name, dependencies) in crates() {
        let layer = layer_of(&name);
        for dependency in &dependencies {
            if directories.contains_key(dependency) && layer_of(dependency) > layer {
                wrong.push(format!("{name} must not depend on {dependency}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn no_crate_names_another_that_the_picture_does_not_let_it_name() {
    let page = page("docs/internals/crates.md");
    let known = arrows(&page);
    let mut wrong = Vec::new();
    for (name, dependencies) in crates() {
        let Some(allowed) = known.get(name.as_str()) else {
            wrong.push(format!(
                "{name} is not in the picture of docs/internals/crates.md"
            ));
            continue;
        };
        for dependency in &dependencies {
            let is_ours = known.contains_key(dependency.as_str());
            if is_ours
                && !["model", "boxed"].contains(&dependency.as_str())
                && !allowed.contains(&dependency.as_str())
            {
                wrong.push(format!("{name} must not name {dependency}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// Each crate in the page's picture, and what it may name besides `model` and `boxed`.
fn arrows(page: &str) -> BTreeMap<&str, Vec<&str>> {
    let (_, rest) = page.split_once("```text\n").expect("a picture");
    let (picture, _) = rest.split_once("```").expect("its end");
    let mut arrows = BTreeMap::new();
    for line in picture.lines().rev() {
        let Some((name, named)) = line.split_once("▶ ") else {
            arrows.extend(line.split(", ").map(|name| (name, Vec::new())));
            continue;
        };
        let allowed = match named.strip_prefix("every crate below this line, except ") {
            Some(excepted) => {
                let is_allowed = |name: &&str| !excepted.split(", ").any(|it| it == *name);
                arrows.keys().copied().filter(is_allowed).collect()
            }
            None => named.split(", ").collect(),
        };
        arrows.insert(name.trim_end_matches([' ', '─']), allowed);
    }
    arrows
}

#[test]
fn only_replication_names_openraft() {
    let names: Vec<_> = crates()
        .into_iter()
        .filter(|(_, dependencies)| dependencies.iter().any(|name| name == "openraft"))
        .map(|(name, _)| name)
        .collect();
    assert_eq!(names, ["replication"]);
}

#[test]
fn crates_without_input_and_output_name_neither_an_async_runtime_nor_sockets() {
    for (name, dependencies) in crates() {
        if WITHOUT_RUNTIME.split_whitespace().any(|it| it == name) {
            for banned in ["tokio", "tonic", "axum", "prost"] {
                let is_banned = dependencies.iter().any(|dependency| dependency == banned);
                assert!(!is_banned, "{name} must not name {banned}");
            }
        }
    }
}

#[test]
fn unsafe_code_is_allowed_only_in_the_listed_files() {
    let allowing: Vec<_> = sources()
        .into_iter()
        .filter(|(_, text)| text.contains("unsafe_code") || text.contains("unsafe {"))
        .map(|(path, _)| path)
        // Which names what it looks for.
        .filter(|path| !path.starts_with("tests/layering"))
        .collect();
    let only = UNSAFE_FILES.into_iter().chain([ONLY_UNSAFE_TEST]);
    let only: Vec<_> = only.map(Path::new).collect();
    assert_eq!(allowing, only);
}

/// Without this type, `maud` escapes all text.
#[test]
fn no_crate_writes_unescaped_markup() {
    let mut unescaped = sources();
    unescaped.retain(|(path, text)| path.starts_with("crates") && text.contains("PreEscaped"));
    let paths: Vec<_> = unescaped.into_iter().map(|(path, _)| path).collect();
    assert!(paths.is_empty(), "{paths:#?}");
}

#[test]
fn no_source_file_is_too_long_to_be_read() {
    for (path, text) in sources() {
        let lines = text.lines().count();
        assert!(
            lines <= FILE_LINES_MAX,
            "{} has {lines} lines, the most is {FILE_LINES_MAX}",
            path.display()
        );
    }
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("the tests lie in the workspace")
        .to_owned()
}

fn page(path: &str) -> String {
    fs::read_to_string(root().join(path)).expect("the page exists")
}

/// What a cargo command prints.
fn cargo(arguments: &[&str]) -> String {
    let output = Command::new(env!("CARGO"))
        .args(arguments)
        .arg("--offline")
        .current_dir(root())
        .output()
        .expect("cargo runs");
    let complaint = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "cargo {arguments:?}: {complaint}");
    String::from_utf8(output.stdout).expect("UTF-8")
}

/// The workspace's members.
fn packages() -> Vec<Value> {
    let metadata = cargo(&["metadata", "--no-deps", "--format-version", "1"]);
    let metadata: Value = serde_json::from_str(&metadata).expect("cargo speaks JSON");
    metadata["packages"].as_array().expect("packages").clone()
}

/// Every crate below `crates/` and what it names, for building and running: tests may name more.
fn crates() -> Vec<(String, Vec<String>)> {
    let mut found: Vec<_> = packages()
        .iter()
        .filter(|package| {
            let manifest = Path::new(package["manifest_path"].as_str().unwrap());
            manifest.starts_with(root().join("crates"))
        })
        .map(|package| (directory_of(package), named_by(package)))
        .collect();
    found.sort();
    assert!(found.len() > 8, "crates are missing: {found:?}");
    found
}

/// The directory of each crate below `crates/`, by the crate's name in the picture.
fn crate_directories() -> BTreeMap<String, PathBuf> {
    let entry = |package: &Value| {
        let manifest = Path::new(package["manifest_path"].as_str().unwrap());
        (directory_of(package), manifest.with_file_name(""))
    };
    let mut directories: BTreeMap<_, _> = packages().iter().map(entry).collect();
    directories.retain(|_, directory| directory.starts_with(root().join("crates")));
    directories
}

/// The crate's directory is its name in the picture; `cli` holds the package `strandline`.
fn directory_of(package: &Value) -> String {
    let manifest = Path::new(package["manifest_path"].as_str().unwrap());
    let directory = manifest.parent().and_then(Path::file_name).unwrap();
    directory.to_string_lossy().into_owned()
}

fn named_by(package: &Value) -> Vec<String> {
    let dependencies = package["dependencies"].as_array().unwrap();
    dependencies
        .iter()
        .filter(|dependency| dependency["kind"] != "dev")
        .map(|dependency| dependency["name"].as_str().unwrap().to_owned())
        .collect()
}

/// Every Rust file of the workspace's members, relative to the root.
fn sources() -> Vec<(PathBuf, String)> {
    let root = root();
    let mut found = Vec::new();
    let mut left = ["crates", "tests", "benches"]
        .map(|name| root.join(name))
        .to_vec();
    while let Some(directory) = left.pop() {
        for entry in fs::read_dir(&directory).expect("a directory of sources") {
            let path = entry.expect("an entry").path();
            let name = path.file_name().unwrap().to_string_lossy().into_owned();
            if path.is_dir() {
                if name != "target" && !name.starts_with('.') {
                    left.push(path);
                }
            } else if name.ends_with(".rs") {
                let text = fs::read_to_string(&path).expect("UTF-8");
                found.push((path.strip_prefix(&root).unwrap().to_owned(), text));
            }
        }
    }
    found.sort();
    found
}
