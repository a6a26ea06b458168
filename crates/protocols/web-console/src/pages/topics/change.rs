//! `/change-topic`: sets a config or resets it to its default. Without `config` the address adds partitions.

use maud::{Markup, html};
use readable::{counted, size};
use rpc::v1::offset_query::Position;
use rpc::v1::{self, Operation};

use super::configs::{config_of, in_units, tightened};
use super::create::PAGE_CACHE_RISK;
use super::{action_heading, grow, topic_info, topic_stats};
use crate::address::hidden;
use crate::links;
use crate::parts::action::{ActionButton, action_failure, check_pinned, unless_allowed};
use crate::parts::draft::{DraftValues, is_editing};
use crate::parts::finding::{Tone, explained, refusal, remark};
use crate::parts::frame::{fact, section};
use crate::parts::preview::command_with;
use crate::parts::text::with_code;
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageReply, PageResult};
use crate::visit::{Visit, on_topic};

/// Expiring records are not counted in larger topics, because each lookup by time may read the disk.
const COUNTED_PARTITIONS_MAX: usize = 1_000;

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let topic = topic_info(visit, visit.query().required("topic")?).await?;
    let Some(config) = visit.query().get("config") else {
        return grow::add(visit, &topic).await;
    };
    let before = existing(&topic, config)?;
    check_pinned(visit, &pin(&topic, before), "the topic")?;
    let after = update(visit, &topic, config, false).await?;
    let notice = format!("Changed {config} to {}.", in_units(config, &after.value));
    let address = links::topic_part(&topic.name, "settings");
    Ok(PageReply::done(address, notice))
}

fn pin(topic: &v1::TopicInfo, config: &v1::TopicConfig) -> String {
    format!("{} {}", topic.id, config.value)
}

fn existing<'a>(topic: &'a v1::TopicInfo, config: &str) -> Result<&'a v1::TopicConfig, PageError> {
    config_of(topic, config).ok_or_else(|| match topic.configs.is_empty() {
        true => PageError::new(
            tonic::Code::PermissionDenied,
            format!(
                "your user may not read the configs of topic `{}`; that needs DescribeConfigs",
                topic.name
            ),
        ),
        false => PageError::not_found(format!("topics have no config `{config}`")),
    })
}

fn is_reset(visit: &Visit) -> bool {
    visit.query().get("reset").is_some()
}

/// Returns the config as it is afterwards.
async fn update(
    visit: &Visit,
    topic: &v1::TopicInfo,
    config: &str,
    validate_only: bool,
) -> Result<v1::TopicConfig, PageError> {
    let mut request = v1::UpdateTopicRequest {
        name: topic.name.clone(),
        validate_only,
        ..v1::UpdateTopicRequest::default()
    };
    match (is_reset(visit), visit.query().present("value")) {
        (true, _) => request.remove.push(config.to_owned()),
        (false, Some(value)) => request
            .set
            .extend([(config.to_owned(), value.trim().to_owned())]),
        (false, None) => return Err(PageError::invalid("the request lacks `value`")),
    }
    let updated = visit.api.topic().update_topic(request).await?;
    existing(&updated.into_inner().topic.unwrap_or_default(), config).cloned()
}

pub(crate) async fn show(visit: &Visit, failure: Option<PageError>) -> PageResult {
    let topic = topic_info(visit, visit.query().required("topic")?).await?;
    let (title, fields, previewed) = match visit.query().get("config") {
        Some(config) => {
            let before = existing(&topic, config)?;
            let previewed = preview(visit, &topic, before).await;
            (
                format!("Change {config}"),
                form(visit, &topic, before, previewed.as_ref().ok()),
                previewed,
            )
        }
        None => {
            let previewed = grow::preview(visit, &topic).await;
            (
                "Add partitions".to_owned(),
                grow::form(visit, &topic, previewed.as_ref().ok()),
                previewed,
            )
        }
    };
    let content = html! {
        (action_heading(&topic.name, &title))
        (action_failure("The topic was not changed.", failure.as_ref()))
        (fields)
        @match &previewed {
            Ok(shown) => { (shown) }
            Err(error) => { @if failure.is_none() { (refusal("This change is not possible.", error)) } }
        }
    };
    let page = ConsolePage::new(ConsoleArea::Topics, title, content);
    let error = failure.as_ref().or(previewed.as_ref().err());
    Ok(page.refused(error).into())
}

fn form(
    visit: &Visit,
    topic: &v1::TopicInfo,
    config: &v1::TopicConfig,
    preview: Option<&Markup>,
) -> Markup {
    let examples = match config.name.as_str() {
        "retention.ms" => " You may write `12h`, `7 days` or `forever`.",
        "retention.bytes" => " You may write `500 MiB`, `10 GiB` or `unlimited`.",
        other if other.ends_with(".ms") => " You may write `30s` or `12h`.",
        other if other.ends_with(".bytes") => " You may write `64 KiB` or `1 GiB`.",
        _ => "",
    };
    let value = match is_reset(visit) {
        true => config.default_value.as_str(),
        false => visit.query().present("value").unwrap_or(&config.value),
    };
    let address = links::topic_action("change-topic", &topic.name).with("config", &config.name);
    let fields = html! {
        (address.query.hidden_except(&[]))
        label {
            (config.name) ", now " (in_units(&config.name, &config.value))
            input.mono name="value" value=(value) autocomplete="off" autocapitalize="off" spellcheck="false"
                aria-describedby="meaning";
        }
        p #meaning .quiet { (with_code(&config.documentation)) (with_code(examples)) }
        p.confirm {
            button { "Preview" }
            @if config.is_set {
                a href=(address.clone().with("reset", "yes")) {
                    "Use the default, " (in_units(&config.name, &config.default_value))
                }
            }
        }
    };
    DraftValues::InAddress.form(visit, preview, fields)
}

