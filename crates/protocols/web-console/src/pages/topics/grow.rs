//! `/change-topic?partitions=`: adds partitions.

use maud::{Markup, html};
use readable::{count, counted};
use rpc::v1::{self, Operation};

use crate::address::hidden;
use crate::links;
use crate::parts::action::{ActionButton, check_pinned, unless_allowed};
use crate::parts::draft::{DraftValues, is_editing};
use crate::parts::finding::{Tone, remark};
use crate::parts::frame::{fact, section};
use crate::parts::preview::command_with;
use crate::reply::{PageError, PageReply, PageResult};
use crate::visit::{Visit, on_topic};

pub(super) async fn add(visit: &Visit, topic: &v1::TopicInfo) -> PageResult {
    check_pinned(visit, &pin(topic), "the topic")?;
    let total: i32 = visit.query().required_number("partitions")?;
    let request = v1::CreatePartitionsRequest {
        name: topic.name.clone(),
        total,
    };
    visit.api.topic().create_partitions(request).await?;
    let notice = format!(
        "{} now has {}.",
        topic.name,
        counted(total.into(), "partition")
    );
    let address = links::topic_part(&topic.name, "partitions");
    Ok(PageReply::done(address, notice))
}

fn pin(topic: &v1::TopicInfo) -> String {
    format!("{} {}", topic.id, topic.partitions.len())
}

pub(super) fn form(visit: &Visit, topic: &v1::TopicInfo, preview: Option<&Markup>) -> Markup {
    let fields = html! {
        (hidden("topic", &topic.name))
        label {
            "Partitions in total, now " (count(topic.partitions.len() as i64))
            input name="partitions" inputmode="numeric" required value=(visit.query().text("partitions"));
        }
        p.confirm { button { "Preview" } }
    };
    DraftValues::InAddress.form(visit, preview, fields)
}

pub(super) async fn preview(visit: &Visit, topic: &v1::TopicInfo) -> Result<Markup, PageError> {
    let total = visit.query().number::<i32>("partitions")?;
    let Some(total) = total.filter(|_| !is_editing(visit.query())) else {
        return Ok(html! {});
    };
    let (before, after) = (topic.partitions.len() as i64, i64::from(total));
    if after <= before {
        let message = format!(
            "partitions can only be added: write a number above {}",
            count(before)
        );
        return Err(PageError::invalid(message));
    }
    let [is_allowed] = visit.may([on_topic(Operation::Alter, &topic.name)]).await;
    if is_allowed {
        let request = v1::PreviewPartitionsRequest {
            name: topic.name.clone(),
            total,
        };
        visit.api.monitor().preview_partitions(request).await?;
    }
    let label = format!("Add {}", counted(after - before, "partition"));
    let button = ActionButton {
        label: &label,
        fields: hidden("pinned", pin(topic)),
        obstacle: unless_allowed(is_allowed),
        command: command_with(
            &["topic", "alter"],
            &[format!("--partitions={total}")],
            &[topic.name.as_str()],
        ),
        ..ActionButton::default()
    };
    let detail = "Existing records stay where they are, so a key's new records may be read before its old ones. \
        Partitions cannot be removed again.";
    let content = html! {
        div.stack {
            dl.facts {
                (fact("Before", html! { (counted(before, "partition")) }, ""))
                (fact("After", html! { (counted(after, "partition")) }, ""))
            }
            (remark(Tone::Warning, "Keys will map to other partitions.", detail))
            (button.render(visit))
        }
    };
    Ok(section("preview", "Preview", html! {}, content))
}
