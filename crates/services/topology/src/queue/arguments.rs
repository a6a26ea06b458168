//! The known queue arguments: their values, the queues that take them, and which of them a policy may set.

use std::time::Duration;

use amqp_wire::SHORT_STRING_BYTES_MAX;
use model::Timestamp;

use crate::limits::MILLIS_MAX;
use crate::{FieldValue, QueueDeclaration, TopologyError, WindowStart};
use ArgumentRule::{Age, Flag, Integer, Name, OneOf, Start};

/// The value of `x-queue-type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QueueType {
    Classic,
    Quorum,
    Stream,
}

impl QueueType {
    pub(crate) fn of(declaration: &QueueDeclaration) -> Result<Self, TopologyError> {
        let Some(value) = declaration.arguments.get(QUEUE_TYPE) else {
            return Ok(Self::Classic);
        };
        let fault = match value.as_str() {
            Some("classic" | "undefined" | "") => return Ok(Self::Classic),
            Some("quorum") => return Ok(Self::Quorum),
            Some("stream") => return Ok(Self::Stream),
            Some(other) => format!("\"unsupported queue type '{other}'\""),
            None => unacceptable_type(&value),
        };
        Err(invalid_argument(declaration, QUEUE_TYPE, &fault))
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Classic => "classic",
            Self::Quorum => "quorum",
            Self::Stream => "stream",
        }
    }

    fn flag(self) -> u8 {
        match self {
            Self::Classic => CLASSIC,
            Self::Quorum => QUORUM,
            Self::Stream => STREAM,
        }
    }
}

const CLASSIC: u8 = 1;
const QUORUM: u8 = 1 << 1;
const STREAM: u8 = 1 << 2;
const QUEUE: u8 = CLASSIC | QUORUM;
/// It needs a queue that owns its messages, so it is refused beside `x-strandline-topic`.
const OWNING: u8 = 1 << 3;
/// It says where a window starts, so it needs `x-strandline-topic`, and only the first declaration counts.
const STARTING: u8 = 1 << 4;
/// A policy may set it, under the key without `x-`.
const POLICY: u8 = 1 << 5;

pub(crate) const QUEUE_TYPE: &str = "x-queue-type";
/// Lists the arguments that yield to a policy, separated by commas.
pub(crate) const DEFAULTS: &str = "x-strandline-defaults";
pub(crate) const TOPIC: &str = "x-strandline-topic";

enum ArgumentRule {
    /// Inclusive bounds.
    Integer(i64, i64),
    Flag,
    /// Text that fits a short string.
    Name,
    /// The values, and RabbitMQ's word for any other.
    OneOf(&'static [&'static str], &'static str),
    Age,
    Start,
}

const COUNT: ArgumentRule = Integer(0, i64::MAX);
const POSITIVE: ArgumentRule = Integer(1, u32::MAX as i64);
const MILLIS: ArgumentRule = Integer(0, MILLIS_MAX);
const POSITIVE_MILLIS: ArgumentRule = Integer(1, MILLIS_MAX);
const OVERFLOW: ArgumentRule = OneOf(
    &["drop-head", "reject-publish", "reject-publish-dlx"],
    "invalid_overflow",
);
const STRATEGY: ArgumentRule = OneOf(&["at-most-once", "at-least-once"], "invalid_dlx_strategy");
const LOCATOR: ArgumentRule = OneOf(
    &["client-local", "balanced", "random", "least-leaders"],
    "invalid_queue_locator_arg",
);
const RETRY: ArgumentRule = OneOf(
    &["disabled", "all", "failed", "returned"],
    "invalid_delayed_retry_type",
);
const DEAD_LETTERS: ArgumentRule = OneOf(&["keep", "discard"], "expected keep or discard");

