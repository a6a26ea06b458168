//! One request: its parameters and its body.

use std::borrow::Cow;

use axum::body::Bytes;
use broker::Caller;
use registry::{
    CONTRACT_BYTES_MAX, NUMBER_MAX, REFERENCES_MAX, RegistryFault, RegistryResult, SchemaDraft,
    SchemaRegistry, SentSchema, VersionReference,
};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::api::failure;

const LIST_BYTES_MAX: usize = 16 << 20;

/// A request keeps the fields of its body while it waits for the catalog.
const FIELDS_MAX: usize = 100;

pub(crate) struct RestCall<'a> {
    pub(crate) registry: &'a SchemaRegistry,
    /// Its one permit is the turn to build a long list.
    pub(crate) lists: &'a Semaphore,
    pub(crate) caller: Caller,
    pub(crate) query: &'a str,
    pub(crate) body: Bytes,
}

/// Clients send null for what they lack, and 0 or -1 for a number.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct SchemaBody<'a> {
    schema: Option<String>,
    schema_type: Option<String>,
    references: Option<Vec<ReferenceBody>>,
    #[serde(borrow)]
    metadata: Option<&'a RawValue>,
    #[serde(borrow)]
    rule_set: Option<&'a RawValue>,
    id: Option<i32>,
    version: Option<i32>,
    guid: Option<String>,
}

#[derive(Deserialize)]
struct ReferenceBody {
    name: String,
    subject: String,
    version: Option<i32>,
}

impl RestCall<'_> {
    pub(crate) fn parameters(&self, name: &str) -> impl Iterator<Item = Cow<'_, str>> {
        form_urlencoded::parse(self.query.as_bytes())
            .filter(move |(key, _)| key == name)
            .map(|(_, value)| value)
    }

    pub(crate) fn parameter(&self, name: &str) -> String {
        in_default_context(&self.parameters(name).next().unwrap_or_default()).to_owned()
    }

    pub(crate) fn flag(&self, name: &str) -> bool {
        self.parameter(name).eq_ignore_ascii_case("true")
    }

    /// Whether a list shows something that is deleted, or is not.
    pub(crate) fn shows(&self) -> impl Fn(bool) -> bool {
        let (also, only) = (self.flag("deleted"), self.flag("deletedOnly"));
        move |is_deleted| if is_deleted { also || only } else { !only }
    }

    /// Long lists are built one at a time, so that other requests pass them, and so that the port can drop an unread
    /// response before the next one takes memory.
    pub(crate) async fn await_turn(&self) -> Option<SemaphorePermit<'_>> {
        let turn = self.lists.acquire().await.ok();
        tokio::task::yield_now().await;
        turn
    }

    /// A JSON array of the items that `offset` and `limit` select.
    pub(crate) fn list(&self, items: &mut dyn Iterator<Item = Value>) -> RegistryResult<String> {
        self.list_as(items, &|item| item)
    }

    /// The same, but builds only the selected items.
    pub(crate) fn list_as<T>(
        &self,
        items: &mut dyn Iterator<Item = T>,
        json: &dyn Fn(T) -> Value,
    ) -> RegistryResult<String> {
        let limit = self
            .parameter("limit")
            .parse()
            .ok()
            .filter(|it| *it > 0)
            .unwrap_or(usize::MAX);
        let mut text = String::from('[');
        for item in items
            .skip(self.parameter("offset").parse().unwrap_or(0))
            .take(limit)
        {
            text.extend((text.len() > 1).then_some(','));
            text += &json(item).to_string();
            if text.len() > LIST_BYTES_MAX {
                return Err(failure(
                    422,
                    format!(
                        "the list exceeds {} MiB; ask for parts with `offset` and `limit`",
                        LIST_BYTES_MAX >> 20
                    ),
                ));
            }
        }
        Ok(text + "]")
    }

    /// A small body's fields that are not null.
    pub(crate) fn fields(&self) -> RegistryResult<Map<String, Value>> {
        let mut fields: Map<_, _> =
            serde_json::from_slice(self.body.get(..CONTRACT_BYTES_MAX).unwrap_or(&self.body))
                .map_err(malformed)?;
        fields.retain(|_, value| !value.is_null());
        if fields.len() > FIELDS_MAX {
            return Err(failure(
                422,
                format!("the body has more than {FIELDS_MAX} fields"),
            ));
        }
        Ok(fields)
    }

    pub(crate) fn draft(&self) -> RegistryResult<SchemaDraft> {
        let body: SchemaBody<'_> = serde_json::from_slice(&self.body).map_err(malformed)?;
        let positive = |number: Option<i32>| u32::try_from(number?).ok().filter(|it| *it > 0);
        let references = body
            .references
            .into_iter()
            .flatten()
            // One more than the limit is enough for the refusal.
            .take(REFERENCES_MAX + 1)
            .map(|it| VersionReference {
                name: it.name,
                subject: in_default_context(&it.subject).to_owned(),
                version: positive(it.version).unwrap_or(0),
            });
        let mut draft = SchemaDraft::parse(SentSchema {
            guid: body.guid.as_deref().unwrap_or_default(),
            kind: body.schema_type.as_deref().unwrap_or_default(),
            text: body.schema.unwrap_or_default(),
            references: references.collect(),
            metadata: body.metadata.map_or("", RawValue::get),
            rule_set: body.rule_set.map_or("", RawValue::get),
        })?;
        draft.normalizes = self.flag("normalize");
        draft.id = positive(body.id);
        draft.number = positive(body.version);
        Ok(draft)
    }
}

/// Without the qualifier of the default context, or of all.
pub(crate) fn in_default_context(name: &str) -> &str {
    name.strip_prefix(":.:")
        .or(name.strip_prefix(":*:"))
        .unwrap_or(name)
}

/// `None` is the latest.
pub(crate) fn version(text: &str) -> RegistryResult<Option<u32>> {
    match text.parse() {
        Ok(number @ 1..=NUMBER_MAX) => Ok(Some(number)),
        _ if text == "-1" || text.eq_ignore_ascii_case("latest") => Ok(None),
        _ => Err(RegistryFault::InvalidVersion.said(format!("The specified version '{text}' is not a valid version id. Allowed values are between [1, 2^31-1] and the string \"latest\""))),
    }
}

fn malformed(error: serde_json::Error) -> rpc::v1::Error {
    failure(
        if error.is_data() { 422 } else { 400 },
        format!("malformed body: {:.200}", error.to_string()),
    )
}
