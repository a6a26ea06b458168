//! One admitted request: its sender, its parameters and the fields of its body.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use axum::http::{HeaderMap, StatusCode};
use definitions::table::{from_json, value_to_json};
use definitions::with_integers;
use model::access::{AmqpResource, Principal, UserTag};
use rpc::local::LocalApi;
use rpc::v1::{self, Operation, ResourceType};
use serde_json::{Map, Value};

use crate::ManagementApi;
use crate::listing::ListedBytes;
use crate::reply::{ApiResult, ManagementError};

pub(crate) type ArgumentMap = HashMap<String, v1::AmqpValue>;

pub(crate) struct ManagementCall {
    pub(crate) shared: Arc<ManagementApi>,
    pub(crate) api: LocalApi,
    pub(crate) caller: v1::WhoAmIResponse,
    pub(crate) query: BTreeMap<String, String>,
    pub(crate) headers: HeaderMap,
    /// An object.
    pub(crate) body: Value,
    pub(crate) listed: ListedBytes,
}

impl ManagementCall {
    /// `None` if the sender is anonymous.
    pub(crate) fn user(&self) -> Option<String> {
        match self.caller.principal.parse() {
            Ok(Principal::User(name)) => Some(name.to_string()),
            _ => None,
        }
    }

    pub(crate) fn has_tag(&self, tag: UserTag) -> bool {
        self.caller.tags.iter().any(|name| tag.is_given_by(name))
    }

    /// Whether the sender has this right on the cluster.
    pub(crate) async fn may(&self, operation: Operation) -> ApiResult<bool> {
        self.may_on(operation, ResourceType::Cluster, String::new())
            .await
    }

