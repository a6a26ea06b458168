//! `/create-transform` and `/transform/update`. The form posts `step=preview` first, so that no link runs a program.

use maud::{Markup, html};
use readable::counted;
use rpc::v1;

use super::{named, start, start_option, start_word, trail};
use crate::address::{FormFields, hidden};
use crate::links;
use crate::parts::action::ActionButton;
use crate::parts::draft::{DraftValues, is_editing};
use crate::parts::frame::section;
use crate::parts::list::table;
use crate::parts::preview::{PreviewFrame, command_with, lines_field, text_field, word_field};
use crate::parts::text::{name, source_text, with_code};
use crate::reply::{ConsoleArea, PageError, PageReply, PageResult};
use crate::visit::Visit;

/// Stands for the empty choice of `tombstones`, which a program with `emit` must not have.
const UNCHOSEN: &str = "pass, unless it emits";

pub(crate) async fn show_create(visit: &Visit) -> PageResult {
    let fields = links::page("").with("program", ".");
    page(visit, &fields.query, Ok(html! {}))
}

pub(crate) async fn show_update(visit: &Visit) -> PageResult {
    let (spec, info) = named(visit).await?;
    let fields = links::page("")
        .with("version", info.version)
        .with("name", spec.name)
        .with("from", spec.source)
        .with(
            "kind",
            if spec.source_is_stream {
                "stream"
            } else {
                "topic"
            },
        )
        .with("vhost", spec.vhost)
        .with("to", spec.topics.join(", "))
        .with("queues", spec.queues.join("\n"))
        .with("program", spec.program)
        .with("input", spec.input)
        .with("output", spec.output)
        .with("message", spec.output_message)
        .with("tombstones", spec.tombstones)
        .with("on-error", spec.on_error);
    page(visit, &fields.query, Ok(html! {}))
}

pub(crate) async fn act(visit: &Visit) -> PageResult {
    if is_editing(&visit.form) {
        return page(visit, &visit.form, Ok(html! {}));
    }
    put(visit)
        .await
        .or_else(|error| page(visit, &visit.form, Err(error)))
}

async fn put(visit: &Visit) -> PageResult {
    let spec = spec_of(&visit.form)?;
    if spec.topics.is_empty() && spec.queues.is_empty() {
        return Err(PageError::invalid("name a topic or a queue to write to"));
    }
    // The preview has pinned the time, because one such as `-1h` moves.
    let start_text = visit.form.get("previewed").or(visit.form.get("start"));
    let request = v1::PutTransformRequest {
        spec: Some(spec.clone()),
        replaces_version: visit.form.number("version")?.unwrap_or(0),
        start: start_text.map(|text| start(text, visit.now)).transpose()?,
        dry_run: visit.form.text("step") != "confirm",
        ..Default::default()
    };
    let mut client = visit.api.transform();
    let result = client.put_transform(request.clone()).await?.into_inner();
    if request.dry_run {
        return page(
            visit,
            &visit.form,
            Ok(preview(visit, &spec, &request, &result)),
        );
    }
    let notice = match result.version {
        1 => "Created the transform. Read its topics with isolation.level=read_committed: other readers may see aborted outputs.".to_owned(),
        version => format!("Updated the transform to version {version}."),
    };
    Ok(PageReply::done(links::transform(&spec.name), notice))
}

fn spec_of(form: &FormFields) -> Result<v1::TransformSpec, PageError> {
    let word = |field| form.text(field).trim().to_owned();
    let names = |all: &mut dyn Iterator<Item = &str>| {
        all.filter(|it| !it.is_empty()).map(str::to_owned).collect()
    };
    Ok(v1::TransformSpec {
        name: form.required("name")?.trim().to_owned(),
        source: form.required("from")?.to_owned(),
        source_is_stream: word("kind") == "stream",
        topics: names(&mut form.text("to").split([',', ' '])),
        queues: names(&mut form.text("queues").lines()),
        vhost: form.text("vhost").to_owned(),
        program: form.text("program").replace("\r\n", "\n"),
        input: word("input"),
        output: word("output"),
        output_message: word("message"),
        tombstones: word("tombstones").replace(UNCHOSEN, ""),
        on_error: word("on-error"),
    })
}

fn page(visit: &Visit, form: &FormFields, preview: Result<Markup, PageError>) -> PageResult {
    let updated = form.get("version").map(|_| form.text("name"));
    let title = updated.map_or("Create a transform".to_owned(), |name| {
        format!("Update {name}")
    });
    let frame = PreviewFrame {
        area: ConsoleArea::Topics,
        trail: trail(updated),
        title: &title,
        error: preview.clone().err(),
    };
    let help = "`.` is the value; `$key`, `$headers`, `$timestamp`, `$partition` and `$offset` describe the record. Each output \
        becomes a record. Beyond jq there are `hash`, `mask(n)` and `emit({to, key, headers})`.";
    frame.around(html! {
        @if let Ok(preview) = &preview { (preview) }
        (DraftValues::Posted.form(visit, preview.as_ref().ok(), html! {
            @if updated.is_some() {
                @for field in ["version", "name", "from", "kind", "vhost"] { (hidden(field, form.text(field))) }
            } @else {
                (text_field(form, "name", "Name", ""))
                div.filters {
                    (word_field(form, "kind", "Read a", &["topic", "stream"]))
                    (text_field(form, "from", "Source", ""))
                    (text_field(form, "start", "Start: earliest or a time (UTC)", "latest"))
                    (text_field(form, "vhost", "Virtual host", links::DEFAULT_VHOST))
                }
            }
            (text_field(form, "to", "To topics, separated by commas", ""))
            (lines_field(form, "queues", "To queues, one a line", 1))
            (lines_field(form, "program", "Program", 7))
            p.quiet { (with_code(help)) }
            div.filters {
                (word_field(form, "input", "Input", &["auto", "text", "bytes"]))
                (text_field(form, "output", "Output: json, text or subject:NAME", "same"))
                (text_field(form, "message", "Protobuf message", "the first"))
                (word_field(form, "tombstones", "Tombstones", &[UNCHOSEN, "pass", "run", "drop"]))
                (word_field(form, "on-error", "On error", &["topic", "pause"]))
            }
            p.confirm { button { "Preview" } }
        }))
    })
}

