//! Checks what a client says that a transform does.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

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
        let unknown = |field, value: &str, expected| {
            InvalidField::new(field, format_args!("`{value:.50}`"), expected).into()
        };
        Ok(Self {
            input: match &*spec.input {
                "" | "auto" => ValueInput::Auto,
                "text" => ValueInput::Text,
                "bytes" => ValueInput::Bytes,
                other => return Err(unknown("input", other, "auto, text or bytes")),
            },
            output: match &*spec.output {
                _ if output_subject(spec).is_some() => {
                    ValueOutput::Schema(output_schema_id, spec.output_message.clone())
                }
                other if !spec.output_message.is_empty() => {
                    return Err(unknown(
                        "output",
                        other,
                        "subject:NAME, since a message is named",
                    ));
                }
                "" | "same" => ValueOutput::Same,
                "json" => ValueOutput::Json,
                "text" => ValueOutput::Text,
                other => return Err(unknown("output", other, "same, json, text or subject:NAME")),
            },
            tombstones: match &*spec.tombstones {
                "" => None,
                "pass" => Some(TombstoneRule::Pass),
                "run" => Some(TombstoneRule::Run),
                "drop" => Some(TombstoneRule::Drop),
                other => return Err(unknown("tombstones", other, "pass, run or drop")),
            },
            keeps_errors: match &*spec.on_error {
                "" | "topic" => true,
                "pause" => false,
                other => return Err(unknown("on_error", other, "topic or pause")),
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
    let (field, value, expected) = if TopicName::new(&spec.name).is_err()
        || spec.name.len() > NAME_BYTES_MAX
    {
        (
            "name",
            format!("`{:.50}`", spec.name),
            format!("1 to {NAME_BYTES_MAX} of a-z A-Z 0-9 . _ -"),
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
        let message = "an update can change neither the lanes nor the start; move a transform with `strand transform reset`";
        let version = request.replaces_version;
        return Err(invalid("replaces_version", version, message));
    } else {
        check_destinations(spec)?;
        return TransformChoices::of(spec, 0).map(drop);
    };
    Err(InvalidField::new(field, value, expected).into())
}

fn check_destinations(spec: &v1::TransformSpec) -> TransformResult<()> {
    let count = spec.topics.len() + spec.queues.len();
    let message = if count == 0 {
        "a transform needs a destination; name a topic or a queue to write to".to_owned()
    } else if count > DESTINATIONS_MAX {
        format!(
            "the transform has {count} destinations, the limit is {DESTINATIONS_MAX}; divide them among several transforms"
        )
    } else if let Some(name) = repeated(spec.topics.iter().chain(&spec.queues)) {
        format!(
            "two destinations are named `{name:.50}`; give each topic and queue once, under different names"
        )
    } else {
        return Ok(());
    };
    Err(invalid("topics", count, message))
}

/// The first name that occurs a second time.
pub(crate) fn repeated<'a>(names: impl IntoIterator<Item = &'a String>) -> Option<&'a String> {
    let mut seen = BTreeSet::new();
    names.into_iter().find(|name| !seen.insert(*name))
}

/// An invalid field whose fault needs a sentence of its own.
pub(crate) fn invalid(field: &str, value: impl Display, message: impl Into<String>) -> v1::Error {
    v1::Error {
        message: message.into(),
        ..InvalidField::new(field, value, "").into()
    }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faulty_destinations_are_refused_in_plain_words() {
        let many = (0..65).map(|number| number.to_string()).collect();
        for (topics, words) in [
            (Vec::new(), "needs a destination"),
            (many, "65 destinations, the limit is 64"),
            (vec!["a".to_owned(); 2], "two destinations are named `a`"),
        ] {
            let spec = v1::TransformSpec {
                name: "t".into(),
                topics,
                ..Default::default()
            };
            let error = check_request(&spec, &Default::default()).unwrap_err();
            assert!(error.message.contains(words), "{error}");
            assert_eq!(error.known_reason(), Some(Reason::InvalidField));
        }
    }
}
