//! What the registry asks about a schema that it has stored already.

use base64::prelude::{BASE64_STANDARD, Engine};
use prost::Message;
use prost_reflect::prost_types::{DescriptorProto, FileDescriptorProto};

use crate::avro::AvroSchema;
use crate::{CompiledSchema, Misfit, SchemaKind, SchemaSource, json};

impl SchemaSource {
    /// An Avro schema's normalized text, with the definitions of its references inside.
    pub fn inlined_avro(&self) -> Result<String, Misfit> {
        AvroSchema::new(self)?.inlined
    }

    /// The names from which the record-name strategies make subjects: an Avro type's full name, a JSON Schema's title, or
    /// the full names of a Protobuf file's messages.
    pub fn record_names(&self) -> Result<Vec<String>, Misfit> {
        Ok(match self.kind {
            SchemaKind::Avro => vec![AvroSchema::new(self)?.record_name()],
            SchemaKind::Json => {
                let schema = json::to_serde(&json::parse_text(&self.text)?)?;
                let title = schema.get("title").and_then(|it| it.as_str());
                Vec::from_iter(title.map(str::to_owned))
            }
            SchemaKind::Protobuf => {
                let serialized = CompiledSchema::new(self)?.forms(&self.text)?.serialized;
                let bytes = BASE64_STANDARD.decode(serialized.unwrap_or_default());
                let file = FileDescriptorProto::decode(&*bytes.map_err(Misfit::new)?);
                let file = file.map_err(Misfit::new)?;
                message_names(&file.message_type, file.package())
            }
        })
    }
}

fn message_names(messages: &[DescriptorProto], scope: &str) -> Vec<String> {
    let mut names = Vec::new();
    for message in messages {
        let name = match scope {
            "" => message.name().to_owned(),
            _ => format!("{scope}.{}", message.name()),
        };
        names.extend(message_names(&message.nested_type, &name));
        names.push(name);
    }
    names
}