/// A key, its flags and its rule.
pub(crate) struct KnownArgument(&'static str, u8, ArgumentRule);

#[rustfmt::skip]
static KNOWN: &[KnownArgument] = &[
    KnownArgument("x-expires",                       QUEUE | POLICY,                   POSITIVE_MILLIS),
    KnownArgument("x-message-ttl",                   QUEUE | POLICY | OWNING,          MILLIS),
    KnownArgument("x-dead-letter-exchange",          QUEUE | POLICY,                   Name),
    KnownArgument("x-dead-letter-routing-key",       QUEUE | POLICY,                   Name),
    KnownArgument("x-max-length",                    QUEUE | POLICY | OWNING,          COUNT),
    KnownArgument("x-max-length-bytes",              QUEUE | STREAM | POLICY | OWNING, COUNT),
    KnownArgument("x-max-priority",                  CLASSIC | OWNING,                 Integer(0, 255)),
    KnownArgument("x-overflow",                      QUEUE | POLICY | OWNING,          OVERFLOW),
    KnownArgument("x-single-active-consumer",        QUEUE,                            Flag),
    KnownArgument("x-delivery-limit",                QUORUM | POLICY,                  Integer(i64::MIN, i64::MAX)),
    KnownArgument("x-delayed-retry-type",            QUORUM | POLICY,                  RETRY),
    KnownArgument("x-delayed-retry-min",             QUORUM | POLICY,                  MILLIS),
    KnownArgument("x-delayed-retry-max",             QUORUM | POLICY,                  MILLIS),
    KnownArgument("x-max-age",                       STREAM | POLICY | OWNING,         Age),
    KnownArgument("x-stream-max-segment-size-bytes", STREAM | POLICY | OWNING,         COUNT),
    // Strandline's own.
    KnownArgument(TOPIC,                             QUEUE | STREAM,                   Name),
    KnownArgument("x-strandline-start",              QUEUE | STARTING,                 Start),
    KnownArgument("x-strandline-start-ago",          QUEUE | STARTING,                 COUNT),
    KnownArgument("x-strandline-lease",              QUEUE | POLICY,                   POSITIVE_MILLIS),
    KnownArgument("x-strandline-backoff",            QUEUE | POLICY,                   MILLIS),
    KnownArgument("x-strandline-backoff-max",        QUEUE | POLICY,                   MILLIS),
    KnownArgument("x-strandline-attempts",           QUEUE | POLICY,                   POSITIVE),
    KnownArgument("x-strandline-dead-letters",       QUEUE | POLICY,                   DEAD_LETTERS),
    KnownArgument("x-strandline-held-max",           QUEUE | POLICY,                   POSITIVE),
    // Checked and compared, without effect on a queue's settings.
    KnownArgument("x-consumer-timeout",              QUEUE | STREAM | POLICY,          COUNT),
    KnownArgument("x-consumer-disconnected-timeout", QUORUM | POLICY,                  COUNT),
    KnownArgument("x-dead-letter-strategy",          QUORUM | POLICY,                  STRATEGY),
    KnownArgument("x-max-in-memory-length",          QUORUM | POLICY,                  COUNT),
    KnownArgument("x-max-in-memory-bytes",           QUORUM | POLICY,                  COUNT),
    KnownArgument("x-quorum-initial-group-size",     QUORUM,                           POSITIVE),
    KnownArgument("x-member-placement-tag",          QUORUM | POLICY,                  Name),
    KnownArgument("x-queue-mode",                    CLASSIC | POLICY,                 Name),
    KnownArgument("x-queue-version",                 CLASSIC | POLICY,                 Integer(1, 2)),
    KnownArgument("x-queue-master-locator",          CLASSIC | POLICY,                 Name),
    KnownArgument("x-queue-leader-locator",          QUEUE | STREAM | POLICY,          LOCATOR),
    KnownArgument("x-initial-cluster-size",          STREAM | POLICY,                  POSITIVE),
    KnownArgument("x-stream-filter-size-bytes",      STREAM | POLICY,                  COUNT),
];

impl KnownArgument {
    /// The keys that a repeated declaration must not change.
    pub(crate) fn compared(kind: QueueType) -> impl Iterator<Item = &'static str> {
        let known = KNOWN.iter();
        known
            .filter(move |known| known.is_for(kind) && !known.has(STARTING))
            .map(|known| known.0)
    }

    /// The keys that only a queue that owns its messages takes.
    pub(crate) fn owning() -> impl Iterator<Item = &'static str> {
        let owning = KNOWN.iter().filter(|known| known.has(OWNING));
        owning.map(|known| known.0)
    }

    pub(crate) fn named(key: &[u8]) -> Option<&'static Self> {
        KNOWN.iter().find(|known| known.0.as_bytes() == key)
    }

    /// The argument that a policy's `key` sets.
    pub(crate) fn of_policy_key(key: &[u8]) -> Option<&'static Self> {
        let mut settable = KNOWN.iter().filter(|known| known.has(POLICY));
        settable.find(|known| policy_key(known.0).as_bytes() == key)
    }

    pub(crate) fn is_for(&self, kind: QueueType) -> bool {
        self.has(kind.flag())
    }

    fn has(&self, flag: u8) -> bool {
        self.1 & flag != 0
    }

    /// The valid values, for people.
    pub(crate) fn expected(&self) -> String {
        match self.2 {
            Integer(i64::MIN, _) => "an integer".to_owned(),
            Integer(least, i64::MAX) => format!("an integer of at least {least}"),
            Integer(least, MILLIS_MAX) => format!("{least} ms to 10 years ({MILLIS_MAX} ms)"),
            Integer(least, most) => format!("an integer from {least} to {most}"),
            Flag => "true or false".to_owned(),
            Name => "text".to_owned(),
            OneOf(values, _) => format!("one of {}", values.join(", ")),
            Age => "a number above 0 and one of the units Y, M, D, h, m, s, as in 7D".to_owned(),
            Start => "earliest, latest or a timestamp".to_owned(),
        }
    }

    /// Describes an invalid value in RabbitMQ's words.
    pub(crate) fn fault(&self, value: &FieldValue) -> Option<String> {
        match (&self.2, value.as_str()) {
            (Integer(least, most), _) => integer_fault(value, *least, *most),
            (Flag, _) => value.as_bool().is_none().then(|| unacceptable_type(value)),
            (Start, _) => parse_start(value)
                .is_none()
                .then(|| "expected earliest, latest or a timestamp".to_owned()),
            (Name | OneOf(..) | Age, None) => Some(unacceptable_type(value)),
            (Name, Some(text)) => (text.len() > SHORT_STRING_BYTES_MAX)
                .then(|| format!("expected at most {SHORT_STRING_BYTES_MAX} bytes")),
            (OneOf(values, fault), Some(text)) => {
                (!values.contains(&text)).then(|| (*fault).to_owned())
            }
            (Age, Some(text)) => parse_age(text)
                .is_none_or(|age| age.is_zero())
                .then(|| "invalid_max_age".to_owned()),
        }
    }
}

