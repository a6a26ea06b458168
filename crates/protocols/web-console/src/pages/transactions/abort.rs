//! `/transaction/abort`: aborts the transaction that the preview showed, and no later one.

use maud::html;
use rpc::v1::{self, Operation};

use super::detail::participants;
use super::{ONGOING, describe, trail};
use crate::address::hidden;
use crate::links;
use crate::parts::action::{ActionButton, check_typed, unless_allowed};
use crate::parts::finding::{Tone, remark};
use crate::parts::preview::{PreviewFrame, command_with};
use crate::reply::{ConsoleArea, PageError, PageReply, PageResult};
use crate::visit::{Visit, on_transactional_id};

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let id = visit.query().required("name")?;
    check_typed(visit, id)?;
    let request = v1::AbortTransactionRequest {
        transactional_id: id.to_owned(),
        number: Some(visit.form.required_number("pinned")?),
    };
    visit.api.transaction().abort_transaction(request).await?;
    let notice = format!("Aborted the transaction of {}.", readable::visible(id));
    Ok(PageReply::done(links::page("transactions"), notice))
}

pub(crate) async fn show(visit: &Visit, error: Option<PageError>) -> PageResult {
    let id = visit.query().required("name")?;
    let rights = [on_transactional_id(Operation::Write, id)];
    let (found, [is_allowed]) = tokio::join!(describe(visit, id), visit.may(rights));
    let (info, found) = found?;
    let has_ended = (info.state != ONGOING).then_some("No transaction of this id is ongoing.");
    let button = ActionButton {
        label: "Abort the transaction",
        fields: hidden("pinned", info.number),
        typed_name: Some(id),
        obstacle: unless_allowed(is_allowed).or(has_ended),
        command: command_with(&["transaction", "abort"], &[], &[id]),
    };
    let frame = PreviewFrame {
        area: ConsoleArea::Topics,
        trail: [trail(), vec![(links::transaction(id), id)]].concat(),
        title: &format!("Abort {id}"),
        error,
    };
    let detail = "It cannot be undone. Readers of committed records skip them and go on. The producer is fenced, and \
        must be started again.";
    frame.around(html! {
        div.findings { (remark(Tone::Warning, "This discards the transaction's records and offsets.", detail)) }
        (participants(&found))
        (button.render(visit))
    })
}
