//! `/transform/pause`, `resume`, `reset`, `retry` and `delete`.

use maud::html;
use readable::ClusterPart;
use rpc::v1::TransformAction::{self, Delete, Pause, Reset, Resume, Retry};
use rpc::v1::{self, Operation};

use super::{named, on_transform, start, start_option, start_word, trail};
use crate::address::hidden;
use crate::links;
use crate::parts::action::{ActionButton, check_typed, unless_allowed};
use crate::parts::dependents::dependents;
use crate::parts::draft::{DraftValues, is_editing};
use crate::parts::finding::{Tone, remark};
use crate::parts::preview::{PreviewFrame, command_with, text_field};
use crate::reply::{ConsoleArea, PageError, PageReply, PageResult};
use crate::visit::Visit;

/// The action of an address, its label and its effect.
fn action_of(verb: &str) -> Result<(TransformAction, &'static str, &'static str), PageError> {
    Ok(match verb {
        "pause" => (
            Pause,
            "Pause",
            "Records wait in the source until it is resumed, for as long as the source keeps them.",
        ),
        "resume" => (Resume, "Resume", "It continues where it has stopped."),
        "reset" => (
            Reset,
            "Reset",
            "It skips records, or writes their outputs again.",
        ),
        "retry" => (
            Retry,
            "Retry the errors of",
            "Its errors run through the present program while it runs.",
        ),
        "delete" => (
            Delete,
            "Delete",
            "Its position and its secret for `hash` are lost. Its topics stay.",
        ),
        _ => {
            return Err(PageError::not_found(format!(
                "a transform has no action `{verb}`"
            )));
        }
    })
}

pub(crate) async fn act(visit: &Visit, verb: &str) -> PageResult {
    let ((action, _, effect), name) = (action_of(verb)?, visit.query().required("name")?);
    if matches!(action, Reset | Delete) {
        check_typed(visit, name)?;
    }
    let request = v1::ControlTransformRequest {
        name: name.to_owned(),
        action: action.into(),
        start: (action == Reset)
            .then(|| start(visit.form.required("previewed")?, visit.now))
            .transpose()?,
    };
    visit.api.transform().control_transform(request).await?;
    Ok(match action {
        Delete => PageReply::done(
            links::page("transforms"),
            format!("Deleted the transform {name}."),
        ),
        _ => PageReply::done(links::transform(name), format!("Done. {effect}")),
    })
}

pub(crate) async fn show(visit: &Visit, verb: &str, error: Option<PageError>) -> PageResult {
    let ((action, label, effect), name) = (action_of(verb)?, named(visit).await?.0.name);
    let operation = match action {
        Delete => Operation::Delete,
        _ => Operation::Alter,
    };
    let [is_allowed] = visit.may([on_transform(operation, &name)]).await;
    let (title, is_final) = (format!("{label} {name}"), matches!(action, Reset | Delete));
    let asked = visit
        .query()
        .get("start")
        .filter(|_| action == Reset && !is_editing(visit.query()));
    let (start, error) = match asked.map(|text| start(text, visit.now)).transpose() {
        Ok(start) => (start, error),
        Err(error) => (None, Some(error)),
    };
    let button = ActionButton {
        label: &start.map_or(title.clone(), |start| {
            format!("{title} to {}", start_word(start))
        }),
        fields: html! { @if let Some(start) = start { (hidden("previewed", start_word(start))) } },
        typed_name: is_final.then_some(&name),
        obstacle: unless_allowed(is_allowed),
        command: command_with(
            &["transform", verb],
            start.map(start_option).as_slice(),
            &[&name],
        ),
    };
    let button = html! { @if action != Reset || start.is_some() { (button.render(visit)) } };
    let affected = match action {
        Delete => dependents(visit, &[ClusterPart::Transform(&name)]).await,
        _ => html! {},
    };
    let frame = PreviewFrame {
        area: ConsoleArea::Topics,
        trail: trail(Some(&name)),
        title: &title,
        error,
    };
    frame.around(html! {
        div.findings { (remark(if is_final { Tone::Warning } else { Tone::Neutral }, effect, "")) }
        @if action == Reset {
            (DraftValues::InAddress.form(visit, Some(&button), html! {
                (hidden("name", &name))
                (text_field(visit.query(), "start", "To earliest, latest or a time (UTC)", "-1h"))
                p.confirm { button { "Preview" } }
            }))
        }
        @if !affected.0.is_empty() { div.panel { ul.bullets { (affected) } } }
        (button)
    })
}