/// Checks the known arguments of a queue of type `kind`.
pub(crate) fn check_arguments(
    declaration: &QueueDeclaration,
    kind: QueueType,
) -> Result<(), TopologyError> {
    let has = |key| declaration.arguments.get(key).is_some();
    let has_topic = has(TOPIC) || declaration.share_group.is_some();
    for known in KNOWN {
        let key = known.0;
        let Some(value) = declaration.arguments.get(key) else {
            continue;
        };
        if !known.is_for(kind) {
            return Err(TopologyError::invalid(format!(
                "invalid arg '{key}' for {} of queue type rabbit_{}_queue",
                declaration.path,
                kind.name()
            )));
        }
        let fault = if let Some(fault) = known.fault(&value) {
            fault
        } else if known.has(OWNING) && has_topic {
            format!("not possible with '{TOPIC}', because the topic's configs decide what is kept")
        } else if known.has(STARTING) && !has_topic {
            format!("only possible with '{TOPIC}'")
        } else if key == "x-dead-letter-routing-key" && !has("x-dead-letter-exchange") {
            "routing_key_but_no_dlx_defined".to_owned()
        } else {
            continue;
        };
        return Err(invalid_argument(declaration, key, &fault));
    }
    Ok(())
}

pub(crate) fn invalid_argument(
    declaration: &QueueDeclaration,
    key: &str,
    fault: &str,
) -> TopologyError {
    let path = &declaration.path;
    TopologyError::invalid(format!("invalid arg '{key}' for {path}: {fault}"))
}

/// An argument's key in a policy.
pub(crate) fn policy_key(argument: &str) -> &str {
    argument.strip_prefix("x-").unwrap_or(argument)
}

/// A count and a unit, such as `7D`.
pub fn parse_age(text: &str) -> Option<Duration> {
    const DAY: u64 = 24 * 3600;
    let (count, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit())?);
    let seconds = match unit {
        "Y" => 365 * DAY,
        "M" => 30 * DAY,
        "D" => DAY,
        "h" => 3600,
        "m" => 60,
        "s" => 1,
        _ => return None,
    };
    let count: u64 = count.parse().ok()?;
    Some(Duration::from_secs(count.saturating_mul(seconds)))
}

/// `earliest`, `latest`, an AMQP timestamp, or milliseconds since 1970.
pub(crate) fn parse_start(value: &FieldValue) -> Option<WindowStart> {
    let millis = match (value, value.as_str()) {
        (_, Some("earliest")) => return Some(WindowStart::Earliest),
        (_, Some("latest")) => return Some(WindowStart::Latest),
        (_, Some(digits)) => digits.parse().ok()?,
        (FieldValue::Timestamp(seconds), _) => i64::try_from(*seconds).ok()?.checked_mul(1000)?,
        _ => value.as_i64()?,
    };
    Some(WindowStart::Since(Timestamp::from_millis(millis)))
}

fn integer_fault(value: &FieldValue, least: i64, most: i64) -> Option<String> {
    let Some(number) = value.as_i64() else {
        return Some(format!("\"expected integer, got {}\"", value.type_name()));
    };
    let fault = match number {
        _ if (least..=most).contains(&number) => return None,
        ..0 => "value_negative",
        0 => "value_zero",
        _ if most == MILLIS_MAX => "value_too_large",
        _ => "max_value_exceeded",
    };
    Some(format!("{{{fault},{number}}}"))
}

fn unacceptable_type(value: &FieldValue) -> String {
    format!("{{unacceptable_type,{}}}", value.type_name())
}
