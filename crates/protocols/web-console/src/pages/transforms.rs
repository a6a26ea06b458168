//! The pages of transforms, and what they share.

pub(crate) mod control;
pub(crate) mod detail;
pub(crate) mod list;
pub(crate) mod put;

use maud::{Markup, html};
use rpc::v1::{self, Operation};

use crate::address::PageAddress;
use crate::links;
use crate::parts::finding::{Tone, state};
use crate::parts::text::{known, name_link};
use crate::reply::PageError;
use crate::visit::{Visit, on_topic};

/// All transforms for an empty name.
async fn fetch(
    visit: &Visit,
    name: &str,
) -> Result<Vec<(v1::TransformSpec, v1::TransformInfo)>, PageError> {
    let request = v1::ListTransformsRequest {
        name: name.to_owned(),
    };
    let response = visit.api.transform().list_transforms(request).await?;
    let found = response.into_inner().transforms;
    Ok(found
        .into_iter()
        .map(|mut info| (info.spec.take().unwrap_or_default(), info))
        .collect())
}

/// The transform that the address names.
async fn named(visit: &Visit) -> Result<(v1::TransformSpec, v1::TransformInfo), PageError> {
    let name = visit.query().required("name")?;
    fetch(visit, name)
        .await?
        .pop()
        .ok_or_else(|| PageError::not_found(format!("there is no transform `{name}`")))
}

fn on_transform(operation: Operation, name: &str) -> v1::AccessQuery {
    on_topic(
        operation,
        &format!("{}{name}", model::group::TRANSFORM_PREFIX),
    )
}

fn trail(name: Option<&str>) -> Vec<(PageAddress, &str)> {
    let lists = [
        (links::page("topics"), "Topics"),
        (links::page("transforms"), "Transforms"),
    ];
    lists
        .into_iter()
        .chain(name.map(|name| (links::transform(name), name)))
        .collect()
}

fn state_of(info: &v1::TransformInfo) -> Markup {
    match info.state.as_str() {
        "running" => state(Tone::Good, "Running"),
        "paused" => state(Tone::Neutral, "Paused"),
        "stalled" => state(Tone::Warning, "Stalled"),
        "failed" => state(Tone::Bad, "Failed"),
        other => state(Tone::Neutral, other),
    }
}

fn destinations(spec: &v1::TransformSpec) -> Markup {
    let topics = spec
        .topics
        .iter()
        .map(|name| name_link(links::topic(name), name));
    let queues = spec
        .queues
        .iter()
        .map(|name| html! { "queue " (name_link(links::queue(&spec.vhost, name), name)) });
    html! { @for (index, link) in topics.chain(queues).enumerate() { @if index > 0 { ", " } (link) } }
}

fn number(value: Option<u64>) -> Markup {
    known(value.map(|value| readable::count(value as i64)))
}

/// Parses `latest`, `earliest` or a time.
fn start(text: &str, now: i64) -> Result<v1::TransformStart, PageError> {
    let text = text.trim();
    let time = (!matches!(text, "" | "latest" | "earliest"))
        .then(|| readable::parse_utc_millis(text, now));
    Ok(v1::TransformStart {
        earliest: text == "earliest",
        timestamp_ms: time.transpose().map_err(PageError::invalid)?,
    })
}

/// The inverse of [`start`]. A time has its zone, because `strand` would read one without it as local.
fn start_word(start: v1::TransformStart) -> String {
    let word = if start.earliest { "earliest" } else { "latest" };
    let time = start.timestamp_ms.map(readable::format_millis);
    time.unwrap_or_else(|| word.to_owned())
}

fn start_option(start: v1::TransformStart) -> String {
    format!("--start={}", start_word(start))
}
