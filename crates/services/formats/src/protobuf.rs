//! Protobuf: `protox` reads schemas, and `prost-reflect` values. Source: protobuf.dev, "Language Guide" and "Encoding".

mod built_in;
mod compatibility;
pub(crate) mod derive;
mod descriptors;
mod files;
mod names;
mod print;
mod read;
mod spelling;
mod well_known;
mod write;

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jaq_json::Val;
use prost::Message;
use prost_reflect::{FileDescriptor, MessageDescriptor};

pub(crate) use self::read::ProtobufPurpose;
pub use self::read::UNKNOWN_FIELDS;
use crate::{Misfit, SchemaForms, SchemaSource, ValueMarks};

pub(crate) struct ProtobufSchema {
    file: FileDescriptor,
    references: Vec<(String, Arc<str>)>,
}

impl ProtobufSchema {
    pub(crate) fn new(source: &SchemaSource) -> Result<Self, Misfit> {
        Ok(Self {
            file: files::compile(&source.text, &source.references)?,
            references: source.references.clone(),
        })
    }

    pub(crate) fn forms(&self, text: &str) -> Result<SchemaForms, Misfit> {
        let is_descriptor = STANDARD.decode(text).is_ok();
        let counts_entries = is_descriptor || text.contains("option map_entry");
        let printed = print::for_clients(&self.file, counts_entries);
        let printed = match files::compile(&printed, &self.references) {
            Ok(_) => printed,
            Err(_) if !is_descriptor => text.to_owned(),
            Err(misfit) => {
                return Err(Misfit::new(format!(
                    "the descriptor has no valid text, which other clients need: {misfit}; register the .proto file instead"
                )));
            }
        };
        let mut descriptor = descriptors::decode_file(&self.file.encode_to_vec())?;
        descriptor.clear_field_by_name("source_code_info");
        descriptors::for_each(&mut descriptor, "DescriptorProto", &mut names::unpad);
        Ok(SchemaForms {
            text: if is_descriptor { &printed } else { text }.to_owned(),
            normalized: print::for_comparison(&self.file),
            printed: Some(printed),
            serialized: Some(STANDARD.encode(descriptor.encode_to_vec())),
        })
    }

    pub(crate) fn decode(
        &self,
        indexes: &[usize],
        payload: &[u8],
        purpose: ProtobufPurpose<'_>,
    ) -> Result<Val, Misfit> {
        read::decode(&self.message(indexes)?, payload, purpose)
    }

    pub(crate) fn encode(
        &self,
        indexes: &[usize],
        value: &Val,
        marks: Option<&ValueMarks>,
        out: &mut Vec<u8>,
    ) -> Result<(), Misfit> {
        write::ProtobufWriter::new(marks).message(&self.message(indexes)?, value, out)
    }

    pub(crate) fn indexes_of(&self, name: &str) -> Result<Vec<usize>, Misfit> {
        let names = [
            name.to_owned(),
            format!("{}.{name}", self.file.package_name()),
        ];
        let found = names.iter().find_map(|name| {
            self.file
                .parent_pool()
                .get_message_by_name(name)
                .filter(|it| it.parent_file() == self.file)
        });
        let found =
            found.ok_or_else(|| Misfit::new(format!("the schema has no message `{name}`")))?;
        // The path alternates between field numbers and indexes.
        Ok(found
            .path()
            .iter()
            .skip(1)
            .step_by(2)
            .map(|index| *index as usize)
            .collect())
    }

    fn message(&self, indexes: &[usize]) -> Result<MessageDescriptor, Misfit> {
        let (first, nested) = indexes.split_first().unwrap_or((&0, &[]));
        // A client that has parsed the text does not count the entries of maps.
        let found = [true, false].map(|counts_entries| {
            let child = |parent: MessageDescriptor, index: &usize| {
                parent
                    .child_messages()
                    .filter(|it| counts_entries || !it.is_map_entry())
                    .nth(*index)
            };
            nested
                .iter()
                .try_fold(self.file.messages().nth(*first)?, child)
                .filter(|it| !it.is_map_entry())
        });
        match found {
            [Some(one), Some(other)] if one != other => Err(Misfit::new(format!(
                "the indexes {indexes:?} mean `{}` to some clients and `{}` to others; declare these messages at the top level",
                one.name(),
                other.name()
            ))),
            [one, other] => one.or(other).ok_or_else(|| {
                Misfit::new(format!(
                    "the schema has no message at the indexes {indexes:?}"
                ))
            }),
        }
    }
}
