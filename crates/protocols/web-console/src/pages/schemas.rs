//! `/schemas`: the registry's subjects. `/schema`: a version of one, or the schema with an id.

use maud::html;
use rpc::v1;

use crate::links;
use crate::parts::finding::{Tone, remark};
use crate::parts::frame::{PageHeading, empty, fact};
use crate::parts::list::{PAGE_SIZE, name_filter, pager, table};
use crate::parts::text::{name, name_link, source_text};
use crate::records::json::JsonNode;
use crate::records::value::PAGE_LIMITS;
use crate::reply::{ConsoleArea, ConsolePage, PageResult};
use crate::visit::Visit;

pub(crate) async fn list(visit: &Visit) -> PageResult {
    let request = v1::ListSubjectsRequest {
        prefix: visit.query().text("find").to_owned(),
        page_token: visit.query().text("after").to_owned(),
    };
    let mut client = visit.api.schema();
    let subjects = client.list_subjects(request).await?.into_inner().subjects;
    // A token is the first name of its page.
    let next = subjects
        .get(PAGE_SIZE as usize)
        .map_or("", |it| &it.subject);
    let heading = PageHeading {
        trail: vec![(links::page("topics"), "Topics")],
        title: "Schemas",
        summary: html! { "The subjects of the registry, each with its latest version." },
        ..PageHeading::default()
    };
    let columns = html! {
        th scope="col" { "Subject" }
        th scope="col" { "Format" }
        th scope="col" { "Compatibility" }
        th.n scope="col" { "Version" }
        th.n scope="col" { "Id" }
    };
    let rows = html! {
        @for one in subjects.iter().take(PAGE_SIZE as usize) {
            tr data-row {
                th.wrap scope="row" { (name_link(links::subject(&one.subject), &one.subject)) }
                td { (one.r#type) }
                td { (one.compatibility) }
                td.n { @if let Some(version) = one.versions.last() { (version) } }
                td.n { (one.id) }
            }
        }
    };
    let content = html! {
        (heading.render())
        (name_filter(visit, "Subject begins with"))
        div {
            @if subjects.is_empty() {
                (empty("No subjects found", html! {
                    p { "Serializers register their schemas by themselves. From a shell:" }
                    pre tabindex="0" { "strand schema add orders-value order.avsc" }
                }))
            } @else {
                (table("Subjects", columns, rows)) (pager(visit, "", next))
            }
        }
    };
    Ok(ConsolePage::new(ConsoleArea::Topics, "Schemas", content).into())
}

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let request = v1::GetSchemaRequest {
        subject: visit.query().text("subject").to_owned(),
        version: visit.query().number("version")?.unwrap_or(0),
        id: visit.query().number("id")?.unwrap_or(0),
    };
    let found = visit.api.schema().get_schema(request).await?.into_inner();
    let (schema, subject) = (
        found.schema.unwrap_or_default(),
        found.subject.unwrap_or_default(),
    );
    let title = if schema.subject.is_empty() {
        format!("Schema {}", schema.id)
    } else {
        schema.subject.clone()
    };
    let beside = [
        (
            "prev",
            subject.versions.iter().rfind(|it| **it < schema.version),
        ),
        (
            "next",
            subject.versions.iter().find(|it| **it > schema.version),
        ),
    ];
    let heading = PageHeading {
        trail: vec![
            (links::page("topics"), "Topics"),
            (links::page("schemas"), "Schemas"),
        ],
        title: &title,
        actions: html! {
            @for (relation, version) in beside {
                @if let Some(version) = version { a.button rel=(relation) href=(visit.here().with("version", version)) { "Version " (version) } }
            }
        },
        ..PageHeading::default()
    };
    let tree = JsonNode::parse(schema.schema.as_bytes(), PAGE_LIMITS.json_nodes)
        .map(|json| json.tree(b""));
    let content = html! {
        (heading.render())
        @if !schema.unreadable.is_empty() {
            div.findings { (remark(Tone::Warning, "Only clients can read this imported schema.", &schema.unreadable)) }
        }
        dl.facts {
            (fact("Format", html! { (schema.r#type) }, ""))
            (fact("Id", html! { (schema.id) }, ""))
            @if schema.version > 0 { (fact("Version", html! { (schema.version) }, "")) }
            @if !subject.compatibility.is_empty() { (fact("Compatibility", html! { (subject.compatibility) }, "")) }
        }
        div.panel.stack {
            (tree.unwrap_or_else(|| source_text(&schema.schema)))
            @for other in &schema.references {
                @let address = links::subject(&other.subject).with("version", other.version);
                p { code { (name(&other.name)) } " is version " (other.version) " of " (name_link(address, &other.subject)) }
            }
        }
    };
    Ok(ConsolePage::new(ConsoleArea::Topics, &title, content).into())
}
