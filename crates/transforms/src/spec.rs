//! Checks what a client says that a transform does.

use std::collections::{BTreeMap, BTreeSet};

use model::TopicName;
use rpc::{InvalidField, Reason, v1};
use workers::{PROGRAM_BYTES_MAX, TombstoneRule, ValueInput, ValueOutput};

use crate::TransformResult;
use crate::definition::StoredTransform;

const TRANSFORMS_MAX: usize = 100;
const NAME_BYTES_MAX: usize = 200;
const DESTINATIONS_MAX: usize = 64;
const LANES_MAX: u32 = 64;

pub(crate) struct TransformChoices {
    pub(crate) input: ValueInput,
    pub(crate) output: ValueOutput,
    pub(crate) tombstones: Option<TombstoneRule>,
    pub(crate) keeps_errors: bool,
}

impl TransformChoices {
    pub(crate) fn of(spec: &v1::TransformSpec, output_schema_id: u32) -> TransformResult<Self> {
        let invalid = |field, value: &str, expected| {
            InvalidField::new(field, format_args!("`{value:.50}`"), expected).into()
        };
        Ok(Self {
            input: match &*spec.input {
                "" | "auto" => ValueInput::Auto,
                "text" => ValueInput::Text,
                "bytes" => ValueInput::Bytes,
                other => return Err(invalid("input", other, "auto, text or bytes")),
            },
            output: match &*spec.output {
                _ if output_subject(spec).is_some() => {
                    ValueOutput::Schema(output_schema_id, spec.output_message.clone())
                }
                other if !spec.output_message.is_empty() => {
                    return Err(invalid(
                        "output",
                        other,
                        "subject:NAME, since a message is named",
                    ));
                }
                "" | "same" => ValueOutput::Same,
                "json" => ValueOutput::Json,
                "text" => ValueOutput::Text,
                other => return Err(invalid("output", other, "same, json, text or subject:NAME")),
            },
            tombstones: match &*spec.tombstones {
                "" => None,
                "pass" => Some(TombstoneRule::Pass),
                "run" => Some(TombstoneRule::Run),
                "drop" => Some(TombstoneRule::Drop),
                other => return Err(invalid("tombstones", other, "pass, run or drop")),
            },
            keeps_errors: match &*spec.on_error {
                "" | "topic" => true,
                "pause" => false,
                other => return Err(invalid("on_error", other, "topic or pause")),
            },
        })
    }
}

pub(crate) fn output_subject(spec: &v1::TransformSpec) -> Option<&str> {
    spec.output.strip_prefix("subject:")
}

pub(crate) fn check_request(
    spec: &v1::TransformSpec,
    request: &v1::PutTransformRequest,
) -> TransformResult<()> {
    let count = spec.topics.len() + spec.queues.len();
    let (field, value, expected) = if TopicName::new(&spec.name).is_err()
        || spec.name.len() > NAME_BYTES_MAX
    {
        (
            "name",
            format!("`{:.50}`", spec.name),
            format!("1 to {NAME_BYTES_MAX} of a-z A-Z 0-9 . _ -"),
        )
    } else if !(1..=DESTINATIONS_MAX).contains(&count)
        || BTreeSet::from_iter(spec.topics.iter().chain(&spec.queues)).len() < count
    {
        (
            "topics",
            format!("{count} names"),
            format!("1 to {DESTINATIONS_MAX} topics and queues, all with different names"),
        )
    } else if spec.program.len() > PROGRAM_BYTES_MAX {
        (
            "program",
            format!("{} bytes long", spec.program.len()),
            format!("at most {PROGRAM_BYTES_MAX} bytes"),
        )
    } else if spec.program.lines().any(|line| {
        // jq ends a comment only at a line feed.
        let comment = line.split_once('#').unwrap_or_default().1;
        comment.trim_end().contains('\r')
    }) {
        (
            "program",
            "text in which a comment ends in CR alone, and so hides the lines after it".to_owned(),
            "lines that end in LF or CRLF".to_owned(),
        )
    } else if spec.vhost.len() > usize::from(u8::MAX) {
        (
            "vhost",
            format!("{} bytes long", spec.vhost.len()),
            "at most 255 bytes".to_owned(),
        )
    } else if request.lanes > LANES_MAX {
        (
            "lanes",
            request.lanes.to_string(),
            format!("at most {LANES_MAX}"),
        )
    } else if !matches!(request.hash_key.len(), 0 | 16..=1024) {
        (
            "hash_key",
            format!("{} bytes long", request.hash_key.len()),
            "16 to 1,024 bytes".to_owned(),
        )
    } else if request.replaces_version > 0 && (request.lanes > 0 || request.start.is_some()) {
        (
            "replaces_version",
            request.replaces_version.to_string(),
            "0 with `lanes` or `start`; a reset moves a transform".to_owned(),
        )
    } else {
        return TransformChoices::of(spec, 0).map(drop);
    };
    Err(InvalidField::new(field, value, expected).into())
}

/// Checks the limit, and that no record can come back to its source. The error names no other transform.
pub(crate) fn check_among(
    mut others: Vec<StoredTransform>,
    new: &StoredTransform,
) -> TransformResult<()> {
    others.retain(|it| it.spec.name != new.spec.name);
    if others.len() >= TRANSFORMS_MAX {
        return Err(v1::Error::new(
            Reason::CatalogFull,
            format!(
                "a cluster has at most {TRANSFORMS_MAX} transforms; delete one, or combine some with `emit`"
            ),
        ));
    }
    // Each topic with the destination through which it is reached.
    let mut reached: BTreeMap<_, _> = new.written.iter().map(|it| (it.clone(), it)).collect();
    while let Some((index, first)) = others
        .iter()
        .enumerate()
        .find_map(|(index, it)| Some((index, *reached.get(&it.source.name)?)))
    {
        for topic in others.swap_remove(index).written {
            reached.entry(topic).or_insert(first);
        }
    }
    let source = &new.source.name;
    let message = match reached.get(source) {
        None => return Ok(()),
        Some(first) if *first == source => format!(
            "it would read and write `{source}`, so records would go round for ever; choose another destination"
        ),
        Some(first) => format!(
            "other transforms lead from `{first}` back to `{source}`, so records would go round for ever; see `strand transform list`"
        ),
    };
    Err(v1::Error::new(Reason::TransformCycle, message))
}
