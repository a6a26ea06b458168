//! Compares messages by name and their fields by number. Source: "Updating A Message Type" in the Language Guide.

use std::collections::BTreeSet;

use prost_reflect::{Cardinality, FieldDescriptor, Kind, MessageDescriptor, OneofDescriptor};

use super::ProtobufSchema;
use crate::Misfit;
use crate::schema::broken;

impl ProtobufSchema {
    pub(crate) fn cannot_read(&self, writer: &Self) -> Vec<Misfit> {
        let (reads, writes) = (self.file.package_name(), writer.file.package_name());
        if reads != writes {
            return vec![broken(
                "PACKAGE_CHANGED",
                format!("the reader's package is `{reads}`, the writer's `{writes}`"),
            )];
        }
        let (mut found, mut pending, mut seen) = (Vec::new(), Vec::new(), BTreeSet::new());
        let own = writer
            .file
            .parent_pool()
            .all_messages()
            .filter(|it| it.parent_file() == writer.file && !it.is_map_entry());
        for written in own {
            match self
                .file
                .parent_pool()
                .get_message_by_name(written.full_name())
            {
                Some(read) => pending.push((read, written)),
                None => found.push(
                    broken("MESSAGE_REMOVED", "the reader lacks this message")
                        .below(written.full_name()),
                ),
            }
        }
        while let Some((read, written)) = pending.pop() {
            if !seen.insert([&read, &written].map(|it| it.full_name().to_owned())) {
                continue;
            }
            for field in written.fields() {
                let own = read.get_field(field.number());
                match (
                    compare_field(&read, own.as_ref(), &field),
                    own.map(|it| it.kind()),
                    field.kind(),
                ) {
                    (Some(misfit), ..) => found.push(misfit.below(field.full_name())),
                    (None, Some(Kind::Message(read)), Kind::Message(written)) => {
                        pending.push((read, written))
                    }
                    _ => {}
                }
            }
            found.extend(compare_additions(&read, &written));
        }
        found
    }
}

fn compare_field(
    reader: &MessageDescriptor,
    read: Option<&FieldDescriptor>,
    written: &FieldDescriptor,
) -> Option<Misfit> {
    if let Some(oneof) = oneof_of(written)
        && let Some(own) = reader.oneofs().find(|it| it.name() == oneof.name())
        && own.fields().all(|it| it.number() != written.number())
    {
        return Some(broken(
            "ONEOF_FIELD_REMOVED",
            format!("the reader's oneof `{}` lacks this field", own.name()),
        ));
    }
    let Some(read) = read else {
        return is_required(written).then(|| {
            broken(
                "REQUIRED_FIELD_REMOVED",
                "the reader lacks this required field",
            )
        });
    };
    let (reads, writes) = (read.kind(), written.kind());
    let rule = match (&reads, &writes) {
        _ if read.is_map() != written.is_map() || read.is_group() != written.is_group() => {
            "FIELD_KIND_CHANGED"
        }
        (Kind::Message(own), Kind::Message(other))
            if read.is_map() || own.full_name() == other.full_name() =>
        {
            return None;
        }
        (Kind::Message(_), Kind::Message(_)) => "FIELD_NAMED_TYPE_CHANGED",
        (Kind::Message(_), _) | (_, Kind::Message(_)) => "FIELD_KIND_CHANGED",
        _ if encoding(&reads) != encoding(&writes) => "FIELD_SCALAR_KIND_CHANGED",
        _ if read.is_list() != written.is_list() && encoding(&reads) != Kind::Bytes => {
            return Some(broken(
                "FIELD_NUMERIC_LABEL_CHANGED",
                "only one of the two repeats this number, which may be packed",
            ));
        }
        _ => return None,
    };
    Some(broken(
        rule,
        format!(
            "the reader's {reads:?} cannot read the writer's {writes:?} in field {}",
            read.number()
        ),
    ))
}

fn compare_additions(reader: &MessageDescriptor, writer: &MessageDescriptor) -> Vec<Misfit> {
    let required = reader.fields().filter(|it| {
        is_required(it)
            && !writer
                .get_field(it.number())
                .is_some_and(|it| is_required(&it))
    });
    let mut found: Vec<_> = required
        .map(|it| {
            broken(
                "REQUIRED_FIELD_ADDED",
                "only the reader requires this field",
            )
            .below(it.full_name())
        })
        .collect();
    for oneof in reader.oneofs() {
        let mut written = oneof
            .fields()
            .filter_map(|it| writer.get_field(it.number()));
        if let Some(first) = written.next()
            && let Some(other) =
                written.find(|it| oneof_of(it).is_none() || oneof_of(it) != oneof_of(&first))
        {
            let rule = oneof_of(&first).or(oneof_of(&other)).map_or(
                "MULTIPLE_FIELDS_MOVED_TO_ONEOF",
                |_| "FIELD_MOVED_TO_EXISTING_ONEOF",
            );
            let reason = format!(
                "the writer may set both `{}` and `{}`, of which the reader keeps one",
                first.name(),
                other.name()
            );
            found.push(broken(rule, reason).below(oneof.full_name()));
        }
    }
    found
}

/// Not the one that stands for proto3's `optional`.
pub(super) fn oneof_of(field: &FieldDescriptor) -> Option<OneofDescriptor> {
    field
        .containing_oneof()
        .filter(|_| !field.field_descriptor_proto().proto3_optional())
}

fn is_required(field: &FieldDescriptor) -> bool {
    field.cardinality() == Cardinality::Required
}

/// One type for all that can read each other.
fn encoding(kind: &Kind) -> Kind {
    match kind {
        Kind::Int32 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => Kind::Int64,
        Kind::Sint32 => Kind::Sint64,
        Kind::Sfixed32 => Kind::Fixed32,
        Kind::Sfixed64 => Kind::Fixed64,
        Kind::String => Kind::Bytes,
        other => other.clone(),
    }
}
