//! Protobuf: `protox` reads schemas, and `prost-reflect` values. Source: protobuf.dev, "Language Guide" and "Encoding".

mod built_in;
mod compatibility;
mod print;
mod values;

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jaq_json::Val;
use prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{DynamicMessage, FileDescriptor, MessageDescriptor, ReflectMessage};
use protox::file::{File, FileResolver, GoogleFileResolver};

use crate::{Misfit, SchemaForms, SchemaSource};

/// A schema's own file name, as in Confluent's descriptors.
const ROOT: &str = "default";

pub(crate) struct ProtobufSchema(FileDescriptor);

/// All that an import may name.
struct ProtobufFiles(Vec<(String, Arc<str>)>);

impl ProtobufSchema {
    pub(crate) fn new(source: &SchemaSource) -> Result<Self, Misfit> {
        let files = source
            .references
            .iter()
            .cloned()
            .chain([(ROOT.to_owned(), source.text.clone())]);
        let mut compiler = protox::Compiler::with_file_resolver(ProtobufFiles(files.collect()));
        compiler.open_file(ROOT).map_err(|error| {
            // Only this form has the line and the column.
            let text = format!("{error:?}");
            let text = text.strip_prefix("default:").map_or(text.clone(), |rest| {
                match rest.starts_with(|it: char| it.is_ascii_digit()) {
                    true => format!("at {rest}"),
                    false => rest.trim_start().to_owned(),
                }
            });
            Misfit::new(match error.is_file_not_found() {
                true => format!("{text}; add a reference with that name"),
                false if text.contains("'edition") => {
                    "editions are not supported; use the syntax proto2 or proto3".to_owned()
                }
                false => text,
            })
        })?;
        compiler
            .descriptor_pool()
            .get_file_by_name(ROOT)
            .map(Self)
            .ok_or_else(|| Misfit::new("the schema has no file"))
    }

    pub(crate) fn forms(&self, text: &str) -> Result<SchemaForms, Misfit> {
        let normalized = print::file(&self.0);
        // The generated type would lose custom options.
        let mut descriptor = DynamicMessage::decode(
            FileDescriptorProto::default().descriptor(),
            &*self.0.encode_to_vec(),
        )
        .map_err(Misfit::new)?;
        descriptor.clear_field_by_name("source_code_info");
        Ok(SchemaForms {
            text: if STANDARD.decode(text).is_ok() {
                normalized.clone()
            } else {
                text.to_owned()
            },
            normalized,
            serialized: Some(STANDARD.encode(descriptor.encode_to_vec())),
        })
    }

    pub(crate) fn decode(&self, indexes: &[usize], payload: &[u8]) -> Result<Val, Misfit> {
        let message = self.message(indexes)?;
        match DynamicMessage::decode(message.clone(), payload) {
            Ok(decoded) => values::to_val(&decoded),
            Err(error) => Err(values::locate(&message, payload, Misfit::new(error), 16)),
        }
    }

    pub(crate) fn encode(
        &self,
        indexes: &[usize],
        value: &Val,
        out: &mut Vec<u8>,
    ) -> Result<(), Misfit> {
        values::to_message(self.message(indexes)?, value)?
            .encode(out)
            .map_err(Misfit::new)
    }

    pub(crate) fn indexes_of(&self, name: &str) -> Result<Vec<usize>, Misfit> {
        let names = [name.to_owned(), format!("{}.{name}", self.0.package_name())];
        let found = names.iter().find_map(|name| {
            self.0
                .parent_pool()
                .get_message_by_name(name)
                .filter(|it| it.parent_file() == self.0)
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
                .try_fold(self.0.messages().nth(*first)?, child)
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

impl FileResolver for ProtobufFiles {
    fn open_file(&self, name: &str) -> Result<File, protox::Error> {
        let Some((_, text)) = self.0.iter().rfind(|(known, _)| known == name) else {
            return built_in::text(name).map_or_else(
                || GoogleFileResolver::new().open_file(name),
                |text| File::from_source(name, &text),
            );
        };
        let Ok(mut descriptor) = STANDARD.decode(&**text) else {
            return File::from_source(name, text);
        };
        // The last occurrence of a field wins.
        descriptor.extend(
            FileDescriptorProto {
                name: Some(name.to_owned()),
                ..Default::default()
            }
            .encode_to_vec(),
        );
        File::decode_file_descriptor_proto(&*descriptor).map_err(protox::Error::new)
    }
}
