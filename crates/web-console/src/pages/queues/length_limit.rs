//! What a list's length limits do to messages that a preview adds. They count the ready and the delayed messages.

use maud::{Markup, html};
use readable::{count, counted, size};
use rpc::v1::{self, Overflow};

use crate::parts::finding::{Tone, remark};

/// A redrive ignores the limits, and the next message then enforces them all at once.
pub(super) fn after_redrive(
    options: &v1::QueueOptions,
    counts: &v1::MessageCounts,
    letters: i64,
) -> Markup {
    let length = counts.ready + counts.delayed + letters;
    let drops = matches!(
        options.overflow(),
        Overflow::Unspecified | Overflow::DropHead
    );
    let refusal = "It refuses new messages until it is below the limit again.";
    if let Some(limit) = options.max_length.filter(|limit| length > *limit) {
        let headline = format!(
            "The queue then has {}, above its limit of {}.",
            counted(length, "message"),
            count(limit)
        );
        let dying = counted(length + 1 - limit, "ready message");
        let loss = format!(
            "The next message that is sent or returned makes up to {dying} die, the oldest first."
        );
        return remark(
            Tone::Warning,
            &headline,
            if drops { &loss } else { refusal },
        );
    }
    let Some(limit) = options.max_bytes else {
        return html! {};
    };
    let headline = format!(
        "The queue has {} of at most {}, and the letters may pass that.",
        size(counts.bytes),
        size(limit)
    );
    let loss = "The next message that is sent or returned then makes the oldest die.";
    remark(Tone::Neutral, &headline, if drops { loss } else { refusal })
}

/// Says what sending a value of `bytes` to a full queue does.
pub(super) fn after_send(
    options: &v1::QueueOptions,
    counts: &v1::MessageCounts,
    bytes: i64,
) -> Markup {
    let is_full = options
        .max_length
        .is_some_and(|limit| counts.ready + counts.delayed >= limit)
        || options
            .max_bytes
            .is_some_and(|limit| counts.bytes + bytes > limit);
    let effect = match options.overflow() {
        Overflow::Unspecified | Overflow::DropHead => {
            "Its oldest ready messages die, until it is within the limit."
        }
        Overflow::Reject => "It may refuse this message.",
        Overflow::RejectAndDeadLetter => "It may refuse this message, and make it a dead letter.",
    };
    html! { @if is_full { (remark(Tone::Warning, "The queue is at its length limit.", effect)) } }
}
