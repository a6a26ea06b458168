//! JSON Schema, drafts 4 to 2020-12, validated by `jsonschema`. Reading a value does not validate it.

mod compatibility;
mod decimal;
mod dialect;
mod instance;
mod keywords;
mod node;
mod patterns;

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use jaq_json::Val;
use jsonschema::error::ValidationErrorKind;
use jsonschema::{Retrieve, Uri, ValidationError, ValidationOptions, Validator};
use serde_json::{Value, json};

use self::decimal::MultipleOf;
use self::dialect::{DEFAULT_DRAFT, JsonDialect, draft_of};
use self::instance::ParsedJson;
use crate::{Misfit, SchemaSource, json};

/// The base of relative references.
const ROOT: &str = "registry:///";
/// The type of a document that no reference has.
const MISSING: &str = "missing document";

pub(crate) struct JsonSchema {
    root: Value,
    references: JsonReferences,
    /// A stored or imported schema may have none. Its records can still be read.
    validator: Result<Validator<ParsedJson>, Misfit>,
    /// The author's spelling of each pattern that the validator has in another.
    patterns: BTreeMap<String, String>,
}

/// The documents that a `$ref` may name.
struct JsonReferences(Vec<(String, Value)>);

/// Hands the references to the validator.
struct JsonRetriever {
    documents: JsonReferences,
    /// The first document that was asked for in vain.
    missing: Arc<OnceLock<String>>,
}

impl JsonSchema {
    pub(crate) fn new(source: &SchemaSource) -> Result<Self, Misfit> {
        // pydantic writes a default of infinity as Java's Avro does.
        let parse = |text| json::to_serde(&crate::avro::text::parse(text)?);
        let references = source
            .references
            .iter()
            .map(|(name, text)| Ok((name.clone(), parse(text)?)));
        let (root, references) = (
            parse(&source.text)?,
            JsonReferences(references.collect::<Result<_, Misfit>>()?),
        );
        let mut dialect = JsonDialect::default();
        let mut rewritten = |document: &Value| {
            let mut rewritten = dialect.rewritten(document, references.draft_of(document));
            // Only a meta-schema that chooses its keywords differs from its draft.
            let own = references.meta_schema_of(document);
            if own.is_some_and(|it| it.get("$vocabulary").is_some()) {
                rewritten["$schema"] = document["$schema"].clone();
            }
            rewritten
        };
        let (schema, missing) = (rewritten(&root), Arc::new(OnceLock::new()));
        let documents = references.0.iter();
        let documents = documents.map(|(name, it)| (name.clone(), rewritten(it)));
        let retriever = JsonRetriever {
            documents: JsonReferences(documents.collect()),
            missing: Arc::clone(&missing),
        };
        let validator = options().with_retriever(retriever).build(&schema);
        let validator = validator.map_err(|error| match missing.get() {
            Some(name) if concerns_missing(&error) => Misfit::new(format!(
                "`{name}` is unknown, and the registry fetches nothing; add a reference with that name"
            )),
            _ => invalid(&error),
        });
        Ok(Self {
            root,
            references,
            validator,
            patterns: dialect.patterns,
        })
    }

    /// Fails if the schema is invalid.
    pub(crate) fn normalized(&self) -> Result<String, Misfit> {
        self.validator().map(|_| self.root.to_string())
    }

    pub(crate) fn decode(&self, payload: &[u8]) -> Result<Val, Misfit> {
        json::parse(&Bytes::copy_from_slice(payload))
    }

    /// Validates the text that it writes, since a program's value may hold bytes and doubles.
    pub(crate) fn encode(&self, value: &Val, out: &mut Vec<u8>) -> Result<(), Misfit> {
        let start = out.len();
        json::write(value, out)?;
        self.check(out.split_at(start).1)
    }

    /// Fails unless the payload fits the schema.
    pub(crate) fn check(&self, payload: &[u8]) -> Result<(), Misfit> {
        let (validator, value) = (self.validator()?, self.decode(payload)?);
        // Without errors to collect, the validator is much faster.
        if validator.is_valid(&value) {
            return Ok(());
        }
        validator.validate(&value).map_err(|error| {
            let error = likeliest(&error);
            let steps = error.instance_path().segments().map(|it| it.to_string());
            located(Misfit::new(self.reason(error)), &value, steps)
        })
    }

