//! Rules for names and pages: type names are unique, and the pages cite only log lines that exist.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use crate::{crate_directories, page, root, sources};

const README_LINES_MAX: usize = 120;

#[test]
fn no_two_types_share_a_name() {
    let mut files_by_name = BTreeMap::<_, Vec<_>>::new();
    let sources = product_sources();
    for (path, text) in &sources {
        for name in text.lines().filter_map(defined_type) {
            files_by_name.entry(name).or_default().push(path);
        }
    }
    assert!(files_by_name.contains_key("Broker"));
    files_by_name.retain(|_, files| files.len() > 1);
    assert!(files_by_name.is_empty(), "{files_by_name:#?}");
}

#[test]
fn every_listed_log_line_is_in_the_code() {
    let sources = product_sources();
    let continued = sources.iter().flat_map(|(_, text)| text.split("\\\n"));
    let code: String = continued.map(str::trim_start).collect();
    let page = page("docs/reference/logs.md");
    let rows = page.lines().filter_map(|line| line.strip_prefix("| `"));
    let mut listed: Vec<_> = rows.filter_map(|row| row.split('`').next()).collect();
    assert!(listed.len() > 10, "the table is missing");
    listed.retain(|message| !code.contains(message));
    assert!(listed.is_empty(), "no longer logged: {listed:#?}");
}

/// `docs/architecture.md` says how these pages shorten paths.
#[test]
fn every_source_path_of_the_architecture_exists() {
    let mut text = page("docs/architecture.md");
    for entry in fs::read_dir(root().join("docs/internals")).unwrap() {
        text += &fs::read_to_string(entry.unwrap().path()).unwrap();
    }
    let quoted = text
        .lines()
        .flat_map(|line| line.split('`').skip(1).step_by(2));
    let mut paths: Vec<_> = quoted
        .filter(|text| text.ends_with(".rs") || text.ends_with('/'))
        .collect();
    assert!(paths.len() > 100, "the paths are missing");
    let sources = sources();
    let directories = crate_directories();
    paths.retain(|path| {
        let full = match path.split_once('/') {
            Some((name, rest)) if let Some(directory) = directories.get(name) => {
                directory.join("src").join(rest)
            }
            _ => PathBuf::from(path),
        };
        let is_relative =
            |(source, _): &(PathBuf, _)| source.ancestors().any(|above| above.ends_with(path));
        !root().join(full).exists() && !sources.iter().any(is_relative)
    });
    assert!(paths.is_empty(), "{paths:#?}");
}

#[test]
fn the_readme_is_short() {
    assert!(page("README.md").lines().count() <= README_LINES_MAX);
}

/// The crates' sources without their tests.
pub(crate) fn product_sources() -> Vec<(PathBuf, String)> {
    let is_product = |path: &Path| {
        let is_test = path.ends_with("tests.rs") || path.iter().any(|part| part == "tests");
        path.starts_with("crates") && !is_test
    };
    let mut sources = sources();
    sources.retain(|(path, _)| is_product(path));
    for (_, text) in &mut sources {
        let tests = text.find("#[cfg(test)]\nmod tests {");
        text.truncate(tests.unwrap_or(text.len()));
    }
    sources
}

/// The name of the struct, enum, trait or alias that a line defines. An indented `type` is an associated type.
fn defined_type(line: &str) -> Option<&str> {
    let mut words = line.split_whitespace();
    let is_definition = match words.find(|word| !word.starts_with("pub"))? {
        "struct" | "enum" | "trait" => true,
        "type" => !line.starts_with(' '),
        _ => false,
    };
    let name = words.next()?.split(|c: char| !c.is_alphanumeric()).next()?;
    (is_definition && !name.is_empty()).then_some(name)
}
