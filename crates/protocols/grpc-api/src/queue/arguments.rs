//! Turns CreateQueue's typed settings into the arguments of an AMQP declaration.

use amqp_wire::{FieldTable, FieldValue};
use rpc::v1::queue_window::Start;
use rpc::{InvalidField, v1};

use super::fields;
use crate::amqp_fields::read_table;

const ATTEMPTS: &str = "x-strandline-attempts";
const BACKOFF: &str = "x-strandline-backoff";
const BACKOFF_MAX: &str = "x-strandline-backoff-max";
const DEAD_LETTERS: &str = "x-strandline-dead-letters";
const DEAD_LETTER_EXCHANGE: &str = "x-dead-letter-exchange";
/// Lists the arguments that are only defaults, which a policy overrides. Even an empty list makes the queue keep dead
/// letters that have no route.
const DEFAULTS: &str = "x-strandline-defaults";

/// What a request sets. The topology validates most values.
pub(super) struct RequestedArguments {
    table: FieldTable,
    has_defaults: bool,
    /// No argument says "no limit", so this only turns the default off.
    has_endless_attempts: bool,
}

impl RequestedArguments {
    pub(super) fn read(request: v1::CreateQueueRequest) -> Result<Self, InvalidField> {
        let mut table = read_table("arguments", request.arguments)?;
        let options = request.options.unwrap_or_default();
        let has_endless_attempts = options.attempts == Some(0);
        let typed = of_options(options).map_err(|error| error.within("options"))?;
        for (key, value) in typed.into_iter().chain(of_window(request.window)) {
            let Some(value) = value else { continue };
            if table.get(key).is_some() {
                let expected = "either the argument or its typed setting";
                return Err(InvalidField::new(
                    format!("arguments.{key}"),
                    "set twice",
                    expected,
                ));
            }
            table = table.with(key, value);
        }
        let is_stream = table.get("x-queue-type") == Some("stream".into());
        Ok(Self {
            table,
            has_defaults: !request.amqp_defaults && !is_stream,
            has_endless_attempts,
        })
    }

    /// Whether it asks for no limit of attempts where the queue has one. The topology does not compare absent arguments.
    pub(super) fn lifts_attempts_of(&self, existing: &FieldTable) -> bool {
        self.has_endless_attempts && existing.get(ATTEMPTS).is_some()
    }

    /// Adds the defaults. They are all Strandline's own arguments, which an AMQP redeclaration may omit. An existing
    /// queue's values replace them: they compare equal, and still apply if that queue is deleted meanwhile.
    pub(super) fn completed(self, existing: Option<&FieldTable>) -> FieldTable {
        let mut table = self.table;
        if !self.has_defaults {
            return table;
        }
        // Each with the AMQP argument that takes its place.
        let defaults = [
            (ATTEMPTS, FieldValue::I64(5), "x-delivery-limit"),
            (BACKOFF, FieldValue::I64(1_000), "x-delayed-retry-type"),
            (BACKOFF_MAX, FieldValue::I64(60_000), "x-delayed-retry-type"),
            (DEAD_LETTERS, FieldValue::from("keep"), DEAD_LETTER_EXCHANGE),
        ];
        let mut added = Vec::new();
        for (key, value, other) in defaults {
            let is_off = key == ATTEMPTS && self.has_endless_attempts;
            let is_open = !is_off && table.get(key).or(table.get(other)).is_none();
            let value = existing.map_or(Some(value), |existing| existing.get(key));
            if is_open && let Some(value) = value {
                table = table.with(key, value);
                added.push(key);
            }
        }
        table.with(DEFAULTS, added.join(",").as_str().into())
    }
}

type TypedArguments = Vec<(&'static str, Option<FieldValue>)>;

fn of_window(window: Option<v1::QueueWindow>) -> TypedArguments {
    let Some(window) = window else {
        return Vec::new();
    };
    let start = match window.start {
        None | Some(Start::Latest(false)) => ("x-strandline-start", None),
        Some(Start::Latest(true)) => ("x-strandline-start", Some("latest".into())),
        Some(Start::SinceMs(time)) => ("x-strandline-start", Some(FieldValue::I64(time))),
        Some(Start::AgoMs(age)) => ("x-strandline-start-ago", Some(FieldValue::I64(age))),
    };
    vec![("x-strandline-topic", Some(window.topic.into())), start]
}

fn of_options(options: v1::QueueOptions) -> Result<TypedArguments, InvalidField> {
    if let Some(lease) = options.lease_ms {
        fields::lease_length("lease_ms", lease)?;
    }
    if let Some(priority) = options.max_priority.filter(|max| *max > i64::from(u8::MAX)) {
        return Err(InvalidField::new("max_priority", priority, "0 to 255"));
    }
    let overflow = match v1::Overflow::try_from(options.overflow) {
        Ok(v1::Overflow::Unspecified) => None,
        Ok(v1::Overflow::DropHead) => Some("drop-head"),
        Ok(v1::Overflow::Reject) => Some("reject-publish"),
        Ok(v1::Overflow::RejectAndDeadLetter) => Some("reject-publish-dlx"),
        Err(_) => return Err(InvalidField::new("overflow", options.overflow, "0 to 3")),
    };
    let action = v1::DeadLetterAction::try_from(options.dead_letters);
    let dead_letters = match (action, options.dead_letter_exchange.is_some()) {
        (Ok(v1::DeadLetterAction::Unspecified), _) | (Ok(v1::DeadLetterAction::Forward), true) => {
            None
        }
        (Ok(v1::DeadLetterAction::Keep), false) => Some("keep"),
        (Ok(v1::DeadLetterAction::Discard), false) => Some("discard"),
        _ => {
            let expected =
                "1 keep or 2 discard without a `dead_letter_exchange`, or 3 forward with one";
            return Err(InvalidField::new(
                "dead_letters",
                options.dead_letters,
                expected,
            ));
        }
    };
    let number = |number: Option<i64>| number.map(FieldValue::I64);
    Ok(vec![
        ("x-strandline-lease", number(options.lease_ms)),
        (
            ATTEMPTS,
            number(options.attempts.filter(|attempts| *attempts != 0)),
        ),
        (BACKOFF, number(options.backoff_ms)),
        (BACKOFF_MAX, number(options.backoff_max_ms)),
        ("x-strandline-held-max", number(options.max_held)),
        ("x-message-ttl", number(options.message_ttl_ms)),
        ("x-max-priority", number(options.max_priority)),
        ("x-max-length", number(options.max_length)),
        ("x-max-length-bytes", number(options.max_bytes)),
        ("x-overflow", overflow.map(FieldValue::from)),
        (DEAD_LETTERS, dead_letters.map(FieldValue::from)),
        (
            DEAD_LETTER_EXCHANGE,
            options.dead_letter_exchange.map(FieldValue::from),
        ),
        (
            "x-dead-letter-routing-key",
            options.dead_letter_routing_key.map(FieldValue::from),
        ),
    ])
}
