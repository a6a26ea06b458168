//! The blocks of a page: its heading, tabs, sections and facts.

use maud::{Markup, html};
use readable::count;

use super::text::name;
use crate::address::PageAddress;

/// The top of a page, with its only `h1`. Fields that stay empty are left out.
#[derive(Default)]
pub(crate) struct PageHeading<'a> {
    /// The pages above this one.
    pub(crate) trail: Vec<(PageAddress, &'a str)>,
    pub(crate) title: &'a str,
    /// One or two sentences.
    pub(crate) summary: Markup,
    /// Links that look like buttons.
    pub(crate) actions: Markup,
}

impl PageHeading<'_> {
    pub(crate) fn render(self) -> Markup {
        html! {
            div #head .head {
                div {
                    @if !self.trail.is_empty() {
                        nav.trail aria-label="Breadcrumb" {
                            @for (index, (address, label)) in self.trail.iter().enumerate() {
                                @if index > 0 { " / " }
                                a href=(address) { (name(label)) }
                            }
                        }
                    }
                    h1 { (name(self.title)) }
                    @if !self.summary.0.is_empty() { p { (self.summary) } }
                }
                @if !self.actions.0.is_empty() { div.actions { (self.actions) } }
            }
        }
    }
}

/// The heading of a preview.
pub(crate) fn preview_heading(trail: Vec<(PageAddress, &str)>, title: &str) -> Markup {
    let heading = PageHeading {
        trail,
        title,
        summary: html! { "Nothing changes until you confirm below." },
        ..PageHeading::default()
    };
    heading.render()
}

/// One of the views of a page.
pub(crate) struct ViewTab<'a> {
    pub(crate) label: &'a str,
    pub(crate) address: PageAddress,
    pub(crate) count: Option<i64>,
    pub(crate) is_current: bool,
}

/// A row of links to the views of a page. `id` is unique in the page.
pub(crate) fn tabs<'a>(
    id: &str,
    label: &str,
    tabs: impl IntoIterator<Item = ViewTab<'a>>,
) -> Markup {
    html! {
        nav.views id=(id) aria-label=(label) {
            @for tab in tabs {
                a href=(tab.address) aria-current=[tab.is_current.then_some("page")] {
                    (tab.label)
                    @if let Some(number) = tab.count { " " span { (count(number)) } }
                }
            }
        }
    }
}

/// A titled part of a page. `beside` follows the title: a `p`, an `a.more`, both or nothing.
pub(crate) fn section(id: &str, title: &str, beside: Markup, content: Markup) -> Markup {
    html! {
        section id=(id) aria-label=(title) {
            header { h2 { (title) } (beside) }
            (content)
        }
    }
}

/// An entry of a `dl.facts`. `note` may be empty.
pub(crate) fn fact(label: &str, value: Markup, note: &str) -> Markup {
    html! { div { dt { (label) } dd { (value) @if !note.is_empty() { " " small { (note) } } } } }
}

/// Stands in for an empty list, and says what to do about it.
pub(crate) fn empty(title: &str, content: Markup) -> Markup {
    html! { div.panel.empty { h2 { (name(title)) } (content) } }
}
