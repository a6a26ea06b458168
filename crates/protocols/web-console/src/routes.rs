//! Maps each address to its page. Only [`act`] changes anything.

use futures_util::FutureExt;
use futures_util::future::BoxFuture;

use crate::api::across_elections;
use crate::pages::{
    brokers, find, groups, overview, queues, schemas, topic, topics, transactions, transforms,
    users,
};
use crate::reply::{PageError, PageReply, PageResult};
use crate::visit::Visit;

/// The first path segments of all pages. A program that asks for another gets a plain 404, before the gate.
pub(crate) const FIRST_SEGMENTS: &[&str] = &[
    "bind",
    "brokers",
    "change-topic",
    "connection",
    "connections",
    "create-exchange",
    "create-queue",
    "create-topic",
    "create-transform",
    "create-user",
    "dead-letters",
    "decommission",
    "delete-topic",
    "drain",
    "exchange",
    "exchanges",
    "find",
    "group",
    "groups",
    "queue",
    "queues",
    "rebalance",
    "schema",
    "schemas",
    "topics",
    "transaction",
    "transactions",
    "transform",
    "transforms",
    "unbind",
    "undrain",
    "user",
    "users",
    "write",
];

/// Answers a GET. A preview also shows the `failure` of its button.
pub(crate) fn show<'a>(
    visit: &'a Visit,
    path: &[&'a str],
    failure: Option<PageError>,
) -> BoxFuture<'a, PageResult> {
    match *path {
        [] => overview::show(visit).boxed(),
        ["find"] => find::show(visit).boxed(),

        ["topics"] => topics::list::show(visit).boxed(),
        ["create-topic"] => topics::create::show(visit, failure).boxed(),
        ["change-topic"] => topics::change::show(visit, failure).boxed(),
        ["delete-topic"] => topics::delete::show(visit, failure).boxed(),
        ["write"] => topic::write::show(visit).boxed(),
        ["topics", name] => topic::records::show(visit, name).boxed(),
        ["topics", name, "live"] => topic::live::stream(visit, name).boxed(),
        ["topics", name, "partitions"] => topic::partitions::show(visit, name).boxed(),
        ["topics", name, "groups"] => topic::readers::show(visit, name).boxed(),
        ["topics", name, "settings"] => topic::settings::show(visit, name).boxed(),
        ["topics", name, partition, offset] => {
            topic::record::show(visit, name, partition, offset).boxed()
        }
        ["topics", name, partition, offset, "value"] => {
            topic::record::download(visit, name, partition, offset).boxed()
        }

        ["groups"] => groups::list::show(visit).boxed(),
        ["group"] => groups::detail::show(visit).boxed(),
        ["group", "reset"] => groups::reset::show(visit).boxed(),
        ["group", "delete"] => groups::delete::show(visit, failure).boxed(),

        ["transactions"] => transactions::list::show(visit).boxed(),
        ["transaction"] => transactions::detail::show(visit).boxed(),
        ["transaction", "abort"] => transactions::abort::show(visit, failure).boxed(),

        ["transforms"] => transforms::list::show(visit).boxed(),
        ["transform"] => transforms::detail::show(visit).boxed(),
        ["create-transform"] => transforms::put::show_create(visit).boxed(),
        ["transform", "update"] => transforms::put::show_update(visit).boxed(),
        ["transform", verb] => transforms::control::show(visit, verb, failure).boxed(),
        ["schemas"] => schemas::list(visit).boxed(),
        ["schema"] => schemas::show(visit).boxed(),
        ["brokers"] => brokers::list::show(visit).boxed(),
        ["drain"] => brokers::drain::show(visit, failure).boxed(),
        ["undrain"] => brokers::undrain::show(visit, failure).boxed(),
        ["rebalance"] => brokers::rebalance::show(visit, failure).boxed(),
        ["decommission"] => brokers::decommission::show(visit, failure).boxed(),

        ["queues"] => queues::list::show(visit).boxed(),
        ["queue"] => queues::detail::show(visit).boxed(),
        ["create-queue"] => queues::create::show(visit, failure).boxed(),
        ["queue", "messages"] => queues::peek::show(visit).boxed(),
        ["queue", "message"] => queues::whole_message::show(visit).boxed(),
        ["queue", "message", "value"] => queues::whole_message::download(visit).boxed(),
        ["queue", "send"] => queues::send::show(visit, failure).boxed(),
        ["queue", "purge"] => queues::purge::show(visit, failure).boxed(),
        ["queue", "delete"] => queues::delete::show(visit, failure).boxed(),
        ["dead-letters"] => queues::dead_letters::show(visit).boxed(),
        ["dead-letters", "redrive"] => queues::redrive::show_redrive(visit, failure).boxed(),
        ["dead-letters", "delete"] => queues::redrive::show_delete(visit, failure).boxed(),
        ["exchanges"] => queues::exchanges::show(visit).boxed(),
        ["exchange"] => queues::exchange::show(visit).boxed(),
        ["create-exchange"] => queues::create_exchange::show(visit, failure).boxed(),
        ["exchange", "delete"] => queues::delete_exchange::show(visit, failure).boxed(),
        ["bind"] => queues::bind::show(visit, failure).boxed(),
        ["unbind"] => queues::unbind::show(visit, failure).boxed(),
        ["connections"] => queues::connections::show(visit).boxed(),
        ["connection"] => queues::connection::show(visit, failure).boxed(),

        ["users"] => users::list::show(visit).boxed(),
        ["user"] => users::detail::show(visit).boxed(),
        ["create-user"] => users::create::show(visit, failure).boxed(),
        ["user", "rule"] => users::rule::show(visit, failure).boxed(),
        ["user", "delete"] => users::delete::show(visit, failure).boxed(),
        _ => unknown(visit, "page").boxed(),
    }
}

