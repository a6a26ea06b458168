//! `/create-topic`: the form, and the topic as it would be.

use std::collections::{BTreeMap, HashMap};

use maud::{Markup, html};
use readable::{count, counted};
use rpc::v1;

use super::configs::{config_of, in_units};
use crate::address::{FormFields, hidden};
use crate::links;
use crate::parts::action::{ActionButton, action_failure};
use crate::parts::draft::{DraftValues, is_editing};
use crate::parts::finding::{Tone, finding, refusal, remark};
use crate::parts::frame::{PageHeading, fact, section};
use crate::parts::list::{PAGE_SIZE, cut_note, table};
use crate::parts::preview::command_with;
use crate::parts::text::sentence;
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageReply, PageResult};
use crate::visit::Visit;

pub(super) const PAGE_CACHE_RISK: &str =
    "With `page-cache`, a record is acknowledged before it is synced to disk.";

/// Uses the previewed counts, because the defaults depend on the broker and on the size of the cluster.
pub(crate) async fn act(visit: &Visit) -> PageResult {
    let request = v1::CreateTopicRequest {
        partitions: Some(visit.form.required_number("partitions")?),
        replication_factor: Some(visit.form.required_number("replicas")?),
        validate_only: false,
        ..validation(visit.query())?
    };
    let created = visit.api.topic().create_topic(request).await?;
    let topic = created.into_inner().topic.unwrap_or_default();
    let partitions = counted(topic.partitions.len() as i64, "partition");
    let notice = format!("Created {} with {partitions}.", topic.name);
    Ok(PageReply::done(links::topic(&topic.name), notice))
}

fn validation(query: &FormFields) -> Result<v1::CreateTopicRequest, PageError> {
    let mut configs = HashMap::new();
    for (field, config) in [("retention", "retention.ms"), ("durability", "durability")] {
        let value = query.text(field).trim();
        if !value.is_empty() {
            configs.insert(config.to_owned(), value.to_owned());
        }
    }
    Ok(v1::CreateTopicRequest {
        name: query.text("name").trim().to_owned(),
        partitions: query.number("partitions")?,
        replication_factor: query.number("replicas")?,
        configs,
        validate_only: true,
    })
}

pub(crate) async fn show(visit: &Visit, failure: Option<PageError>) -> PageResult {
    let previewed = match visit.query().get("name") {
        Some(_) if !is_editing(visit.query()) => preview(visit).await,
        _ => Ok(html! {}),
    };
    let heading = PageHeading {
        trail: vec![(links::page("topics"), "Topics")],
        title: "Create a topic",
        summary: html! { "Fields that stay empty get the cluster's defaults, which the preview shows." },
        ..PageHeading::default()
    };
    let content = html! {
        (heading.render())
        (action_failure("The topic was not created.", failure.as_ref()))
        (form(visit, previewed.as_ref().ok()))
        @match &previewed {
            Ok(shown) => { (shown) }
            Err(error) => { @if failure.is_none() { (refusal("This topic cannot be created.", error)) } }
        }
    };
    let page = ConsolePage::new(ConsoleArea::Topics, "Create a topic", content);
    let error = failure.as_ref().or(previewed.as_ref().err());
    Ok(page.refused(error).into())
}

fn form(visit: &Visit, preview: Option<&Markup>) -> Markup {
    let query = visit.query();
    let is_page_cache = query.text("durability") == "page-cache";
    let fields = html! {
        label {
            "Name"
            input.mono name="name" value=(query.text("name")) required maxlength="249" autocomplete="off"
                autocapitalize="off" spellcheck="false" aria-describedby="name-rule";
        }
        p #name-rule .quiet { "Letters, digits and the characters . _ -" }
        div.filters {
            label {
                "Partitions" input.short name="partitions" inputmode="numeric" value=(query.text("partitions"));
            }
            label { "Replicas" input.short name="replicas" inputmode="numeric" value=(query.text("replicas")); }
            label {
                "Retention"
                input.short name="retention" value=(query.text("retention")) placeholder="7 days, forever";
            }
            label {
                "Durability"
                select name="durability" {
                    option value="" { "fsync" }
                    option value="page-cache" selected[is_page_cache] { "page-cache" }
                }
            }
        }
        p.confirm { button { "Preview" } }
    };
    DraftValues::InAddress.form(visit, preview, fields)
}

async fn preview(visit: &Visit) -> Result<Markup, PageError> {
    let request = validation(visit.query())?;
    let configs: BTreeMap<_, _> = request.configs.clone().into_iter().collect();
    let planned = visit.api.topic().create_topic(request).await?.into_inner();
    let topic = planned.topic.unwrap_or_default();
    let (partitions, replicas) = (topic.partitions.len() as i64, topic.replication_factor);
    let mut options = vec![
        format!("--partitions={partitions}"),
        format!("--replication-factor={replicas}"),
    ];
    options.extend(
        configs
            .iter()
            .map(|(config, value)| format!("--config={config}={value}")),
    );
    let label = format!("Create {}", topic.name);
    let button = ActionButton {
        label: &label,
        fields: html! { (hidden("partitions", partitions)) (hidden("replicas", replicas)) },
        command: command_with(&["topic", "create"], &options, &[topic.name.as_str()]),
        ..ActionButton::default()
    };
    let is_page_cache = configs
        .get("durability")
        .is_some_and(|value| value == "page-cache");
    let content = html! {
        div.stack {
            dl.facts {
                (fact("Partitions", html! { (count(partitions)) }, ""))
                (fact("Replicas", html! { (replicas) }, "per partition"))
                @for (title, config) in [("Retention", "retention.ms"), ("Durability", "durability")] {
                    @if let Some(found) = config_of(&topic, config) {
                        (fact(title, html! { (in_units(config, &found.value)) }, ""))
                    }
                }
            }
            div.findings {
                @if !planned.warning.is_empty() {
                    (finding(Tone::Warning, sentence(&planned.warning), html! {}, html! {}))
                }
                @if is_page_cache {
                    (remark(Tone::Warning, "A power cut can lose acknowledged records.", PAGE_CACHE_RISK))
                }
            }
            (placement(&topic))
            (button.render(visit))
        }
    };
    Ok(section(
        "preview",
        "Preview",
        html! { p { "Nothing is created until you confirm." } },
        content,
    ))
}

fn placement(topic: &v1::TopicInfo) -> Markup {
    let mut brokers = BTreeMap::<i32, (i64, i64)>::new();
    for partition in &topic.partitions {
        for (rank, broker) in partition.replicas.iter().enumerate() {
            let (leaders, replicas) = brokers.entry(*broker).or_default();
            *leaders += i64::from(rank == 0);
            *replicas += 1;
        }
    }
    let columns = html! {
        th scope="col" { "Planned placement" } th.n scope="col" { "Leaders" } th.n scope="col" { "Replicas" }
    };
    let rows = html! {
        @for (id, (leaders, replicas)) in brokers.iter().take(PAGE_SIZE as usize) {
            tr data-row { th scope="row" { "Broker " (id) } td.n { (count(*leaders)) } td.n { (count(*replicas)) } }
        }
    };
    html! { div { (table("Planned placement", columns, rows)) (cut_note(PAGE_SIZE as usize, brokers.len() as i64)) } }
}
