//! Adds a schema's file and its imports to a pool, amended where the library is stricter than protoc or Confluent's registry.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use prost::Message;
use prost_reflect::prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorProto};
use prost_reflect::{DescriptorPool, DynamicMessage, FileDescriptor, Value};
use protox::file::{FileResolver, GoogleFileResolver};

use super::descriptors::{self, children, text_of};
use super::{built_in, names, spelling};
use crate::Misfit;

/// A schema's own file name, as in Confluent's descriptors.
const ROOT: &str = "default";
/// Defines Confluent's options, which Kafka Connect's converter uses without an import.
const META: &str = "confluent/meta.proto";
const NO_EDITIONS: &str = "editions are not supported; use the syntax proto2 or proto3";

struct ProtobufFiles<'a> {
    references: &'a [(String, Arc<str>)],
    pool: DescriptorPool,
    /// The files that wait for their imports.
    importers: Vec<String>,
}

/// `text` and each reference is a file's text, or its descriptor in base64.
pub(super) fn compile(
    text: &str,
    references: &[(String, Arc<str>)],
) -> Result<FileDescriptor, Misfit> {
    let mut files = ProtobufFiles {
        references,
        pool: DescriptorPool::new(),
        importers: Vec::new(),
    };
    files.add(ROOT, text)?;
    let file = files.pool.get_file_by_name(ROOT);
    file.ok_or_else(|| Misfit::new("the schema has no file"))
}

/// An error of the parser or of the pool. Only its `Debug` has the line and the column.
pub(super) fn invalid(error: impl Debug) -> Misfit {
    let text = format!("{error:?}");
    Misfit::new(match text.strip_prefix("default:") {
        _ if text.contains("'edition") => NO_EDITIONS.to_owned(),
        Some(rest) if rest.starts_with(|it: char| it.is_ascii_digit()) => format!("at {rest}"),
        Some(rest) => rest.trim_start().to_owned(),
        None => text,
    })
}

