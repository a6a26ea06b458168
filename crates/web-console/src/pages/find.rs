//! Finds topics, groups and queues by name. A single hit leads straight to its page.

use maud::{Markup, html};
use rpc::v1;

use crate::address::PageAddress;
use crate::links::{self, DEFAULT_VHOST};
use crate::parts::finding::{gaps, refusal};
use crate::parts::frame::{PageHeading, empty, section};
use crate::parts::list::table;
use crate::parts::text::{name, name_link};
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageReply, PageResult};
use crate::visit::Visit;

const HITS_MAX: i32 = 20;

/// The first hits of one kind.
struct NameHits {
    hits: Vec<(String, PageAddress)>,
    has_more: bool,
}

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let text = visit.query().text("text").trim();
    if text.is_empty() {
        return Ok(PageReply::redirect(links::page("topics")));
    }
    let (topics, groups, queues) = tokio::join!(
        topics(visit, text),
        groups(visit, text),
        queues(visit, text)
    );
    let coverage = groups
        .as_ref()
        .ok()
        .and_then(|(_, coverage)| coverage.as_ref())
        .cloned();
    let kinds = [
        ("topics", "Topics", topics),
        ("groups", "Groups", groups.map(|(hits, _)| hits)),
        ("queues", "Queues", queues),
    ];
    let is_complete = kinds.iter().all(|(.., found)| found.is_ok())
        && super::overview::is_complete(coverage.as_ref());
    let found = kinds.iter().filter_map(|(.., found)| found.as_ref().ok());
    let hits: Vec<_> = found.flat_map(|found| &found.hits).collect();
    if let ([(_, only)], true) = (hits.as_slice(), is_complete) {
        return Ok(PageReply::redirect(only.clone()));
    }
    let heading = PageHeading {
        title: "Find",
        summary: html! {
            "Topics and groups whose names contain “" (name(text)) "”, and queues of the default vhost whose names start with it."
        },
        ..PageHeading::default()
    };
    let content = html! {
        (heading.render())
        (gaps(coverage.as_ref()))
        @for (path, title, found) in &kinds { (list(path, title, found, text)) }
        @if hits.is_empty() {
            @let title = if is_complete { "No name matches" } else { "No match in what could be searched" };
            (empty(title, html! { p { "Try a shorter part of the name. To search records, open their topic." } }))
        }
    };
    Ok(ConsolePage::new(ConsoleArea::Other, "Find", content).into())
}

fn list(path: &str, title: &str, found: &Result<NameHits, PageError>, text: &str) -> Markup {
    let found = match found {
        Ok(found) if found.hits.is_empty() => return html! {},
        Ok(found) => found,
        Err(error) => return refusal(&format!("{title} could not be searched."), error),
    };
    let more = html! {
        @if found.has_more {
            p { "The first " (HITS_MAX) }
            a.more href=(links::page(path).with("find", text)) { "All matching " (path) }
        }
    };
    let rows = html! {
        @for (hit, address) in &found.hits { tr data-row { th.wrap scope="row" { (name_link(address, hit)) } } }
    };
    let columns = html! { th scope="col" { "Name" } };
    let hits = table(&format!("Matching {path}"), columns, rows);
    section(path, title, more, hits)
}

impl NameHits {
    fn new(
        names: impl Iterator<Item = String>,
        address: fn(&str) -> PageAddress,
        next_page_token: &str,
    ) -> Self {
        Self {
            hits: names.map(|name| (name.clone(), address(&name))).collect(),
            has_more: !next_page_token.is_empty(),
        }
    }
}

async fn topics(visit: &Visit, text: &str) -> Result<NameHits, PageError> {
    let request = v1::ListTopicSummariesRequest {
        contains: text.to_owned(),
        page_size: HITS_MAX,
        ..Default::default()
    };
    let mut client = visit.api.monitor();
    let page = client.list_topic_summaries(request).await?.into_inner();
    let next = page.position.unwrap_or_default().next_page_token;
    let names = page.topics.into_iter().map(|topic| topic.name);
    Ok(NameHits::new(names, links::topic, &next))
}

async fn groups(
    visit: &Visit,
    text: &str,
) -> Result<(NameHits, Option<v1::SampleCoverage>), PageError> {
    let request = v1::ListGroupSummariesRequest {
        contains: text.to_owned(),
        page_size: HITS_MAX,
        ..Default::default()
    };
    let mut client = visit.api.monitor();
    let page = client.list_group_summaries(request).await?.into_inner();
    let next = page.position.unwrap_or_default().next_page_token;
    let names = page
        .groups
        .into_iter()
        .filter_map(|group| Some(group.info?.group));
    Ok((NameHits::new(names, links::group, &next), page.coverage))
}

async fn queues(visit: &Visit, text: &str) -> Result<NameHits, PageError> {
    let request = v1::ListQueuesRequest {
        vhost: DEFAULT_VHOST.to_owned(),
        prefix: text.to_owned(),
        page_size: HITS_MAX,
        page_token: String::new(),
    };
    let page = visit.api.queue().list_queues(request).await?.into_inner();
    let names = page.queues.into_iter().map(|queue| queue.name);
    let address = |name: &str| links::queue(DEFAULT_VHOST, name);
    Ok(NameHits::new(names, address, &page.next_page_token))
}