/// Answers a POST: the button of the preview at the same address. If it fails, that preview is shown again.
pub(crate) async fn act(visit: &Visit, path: &[&str]) -> PageResult {
    match *path {
        // These show their failures themselves.
        ["write"] => topic::write::act(visit).boxed().await,
        ["group", "reset"] => groups::reset::act(visit).boxed().await,
        ["create-transform"] | ["transform", "update"] => transforms::put::act(visit).boxed().await,
        _ => match across_elections(|| attempt(visit, path)).await {
            Ok(Some(done)) => Ok(done),
            Ok(None) => unknown(visit, "action").await,
            Err(failure) => show(visit, path, Some(failure)).await,
        },
    }
}

/// `None` if there is no such action.
async fn attempt(visit: &Visit, path: &[&str]) -> Result<Option<PageReply>, PageError> {
    let action = match *path {
        ["create-topic"] => topics::create::act(visit).boxed(),
        ["change-topic"] => topics::change::act(visit).boxed(),
        ["delete-topic"] => topics::delete::act(visit).boxed(),
        ["group", "delete"] => groups::delete::act(visit).boxed(),
        ["transaction", "abort"] => transactions::abort::act(visit).boxed(),
        ["transform", verb] => transforms::control::act(visit, verb).boxed(),
        ["drain"] => brokers::drain::act(visit).boxed(),
        ["undrain"] => brokers::undrain::act(visit).boxed(),
        ["rebalance"] => brokers::rebalance::act(visit).boxed(),
        ["decommission"] => brokers::decommission::act(visit).boxed(),
        ["create-queue"] => queues::create::act(visit).boxed(),
        ["queue", "send"] => queues::send::act(visit).boxed(),
        ["queue", "purge"] => queues::purge::act(visit).boxed(),
        ["queue", "delete"] => queues::delete::act(visit).boxed(),
        ["dead-letters", "redrive"] => queues::redrive::redrive(visit).boxed(),
        ["dead-letters", "delete"] => queues::redrive::delete(visit).boxed(),
        ["create-exchange"] => queues::create_exchange::act(visit).boxed(),
        ["exchange", "delete"] => queues::delete_exchange::act(visit).boxed(),
        ["bind"] => queues::bind::act(visit).boxed(),
        ["unbind"] => queues::unbind::act(visit).boxed(),
        ["connection"] => queues::connection::act(visit).boxed(),
        ["create-user"] => users::create::act(visit).boxed(),
        ["user", "rule"] => users::rule::act(visit).boxed(),
        ["user", "delete"] => users::delete::act(visit).boxed(),
        _ => return Ok(None),
    };
    action.await.map(Some)
}

async fn unknown(visit: &Visit, what: &str) -> PageResult {
    Err(PageError::not_found(format!(
        "there is no {what} `{}`; programs use /metrics, /metrics/partitions, /healthz, /startedz or /readyz",
        visit.address.path()
    )))
}