    /// Whether a tag or a rule shows the sender all queues, or exchanges, of these vhosts. Lists leave out the others.
    pub(crate) async fn sees_all_of(&self, vhosts: &[String], nouns: &[&str]) -> ApiResult<bool> {
        if self.has_tag(UserTag::Management) || !self.caller.closed {
            return Ok(true);
        }
        for vhost in vhosts {
            for noun in nouns {
                let (kind, all) = (
                    ResourceType::Topic,
                    AmqpResource::topic_name(vhost, noun, ""),
                );
                if !self.may_on(Operation::Describe, kind, all).await? {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    async fn may_on(
        &self,
        operation: Operation,
        kind: ResourceType,
        name: String,
    ) -> ApiResult<bool> {
        let query = v1::AccessQuery {
            operation: operation.into(),
            resource_type: kind.into(),
            name: Some(name),
        };
        let request = v1::CheckOwnAccessRequest {
            queries: vec![query],
        };
        let response = self.api.security().check_own_access(request).await?;
        Ok(response.get_ref().allowed == [true])
    }

    /// For what RabbitMQ shows to fewer users than gRPC does.
    pub(crate) async fn require(&self, operation: Operation) -> ApiResult<()> {
        match (self.may(operation).await?, operation) {
            (true, _) => Ok(()),
            (false, Operation::Alter) => Err(ManagementError::refused("Not administrator user")),
            (false, _) => Err(ManagementError::refused("Not monitor user")),
        }
    }

    /// The vhosts that the sender sees.
    pub(crate) async fn list_vhosts(&self) -> ApiResult<v1::ListVhostsResponse> {
        let request = v1::ListVhostsRequest {};
        Ok(self.api.exchange().list_vhosts(request).await?.into_inner())
    }

    /// The named vhost, or else all. A list of one in which the sender has no permission would look empty, so it is refused.
    pub(crate) async fn vhosts(&self, named: Option<&str>) -> ApiResult<Vec<String>> {
        let Some(named) = named.map(str::to_owned) else {
            return Ok(self.list_vhosts().await?.vhosts);
        };
        if self.has_tag(UserTag::Management)
            && !self.may(Operation::Describe).await?
            && !self.list_vhosts().await?.vhosts.contains(&named)
        {
            return Err(ManagementError::refused(
                "User not authorised to access virtual host",
            ));
        }
        Ok(vec![named])
    }

    /// A parameter of the address, unless it is empty.
    pub(crate) fn parameter(&self, name: &str) -> Option<&str> {
        self.query
            .get(name)
            .map(String::as_str)
            .filter(|value| !value.is_empty())
    }

    /// A misspelt `if-empty` must not delete a queue.
    pub(crate) fn is_set(&self, name: &str) -> ApiResult<bool> {
        let value = self.parameter(name).unwrap_or("false").to_ascii_lowercase();
        value.parse().map_err(|_| mistyped(name, "true or false"))
    }

    pub(crate) fn required(&self, key: &str) -> ApiResult<String> {
        text(&self.body, key)?
            .ok_or_else(|| ManagementError::invalid(format!("the body lacks `{key}`")))
    }

    pub(crate) fn flag(&self, key: &str) -> ApiResult<bool> {
        match &self.body[key] {
            Value::Null => Some(false),
            Value::String(text) => text.parse().ok(),
            other => other.as_bool(),
        }
        .ok_or_else(|| mistyped(key, "true or false"))
    }

    /// A table of a queue's or a policy's settings, whose numbers are all integers.
    pub(crate) fn settings(&self, key: &str) -> ApiResult<ArgumentMap> {
        let entries = with_integers(from_json(object(&self.body, key)?)).into_iter();
        Ok(entries.map(|(key, value)| (key, value.into())).collect())
    }
}

pub(crate) fn text(fields: &Value, key: &str) -> ApiResult<Option<String>> {
    match &fields[key] {
        Value::Null => Ok(None),
        Value::String(text) => Ok(Some(text.clone())),
        _ => Err(mistyped(key, "a string")),
    }
}

/// RabbitMQ also takes digits in a string.
pub(crate) fn integer<T: TryFrom<i64>>(fields: &Value, key: &str) -> ApiResult<Option<T>> {
    let read = |value: &Value| {
        value
            .as_i64()
            .or_else(|| value.as_str()?.parse().ok())?
            .try_into()
            .ok()
    };
    let given = Some(&fields[key]).filter(|value| !value.is_null());
    given
        .map(|value| read(value).ok_or_else(|| mistyped(key, "an integer in its range")))
        .transpose()
}

/// Erlang's tools write an empty object as `[]`.
pub(crate) fn object(fields: &Value, key: &str) -> ApiResult<Map<String, Value>> {
    match &fields[key] {
        Value::Object(object) => Ok(object.clone()),
        other if other.is_null() || other.as_array().is_some_and(Vec::is_empty) => Ok(Map::new()),
        _ => Err(mistyped(key, "an object")),
    }
}

pub(crate) fn table(fields: &Value, key: &str) -> ApiResult<ArgumentMap> {
    let entries = from_json(object(fields, key)?).into_iter();
    Ok(entries.map(|(key, value)| (key, value.into())).collect())
}

/// Sorted by key.
pub(crate) fn show_table(table: &ArgumentMap) -> Map<String, Value> {
    let entries = table
        .iter()
        .map(|(key, value)| (key.clone(), value_to_json(&value.clone().into())));
    let mut shown: Map<_, _> = entries.collect();
    shown.sort_keys();
    shown
}

pub(crate) fn mistyped(key: &str, expected: &str) -> ManagementError {
    ManagementError::invalid(format!("`{key}` must be {expected}"))
}

/// In a list of all vhosts, one that was deleted meanwhile has nothing.
pub(crate) fn unless_deleted<T>(
    listed: ApiResult<Vec<T>>,
    named: Option<&str>,
) -> ApiResult<Vec<T>> {
    match listed {
        Err(error) if named.is_none() && error.status == StatusCode::NOT_FOUND => Ok(Vec::new()),
        listed => listed,
    }
}

/// Calls a list for each of its pages, and joins their `$items`.
macro_rules! all_pages {
    ($call:expr, $client:ident, $method:ident, $items:ident, $request:expr) => {
        async {
            let (mut request, mut all) = ($request, Vec::new());
            loop {
                let page = $call
                    .api
                    .$client()
                    .$method(request.clone())
                    .await?
                    .into_inner();
                $call.listed.add(prost::Message::encoded_len(&page))?;
                all.extend(page.$items);
                $crate::listing::check_length(all.len())?;
                if page.next_page_token.is_empty() {
                    return $crate::reply::ApiResult::Ok(all);
                }
                request.page_token = page.next_page_token;
                tokio::task::yield_now().await;
            }
        }
    };
}

pub(crate) use all_pages;
