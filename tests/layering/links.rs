//! Every relative link in a tracked Markdown page leads to a file, and its anchor to a heading.
//!
//! Only inline links and images are read: the pages use no reference links.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use strandline_tests::harness::skip_optional;

#[test]
fn every_relative_link_resolves() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    if !root.join(".git").exists() {
        return skip_optional("links", "only a git checkout says which pages are tracked");
    }
    let mut checked = 0;
    let mut broken = Vec::new();
    for name in tracked_pages(&root) {
        let page = root.join(&name);
        for link in relative_links(&read(&page)) {
            checked += 1;
            if !resolves(&page, &link) {
                broken.push(format!("{name}: {link}"));
            }
        }
    }
    assert!(checked > 100, "found only {checked} links");
    assert!(broken.is_empty(), "broken links: {broken:#?}");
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

/// Paths relative to `root`, without pages that are deleted but still in the index.
fn tracked_pages(root: &Path) -> Vec<String> {
    let listed = Command::new("git")
        .args(["ls-files", "-z", "--", "*.md"])
        .current_dir(root)
        .output()
        .expect("git runs");
    let error = String::from_utf8_lossy(&listed.stderr);
    assert!(listed.status.success(), "git ls-files: {error}");
    let names = String::from_utf8(listed.stdout).expect("paths are UTF-8");
    let names = names.split_terminator('\0').map(String::from);
    names.filter(|name| root.join(name).exists()).collect()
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
