//! Which function answers which method and path.

use axum::http::Method;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use serde_json::json;

use crate::bindings::{self, destination};
use crate::call::ManagementCall;
use crate::reply::{ApiResult, ManagementError, done, json};
use crate::{cluster, connections, exchanges, export, messages, queues, users, vhosts};

const NO_COPYING: &str =
    "there are no shovels and no federation; move messages with `strand queue import --follow`";
const NO_LIMITS: &str =
    "vhosts and users have no limits; limit rates with `strand security quota set`";

/// What does not exist here: the first segment, the most segments of a list, and the reason.
const ABSENT: [(&str, usize, &str); 8] = [
    ("parameters", 3, NO_COPYING),
    ("shovels", 2, NO_COPYING),
    ("federation-links", 2, NO_COPYING),
    (
        "global-parameters",
        1,
        "there are no runtime parameters; see `strand broker --help`",
    ),
    (
        "operator-policies",
        2,
        "there are no operator policies; use a policy",
    ),
    (
        "topic-permissions",
        1,
        "rights do not look at routing keys; use an exchange for each right",
    ),
    ("vhost-limits", 2, NO_LIMITS),
    ("user-limits", 2, NO_LIMITS),
];

type PendingAnswer<'a> = BoxFuture<'a, ApiResult>;

pub(crate) fn answer<'a>(
    call: &'a ManagementCall,
    method: &Method,
    path: &'a [&'a str],
) -> PendingAnswer<'a> {
    let method = if method == Method::HEAD {
        "GET"
    } else {
        method.as_str()
    };
    let known = match method {
        // gRPC would take an empty vhost for `/`.
        _ if path.get(1) == Some(&"") => Some(ready(Err(ManagementError::not_found())).boxed()),
        "GET" => read(call, path),
        _ => change(call, method, path),
    };
    known.unwrap_or_else(|| ready(absent(method, path)).boxed())
}

/// Whether reading the path may give megabytes.
pub(crate) fn is_long_list(path: &[&str]) -> bool {
    matches!(
        path,
        ["connections" | "users" | "permissions"]
            | ["definitions" | "queues" | "exchanges" | "bindings" | "policies"]
            | [
                "definitions" | "queues" | "exchanges" | "bindings" | "policies",
                _
            ]
            | ["vhosts", _, "connections" | "permissions"]
            | ["exchanges", _, _, "bindings", _]
    )
}

fn read<'a>(call: &'a ManagementCall, path: &'a [&'a str]) -> Option<PendingAnswer<'a>> {
    let second = path.get(1).copied();
    Some(match *path {
        ["overview"] => cluster::overview(call).boxed(),
        ["cluster-name"] => ready(Ok(json(
            &json!({"name": call.shared.settings.cluster_name}),
        )))
        .boxed(),
        ["feature-flags"] => ready(cluster::feature_flags(call)).boxed(),
        ["nodes"] | ["nodes", _] => cluster::nodes(call, second).boxed(),
        ["health", "checks", ref check @ ..] => cluster::health(call, check).boxed(),
        ["aliveness-test", vhost] => cluster::aliveness(call, vhost).boxed(),
        ["definitions"] | ["definitions", _] => export::run(call, second).boxed(),
        ["connections"] => connections::list(call, None, None).boxed(),
        ["connections", name] => connections::show(call, name).boxed(),
        ["connections", "username", user] => connections::list(call, None, Some(user)).boxed(),
        ["vhosts", _, "connections"] => connections::list(call, second, None).boxed(),
        ["vhosts"] | ["vhosts", _] => vhosts::show(call, second).boxed(),
        ["policies"] | ["policies", _] => vhosts::list_policies(call, second).boxed(),
        ["policies", vhost, name] => vhosts::show_policy(call, vhost, name).boxed(),
        ["whoami"] => users::who_am_i(call).boxed(),
        ["users"] | ["users", _] => users::show(call, second).boxed(),
        ["permissions"] | ["vhosts", _, "permissions"] => {
            users::permissions(call, second, None).boxed()
        }
        ["users", _, "permissions"] => users::permissions(call, None, second).boxed(),
        ["permissions", _, user] => users::permissions(call, second, Some(user)).boxed(),
        ["users" | "vhosts", _, "topic-permissions"] => ready(Ok(json(&json!([])))).boxed(),
        ["exchanges"] | ["exchanges", _] => exchanges::list(call, second).boxed(),
        ["exchanges", vhost, name] => exchanges::show(call, vhost, name).boxed(),
        ["queues"] | ["queues", _] => queues::list(call, second).boxed(),
        ["queues", vhost, name] => queues::show(call, vhost, name).boxed(),
        ["bindings"] | ["bindings", _] => bindings::list(call, second, None, None).boxed(),
        ["exchanges", _, name, "bindings", "source"] => {
            bindings::list(call, second, Some(name), None).boxed()
        }
        ["exchanges", _, name, "bindings", "destination"] => {
            bindings::list(call, second, None, destination("e", name)).boxed()
        }
        ["queues", _, name, "bindings"] => {
            bindings::list(call, second, None, destination("q", name)).boxed()
        }
        ["bindings", _, "e", source, kind, name] => {
            bindings::list(call, second, Some(source), Some(destination(kind, name)?)).boxed()
        }
        ["bindings", vhost, "e", source, kind, name, key] => {
            bindings::show(call, vhost, source, destination(kind, name)?, key).boxed()
        }
        _ => return None,
    })
}

