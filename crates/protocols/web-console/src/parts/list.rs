//! Lists that are searched, sorted and paged by their address: `find`, `show`, `sort`, `reverse` and `after`.

use maud::{Markup, html};
use readable::count;
use rpc::v1;

use super::frame::ViewTab;
use crate::address::PageAddress;
use crate::reply::PageError;
use crate::visit::Visit;

/// Rows per page.
pub(crate) const PAGE_SIZE: i32 = 50;

/// A table that scrolls sideways on a narrow screen. `columns` are `th`s, and `rows` are `tr data-row`s.
pub(crate) fn table(label: &str, columns: Markup, rows: Markup) -> Markup {
    html! {
        div.table role="region" aria-label=(label) tabindex="0" {
            table { thead { tr { (columns) } } tbody { (rows) } }
        }
    }
}

/// The field `find`. It keeps the other parameters and returns to the first page.
pub(crate) fn name_filter(visit: &Visit, label: &str) -> Markup {
    html! {
        form.filters action=(visit.address.path()) {
            (visit.query().hidden_except(&["find", "after"]))
            label.grow { (label) input name="find" type="search" value=(visit.query().text("find")); }
            button { "Show" }
        }
    }
}

/// The entry of `choices` that a parameter names; the first is the default.
pub(crate) fn chosen<T: Copy>(
    visit: &Visit,
    parameter: &str,
    choices: &[(&'static str, T)],
) -> Result<(&'static str, T), PageError> {
    let asked = visit.query().get(parameter);
    let is_asked = |(word, _): &&(&str, T)| asked.is_none_or(|asked| asked == *word);
    choices.iter().find(is_asked).copied().ok_or_else(|| {
        let words: Vec<_> = choices.iter().map(|(word, _)| *word).collect();
        PageError::invalid(format!("`{parameter}` must be one of {}", words.join(", ")))
    })
}

/// The tab that sets `show` to `word`.
pub(crate) fn filter_tab<'a>(
    visit: &Visit,
    current: &str,
    (word, label): (&str, &'a str),
    count: i64,
) -> ViewTab<'a> {
    ViewTab {
        label,
        address: first_page(visit).with("show", word),
        count: Some(count),
        is_current: word == current,
    }
}

pub(crate) fn is_reversed(visit: &Visit) -> bool {
    visit.query().get("reverse").is_some()
}

/// A column's `th`, which sorts by `word` and reverses the order if that is the `current` one. Only names ascend.
pub(crate) fn sort_column(
    visit: &Visit,
    current: &str,
    (word, label): (&str, &str),
    class: &str,
) -> Markup {
    let (is_current, is_reversed) = (word == current, is_reversed(visit));
    let address = first_page(visit).with("sort", word);
    let address = address.with_optional("reverse", (is_current && !is_reversed).then_some("yes"));
    let (order, arrow) = match (word == "name") != is_reversed {
        true => ("ascending", " ↑"),
        false => ("descending", " ↓"),
    };
    html! {
        th scope="col" class=(class) aria-sort=[is_current.then_some(order)] {
            a href=(address) { (label) @if is_current { span aria-hidden="true" { (arrow) } } }
        }
    }
}

/// The line below a list whose length is known.
pub(crate) fn position(visit: &Visit, position: &v1::PagePosition, shown: usize) -> Markup {
    let (first, last) = (position.skipped + 1, position.skipped + shown as i64);
    let text = match shown {
        0 => String::new(),
        _ => format!(
            "{} to {} of {}",
            count(first),
            count(last),
            count(position.total)
        ),
    };
    pager(visit, &text, &position.next_page_token)
}

/// The line below a list, with links to its first and next page.
pub(crate) fn pager(visit: &Visit, text: &str, next_page_token: &str) -> Markup {
    html! {
        div.foot {
            span { (text) }
            span.actions {
                @if visit.query().get("after").is_some() {
                    a.button href=(first_page(visit)) { "First page" }
                }
                @if !next_page_token.is_empty() {
                    a.button rel="next" href=(visit.here().with("after", next_page_token)) { "Next" }
                }
            }
        }
    }
}

fn first_page(visit: &Visit) -> PageAddress {
    visit.here().without(&["after"])
}

/// The page of a list that the API returns whole, and the line below it. `after` counts the rows before the page.
pub(crate) fn page_of<'a, T>(visit: &Visit, all: &'a [T]) -> Result<(&'a [T], Markup), PageError> {
    let skipped: usize = visit.query().number("after")?.unwrap_or(0);
    let rest = all.get(skipped..).unwrap_or_default();
    let rows = rest.get(..PAGE_SIZE as usize).unwrap_or(rest);
    if skipped == 0 && rows.len() == all.len() {
        return Ok((rows, html! {}));
    }
    let skipped = skipped.min(all.len());
    let next = (rows.len() < rest.len()).then(|| (skipped + rows.len()).to_string());
    let page_position = v1::PagePosition {
        total: all.len() as i64,
        skipped: skipped as i64,
        next_page_token: next.unwrap_or_default(),
    };
    Ok((rows, position(visit, &page_position, rows.len())))
}

/// The line below a list that is cut, if it is.
pub(crate) fn cut_note(shown: usize, total: i64) -> Markup {
    html! {
        @if (shown as i64) < total { p.foot { "The first " (count(shown as i64)) " of " (count(total)) "." } }
    }
}
