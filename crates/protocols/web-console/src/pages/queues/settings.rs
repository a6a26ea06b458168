//! A queue's settings in words.

use maud::{Markup, html};
use readable::{count, counted, size};
use rpc::v1::{self, DeadLetterAction, Overflow};

use super::amqp::table_text;
use super::bindings::exchange_link;
use super::millis_span;
use crate::parts::text::name;

pub(super) fn settings(queue: &v1::QueueInfo) -> Markup {
    let options = queue.options.as_ref();
    let flags = [
        (queue.auto_delete, "; deleted when its last consumer leaves"),
        (
            queue.exclusive,
            "; exclusive to the connection that declared it",
        ),
        (
            !queue.durable,
            "; declared as transient, but it survives a restart",
        ),
    ];
    html! {
        dl.panel.about {
            @if let Some(options) = options.filter(|_| queue.kind != "stream") {
                (delivery(options))
                (limits(options))
                dt { "Dead letters" }
                dd { (dead_letters(&queue.vhost, options)) }
            }
            dt { "AMQP type" }
            dd { (queue.amqp_type) @for (is_set, flag) in flags { @if is_set { (flag) } } }
            dt { "Vhost" }
            dd { (name(&queue.vhost)) }
            dt { "Policy" }
            dd { @if queue.policy.is_empty() { "None applies." } @else { (name(&queue.policy)) } }
            @if !queue.arguments.is_empty() {
                dt { "Arguments" }
                dd.mono { (name(&table_text(&queue.arguments, 2_000))) }
            }
        }
    }
}

fn delivery(options: &v1::QueueOptions) -> Markup {
    html! {
        dt { "Lease" }
        dd {
            "An AMQP consumer holds a message until it settles it, closes its channel or reaches its consumer timeout. "
            "Other workers hold it for " (millis_span(options.lease_ms())) ", unless they renew the lease."
        }
        dt { "Attempts" }
        dd {
            @if options.attempts() > 0 {
                "A message dies after " (counted(options.attempts(), "failed attempt")) "."
            } @else { "No limit." }
        }
        dt { "Backoff" }
        dd {
            @if options.backoff_ms() > 0 {
                "A failed message waits " (millis_span(options.backoff_ms()))
                ", doubling up to " (millis_span(options.backoff_max_ms())) "."
            } @else { "A failed message is ready again at once." }
        }
        @if options.max_priority() > 0 { dt { "Priorities" } dd { "0 to " (options.max_priority()) "." } }
    }
}

fn limits(options: &v1::QueueOptions) -> Markup {
    let length = options.max_length.map(|length| counted(length, "message"));
    let limits: Vec<_> = length
        .into_iter()
        .chain(options.max_bytes.map(size))
        .collect();
    let overflow = match options.overflow() {
        Overflow::Unspecified | Overflow::DropHead => "the oldest ready message dies",
        Overflow::Reject => "new messages are refused",
        Overflow::RejectAndDeadLetter => "new messages are refused and become dead letters",
    };
    html! {
        @if let Some(ttl) = options.message_ttl_ms {
            dt { "Time to live" }
            dd { "A message dies when it has been ready for " (millis_span(ttl)) "." }
        }
        dt { "Length" }
        dd { @if limits.is_empty() { "No limit." } @else { "At " (limits.join(" or ")) ", " (overflow) "." } }
        @if let Some(held) = options.max_held {
            dt { "Held" }
            dd { "All workers together hold at most " (count(held)) "." }
        }
    }
}

fn dead_letters(vhost: &str, options: &v1::QueueOptions) -> Markup {
    match (options.dead_letters(), &options.dead_letter_exchange) {
        (DeadLetterAction::Discard, _) => html! { "Dropped." },
        (DeadLetterAction::Forward, None) => {
            html! { "Written to the share group's dead-letter topic." }
        }
        (DeadLetterAction::Forward, Some(exchange)) => html! {
            "Published to the exchange " (exchange_link(vhost, exchange))
            @if let Some(key) = &options.dead_letter_routing_key { " with the key " code { (name(key)) } }
            "."
        },
        _ => html! { "Kept until they are redriven or deleted." },
    }
}
