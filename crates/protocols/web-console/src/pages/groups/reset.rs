//! `/group/reset`: each offset before and after, and the records that are skipped or read again.

mod commit;
mod plan;

use maud::{Markup, html};
use readable::{count, counted, date_time};
use rpc::v1;

use self::plan::{PlannedReset, ResetSelection};
use super::{action_heading, describe, members_to_stop, topics_of, unless_empty};
use crate::address::hidden;
use crate::parts::action::{ActionButton, action_failure};
use crate::parts::draft::{DraftValues, is_editing};
use crate::parts::finding::{missing, refusal};
use crate::parts::frame::section;
use crate::parts::list::{page_of, table};
use crate::parts::preview::command_with;
use crate::parts::text::{name, none, sentence};
use crate::records::excerpt;
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageResult};
use crate::visit::Visit;

/// The skipped records that the preview shows.
const SKIPPED_SHOWN_MAX: usize = 5;
/// The topics that the form offers. The address may name any other.
const TOPICS_OFFERED_MAX: usize = 100;

pub(crate) async fn show(visit: &Visit) -> PageResult {
    page(visit, html! {}, None).await
}

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let (notice, error) = match commit::previewed(visit).await {
        Ok(outcome) => match outcome.into_reply(visit.query().text("name")) {
            Ok(reply) => return Ok(reply),
            Err((headline, error)) => (action_failure(&headline, Some(&error)), error),
        },
        Err(error) => (refusal("No offset was changed.", &error), error),
    };
    page(visit, notice, Some(error)).await
}

async fn page(visit: &Visit, notice: Markup, failure: Option<PageError>) -> PageResult {
    let group = visit.query().required("name")?;
    let found = describe(visit, group).await?;
    let is_asked = visit.query().get("to").is_some() && !is_editing(visit.query());
    let previewed = match is_asked {
        true => preview(visit, group, &found).await,
        false => Ok(
            html! { p.quiet { "Choose a position to see what would change." } (members_to_stop(&found)) },
        ),
    };
    let content = html! {
        (action_heading(group, "Reset offsets"))
        (notice)
        div.aside {
            (form(visit, &topics_of(&found), previewed.as_ref().ok().filter(|_| is_asked)))
            div.stack {
                @match &previewed {
                    Ok(shown) => { (shown) }
                    Err(error) => { (refusal("This reset is not possible.", error)) }
                }
            }
        }
    };
    let page = ConsolePage::new(
        ConsoleArea::Groups,
        format!("Reset offsets of {group}"),
        content,
    );
    let error = failure.as_ref().or(previewed.as_ref().err());
    Ok(page.refused(error).into())
}

fn form(visit: &Visit, topics: &[&str], preview: Option<&Markup>) -> Markup {
    let query = visit.query();
    let radio = |word: &str, text: &str| {
        let is_checked = query.text("to") == word;
        html! { label { input type="radio" name="to" value=(word) required checked[is_checked]; (text) } }
    };
    let with_field = |word: &str, text: &str, label: &str, example: &str| {
        html! {
            div.choice {
                (radio(word, text))
                input.short name=(word) aria-label=(label) placeholder=(example) value=(query.text(word));
            }
        }
    };
    let current = query.get("topic");
    let mut offered: Vec<&str> = topics.iter().copied().take(TOPICS_OFFERED_MAX).collect();
    if let Some(topic) = current.filter(|topic| !offered.contains(topic)) {
        offered.push(topic);
    }
    let fields = html! {
        (hidden("name", query.text("name")))
        fieldset.choices {
            legend { "Resume reading" }
            (radio("earliest", "at the oldest record"))
            (radio("latest", "after the newest record"))
            (with_field("time", "at a time (UTC)", "Time in UTC", "-1h"))
            (with_field("offset", "at an offset", "Offset", ""))
            (with_field("shift", "shifted by", "Records to shift by", "1 or -100"))
            label {
                "Topic"
                select name="topic" {
                    option value="" { "all" }
                    @for topic in offered {
                        option value=(topic) selected[current == Some(topic)] { (readable::visible(topic)) }
                    }
                }
            }
            label {
                "Partition"
                input.short name="partition" inputmode="numeric" placeholder="all" value=(query.text("partition"));
            }
        }
        p.confirm { button { "Preview" } }
    };
    DraftValues::InAddress.form(visit, preview, fields)
}

