//! Writes a file descriptor as text, for clients that expect text where another has registered a descriptor.
//!
//! Messages keep their order, also beside the entries of maps, since records name them by index.

use std::collections::{BTreeSet, VecDeque};

use prost_reflect::prost_types::FieldDescriptorProto;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::{
    DynamicMessage, EnumDescriptor, ExtensionDescriptor, FieldDescriptor, FileDescriptor, Kind,
    MessageDescriptor, ServiceDescriptor, Syntax, Value,
};

use super::compatibility::oneof_of;
use super::names;

struct ProtobufPrinter {
    text: String,
    depth: usize,
    is_proto3: bool,
    /// An option whose name begins with one of these needs a leading dot, or it may be looked for in an inner scope.
    inner_names: BTreeSet<String>,
    /// Whether the entry of a map is written as a message if another message follows it.
    counts_entries: bool,
}

/// Equal for equal schemas. The registry stores its digest, so it must not change. It need not be valid.
pub(super) fn for_comparison(file: &FileDescriptor) -> String {
    print(file, BTreeSet::new(), false)
}

/// Java's clients count only the messages that a text declares. `counts_entries` says that the writer's indexes also count
/// the entries of maps, as those of a descriptor do.
pub(super) fn for_clients(file: &FileDescriptor, counts_entries: bool) -> String {
    let (pool, mut inner_names) = (file.parent_pool(), BTreeSet::new());
    let mut add = |name: &str| inner_names.extend(name.split('.').skip(1).map(str::to_owned));
    pool.files().for_each(|it| add(it.package_name()));
    pool.all_enums().for_each(|it| add(it.full_name()));
    pool.all_extensions().for_each(|it| add(it.full_name()));
    pool.services().for_each(|it| add(it.full_name()));
    for message in pool.all_messages() {
        add(message.full_name());
        message.fields().for_each(|it| add(it.full_name()));
    }
    print(file, inner_names, counts_entries)
}

fn print(file: &FileDescriptor, inner_names: BTreeSet<String>, counts_entries: bool) -> String {
    let (proto, is_proto3) = (
        file.file_descriptor_proto(),
        file.syntax() == Syntax::Proto3,
    );
    let mut out = ProtobufPrinter {
        text: String::new(),
        depth: 0,
        is_proto3,
        inner_names,
        counts_entries,
    };
    out.line(&format!(
        "syntax = \"proto{}\";",
        if is_proto3 { 3 } else { 2 }
    ));
    if !file.package_name().is_empty() {
        out.line(&format!("package {};", file.package_name()));
    }
    out.paragraph();
    for (index, name) in (0..).zip(&proto.dependency) {
        let kind = if proto.public_dependency.contains(&index) {
            "public "
        } else {
            ""
        };
        out.line(&format!("import {kind}{};", quoted(name.as_bytes())));
    }
    out.paragraph();
    out.options(&file.options());
    out.paragraph();
    out.definitions(
        file.messages().collect(),
        file.enums().collect(),
        file.extensions().collect(),
    );
    file.services().for_each(|service| out.service(&service));
    out.text
}

impl ProtobufPrinter {
    fn line(&mut self, line: &str) {
        self.text.extend([&"  ".repeat(self.depth), line, "\n"]);
    }

    fn paragraph(&mut self) {
        if !self.text.ends_with("\n\n") {
            self.text.push('\n');
        }
    }

    fn open(&mut self, head: &str) {
        self.line(&format!("{head} {{"));
        self.depth += 1;
    }

    fn close(&mut self) {
        self.depth -= 1;
        self.line("}");
    }

    fn options(&mut self, given: &DynamicMessage) {
        for option in self.assignments(given) {
            self.line(&format!("option {option};"));
        }
    }

    fn assignments(&self, options: &DynamicMessage) -> Vec<String> {
        assignments(options, " = ", &|name| {
            let first = name.split('.').next().unwrap_or_default();
            let dot = if self.inner_names.contains(first) {
                "."
            } else {
                ""
            };
            format!("({dot}{name})")
        })
    }

    /// Whether `map<…>` stands for this message.
    fn is_implied(&self, message: &MessageDescriptor) -> bool {
        let is_followed = |parent: MessageDescriptor| {
            let mut later = parent.child_messages().skip_while(|it| it != message);
            later.any(|it| !it.is_map_entry())
        };
        message.is_map_entry()
            && !(self.counts_entries && message.parent_message().is_some_and(is_followed))
    }

