//! Finds topics, groups, queues, exchanges, subjects and transforms by a part of their name, in any letter case.
//! A single hit leads straight to its page.

use maud::{Markup, html};
use rpc::v1;

use crate::address::PageAddress;
use crate::links::{self, DEFAULT_VHOST};
use crate::parts::finding::{gaps, refusal};
use crate::parts::frame::{PageHeading, empty, section};
use crate::parts::list::table;
use crate::parts::text::{name, name_link};
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageReply, PageResult};
use crate::visit::{Visit, on_cluster};

const HITS_MAX: i32 = 20;
/// The calls for a kind of name that the API cannot search. Each lists up to 1,000.
const CALLS_MAX: usize = 100;

/// The first hits of one kind.
#[derive(Default)]
struct NameHits {
    hits: Vec<(String, PageAddress)>,
    has_more: bool,
}

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let text = visit.query().text("text").trim();
    if text.is_empty() {
        return Ok(PageReply::redirect(links::page("topics")));
    }
    let (topics, groups, queues, exchanges, subjects, transforms) = tokio::join!(
        topics(visit, text),
        groups(visit, text),
        queues(visit, text),
        exchanges(visit, text),
        subjects(visit, text),
        transforms(visit, text)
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
        ("exchanges", "Exchanges", exchanges),
        ("schemas", "Subjects", subjects),
        ("transforms", "Transforms", transforms),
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
            "Topics, groups, queues, exchanges, subjects and transforms whose names contain “" (name(text)) "”."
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
            @if matches!(path, "topics" | "groups" | "queues") {
                a.more href=(links::page(path).with("find", text)) { "All matching " (path) }
            }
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

    /// Takes a name that contains `text`, while there is room.
    fn offer(&mut self, name: &str, text: &str, address: impl FnOnce(&str) -> PageAddress) {
        if !name.to_lowercase().contains(&text.to_lowercase()) {
            return;
        }
        match self.hits.len() < HITS_MAX as usize {
            true => self.hits.push((name.to_owned(), address(name))),
            false => self.has_more = true,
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
    let request = v1::ListQueueSummariesRequest {
        contains: text.to_owned(),
        page_size: HITS_MAX,
        ..Default::default()
    };
    let mut client = visit.api.monitor();
    let page = client.list_queue_summaries(request).await?.into_inner();
    let queues = page.queues.into_iter().filter_map(|queue| queue.info);
    let hit = |queue: v1::QueueInfo| (queue.name.clone(), links::queue(&queue.vhost, &queue.name));
    Ok(NameHits {
        hits: queues.map(hit).collect(),
        has_more: !page.position.unwrap_or_default().next_page_token.is_empty(),
    })
}

/// In all vhosts if the visitor may list them, else in the default one.
async fn exchanges(visit: &Visit, text: &str) -> Result<NameHits, PageError> {
    let (mut client, mut found) = (visit.api.exchange(), NameHits::default());
    let mut vhosts = match visit.may([on_cluster(v1::Operation::Describe)]).await {
        [true] => {
            client
                .list_vhosts(v1::ListVhostsRequest {})
                .await?
                .into_inner()
                .vhosts
        }
        [false] => vec![DEFAULT_VHOST.to_owned()],
    };
    let mut request = v1::ListExchangesRequest::default();
    for _ in 0..CALLS_MAX {
        if request.page_token.is_empty() {
            let Some(vhost) = vhosts.pop() else {
                return Ok(found);
            };
            request.vhost = vhost;
        }
        let page = client.list_exchanges(request.clone()).await?.into_inner();
        for exchange in &page.exchanges {
            found.offer(&exchange.name, text, |name| {
                links::exchange(&request.vhost, name)
            });
        }
        request.page_token = page.next_page_token;
    }
    found.has_more = true;
    Ok(found)
}

async fn subjects(visit: &Visit, text: &str) -> Result<NameHits, PageError> {
    let (mut client, mut found) = (visit.api.schema(), NameHits::default());
    let mut request = v1::ListSubjectsRequest::default();
    for _ in 0..CALLS_MAX {
        let page = client.list_subjects(request.clone()).await?.into_inner();
        for one in &page.subjects {
            found.offer(&one.subject, text, links::subject);
        }
        if page.next_page_token.is_empty() || found.has_more {
            return Ok(found);
        }
        request.page_token = page.next_page_token;
    }
    found.has_more = true;
    Ok(found)
}

async fn transforms(visit: &Visit, text: &str) -> Result<NameHits, PageError> {
    let (request, mut found) = (v1::ListTransformsRequest::default(), NameHits::default());
    let listed = visit.api.transform().list_transforms(request).await?;
    for spec in listed
        .into_inner()
        .transforms
        .into_iter()
        .filter_map(|it| it.spec)
    {
        found.offer(&spec.name, text, links::transform);
    }
    Ok(found)
}
