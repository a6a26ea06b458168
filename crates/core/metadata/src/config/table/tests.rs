use std::path::Path;
use std::{env, fs};

use super::{ConfigEffect, TOPIC_CONFIGS};

/// The section "Topic configs" of `docs/operate/cluster.md`. It is read at run time because it lies outside this package.
fn section() -> String {
    let package = env::var_os("CARGO_MANIFEST_DIR").unwrap();
    let readme =
        fs::read_to_string(Path::new(&package).join("../../../docs/operate/cluster.md")).unwrap();
    let (_, rest) = readme.split_once("## Topic configs").unwrap();
    rest.split_once("\n## ")
        .map_or(rest, |(section, _)| section)
        .to_owned()
}

/// The name and the default in each row of the section's table.
fn rows(section: &str) -> Vec<(&str, &str)> {
    let lines = section.lines().filter_map(|line| line.strip_prefix("| `"));
    let cells = lines.filter_map(|line| line.split_once("` | "));
    cells
        .filter_map(|(name, rest)| Some((name, rest.split_once(" | ")?.0.trim_matches('`'))))
        .collect()
}

#[test]
fn the_readme_lists_each_config_that_does_something_with_its_default() {
    let honoured = TOPIC_CONFIGS.iter().filter(|row| {
        matches!(
            row.effect,
            ConfigEffect::Honoured | ConfigEffect::HonouredFor { .. }
        )
    });
    let expected: Vec<_> = honoured
        .map(|row| (row.name, row.default.unwrap_or("the quorum")))
        .collect();
    let section = section();
    assert_eq!(rows(&section), expected);
}

#[test]
fn the_readme_names_each_config_without_effect_and_each_refused_one() {
    let section = section();
    let (refused, stored) = section.split_once("Stored and reported").unwrap();
    for row in TOPIC_CONFIGS {
        let name = format!("`{}`", row.name);
        match row.effect {
            ConfigEffect::StoredWithoutEffect(_) => assert!(stored.contains(&name), "{name}"),
            ConfigEffect::Refused { .. } => assert!(refused.contains(&name), "{name}"),
            ConfigEffect::Honoured | ConfigEffect::HonouredFor { .. } => {}
        }
    }
}
