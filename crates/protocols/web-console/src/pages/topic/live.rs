//! `/topics/T/live`: the event stream of a topic's new records, from the cursor `after` on.

use std::convert::Infallible;
use std::sync::Arc;

use axum::body::Body;
use axum::http::HeaderValue;
use axum::http::header::CONTENT_TYPE;
use axum::response::Response;
use futures_util::StreamExt;
use readable::visible;
use rpc::v1::Operation;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use crate::pages::topics::topic_info;
use crate::records::LIVE_READERS_MAX;
use crate::records::follow::{LiveFollower, event};
use crate::records::row::RowContext;
use crate::records::selection::RecordSelection;
use crate::reply::{PageError, PageReply, PageResult};
use crate::visit::{Visit, on_topic};

/// Events on their way to the client.
const EVENTS_MAX: usize = 4;

/// A refusal is an event too, because an `EventSource` cannot read the body of an error.
pub(crate) async fn stream(visit: &Visit, name: &str) -> PageResult {
    let body = start(visit, name).await;
    let body = body.unwrap_or_else(|error| Body::from(event("end", &visible(&error.message))));
    let mut response = Response::new(body);
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/event-stream"));
    // Keeps nginx from holding events back.
    headers.insert("x-accel-buffering", HeaderValue::from_static("no"));
    Ok(PageReply::Raw(response))
}

async fn start(visit: &Visit, name: &str) -> Result<Body, PageError> {
    let Some(slot) = visit.slots.live() else {
        let reason =
            format!("this broker serves at most {LIVE_READERS_MAX} live readers at a time");
        return Ok(Body::from(event("wait", &reason)));
    };
    let selection = RecordSelection::parse(visit.query(), &topic_info(visit, name).await?)?;
    selection.filter.check(visit).await?;
    let offsets = match visit.query().get("after") {
        Some(cursor) => selection.parse_cursor(cursor)?,
        None => vec![None; selection.partitions.len()],
    };
    let [may_write] = visit.may([on_topic(Operation::Write, name)]).await;
    let mut context = RowContext::of(visit, name);
    (context.needle, context.may_write) = (selection.filter.needle().to_vec(), may_write);
    let (sender, events) = mpsc::channel(EVENTS_MAX);
    let sources = (visit.api.clone(), Arc::clone(&visit.clock));
    let follower = LiveFollower::new(sources, selection, context, offsets, sender);
    tokio::spawn(async move {
        follower.run().await;
        drop(slot);
    });
    Ok(Body::from_stream(
        ReceiverStream::new(events).map(Ok::<String, Infallible>),
    ))
}
