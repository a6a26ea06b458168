//! Rewords the refusals that have Erlang's terms. AMQP clients compare those texts, and people cannot read them.

use super::{TopologyError, TopologyErrorKind};
use crate::limits::MILLIS_MAX;
use crate::queue::arguments::KnownArgument;

impl TopologyError {
    /// The text for protocols other than AMQP. It says what is valid where RabbitMQ's has a term like `{value_zero,0}`.
    pub fn in_plain_words(self) -> String {
        let is_invalid = self.kind == TopologyErrorKind::InvalidArgument;
        let plain = is_invalid.then(|| reworded(&self.text)).flatten();
        plain.unwrap_or(self.text)
    }
}

fn reworded(text: &str) -> Option<String> {
    if let Some(rest) = text.strip_prefix("invalid expiration '") {
        let (given, _) = rest.split_once("': ")?;
        return Some(format!(
            "invalid expiration '{given}': expected 0 ms to 10 years ({MILLIS_MAX} ms)"
        ));
    }
    if let Some(rest) = text.strip_prefix("invalid message: {unacceptable_type_in_header,\"") {
        let (header, _) = rest.split_once('"')?;
        return Some(format!(
            "invalid header '{header}': expected an array of routing keys"
        ));
    }
    if let Some((subject, kind)) = text.rsplit_once(" of queue type rabbit_")
        && let Some(kind) = kind.strip_suffix("_queue")
    {
        return Some(format!("{subject}: the type {kind} does not take it"));
    }
    let (subject, fault) = text.rsplit_once(": ")?;
    if fault == "routing_key_but_no_dlx_defined" {
        return Some(format!("{subject}: it needs 'x-dead-letter-exchange'"));
    }
    let is_term = ["{", "invalid_", "\"expected integer"]
        .iter()
        .any(|start| fault.starts_with(start));
    let expected = argument_in(subject).filter(|_| is_term)?.expected();
    let given = fault
        .strip_suffix('}')
        .and_then(|term| term.split_once(','));
    Some(
        match given.and_then(|(_, value)| value.parse::<i64>().ok()) {
            Some(given) => format!("{subject}: expected {expected}, not {given}"),
            None => format!("{subject}: expected {expected}"),
        },
    )
}

/// The argument that the refusal of a declaration or of a policy names.
fn argument_in(subject: &str) -> Option<&'static KnownArgument> {
    if let Some(rest) = subject.strip_prefix("invalid arg '") {
        return KnownArgument::named(rest.split_once('\'')?.0.as_bytes());
    }
    let (_, key) = subject
        .strip_suffix('\'')?
        .rsplit_once("invalid value for '")?;
    KnownArgument::of_policy_key(key.as_bytes())
}
