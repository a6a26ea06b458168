//! Boxes that say what is wrong, or that nothing is, and marks of state.

use maud::{Markup, html};
use readable::missing_by_cause;
use rpc::v1;

use super::text::{sentence, with_code};
use crate::reply::PageError;

/// How a box, a state or a bar looks. Each tone has its own shape besides its colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tone {
    Good,
    /// Neither good nor bad: a remark, or something idle.
    Neutral,
    Warning,
    Bad,
}

impl Tone {
    pub(crate) fn class(self) -> &'static str {
        match self {
            Self::Good => "is-good",
            Self::Neutral => "is-neutral",
            Self::Warning => "is-warn",
            Self::Bad => "is-bad",
        }
    }

    fn sign(self) -> &'static str {
        match self {
            Self::Good => "m5 12.5 4.5 4.5L19 7.5",
            Self::Neutral => "M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18M12 11v5.5M12 7.7v.1",
            Self::Warning | Self::Bad => "M12 4 2.8 20h18.4zM12 10v4.5M12 17.3v.1",
        }
    }
}

/// One box. `headline` is a sentence; `detail` and `actions` may be empty.
pub(crate) fn finding(tone: Tone, headline: Markup, detail: Markup, actions: Markup) -> Markup {
    html! {
        div.finding.(tone.class()) {
            svg.sign viewBox="0 0 24 24" aria-hidden="true" { path d=(tone.sign()) {} }
            p { strong { (headline) } " " (detail) }
            @if !actions.0.is_empty() { div.actions { (actions) } }
        }
    }
}

/// A box without actions. Backticks mark code.
pub(crate) fn remark(tone: Tone, headline: &str, detail: &str) -> Markup {
    finding(tone, with_code(headline), with_code(detail), html! {})
}

/// A box whose detail is a message of the API.
pub(crate) fn explained(tone: Tone, headline: &str, message: &str) -> Markup {
    finding(tone, html! { (headline) }, sentence(message), html! {})
}

/// Stands in for a part of a page whose call failed.
pub(crate) fn missing(headline: &str, error: &PageError) -> Markup {
    explained(Tone::Neutral, headline, &error.message)
}

/// Why a form was refused. `headline` says what did not happen.
pub(crate) fn refusal(headline: &str, error: &PageError) -> Markup {
    html! { div role="alert" { (explained(Tone::Bad, headline, &error.message)) } }
}

/// A word with a coloured mark, for a table.
pub(crate) fn state(tone: Tone, word: &str) -> Markup {
    html! { span.state.(tone.class()) { (word) } }
}

/// Says whose statistics are missing from a page, if any. It is a child of `main`.
pub(crate) fn gaps(coverage: Option<&v1::SampleCoverage>) -> Markup {
    let mut sentences = Vec::new();
    if let Some(coverage) = coverage {
        let causes =
            missing_by_cause(&coverage.missing_brokers, &coverage.slow_brokers).into_iter();
        sentences
            .extend(causes.map(|(brokers, cause)| format!("No figures from {brokers}: {cause}.")));
        if coverage.lacks_coordinator {
            sentences.push("Some groups have no coordinator and are missing.".to_owned());
        }
    }
    let detail = sentences.join(" ");
    html! {
        div #gaps .findings {
            @if !detail.is_empty() { (remark(Tone::Neutral, "This page is incomplete.", &detail)) }
        }
    }
}
