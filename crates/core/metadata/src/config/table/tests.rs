use std::path::Path;
use std::{env, fs};

use super::{ConfigEffect, TOPIC_CONFIGS};

/// The page is read at run time because it lies outside this package.
fn page() -> String {
    let package = env::var_os("CARGO_MANIFEST_DIR").unwrap();
    let path = Path::new(&package).join("../../../docs/reference/topic-configs.md");
    fs::read_to_string(path).unwrap()
}

/// The name and the default in each row of the page's table.
fn rows(page: &str) -> Vec<(&str, &str)> {
    let lines = page.lines().filter_map(|line| line.strip_prefix("| `"));
    let cells = lines.filter_map(|line| line.split_once("` | "));
    cells
        .filter_map(|(name, rest)| Some((name, rest.split_once(" | ")?.0.trim_matches('`'))))
        .collect()
}

#[test]
fn the_page_lists_each_config_that_does_something_with_its_default() {
    let honoured = TOPIC_CONFIGS.iter().filter(|row| {
        matches!(
            row.effect,
            ConfigEffect::Honoured | ConfigEffect::HonouredFor { .. }
        )
    });
    let expected: Vec<_> = honoured
        .map(|row| (row.name, row.default.unwrap_or("the quorum")))
        .collect();
    let page = page();
    assert_eq!(rows(&page), expected);
}

#[test]
fn the_page_names_each_config_without_effect_and_each_refused_one() {
    let page = page();
    let (refused, stored) = page.split_once("Stored and reported").unwrap();
    for row in TOPIC_CONFIGS {
        let name = format!("`{}`", row.name);
        match row.effect {
            ConfigEffect::StoredWithoutEffect(_) => assert!(stored.contains(&name), "{name}"),
            ConfigEffect::Refused { .. } => assert!(refused.contains(&name), "{name}"),
            ConfigEffect::Honoured | ConfigEffect::HonouredFor { .. } => {}
        }
    }
}
