//! Edits the messages of `descriptor.proto` through reflection, since the generated types would lose custom options.

use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{DynamicMessage, ReflectMessage, Value};

use crate::Misfit;

pub(super) fn decode_file(bytes: &[u8]) -> Result<DynamicMessage, Misfit> {
    DynamicMessage::decode(FileDescriptorProto::default().descriptor(), bytes).map_err(Misfit::new)
}

/// Calls `edit` with each message within `part` whose type has this name.
pub(super) fn for_each(
    part: &mut DynamicMessage,
    type_name: &str,
    edit: &mut dyn FnMut(&mut DynamicMessage),
) {
    if part.descriptor().name() == type_name {
        edit(part);
    }
    for (_, value) in part.fields_mut() {
        messages_in(value).for_each(|inner| for_each(inner, type_name, edit));
    }
}

/// The messages in a field.
pub(super) fn children<'a>(
    parent: &'a mut DynamicMessage,
    field: &str,
) -> impl Iterator<Item = &'a mut DynamicMessage> + use<'a> {
    let value = parent.get_field_by_name_mut(field);
    value.into_iter().flat_map(messages_in)
}

/// Empty if the field is not set.
pub(super) fn text_of(message: &DynamicMessage, field: &str) -> String {
    let value = message.get_field_by_name(field);
    let text = value.as_ref().and_then(|it| it.as_str());
    text.unwrap_or_default().to_owned()
}

fn messages_in(value: &mut Value) -> impl Iterator<Item = &mut DynamicMessage> {
    let all = match value {
        Value::List(items) => items.as_mut_slice(),
        single => std::slice::from_mut(single),
    };
    all.iter_mut().filter_map(Value::as_message_mut)
}
