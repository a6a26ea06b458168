//! The end of a preview: its button, and the same as a command.

use maud::{Markup, html};
use readable::shell_word;

use super::text::name;
use crate::reply::PageError;
use crate::visit::Visit;

/// The button below a preview. It posts to the page's own address.
#[derive(Default)]
pub(crate) struct ActionButton<'a> {
    /// Says exactly what happens: `Skip 1 record`.
    pub(crate) label: &'a str,
    /// Further inputs: hidden ones that pin what was previewed, or visible ones such as a password.
    pub(crate) fields: Markup,
    /// For what cannot be undone: the name that must be typed first. [`check_typed`] checks it.
    pub(crate) typed_name: Option<&'a str>,
    /// Why the button is disabled.
    pub(crate) obstacle: Option<&'a str>,
    /// The same action as a [`command`]; may be empty.
    pub(crate) command: String,
}

/// The [`ActionButton::obstacle`] for a visitor without the right.
pub(crate) fn unless_allowed(is_allowed: bool) -> Option<&'static str> {
    (!is_allowed).then_some("Your user may not do this.")
}

impl ActionButton<'_> {
    pub(crate) fn render(self, visit: &Visit) -> Markup {
        let style = self.typed_name.map_or("primary", |_| "danger");
        html! {
            form.act method="post" action=(visit.address) {
                (self.fields)
                @if let Some(typed) = self.typed_name {
                    label {
                        span { "To confirm, type " code { (name(typed)) } }
                        input.mono name="typed" required autocomplete="off" autocapitalize="off" spellcheck="false";
                    }
                }
                p.confirm {
                    button class=(style) disabled[self.obstacle.is_some()] { (name(self.label)) }
                    @if !self.command.is_empty() { (copy_button("Copy as a command", &self.command)) }
                    @if let Some(obstacle) = self.obstacle { span.quiet { (obstacle) } }
                }
            }
        }
    }
}

/// Fails unless the visitor has typed the name as the page showed it.
pub(crate) fn check_typed(visit: &Visit, expected: &str) -> Result<(), PageError> {
    let (typed, expected) = (visit.form.text("typed"), readable::visible(expected));
    match typed.trim() == expected.trim() {
        true => Ok(()),
        false => Err(PageError::invalid(format!(
            "you typed `{typed}`, not `{expected}`"
        ))),
    }
}

/// A `strand` command line with these arguments, quoted for a shell.
pub(crate) fn command(arguments: &[&str]) -> String {
    let words: Vec<_> = arguments.iter().map(|word| shell_word(word)).collect();
    format!("strand {}", words.join(" "))
}

/// Copies text to the clipboard. It is shown only with the script.
pub(crate) fn copy_button(label: &str, text: &str) -> Markup {
    html! { button.scripted type="button" data-copy=(text) { (label) } }
}

/// Fails unless the hidden field `pinned` still describes the cluster.
pub(crate) fn check_pinned(visit: &Visit, current: &str, what: &str) -> Result<(), PageError> {
    match visit.form.text("pinned") == current {
        true => Ok(()),
        false => Err(PageError::outdated(format!(
            "{what} has changed since the preview; check the new preview below"
        ))),
    }
}

/// Why a button failed, if it did. A call that timed out may still take effect, so it does not get the `headline`.
pub(crate) fn action_failure(headline: &str, error: Option<&PageError>) -> Markup {
    use tonic::Code::{Cancelled, DeadlineExceeded, Unavailable};
    let Some(error) = error else {
        return html! {};
    };
    let headline = match error.code {
        Cancelled | DeadlineExceeded | Unavailable => {
            "The change was not confirmed, but may still take effect."
        }
        _ => headline,
    };
    super::finding::refusal(headline, error)
}
