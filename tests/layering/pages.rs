//! In every tracked Markdown page, relative links lead to files, their anchors to headings, and tables are whole.
//!
//! Only inline links and images are read: the pages use no reference links.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use strandline_tests::harness::skip_optional;

#[test]
fn every_relative_link_resolves() {
    let Some(pages) = tracked_pages() else { return };
    let mut checked = 0;
    let mut broken = Vec::new();
    for page in pages {
        for link in relative_links(&read(&page)) {
            checked += 1;
            if !resolves(&page, &link) {
                broken.push(format!("{}: {link}", page.display()));
            }
        }
    }
    assert!(checked > 100, "found only {checked} links");
    assert!(broken.is_empty(), "broken links: {broken:#?}");
}

#[test]
fn every_row_of_a_table_has_as_many_cells_as_the_row_above() {
    let Some(pages) = tracked_pages() else { return };
    let bars = |row: &str| row.replace("\\|", "").matches('|').count();
    for page in pages {
        let text = read(&page);
        for (above, row) in prose(&text).zip(prose(&text).skip(1)) {
            if above.starts_with('|') && row.starts_with('|') {
                assert_eq!(bars(row), bars(above), "{}: {row}", page.display());
            }
        }
    }
}

#[test]
fn links_in_code_and_to_other_sites_are_left_out() {
    let page = "[`a`](a.md#b) `c[0](d)` ![e](e.png) [f](https://f.example)\n```\n[g](g)\n```\n";
    assert_eq!(relative_links(page), ["a.md#b", "e.png"]);
}

#[test]
fn anchors_drop_punctuation_and_number_repeated_headings() {
    let page = "# `strand` in scripts\n```sh\n# comment\n```\n## A, b-c\n### A, b-c\n";
    let expected = ["strand-in-scripts", "a-b-c", "a-b-c-1"];
    assert_eq!(anchors(page), expected.map(String::from).into());
}

/// Without pages that are deleted but still in the index. `None` if the test is skipped.
fn tracked_pages() -> Option<Vec<PathBuf>> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    if !root.join(".git").exists() {
        skip_optional("pages", "only a git checkout says which pages are tracked");
        return None;
    }
    let listed = Command::new("git")
        .args(["ls-files", "-z", "--", "*.md"])
        .current_dir(&root)
        .output()
        .expect("git runs");
    let error = String::from_utf8_lossy(&listed.stderr);
    assert!(listed.status.success(), "git ls-files: {error}");
    let names = String::from_utf8(listed.stdout).expect("paths are UTF-8");
    let pages = names.split_terminator('\0').map(|name| root.join(name));
    Some(pages.filter(|page| page.exists()).collect())
}

fn resolves(page: &Path, link: &str) -> bool {
    let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = match path {
        "" => page.to_owned(),
        _ => page.with_file_name(path),
    };
    match anchor {
        "" => target.exists(),
        _ => target.is_file() && anchors(&read(&target)).contains(anchor),
    }
}

fn relative_links(page: &str) -> Vec<String> {
    let mut links = Vec::new();
    for line in prose(page) {
        let outside_code: String = line.split('`').step_by(2).collect();
        let targets = outside_code.split("](").skip(1);
        let targets = targets.filter_map(|rest| rest.split([')', ' ']).next());
        links.extend(targets.filter(|link| !link.contains(':')).map(String::from));
    }
    links
}

/// The anchors that GitHub gives a page's headings.
fn anchors(page: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for line in prose(page).filter(|line| line.starts_with('#')) {
        let heading = line.trim_start_matches('#').trim().to_lowercase();
        let mut base = heading.replace(' ', "-");
        base.retain(|c| c.is_alphanumeric() || matches!(c, '-' | '_'));
        let mut anchor = base.clone();
        let mut repeats = 0;
        while !anchors.insert(anchor) {
            repeats += 1;
            anchor = format!("{base}-{repeats}");
        }
    }
    anchors
}

/// The lines outside fenced code blocks.
fn prose(page: &str) -> impl Iterator<Item = &str> {
    let mut is_code = false;
    page.lines().filter(move |line| {
        let is_fence = line.trim_start().starts_with("```");
        is_code ^= is_fence;
        !is_code && !is_fence
    })
}

fn read(page: &Path) -> String {
    fs::read_to_string(page).unwrap_or_else(|error| panic!("{}: {error}", page.display()))
}
