//! The paths of the API.

use formats::SchemaKind;
use formats::framing::SchemaTag;
use registry::DeletedVersions::{All, One};
use registry::{ComparedVersions, DEFAULTS, RegistryResult, no_schema};
use serde_json::json;

use crate::api::failure;
use crate::call::{RestCall, version};

pub(crate) async fn answer(
    call: &RestCall<'_>,
    method: &str,
    path: &[&str],
) -> RegistryResult<String> {
    let RestCall {
        registry, caller, ..
    } = call;
    let method = if method == "HEAD" { "GET" } else { method };
    let path = path.strip_prefix(&["contexts", "."]).unwrap_or(path);
    let answer = match (method, path) {
        ("GET" | "POST", [""]) => json!({}),
        ("GET", ["contexts"]) => json!(["."]),
        ("GET", ["v1", "metadata", "id"]) => {
            let cluster = registry
                .broker
                .state(|state| state.cluster())
                .map(|id| id.to_string());
            json!({"scope": {"path": [], "clusters": {"kafka-cluster": cluster, "schema-registry-cluster": "schema-registry"}}})
        }
        ("GET", ["schemas", "types"]) => json!(SchemaKind::ALL),
        ("GET", ["schemas"]) => return call.list_schemas().await,
        ("GET", ["schemas", "ids", id, rest @ ..]) => {
            return call
                .get_schema(SchemaTag::Id(id.parse().map_err(|_| not_found())?), rest)
                .await;
        }
        ("GET", ["schemas", "guids", guid, rest @ ..]) => {
            let guid = uuid::Uuid::parse_str(guid).map_err(|_| no_schema())?;
            return call
                .get_schema(SchemaTag::Guid(guid.into_bytes()), rest)
                .await;
        }
        ("GET", ["subjects"]) => return call.list_subjects().await,
        ("POST", ["subjects", subject]) => call.look_up(subject).await?,
        ("DELETE", ["subjects", subject]) => json!(call.delete(subject, All).await?),
        ("GET", ["subjects", subject, "metadata"]) => call.latest_with_metadata(subject).await?,
        ("GET", ["subjects", subject, "versions"]) => return call.list_versions(subject).await,
        ("POST", ["subjects", subject, "versions"]) => {
            let (added, _) = registry.add(caller, subject, call.draft()?).await?;
            call.formatted_version(subject, added).await?
        }
        ("GET", ["subjects", subject, "versions", number, rest @ ..]) => {
            return call.get_version(subject, version(number)?, rest).await;
        }
        ("DELETE", ["subjects", subject, "versions", number]) => {
            json!(call.delete(subject, One(version(number)?)).await?.pop())
        }
        ("POST", ["compatibility", "subjects", subject, "versions"]) => {
            call.check(subject, ComparedVersions::OfLevel).await?
        }
        ("POST", ["compatibility", "subjects", subject, "versions", number]) => {
            let compared =
                version(number)?.map_or(ComparedVersions::Latest, ComparedVersions::Number);
            call.check(subject, compared).await?
        }
        ("GET" | "PUT" | "DELETE", ["config", subject @ ..]) if subject.len() <= 1 => {
            call.config(method, subject.first().unwrap_or(&DEFAULTS))
                .await?
        }
        ("GET" | "PUT" | "DELETE", ["mode", subject @ ..]) if subject.len() <= 1 => {
            call.mode(method, subject.first().unwrap_or(&DEFAULTS))
                .await?
        }
        (
            _,
            ["subjects" | "config" | "mode"]
            | ["subjects" | "config" | "mode", _]
            | ["subjects", _, "versions"]
            | ["subjects", _, "versions", _],
        ) => {
            return Err(failure(405, "HTTP 405 Method Not Allowed"));
        }
        // Also associations, which some serializers ask for first.
        _ => return Err(not_found()),
    };
    Ok(answer.to_string())
}

pub(crate) fn not_found() -> rpc::v1::Error {
    failure(404, "HTTP 404 Not Found")
}