async fn preview(
    visit: &Visit,
    topic: &v1::TopicInfo,
    before: &v1::TopicConfig,
) -> Result<Markup, PageError> {
    let (config, value) = (before.name.as_str(), visit.query().present("value"));
    let option = match (is_reset(visit), value) {
        _ if is_editing(visit.query()) => return Ok(html! {}),
        (true, _) => format!("--unset={config}"),
        (false, Some(value)) => format!("--config={config}={}", value.trim()),
        (false, None) => return Ok(html! {}),
    };
    let after = update(visit, topic, config, true).await?;
    let rights = [on_topic(Operation::AlterConfigs, &topic.name)];
    let (risk, [is_allowed]) =
        tokio::join!(warning(visit, topic, before, &after), visit.may(rights));
    let label = format!("Set {config} to {}", in_units(config, &after.value));
    let button = ActionButton {
        label: &label,
        fields: hidden("pinned", pin(topic, before)),
        obstacle: unless_allowed(is_allowed)
            .or((*before == after).then_some("It has this value already.")),
        command: command_with(&["topic", "alter"], &[option], &[topic.name.as_str()]),
        ..ActionButton::default()
    };
    let side = |title: &str, one: &v1::TopicConfig| {
        let note = if one.is_set { "" } else { "default" };
        fact(
            title,
            html! { span title=(one.value) { (in_units(config, &one.value)) } },
            note,
        )
    };
    let content = html! {
        div.stack {
            dl.facts { (side("Before", before)) (side("After", &after)) }
            div.findings {
                (risk)
                @if !after.note.is_empty() {
                    (explained(Tone::Neutral, "Note:", &after.note))
                }
            }
            (button.render(visit))
        }
    };
    Ok(section("preview", "Preview", html! {}, content))
}

/// Whether retention applies under a `cleanup.policy`.
fn trims(policy: &str) -> bool {
    policy.contains("delete")
}

/// Warns of a change that deletes records or puts them at risk.
async fn warning(
    visit: &Visit,
    topic: &v1::TopicInfo,
    before: &v1::TopicConfig,
    after: &v1::TopicConfig,
) -> Markup {
    let policy = config_of(topic, "cleanup.policy");
    let is_trimmed = policy.is_none_or(|policy| trims(&policy.value));
    let limit = tightened(&before.value, &after.value).filter(|_| is_trimmed);
    let doomed = match (after.name.as_str(), limit) {
        ("retention.ms", Some(millis)) => {
            let records = records_before(visit, topic, visit.now.saturating_sub(millis)).await;
            records.map(|records| (records, counted(records, "record")))
        }
        ("retention.bytes", Some(bytes)) => {
            let excess = bytes_over(visit, topic, bytes).await;
            excess.map(|excess| (excess, size(excess)))
        }
        ("cleanup.policy", _)
            if after.value.contains("compact") && !before.value.contains("compact") =>
        {
            let detail = "Compaction removes them whether or not a group has read them. That cannot be undone.";
            return remark(
                Tone::Warning,
                "This deletes all but the last record of each key.",
                detail,
            );
        }
        ("cleanup.policy", _) if !is_trimmed && trims(&after.value) => None,
        ("durability", _) if after.value == "page-cache" && before.value != after.value => {
            return remark(
                Tone::Warning,
                "A power cut can lose acknowledged records.",
                PAGE_CACHE_RISK,
            );
        }
        _ => return html! {},
    };
    let detail = "Retention deletes whole segments, the oldest first, whether or not a group has read them. \
        That cannot be undone.";
    match doomed {
        Some((0, _)) => remark(
            Tone::Neutral,
            "No record is beyond the new limit yet.",
            detail,
        ),
        Some((_, amount)) => remark(
            Tone::Warning,
            &format!("This deletes up to {amount}."),
            detail,
        ),
        None => remark(
            Tone::Warning,
            "This may delete records; how many is not known.",
            detail,
        ),
    }
}

/// The records before the first one of `time_ms` or later; `None` unless every partition answers.
async fn records_before(visit: &Visit, topic: &v1::TopicInfo, time_ms: i64) -> Option<i64> {
    if topic.partitions.len() > COUNTED_PARTITIONS_MAX {
        return None;
    }
    let mut request = v1::ListOffsetsRequest::default();
    for partition in &topic.partitions {
        let positions = [
            Position::Earliest(v1::Earliest {}),
            Position::TimestampMs(time_ms.max(0)),
            Position::Latest(v1::Latest {}),
        ];
        request
            .queries
            .extend(positions.map(|position| v1::OffsetQuery {
                topic: topic.name.clone(),
                partition: partition.partition,
                position: Some(position),
            }));
    }
    let found = visit.api.consumer().list_offsets(request).await.ok()?;
    let results = found.into_inner().results;
    let expired = results.chunks(3).map(|results| match results {
        [start, kept, end] if kept.error.is_none() => {
            Some((kept.offset.or(end.offset)? - start.offset?).max(0))
        }
        _ => None,
    });
    expired.sum()
}

/// The bytes by which the leaders' logs exceed a limit; `None` unless every leader has reported.
async fn bytes_over(visit: &Visit, topic: &v1::TopicInfo, limit: i64) -> Option<i64> {
    let stats = topic_stats(visit, &topic.name).await?;
    let leaders = stats.replicas.iter().filter(|replica| replica.is_leader);
    let excess: i64 = leaders.map(|leader| (leader.bytes - limit).max(0)).sum();
    stats.topic?.bytes.map(|_| excess)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retention_spares_a_topic_that_is_only_compacted() {
        assert_eq!(
            ["delete", "compact", "compact,delete"].map(trims),
            [true, false, true]
        );
    }
}