fn change<'a>(
    call: &'a ManagementCall,
    method: &str,
    path: &'a [&'a str],
) -> Option<PendingAnswer<'a>> {
    Some(match (method, path) {
        ("DELETE", ["connections", name]) => connections::close(call, Some(name), None).boxed(),
        ("DELETE", ["connections", "username", user]) => {
            connections::close(call, None, Some(user)).boxed()
        }
        ("PUT", ["vhosts", name]) => vhosts::put(call, name).boxed(),
        ("DELETE", ["vhosts", name]) => vhosts::delete(call, name).boxed(),
        ("PUT", ["policies", vhost, name]) => vhosts::put_policy(call, vhost, name).boxed(),
        ("DELETE", ["policies", vhost, name]) => vhosts::delete_policy(call, vhost, name).boxed(),
        ("PUT", ["users", name]) => users::put(call, name).boxed(),
        ("DELETE", ["users", name]) => users::delete(call, name).boxed(),
        ("PUT", ["permissions", vhost, user]) => users::put_permission(call, vhost, user).boxed(),
        ("DELETE", ["permissions", vhost, user]) => {
            users::delete_permission(call, vhost, user).boxed()
        }
        ("PUT", ["exchanges", vhost, name]) => exchanges::put(call, vhost, name).boxed(),
        ("DELETE", ["exchanges", vhost, name]) => exchanges::delete(call, vhost, name).boxed(),
        ("POST", ["exchanges", vhost, name, "publish"]) => {
            messages::publish(call, vhost, name).boxed()
        }
        ("PUT", ["queues", vhost, name]) => queues::put(call, vhost, name).boxed(),
        ("DELETE", ["queues", vhost, name]) => queues::delete(call, vhost, name).boxed(),
        ("DELETE", ["queues", vhost, name, "contents"]) => {
            messages::purge(call, vhost, name).boxed()
        }
        ("POST", ["queues", vhost, name, "get"]) => messages::get(call, vhost, name).boxed(),
        ("POST", ["bindings", vhost, "e", source, kind, name]) => {
            bindings::post(call, vhost, source, destination(kind, name)?).boxed()
        }
        ("DELETE", ["bindings", vhost, "e", source, kind, name, key]) => {
            bindings::delete(call, vhost, source, destination(kind, name)?, key).boxed()
        }
        _ => return None,
    })
}

fn absent(method: &str, path: &[&str]) -> ApiResult {
    let Some((_, list_segments, reason)) =
        ABSENT.iter().find(|(name, ..)| path.first() == Some(name))
    else {
        return Err(ManagementError::not_built(format!(
            "Strandline's management API has no {method} /api/{:.200}; docs/reference/management-api.md lists what it has",
            path.join("/")
        )));
    };
    match method {
        "GET" if path.len() <= *list_segments => Ok(json(&json!([]))),
        "DELETE" if *reason == NO_LIMITS => done(),
        "GET" | "DELETE" => Err(ManagementError::not_found()),
        _ => Err(ManagementError::not_built(*reason)),
    }
}
