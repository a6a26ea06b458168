//! `/topics/T/settings`: each config with its value, default and meaning.

use maud::{Markup, html};
use rpc::v1;

use super::heading::{ShownTopic, TopicView};
use crate::links;
use crate::pages::topics::configs::in_units;
use crate::parts::finding::{Tone, remark};
use crate::parts::frame::section;
use crate::parts::list::table;
use crate::parts::text::{sentence, with_code};
use crate::reply::{ConsoleArea, ConsolePage, PageResult};
use crate::visit::Visit;

/// The configs that are changed most often. They come first.
const COMMON: [&str; 4] = [
    "retention.ms",
    "retention.bytes",
    "durability",
    "max.message.bytes",
];

pub(crate) async fn show(visit: &Visit, topic: &str) -> PageResult {
    let shown = ShownTopic::load(visit, topic).await?;
    let mut configs: Vec<_> = shown.info.configs.iter().collect();
    let rank = |config: &v1::TopicConfig| COMMON.iter().position(|common| *common == config.name);
    configs.sort_by_key(|config| rank(config).unwrap_or(COMMON.len()));
    let (prominent, others): (Vec<_>, Vec<_>) = configs
        .into_iter()
        .partition(|config| config.is_set || rank(config).is_some());
    let actions = html! {
        @if shown.may_add_partitions { a.button href=(links::topic_action("change-topic", topic)) { "Add partitions" } }
        @if shown.may_delete {
            a.button.danger href=(links::topic_action("delete-topic", topic)) { "Delete this topic" }
        }
    };
    let content = html! {
        (shown.heading(TopicView::Settings, actions))
        @if prominent.is_empty() {
            (remark(Tone::Neutral, "Your user may not read this topic's configs.",
                "That needs DescribeConfigs on the topic."))
        } @else {
            (config_table(&shown, "Settings", &prominent))
            (section("defaults", "Other settings", html! { p { "All have their defaults." } },
                config_table(&shown, "Settings with their defaults", &others)))
        }
    };
    Ok(ConsolePage::new(ConsoleArea::Topics, format!("Settings of {topic}"), content).into())
}

fn config_table(shown: &ShownTopic, label: &str, configs: &[&v1::TopicConfig]) -> Markup {
    let columns = html! {
        th scope="col" { "Config" }
        th scope="col" { "Value" }
        th scope="col" { "Meaning" }
        th scope="col" { span.hidden { "Action" } }
    };
    let change = links::topic_action("change-topic", &shown.info.name);
    let rows = html! {
        @for config in configs {
            tr data-row {
                th.mono.wrap scope="row" { (config.name) }
                td.wrap {
                    span title=(config.value) { (in_units(&config.name, &config.value)) }
                    @if config.is_set { span.note { "Default: " (in_units(&config.name, &config.default_value)) } }
                }
                td.wrap.quiet {
                    (with_code(&config.documentation))
                    @if !config.note.is_empty() { span.note.warn[config.is_set] { (sentence(&config.note)) } }
                }
                td.n {
                    @if shown.may_configure {
                        a href=(change.clone().with("config", &config.name)) aria-label={ "Change " (config.name) } {
                            "Change"
                        }
                    }
                }
            }
        }
    };
    table(label, columns, rows)
}