    fn definitions(
        &mut self,
        mut messages: VecDeque<MessageDescriptor>,
        enums: Vec<EnumDescriptor>,
        extensions: Vec<ExtensionDescriptor>,
    ) {
        for extension in extensions {
            if extension.is_group() {
                self.messages_before(&extension.kind(), &mut messages);
            }
            self.open(&format!(
                "extend .{}",
                extension.containing_message().full_name()
            ));
            self.field(
                extension.field_descriptor_proto(),
                &extension.kind(),
                self.assignments(&extension.options()),
            );
            self.close();
        }
        for message in messages {
            self.message(&format!("message {}", message.name()), &message);
        }
        enums.iter().for_each(|known| self.enumeration(known));
    }

    /// A map or a group defines a message where it stands.
    fn messages_before(&mut self, kind: &Kind, messages: &mut VecDeque<MessageDescriptor>) {
        if let Some(count) = messages.iter().position(|it| Some(it) == kind.as_message()) {
            for message in messages.drain(..=count).take(count) {
                if !self.is_implied(&message) {
                    self.message(&format!("message {}", message.name()), &message);
                }
            }
        }
    }

    fn message(&mut self, head: &str, message: &MessageDescriptor) {
        self.open(head);
        self.options(&message.options());
        let mut nested = message.child_messages().collect();
        let declared = message
            .descriptor_proto()
            .field
            .iter()
            .filter_map(|it| message.get_field(it.number().unsigned_abs()));
        let mut printed = Vec::new();
        for field in declared {
            let oneof = oneof_of(&field);
            let together: Vec<_> = match &oneof {
                Some(oneof) if printed.contains(oneof) => continue,
                Some(oneof) => oneof.fields().collect(),
                None => vec![field],
            };
            for field in &together {
                let kind = field.kind();
                if field.is_group() || kind.as_message().is_some_and(|it| self.is_implied(it)) {
                    self.messages_before(&kind, &mut nested);
                }
            }
            if let Some(oneof) = &oneof {
                self.open(&format!("oneof {}", oneof.name()));
                self.options(&oneof.options());
            }
            for field in &together {
                let options = json_name(field).into_iter();
                let options = options.chain(self.assignments(&field.options())).collect();
                self.field(field.field_descriptor_proto(), &field.kind(), options);
            }
            if let Some(oneof) = oneof {
                self.close();
                printed.push(oneof);
            }
        }
        for range in message.reserved_ranges() {
            self.range("reserved", range.start.into(), i64::from(range.end) - 1);
        }
        for name in message.reserved_names() {
            self.line(&format!("reserved {};", quoted(name.as_bytes())));
        }
        for range in message.extension_ranges() {
            self.range("extensions", range.start.into(), i64::from(range.end) - 1);
        }
        nested.retain(|it| !self.is_implied(it));
        self.definitions(
            nested,
            message.child_enums().collect(),
            message.child_extensions().collect(),
        );
        self.close();
    }

    fn field(&mut self, field: &FieldDescriptorProto, kind: &Kind, mut options: Vec<String>) {
        if let Some(default) = &field.default_value {
            let default = match kind {
                Kind::String => quoted(default.as_bytes()),
                // A descriptor holds them escaped.
                Kind::Bytes => format!("\"{default}\""),
                // Each compiler spells them in its own way.
                Kind::Float => default.parse::<f32>().map_or(default.clone(), real),
                Kind::Double => default.parse::<f64>().map_or(default.clone(), real),
                _ => default.clone(),
            };
            options.insert(0, format!("default = {default}"));
        }
        let label = match field.label() {
            Label::Repeated => "repeated ",
            Label::Required => "required ",
            Label::Optional
                if field.proto3_optional() || !(self.is_proto3 || field.oneof_index.is_some()) =>
            {
                "optional "
            }
            Label::Optional => "",
        };
        let (name, tail) = (
            names::unpadded(field.name()),
            format!("= {}{}", field.number(), bracketed(&options)),
        );
        match kind {
            Kind::Message(group) if field.r#type() == Type::Group => {
                self.message(&format!("{label}group {} {tail}", group.name()), group)
            }
            Kind::Message(entry) if self.is_implied(entry) => {
                let [key, value] = [entry.map_entry_key_field(), entry.map_entry_value_field()]
                    .map(|it| type_name(&it.kind()));
                self.line(&format!("map<{key}, {value}> {name} {tail};"));
            }
            other => self.line(&format!("{label}{} {name} {tail};", type_name(other))),
        }
    }

    fn range(&mut self, keyword: &str, first: i64, last: i64) {
        self.line(&if first == last {
            format!("{keyword} {first};")
        } else {
            format!("{keyword} {first} to {last};")
        });
    }

    fn enumeration(&mut self, known: &EnumDescriptor) {
        self.open(&format!("enum {}", known.name()));
        self.options(&known.options());
        for value in known
            .enum_descriptor_proto()
            .value
            .iter()
            .filter_map(|it| known.get_value_by_name(it.name()))
        {
            self.line(&format!(
                "{} = {}{};",
                value.name(),
                value.number(),
                bracketed(&self.assignments(&value.options()))
            ));
        }
        for range in known.reserved_ranges() {
            self.range("reserved", (*range.start()).into(), (*range.end()).into());
        }
        for name in known.reserved_names() {
            self.line(&format!("reserved {};", quoted(name.as_bytes())));
        }
        self.close();
    }

    fn service(&mut self, service: &ServiceDescriptor) {
        self.open(&format!("service {}", service.name()));
        self.options(&service.options());
        for method in service.methods() {
            let sides = [
                (method.is_client_streaming(), method.input()),
                (method.is_server_streaming(), method.output()),
            ];
            let [input, output] = sides.map(|(is_stream, it)| {
                format!(
                    "{}.{}",
                    if is_stream { "stream " } else { "" },
                    it.full_name()
                )
            });
            self.open(&format!(
                "rpc {}({input}) returns ({output})",
                method.name()
            ));
            self.options(&method.options());
            self.close();
        }
        self.close();
    }
}

