//! Counts the elements of a request along its descriptor.

use std::collections::HashMap;
use std::sync::LazyLock;

use bytes::Buf;
use prost::Message as _;
use prost::encoding::decode_varint;
use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorSet};

use crate::FILE_DESCRIPTOR_SET;

/// Maximum elements per request. Each takes up to 150 bytes of memory.
pub(super) const ELEMENTS_MAX: usize = 250_000;

/// Field tables are recursive. prost refuses messages that nest deeper than this, so counting may stop there.
const DEPTH_MAX: usize = 100;

/// Which fields of a message hold elements.
#[derive(Debug, Default)]
pub(super) struct Elements {
    /// Each field's number and, for a message, its type's index in [`MessageElements::all`].
    fields: Vec<(u64, Option<usize>)>,
}

struct MessageElements {
    all: Vec<Elements>,
    /// The index of each request by its name.
    requests: HashMap<String, usize>,
}

static MESSAGES: LazyLock<MessageElements> = LazyLock::new(read_descriptors);

impl Elements {
    /// Returns `None` for responses, whose senders are trusted.
    pub(super) fn of_request(name: &str) -> Option<&'static Self> {
        MESSAGES.all.get(*MESSAGES.requests.get(name)?)
    }

    /// Whether a message reaches [`ELEMENTS_MAX`] elements; `None` if it is malformed. It must not be decoded then: prost
    /// reads a field that overruns its parent whole before it fails.
    pub(super) fn are_too_many(&self, message: &[u8]) -> Option<bool> {
        let mut left = ELEMENTS_MAX;
        self.count(&MESSAGES.all, message, DEPTH_MAX, &mut left)?;
        Some(left == 0)
    }

    fn count(
        &self,
        all: &[Self],
        mut message: &[u8],
        depth: usize,
        left: &mut usize,
    ) -> Option<()> {
        while *left > 0 && !message.is_empty() {
            let (tag, content) = next_field(&mut message)?;
            let held = self.fields.iter().find(|(held, _)| *held == tag);
            if let (Some((_, nested)), Some(content)) = (held, content) {
                *left -= 1;
                if let Some(nested) = nested.and_then(|index| all.get(index))
                    && depth > 0
                {
                    nested.count(all, content, depth - 1, left)?;
                }
            }
        }
        Some(())
    }
}

/// Consumes a field. Returns its number and, if length-delimited, its bytes; `None` if malformed.
#[allow(
    clippy::option_option,
    reason = "the outer one is the parser's failure"
)]
fn next_field<'a>(message: &mut &'a [u8]) -> Option<(u64, Option<&'a [u8]>)> {
    let key = decode_varint(message).ok()?;
    let content = match key & 7 {
        0 => {
            decode_varint(message).ok()?;
            None
        }
        1 => {
            message.try_get_u64().ok()?;
            None
        }
        2 => {
            let length = usize::try_from(decode_varint(message).ok()?).ok()?;
            let (content, rest) = message.split_at_checked(length)?;
            *message = rest;
            Some(content)
        }
        5 => {
            message.try_get_u32().ok()?;
            None
        }
        // Start-group and end-group. The API has no groups and prost skips them. Their content is counted as if it were
        // outside the group, so that no later field is missed.
        3 | 4 => None,
        _ => return None,
    };
    Some((key >> 3, content))
}

fn read_descriptors() -> MessageElements {
    let files = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).unwrap_or_default();
    let messages = files.file.into_iter().flat_map(|file| {
        let package = file.package().to_owned();
        file.message_type
            .into_iter()
            .flat_map(move |message| with_nested(&package, message))
    });
    let (names, messages): (Vec<_>, Vec<_>) = messages.unzip();
    let indexes: HashMap<&str, usize> = names.iter().map(String::as_str).zip(0..).collect();
    let requests = indexes.iter().filter(|(name, _)| name.ends_with("Request"));
    let short = |name: &str| name.rsplit('.').next().unwrap_or(name).to_owned();
    MessageElements {
        all: messages.iter().map(|one| build(one, &indexes)).collect(),
        requests: requests.map(|(name, at)| (short(name), *at)).collect(),
    }
}

/// A message and those declared inside of it (the entries of maps), by their full names.
fn with_nested(scope: &str, message: DescriptorProto) -> Vec<(String, DescriptorProto)> {
    let name = format!("{scope}.{}", message.name());
    let nested = message.nested_type.clone();
    let mut all: Vec<_> = nested
        .into_iter()
        .flat_map(|nested| with_nested(&name, nested))
        .collect();
    all.push((name, message));
    all
}

fn build(message: &DescriptorProto, indexes: &HashMap<&str, usize>) -> Elements {
    let element = |field: &FieldDescriptorProto| {
        let tag = u64::try_from(field.number()).ok()?;
        match (field.r#type(), field.label()) {
            (Type::Message, _) => {
                let nested = indexes.get(field.type_name().trim_start_matches('.'));
                Some((tag, nested.copied()))
            }
            (Type::String | Type::Bytes, Label::Repeated) => Some((tag, None)),
            _ => None,
        }
    };
    let fields = message.field.iter().filter_map(element).collect();
    Elements { fields }
}
