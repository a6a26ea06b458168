//! JSON Schema, drafts 4 to 2020-12, validated by `boon`. Without `$schema` the draft is 7, as in Confluent's clients.

mod compatibility;
mod keywords;
mod node;

use std::error::Error;
use std::rc::Rc;

use boon::{Compiler, Draft, InstanceToken, SchemaIndex, Schemas, UrlLoader};
use bytes::Bytes;
use jaq_json::Val;
use serde_json::Value;

use crate::{Misfit, SchemaSource, json};

/// The base of relative references.
const ROOT: &str = "registry:///";

pub(crate) struct JsonSchema {
    root: Value,
    references: JsonReferences,
    compiled: Schemas,
    index: SchemaIndex,
}

/// The documents that a `$ref` may name.
#[derive(Clone)]
struct JsonReferences(Rc<[(String, Value)]>);

impl JsonSchema {
    pub(crate) fn new(source: &SchemaSource) -> Result<Self, Misfit> {
        let parse = |text| json::to_serde(&json::parse_text(text)?);
        let references = source
            .references
            .iter()
            .map(|(name, text)| Ok((name.clone(), parse(text)?)));
        let (root, references) = (
            parse(&source.text)?,
            JsonReferences(references.collect::<Result<_, Misfit>>()?),
        );
        let (mut compiler, mut compiled) = (Compiler::new(), Schemas::new());
        compiler.set_default_draft(Draft::V7);
        compiler.use_loader(Box::new(references.clone()));
        compiler
            .add_resource(ROOT, root.clone())
            .map_err(Misfit::new)?;
        let index = compiler.compile(ROOT, &mut compiled).map_err(|error| {
            Misfit::new(
                format!("{error:#}")
                    .replace(ROOT, "")
                    .split_whitespace()
                    .collect::<Vec<_>>()
                    .join(" "),
            )
        })?;
        Ok(Self {
            root,
            references,
            compiled,
            index,
        })
    }

    pub(crate) fn normalized(&self) -> String {
        self.root.to_string()
    }

    pub(crate) fn decode(&self, payload: &[u8]) -> Result<Val, Misfit> {
        let value = json::parse(&Bytes::copy_from_slice(payload))?;
        self.validate(&value).map(|()| value)
    }

    pub(crate) fn encode(&self, value: &Val, out: &mut Vec<u8>) -> Result<(), Misfit> {
        json::write(value, out)?;
        self.validate(value)
    }

    fn validate(&self, value: &Val) -> Result<(), Misfit> {
        let value = json::to_serde(value)?;
        let Err(mut error) = self.compiled.validate(&value, self.index) else {
            return Ok(());
        };
        // Among alternatives, the one with the deepest error was probably meant.
        while let Some(cause) = error
            .causes
            .drain(..)
            .rev()
            .max_by_key(|it| it.instance_location.tokens.len())
        {
            error = cause;
        }
        let steps = error.instance_location.tokens.iter().rev();
        Err(
            steps.fold(Misfit::new(&error.kind), |misfit, step| match step {
                InstanceToken::Prop(name) => misfit.in_field(name),
                InstanceToken::Item(index) => misfit.in_element(*index),
            }),
        )
    }
}

impl JsonReferences {
    /// A reference's name is the text of the `$ref`, which may be relative to any base. The longest one wins.
    fn find(&self, url: &str) -> Option<&Value> {
        let url = percent_encoding::percent_decode_str(url).decode_utf8_lossy();
        let named = self.0.iter().filter(|(name, _)| {
            let name = name
                .split('#')
                .next()
                .unwrap_or_default()
                .trim_start_matches(['.', '/']);
            url.strip_suffix(name)
                .is_some_and(|base| base.is_empty() || base.ends_with('/'))
        });
        named
            .max_by_key(|(name, _)| name.len())
            .map(|(_, document)| document)
    }
}

impl UrlLoader for JsonReferences {
    fn load(&self, url: &str) -> Result<Value, Box<dyn Error>> {
        Ok(self
            .find(url)
            .ok_or("the registry fetches nothing; add a reference with that name")?
            .clone())
    }
}
