//! The form whose values a preview is for.
//!
//! A preview's button acts on the previewed values, so the form must never show others beside it. While a preview is
//! shown, the form is therefore disabled, and `Edit` returns to it without the preview. The script enables the form
//! instead, and removes the preview at the first input.

use maud::{Markup, html};

use crate::address::{FormFields, hidden};
use crate::visit::Visit;

/// Where a form's values travel.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum DraftValues {
    /// In the address, so that a preview can be linked to.
    InAddress,
    /// In a POST with `step=preview`, for what no address may hold or run.
    Posted,
}

impl DraftValues {
    /// The form around `fields`, which end with the button `Preview`. `preview` is empty if none is shown.
    pub(crate) fn form(self, visit: &Visit, preview: Option<&Markup>, fields: Markup) -> Markup {
        let is_previewed = preview.is_some_and(|preview| !preview.0.is_empty());
        let (method, action) = match self {
            Self::InAddress => ("get", visit.address.path().to_owned()),
            Self::Posted => (
                "post",
                visit
                    .here()
                    .without(&["written", "durability", "copy"])
                    .to_string(),
            ),
        };
        html! {
            div.draft {
                // A browser that restored edited values would show them beside the old preview.
                form method=(method) action=(action) autocomplete="off" {
                    fieldset.panel.fields disabled[is_previewed] {
                        @if self == Self::Posted { (hidden("step", "preview")) }
                        (fields)
                    }
                }
                @if is_previewed { (self.edit_button(visit)) }
            }
        }
    }

    fn edit_button(self, visit: &Visit) -> Markup {
        html! {
            @if self == Self::Posted {
                form.edit method="post" action=(visit.address) {
                    (visit.form.hidden_except(&["step", "previewed", "placed"]))
                    (hidden("step", "edit"))
                    button { "Edit" }
                }
            } @else {
                p.edit { a.button href=(visit.here().with("step", "edit")) { "Edit" } }
            }
        }
    }
}

/// Whether the visitor has pressed `Edit`, so that the page has the form's values but no preview.
pub(crate) fn is_editing(values: &FormFields) -> bool {
    values.text("step") == "edit"
}