fn preview(
    visit: &Visit,
    spec: &v1::TransformSpec,
    request: &v1::PutTransformRequest,
    tried: &v1::PutTransformResponse,
) -> Markup {
    let button = ActionButton {
        label: if tried.version == 1 {
            "Create the transform"
        } else {
            "Update the transform"
        },
        fields: html! {
            (hidden("step", "confirm"))
            (visit.form.hidden_except(&["step", "previewed"]))
            @if let Some(start) = request.start { (hidden("previewed", start_word(start))) }
        },
        command: command(spec, request),
        ..ActionButton::default()
    };
    let records = &tried.preview;
    let outputs = records.iter().map(|it| i64::from(it.output_count)).sum();
    let errors = records.iter().filter(|it| !it.error.is_empty()).count();
    let summary = html! {
        p {
            @if records.is_empty() { "The program compiles. The source has no records to try it on." }
            @else { (counted(records.len() as i64, "record")) ": " (counted(outputs, "output")) ", " (counted(errors as i64, "error")) }
        }
    };
    let columns = html! { th scope="col" { "Record" } th scope="col" { "Before" } th scope="col" { "After" } };
    let content = html! {
        div.stack {
            div.panel.fields {
                dl.about {
                    dt { "Transform" } dd { (name(&spec.name)) }
                    dt { "From" } dd { (name(&spec.source)) }
                    @if request.replaces_version == 0 { dt { "Start" } dd { (start_word(request.start.unwrap_or_default())) } }
                    dt { "To" } dd { (name(&[&spec.topics[..], &spec.queues[..]].concat().join(", "))) }
                }
                (source_text(&spec.program))
            }
            @if !records.is_empty() { (table("Records before and after", columns, html! { @for one in records { (row(one)) } })) }
            @for (kind, names) in [("topics", &tried.created_topics), ("queues", &tried.created_queues)] {
                @if !names.is_empty() { p { "New " (kind) ": " (name(&names.join(", "))) } }
            }
            (button.render(visit))
        }
    };
    section("preview", "Preview", summary, content)
}

fn row(record: &v1::PreviewedRecord) -> Markup {
    let shown = |key: &Option<String>, value: &Option<String>| {
        html! {
            @if let Some(key) = key { span.quiet { "key " (name(key)) } " " }
            @if let Some(value) = value { span.mono { (name(value)) } } @else { span.quiet { "no value (tombstone)" } }
        }
    };
    let more = (record.output_count as usize).saturating_sub(record.outputs.len());
    html! {
        tr data-row {
            th scope="row" { (record.partition) "/" (record.offset) @if record.is_open_error { span.note { "Has failed before" } } }
            td.wrap { (shown(&record.key, &record.value)) }
            td.wrap {
                @for output in &record.outputs { p { strong { (name(&output.destination)) } " " (shown(&output.key, &output.value)) } }
                @if !record.error.is_empty() { span.bad { "Fails: " (name(&record.error)) } }
                @else if record.output_count == 0 { span.quiet { "nothing" } }
                @else if more > 0 { span.quiet { "and " (more) " more" } }
            }
        }
    }
}

fn command(spec: &v1::TransformSpec, request: &v1::PutTransformRequest) -> String {
    let is_new = request.replaces_version == 0;
    let fixed = [
        (
            if spec.source_is_stream {
                "from-stream"
            } else {
                "from"
            },
            &*spec.source,
        ),
        ("vhost", &spec.vhost),
    ];
    let others = [
        ("to", &*spec.topics.join(",")),
        ("to-queue", &spec.queues.join(",")),
        ("input", &spec.input),
        (
            "output",
            if spec.output.is_empty() {
                "same"
            } else {
                &spec.output
            },
        ),
        ("message", &spec.output_message),
        ("tombstones", &spec.tombstones),
        ("on-error", &spec.on_error),
    ];
    let given = fixed
        .into_iter()
        .filter(|_| is_new)
        .chain(others)
        .filter(|(_, value)| !value.is_empty());
    let options: Vec<_> = given
        .map(|(option, value)| format!("--{option}={value}"))
        .chain(request.start.map(start_option))
        .collect();
    command_with(
        &["transform", if is_new { "create" } else { "update" }],
        &options,
        &[&spec.name, &spec.program],
    )
}
