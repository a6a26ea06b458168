//! `/group/delete`: deletes a group without members, and its committed offsets.

use maud::html;
use readable::{counted, listed};
use rpc::v1::{self, Operation};

use super::{action_heading, describe, members_to_stop, topics_of, unless_empty};
use crate::address::hidden;
use crate::links;
use crate::parts::action::{
    ActionButton, action_failure, check_pinned, check_typed, unless_allowed,
};
use crate::parts::finding::{Tone, remark};
use crate::parts::preview::command_with;
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageReply, PageResult};
use crate::visit::{Visit, on_group};

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let group = visit.query().required("name")?;
    check_typed(visit, group)?;
    let found = describe(visit, group).await?;
    check_pinned(visit, &pin(&found), "a committed offset")?;
    let request = v1::DeleteGroupRequest {
        group: group.to_owned(),
    };
    visit.api.group().delete_group(request).await?;
    let notice = format!("Deleted the group {}.", readable::visible(group));
    Ok(PageReply::done(links::page("groups"), notice))
}

/// A checksum of the committed offsets. It changes if the group is still in use.
fn pin(group: &v1::DescribeGroupResponse) -> String {
    let mut checksum = crc32fast::Hasher::new();
    for offset in group.partitions.iter().filter_map(|one| one.committed) {
        checksum.update(&offset.to_le_bytes());
    }
    checksum.finalize().to_string()
}

pub(crate) async fn show(visit: &Visit, failure: Option<PageError>) -> PageResult {
    let group = visit.query().required("name")?;
    let rights = [on_group(Operation::Delete, group)];
    let (found, [is_allowed]) = tokio::join!(describe(visit, group), visit.may(rights));
    let found = found?;
    let offsets = found
        .partitions
        .iter()
        .filter(|one| one.committed.is_some())
        .count() as i64;
    let topics = topics_of(&found);
    let loss = match offsets {
        0 => "This deletes the group.".to_owned(),
        _ => format!(
            "This deletes the group and its {} in {}.",
            counted(offsets, "committed offset"),
            listed(&topics, topics.len() as i64, 5)
        ),
    };
    let detail = "It cannot be undone. No records are deleted. A consumer that uses the name again starts where \
        its own settings say, so it may skip records or read them again.";
    let title = format!("Delete {group}");
    let button = ActionButton {
        label: &title,
        fields: hidden("pinned", pin(&found)),
        typed_name: Some(group),
        obstacle: unless_allowed(is_allowed).or(unless_empty(&found)),
        command: command_with(&["group", "delete"], &[], &[group]),
    };
    let content = html! {
        (action_heading(group, &title))
        (action_failure("The group was not deleted.", failure.as_ref()))
        div.findings { (remark(Tone::Warning, &loss, detail)) (members_to_stop(&found)) }
        (button.render(visit))
    };
    let page = ConsolePage::new(ConsoleArea::Groups, title, content);
    Ok(page.refused(failure.as_ref()).into())
}