    fn validator(&self) -> Result<&Validator<ParsedJson>, Misfit> {
        self.validator.as_ref().map_err(Clone::clone)
    }

    fn reason(&self, error: &ValidationError<'_>) -> String {
        match error.kind() {
            _ if gave_up(error) => format!(
                "the pattern at `{}` has reached its limit of backtracking; simplify the pattern",
                error.schema_path()
            ),
            ValidationErrorKind::Pattern { pattern } => format!(
                "the value does not match the pattern `{}`",
                self.patterns.get(pattern).unwrap_or(pattern)
            ),
            // An error about an object would quote all of its fields.
            _ => error.masked_with("the value").to_string(),
        }
    }
}

fn options() -> ValidationOptions<'static, Arc<dyn Retrieve>, ParsedJson> {
    jsonschema::options_for()
        .with_base_uri(ROOT)
        .should_validate_formats(false)
        .with_keyword("multipleOf", MultipleOf::compile)
}

fn invalid(error: &ValidationError<'_>) -> Misfit {
    let error = likeliest(error);
    let reason = error.to_string().replace(ROOT, "");
    let places = [error.instance_path(), error.schema_path()];
    Misfit::new(match places.into_iter().find(|it| !it.is_empty()) {
        Some(place) => format!("at `{place}`: {reason}"),
        None => reason,
    })
}

fn concerns_missing(error: &ValidationError<'_>) -> bool {
    matches!(error.kind(), ValidationErrorKind::Referencing(_)) || **error.instance() == MISSING
}

fn gave_up(error: &ValidationError<'_>) -> bool {
    matches!(
        error.kind(),
        ValidationErrorKind::BacktrackLimitExceeded { .. }
    )
}

/// Among alternatives, the one with the deepest error was probably meant, and else one of the right type.
fn likeliest<'a, 'b>(error: &'a ValidationError<'b>) -> &'a ValidationError<'b> {
    let (ValidationErrorKind::AnyOf { context } | ValidationErrorKind::OneOfNotValid { context }) =
        error.kind()
    else {
        return error;
    };
    let causes = context.iter().flatten().rev().map(likeliest);
    let best = causes.max_by_key(|it| {
        let has_type = !matches!(it.kind(), ValidationErrorKind::Type { .. });
        (it.instance_path().segments().count(), has_type)
    });
    best.unwrap_or(error)
}

/// Only the value tells whether a step of a JSON pointer is an index or a name.
fn located(misfit: Misfit, value: &Val, mut steps: impl Iterator<Item = String>) -> Misfit {
    let Some(step) = steps.next() else {
        return misfit;
    };
    let below = |inner: Option<&Val>| located(misfit, inner.unwrap_or(&Val::Null), steps);
    match (value, step.parse::<usize>()) {
        (Val::Arr(items), Ok(index)) => below(items.get(index)).in_element(index),
        (Val::Obj(fields), _) => below(fields.get(&json::string(&step))).in_field(&step),
        _ => below(None),
    }
}

impl JsonReferences {
    /// A meta-schema of the author's own counts as the draft that it is written in.
    fn draft_of(&self, document: &Value) -> u16 {
        let named = draft_of(document).or_else(|| draft_of(self.meta_schema_of(document)?));
        named.unwrap_or(DEFAULT_DRAFT)
    }

    fn meta_schema_of(&self, document: &Value) -> Option<&Value> {
        self.find(document.get("$schema")?.as_str()?.trim_end_matches('#'))
    }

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

impl Retrieve for JsonRetriever {
    /// The validator also asks for what only unused definitions name. So a missing document is one that cannot be compiled.
    fn retrieve(&self, uri: &Uri<String>) -> Result<Value, Box<dyn Error + Send + Sync>> {
        let found = self.documents.find(uri.as_str()).cloned();
        Ok(found.unwrap_or_else(|| {
            self.missing.get_or_init(|| uri.as_str().replace(ROOT, ""));
            json!({"type": MISSING})
        }))
    }
}