/// A dry run also works while the group has members, so the preview is complete and only its button is disabled.
async fn preview(
    visit: &Visit,
    group: &str,
    found: &v1::DescribeGroupResponse,
) -> Result<Markup, PageError> {
    let selection = ResetSelection::parse(visit.query(), &topics_of(found), visit.now)?;
    let mut plan = selection.dry_run(visit, group).await?;
    plan.sort_by_key(|one| (one.result.error.is_none(), !one.is_change()));
    let changes: Vec<_> = plan.iter().filter(|one| one.is_change()).collect();
    let skipped = match changes.iter().find(|one| one.distance() > 0) {
        Some(first) => skipped_records(visit, first).await,
        None => html! {},
    };
    let obstacle = match changes.len() {
        0 => Some("No offset would change."),
        1..=commit::PARTITIONS_MAX => unless_empty(found),
        _ => Some("That is too many partitions for one page. Choose a topic, or use the command."),
    };
    let label = plan::label(&changes);
    let button = ActionButton {
        label: &label,
        fields: if obstacle.is_none() {
            commit::pins(&changes)
        } else {
            html! {}
        },
        obstacle,
        command: command_with(&["group", "reset-offsets"], &selection.options(), &[group]),
        ..ActionButton::default()
    };
    let (rows, foot) = page_of(visit, &plan)?;
    let columns = html! {
        th scope="col" { "Partition" }
        th.n scope="col" { "Committed" }
        th.n scope="col" { "Would be" }
        th.n scope="col" { "Change" }
    };
    let offsets = html! {
        (table("Offsets before and after", columns, html! { @for one in rows { (row(one)) } })) (foot)
    };
    let effect = html! {
        p { @if let Some(millis) = selection.time_ms() { "From " (date_time(millis)) " on. " } (plan::effect(&changes)) }
    };
    Ok(html! {
        (section("preview", "Preview", effect, offsets))
        (skipped)
        (members_to_stop(found))
        (button.render(visit))
    })
}

fn row(one: &PlannedReset) -> Markup {
    let (result, distance, is_unchanged) = (&one.result, one.distance(), !one.is_change());
    html! {
        tr.is-off[is_unchanged] data-row {
            th.wrap scope="row" { (name(&result.topic)) " " (result.partition) }
            td.n { @if let Some(before) = result.before { (count(before)) } @else { (none()) } }
            @if let Some(error) = &result.error {
                td.wrap colspan="2" { span.bad { "Left out. " (sentence(&error.message)) } }
            } @else {
                td.n { (count(result.offset)) }
                td.n.warn[distance > 0] {
                    @if distance > 0 { "skips " (plan::bound(&[one])) (count(distance)) }
                    @else if distance < 0 { "reads " (plan::bound(&[one])) (count(-distance)) " again" }
                    @else { (none()) }
                }
            }
        }
    }
}

async fn skipped_records(visit: &Visit, one: &PlannedReset) -> Markup {
    let result = &one.result;
    let records = excerpt(
        visit,
        &result.topic,
        result.partition,
        one.resumes_at,
        result.offset,
        SKIPPED_SHOWN_MAX,
    )
    .await;
    let records = records.unwrap_or_else(|error| missing("The records cannot be shown.", &error));
    let beside = html! {
        p {
            @if one.distance() > SKIPPED_SHOWN_MAX as i64 { "The first of " }
            (plan::bound(&[one])) (counted(one.distance(), "record")) " in partition " (result.partition) " of " (name(&result.topic))
        }
    };
    section("skipped", "What is skipped", beside, records)
}