fn type_name(kind: &Kind) -> String {
    match kind {
        Kind::Message(message) => format!(".{}", message.full_name()),
        Kind::Enum(known) => format!(".{}", known.full_name()),
        scalar => format!("{scalar:?}"),
    }
}

/// The option, unless the field has the usual JSON name.
fn json_name(field: &FieldDescriptor) -> Option<String> {
    let name = names::unpadded(field.json_name());
    (name != names::usual_json_name(names::declared(field)))
        .then(|| format!("json_name = {}", quoted(name.as_bytes())))
}

fn bracketed(options: &[String]) -> String {
    if options.is_empty() {
        String::new()
    } else {
        format!(" [{}]", options.join(", "))
    }
}

/// `enclose` writes the name of an extension.
fn assignments(
    message: &DynamicMessage,
    sign: &str,
    enclose: &dyn Fn(&str) -> String,
) -> Vec<String> {
    let fields = message.fields().map(|(field, value)| {
        (
            names::declared(&field).to_owned(),
            constants(value, &field.kind()),
        )
    });
    let extensions = message
        .extensions()
        .map(|(field, value)| (enclose(field.full_name()), constants(value, &field.kind())));
    fields
        .chain(extensions)
        .flat_map(|(name, values)| {
            values
                .into_iter()
                .map(move |value| [&name, sign, &value].concat())
        })
        .collect()
}

/// One for each element. The library's text format would write maps in a random order.
fn constants(value: &Value, kind: &Kind) -> Vec<String> {
    vec![match (value, kind) {
        (Value::List(items), _) => {
            return items
                .iter()
                .flat_map(|item| constants(item, kind))
                .collect();
        }
        (Value::Map(entries), Kind::Message(entry)) => {
            let one =
                |value: &Value| constants(value, &entry.map_entry_value_field().kind()).concat();
            let mut entries: Vec<_> = entries
                .iter()
                .map(|(key, value)| {
                    format!(
                        "{{ key: {}, value: {} }}",
                        one(&key.clone().into()),
                        one(value)
                    )
                })
                .collect();
            entries.sort_unstable();
            return entries;
        }
        (Value::Message(message), _) => format!(
            "{{ {} }}",
            assignments(message, ": ", &|name| format!("[{name}]")).join(", ")
        ),
        (Value::EnumNumber(number), Kind::Enum(known)) => known
            .get_value(*number)
            .map_or(number.to_string(), |it| it.name().to_owned()),
        (Value::String(text), _) => quoted(text.as_bytes()),
        (Value::Bytes(bytes), _) => quoted(bytes),
        (Value::F32(number), _) => real(number),
        (Value::F64(number), _) => real(number),
        (other, _) => other.to_string(),
    }]
}

/// A large number gets an exponent, since parsers refuse an integer beyond 64 bits.
fn real(number: impl std::fmt::Debug) -> String {
    format!("{number:?}").to_lowercase()
}

fn quoted(bytes: &[u8]) -> String {
    let mut text = String::from('"');
    for chunk in bytes.utf8_chunks() {
        for letter in chunk.valid().chars() {
            match letter {
                '"' | '\\' => text.extend(['\\', letter]),
                '\0'..' ' => text += &format!("\\{:03o}", u32::from(letter)),
                _ => text.push(letter),
            }
        }
        text.extend(chunk.invalid().iter().map(|byte| format!("\\{byte:03o}")));
    }
    text + "\""
}