impl ProtobufFiles<'_> {
    fn import(&mut self, name: &str) -> Result<(), Misfit> {
        if self.importers.iter().any(|it| it == name) {
            let cycle = self.importers.join(" -> ");
            return Err(Misfit::new(format!(
                "the imports form a cycle: {cycle} -> {name}"
            )));
        } else if self.pool.get_file_by_name(name).is_some() {
            return Ok(());
        } else if let Some((_, text)) = self.references.iter().rfind(|(known, _)| known == name) {
            return self.add(name, text);
        } else if let Some(text) = built_in::text(name) {
            return self.add(name, &text);
        }
        let file = GoogleFileResolver::new().open_file(name).map_err(|_| {
            Misfit::new(format!(
                "import '{name}' not found; add a reference with that name"
            ))
        })?;
        let file = FileDescriptorProto::from(file);
        self.import_all(name, &file.dependency)?;
        self.pool.add_file_descriptor_proto(file).map_err(invalid)
    }

    fn import_all(&mut self, importer: &str, imports: &[String]) -> Result<(), Misfit> {
        self.importers.push(importer.to_owned());
        imports.iter().try_for_each(|it| self.import(it))?;
        self.importers.pop();
        Ok(())
    }

    fn add(&mut self, name: &str, text: &str) -> Result<(), Misfit> {
        // The library takes the last occurrence of a single field, and all of a repeated one. So this can follow the file.
        let mut tail = FileDescriptorProto {
            name: Some(name.to_owned()),
            ..FileDescriptorProto::default()
        };
        let (bytes, file) = match STANDARD.decode(text) {
            Ok(bytes) => {
                let file = FileDescriptorProto::decode(&*bytes).map_err(Misfit::new)?;
                (bytes, file)
            }
            Err(_) => {
                let mut file = spelling::parse(name, text)?;
                tail.source_code_info = file.source_code_info.take();
                (file.encode_to_vec(), file)
            }
        };
        if !matches!(file.syntax.as_deref(), None | Some("proto2" | "proto3")) {
            return Err(Misfit::new(NO_EDITIONS));
        }
        self.import_all(name, &file.dependency)?;
        let mut amended = descriptors::decode_file(&bytes)?;
        if self.lacks_meta(&file, &mut amended) {
            self.import_all(name, &[META.to_owned()])?;
            tail.dependency.push(META.to_owned());
        }
        if name != ROOT {
            self.pass_on_public_imports(&file, &mut tail);
        }
        let extensions = self.extensions(&file);
        descriptors::for_each(&mut amended, "DescriptorProto", &mut |message| {
            names::pad(message, file.syntax() == "proto3");
        });
        descriptors::for_each(&mut amended, "UninterpretedOption", &mut |option| {
            amend_option(option, &extensions);
        });
        let bytes = [amended.encode_to_vec(), tail.encode_to_vec()].concat();
        self.pool
            .decode_file_descriptor_proto(&*bytes)
            .map_err(invalid)
    }

    /// Whether the file uses one of Confluent's options, and does not see their definition.
    fn lacks_meta(&self, file: &FileDescriptorProto, parts: &mut DynamicMessage) -> bool {
        let mut uses_meta = false;
        descriptors::for_each(parts, "NamePart", &mut |part| {
            let name = text_of(part, "name_part");
            uses_meta |=
                name.trim_start_matches('.').starts_with("confluent.") && name.ends_with("_meta");
        });
        let seen = || {
            let imports = file.dependency.iter();
            let imports = imports.filter_map(|it| self.pool.get_file_by_name(it));
            imports.flat_map(|it| {
                it.public_dependencies()
                    .chain([it.clone()])
                    .collect::<Vec<_>>()
            })
        };
        let defines_meta =
            |it: FileDescriptor| it.package_name() == "confluent" && it.extensions().len() > 0;
        uses_meta && file.package() != "confluent" && !seen().any(defines_meta)
    }

    /// The library follows only one `import public`. So a file repeats those of the files that it passes on.
    fn pass_on_public_imports(&self, file: &FileDescriptorProto, tail: &mut FileDescriptorProto) {
        let public = file.public_dependency.iter().filter_map(|index| {
            let name = file.dependency.get(usize::try_from(*index).ok()?)?;
            self.pool.get_file_by_name(name)
        });
        let mut further = BTreeSet::new();
        for import in public {
            further.extend(import.public_dependencies().map(|it| it.name().to_owned()));
        }
        for name in further {
            let index = file.dependency.len() + tail.dependency.len();
            tail.public_dependency.push(index as i32);
            tail.dependency.push(name);
        }
    }

    /// The full names of the extensions in the pool and in `file`.
    fn extensions(&self, file: &FileDescriptorProto) -> BTreeSet<String> {
        fn collect(
            scope: &str,
            extensions: &[FieldDescriptorProto],
            messages: &[DescriptorProto],
            all: &mut BTreeSet<String>,
        ) {
            let within = |name| format!("{scope}.{name}").trim_start_matches('.').to_owned();
            all.extend(extensions.iter().map(|it| within(it.name())));
            for message in messages {
                collect(
                    &within(message.name()),
                    &message.extension,
                    &message.nested_type,
                    all,
                );
            }
        }
        let known = self.pool.all_extensions();
        let mut all = known.map(|it| it.full_name().to_owned()).collect();
        collect(
            file.package(),
            &file.extension,
            &file.message_type,
            &mut all,
        );
        all
    }
}

/// Amends an `UninterpretedOption`.
fn amend_option(option: &mut DynamicMessage, extensions: &BTreeSet<String>) {
    // Java's clients print an option's full name without the leading dot, as does the text that 0.3.0 has stored. In the
    // package `io.confluent.shop`, `confluent.field_meta` would be looked for in `io.confluent` alone.
    for part in children(option, "name") {
        let name = text_of(part, "name_part");
        let is_extension = part
            .get_field_by_name("is_extension")
            .and_then(|it| it.as_bool());
        let absolute = format!(".{name}");
        if is_extension == Some(true)
            && extensions.contains(&name)
            && !extensions.iter().any(|it| it.ends_with(&absolute))
        {
            part.set_field_by_name("name_part", Value::String(absolute));
        }
    }
    let aggregate = text_of(option, "aggregate_value");
    if aggregate.contains('[') {
        let aggregate = spelling::with_full_names(&aggregate, extensions);
        option.set_field_by_name("aggregate_value", Value::String(aggregate));
    }
    // The option's type decides whether the word is a number or an enum's symbol.
    let word = text_of(option, "identifier_value");
    if let ("inf" | "nan", Ok(number)) = (word.as_str(), word.parse()) {
        option.set_field_by_name("double_value", Value::F64(number));
    }
}
