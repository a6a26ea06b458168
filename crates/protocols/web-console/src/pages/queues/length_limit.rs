//! What a list's length limits do to messages that a preview adds. They count the ready and the delayed messages.

use maud::{Markup, html};
use readable::{counted, size};
use rpc::v1::{self, Overflow};

use crate::parts::finding::{Tone, remark};

/// A redrive stops at the limits, so that it makes no other message die.
pub(super) fn after_redrive(
    options: &v1::QueueOptions,
    counts: &v1::MessageCounts,
    letters: i64,
) -> Markup {
    let room = options
        .max_length
        .map(|limit| (limit - counts.ready - counts.delayed).max(0));
    if let Some(room) = room.filter(|room| *room < letters) {
        let headline = format!(
            "The queue's length limit leaves room for {}.",
            counted(room, "message")
        );
        return remark(Tone::Warning, &headline, "The other letters stay dead.");
    }
    let Some(limit) = options.max_bytes else {
        return html! {};
    };
    let headline = format!(
        "The queue holds {} of at most {}.",
        size(counts.bytes),
        size(limit)
    );
    remark(
        Tone::Neutral,
        &headline,
        "Letters that do not fit stay dead.",
    )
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
