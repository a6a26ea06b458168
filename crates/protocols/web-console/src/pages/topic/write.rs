//! `/write`: a form for one record, its preview, and the offset that it got.

use bytes::Bytes;
use maud::{Markup, html};
use readable::{count, counted, size};
use rpc::Reason;
use rpc::v1::produce_batch::Payload;
use rpc::v1::{self, Operation};
use tonic::Code;

use super::record::{group_links, groups_of};
use crate::address::hidden;
use crate::api::across_elections;
use crate::links;
use crate::pages::topics::topic_info;
use crate::parts::action::{ActionButton, unless_allowed};
use crate::parts::draft::{DraftValues, is_editing};
use crate::parts::finding::{Tone, finding, refusal};
use crate::parts::frame::{PageHeading, section};
use crate::parts::text::name;
use crate::records::decode::{ReadableRecord, decode};
use crate::records::draft::RecordFormFields;
use crate::records::json::JsonNode;
use crate::records::read::{no_result, record_at};
use crate::records::row::{ShownRecord, record_bytes};
use crate::records::selection::{key_partition, no_partition, parse_position};
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageReply, PageResult};
use crate::visit::{Visit, on_topic};

/// The largest record that the form takes. The encodings of the preview's hidden fields multiply its size.
const RECORD_BYTES_MAX: usize = 256 << 10;
const NOT_WRITTEN: &str = "The record was not written.";

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let topic = visit.query().text("topic");
    let mut form = WriteForm {
        topic,
        partition: String::new(),
        draft: RecordFormFields::default(),
    };
    let mut above = written(visit, topic)?;
    if let Some(position) = visit.query().get("copy") {
        let (partition, offset) = split_position(position)?;
        let _slot = visit.slots.page().await?;
        let (stored, _) = record_at(&visit.api, topic, (partition, offset)).await?;
        let record = stored.record;
        let draft = check_size(&record).and_then(|()| {
            let draft = RecordFormFields::copy_of(&record);
            draft.ok_or_else(|| {
                PageError::invalid("the form cannot hold a header without both name and value")
            })
        });
        match draft {
            Ok(draft) => (form.draft, form.partition) = (draft, partition.to_string()),
            Err(error) => above = refusal("This record cannot be copied here.", &error),
        }
    }
    Ok(form.page(visit, above, None).into())
}

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let form = WriteForm {
        topic: visit
            .query()
            .get("topic")
            .unwrap_or(visit.form.text("topic").trim()),
        partition: visit.form.text("partition").to_owned(),
        draft: RecordFormFields::of_form(&visit.form),
    };
    if is_editing(&visit.form) {
        return Ok(form.page(visit, html! {}, None).into());
    }
    let plan = match form.plan(visit).await {
        Ok(plan) => plan,
        Err(error) => {
            return Ok(form
                .page(visit, refusal(NOT_WRITTEN, &error), None)
                .refused(Some(&error))
                .into());
        }
    };
    let mut failure = None;
    if visit.form.text("step") == "confirm" {
        if visit.form.text("previewed") == plan.pin() {
            match across_elections(|| plan.write(visit, form.topic)).await {
                Ok(reply) => return Ok(reply),
                Err(error) => failure = Some(error),
            }
        } else {
            failure = Some(PageError::outdated(
                "the topic has changed since the preview; check it again",
            ));
        }
    }
    let preview = plan.preview(visit, form.topic).await;
    let above = html! {
        @if let Some(error) = &failure { (refusal(failure_headline(error), error)) }
    };
    Ok(form
        .page(visit, above, Some(&preview))
        .refused(failure.as_ref())
        .into())
}

fn failure_headline(error: &PageError) -> &'static str {
    use Code::{Cancelled, DeadlineExceeded, Internal, Unavailable, Unknown};
    let is_unknown = match error.code {
        Cancelled | DeadlineExceeded | Internal | Unknown => true,
        Unavailable => matches!(error.reason, None | Some(Reason::OutcomeUnknown)),
        _ => false,
    };
    match is_unknown {
        true => "The record may have been written. Look at the topic before you write it again.",
        false => NOT_WRITTEN,
    }
}

/// What the visitor has entered.
struct WriteForm<'a> {
    topic: &'a str,
    partition: String,
    draft: RecordFormFields,
}

impl WriteForm<'_> {
    async fn plan(&self, visit: &Visit) -> Result<WritePlan, PageError> {
        let mut record = self.draft.record()?;
        check_size(&record)?;
        let is_tombstone = record.value.is_none();
        if let Some(text) = record.key.as_mut().filter(|_| !self.draft.is_base64) {
            *text = stored_key(visit, self.topic, text.clone(), is_tombstone).await?;
        }
        let asked = visit.form.number::<i32>("partition")?;
        let topic = match topic_info(visit, self.topic).await {
            Ok(topic) => topic,
            Err(error) if error.code == Code::NotFound => {
                return Ok(WritePlan {
                    record,
                    topic_id: None,
                    partition: asked,
                });
            }
            Err(error) => return Err(error),
        };
        let exists = |partition: &i32| (0..topic.partitions.len() as i32).contains(partition);
        let partition = match (asked, record.key.as_deref()) {
            (Some(asked), _) if !exists(&asked) => {
                return Err(no_partition(&asked.to_string(), &topic));
            }
            (Some(asked), _) => Some(asked),
            (None, Some(key)) => key_partition(key, &topic),
            // Any partition will do, so the one that was previewed stays.
            (None, None) => visit
                .form
                .number::<i32>("placed")?
                .filter(exists)
                .or_else(|| any_partition(&topic, visit.now)),
        };
        Ok(WritePlan {
            record,
            topic_id: Some(topic.id),
            partition,
        })
    }

    fn page(&self, visit: &Visit, above: Markup, preview: Option<&Markup>) -> ConsolePage {
        let (draft, fixed_topic) = (&self.draft, visit.query().get("topic"));
        let mut trail = vec![(links::page("topics"), "Topics")];
        trail.extend(fixed_topic.map(|topic| (links::topic(topic), topic)));
        let heading = PageHeading {
            trail,
            title: "Write a record",
            summary: html! { "Every group that reads the topic gets it, like any other record." },
            actions: html! {},
        };
        let content = html! {
            (heading.render())
            (above)
            @if let Some(preview) = preview { (preview) }
            (DraftValues::Posted.form(visit, preview, html! {
                @if fixed_topic.is_none() {
                    label { "Topic" input.mono name="topic" value=(self.topic) required autocapitalize="off"; }
                }
                label { "Key" input.mono name="key" value=(draft.key) autocapitalize="off" autocomplete="off"; }
                @if draft.keeps_empty_key {
                    label.check { input type="checkbox" name="empty_key" checked; "An empty field is an empty key, not a missing one" }
                }
                // The parser drops a line break that directly follows the tag.
                label { "Value" textarea.mono name="value" rows="9" spellcheck="false" { "\n" (draft.value) } }
                label.check { input type="checkbox" name="tombstone" checked[draft.is_tombstone]; "Tombstone: no value (null)" }
                label {
                    "Headers, one per line"
                    textarea.mono name="headers" rows="2" spellcheck="false" placeholder="name: value" { "\n" (draft.headers) }
                }
                label {
                    "Encoding of key, value and headers"
                    select name="encoding" {
                        option value="text" { "Text" }
                        option value="base64" selected[draft.is_base64] { "Base64" }
                    }
                }
                label { "Partition" input name="partition" inputmode="numeric" value=(self.partition) placeholder="By its key"; }
                p.confirm { button.primary[visit.form.get("step").is_none()] { "Preview" } }
            }))
        };
        ConsolePage::new(ConsoleArea::Topics, "Write a record", content)
    }
}

/// A record and where it goes.
struct WritePlan {
    record: v1::Record,
    /// `None` if the topic does not exist.
    topic_id: Option<String>,
    /// `None` leaves it to the broker.
    partition: Option<i32>,
}

impl WritePlan {
    /// What must not change between the preview and the write.
    fn pin(&self) -> String {
        let partition = self
            .partition
            .map(|one| one.to_string())
            .unwrap_or_default();
        format!(
            "{}/{partition}",
            self.topic_id.as_deref().unwrap_or_default()
        )
    }

    async fn preview(&self, visit: &Visit, topic: &str) -> Markup {
        let rights = [on_topic(Operation::Write, topic)];
        let ([may_write], groups) = tokio::join!(visit.may(rights), groups_of(visit, topic));
        let mut records = [ReadableRecord::as_stored(0, self.record.clone())];
        // If that fails, the preview has the bytes as they will be stored.
        let _ = decode(&visit.api, topic, &mut records, None).await;
        let shown = ShownRecord::listed(&records[0], b"");
        let value = self.record.value.as_deref().unwrap_or_default();
        let is_json = JsonNode::parse(value, RECORD_BYTES_MAX).is_some();
        let button = ActionButton {
            label: "Write the record",
            fields: html! {
                (visit.form.hidden_except(&["step", "previewed", "placed"]))
                (hidden("step", "confirm"))
                (hidden("previewed", self.pin()))
                @if let Some(partition) = self.partition { (hidden("placed", partition)) }
            },
            obstacle: unless_allowed(may_write),
            ..ActionButton::default()
        };
        let facts = html! {
            dt { "Topic" }
            dd {
                (name(topic))
                @if self.topic_id.is_none() {
                    span.warn { " does not exist. This write creates it with the default settings, unless the broker forbids that." }
                }
            }
            dt { "Partition" }
            dd { @if let Some(partition) = self.partition { (partition) } @else { "Chosen by the broker" } }
            (shown.facts(b""))
            @if !value.is_empty() { dt { "Value" } dd { @if is_json { "Valid JSON" } @else { "Not JSON" } } }
            @if self.topic_id.is_some() {
                dt { "Read by" }
                dd {
                    (group_links(&groups.names))
                    @if groups.others > 0 { " and " (counted(groups.others, "other group")) }
                    @if !groups.is_complete {
                        span.quiet { " (not all groups are known)" }
                    } @else if groups.names.is_empty() {
                        span.quiet { "No group" }
                    }
                }
            }
        };
        let content = html! {
            div.records { div.body { div { (shown.value(None, b"").1) } div { dl.about { (facts) } } } }
            (button.render(visit))
        };
        section(
            "preview",
            "Preview",
            html! { p { "To change it, edit the form below and preview again." } },
            content,
        )
    }

    async fn write(&self, visit: &Visit, topic: &str) -> PageResult {
        let records = v1::PlainRecords {
            records: vec![self.record.clone()],
            ..v1::PlainRecords::default()
        };
        let batch = v1::ProduceBatch {
            topic: topic.to_owned(),
            partition: self.partition,
            payload: Some(Payload::Records(records)),
            expected_base_offset: None,
        };
        let request = v1::ProduceRequest {
            batches: vec![batch],
            acks: v1::Acks::Quorum.into(),
        };
        let mut response = visit.api.producer().produce(request).await?.into_inner();
        let result = response.results.pop().ok_or_else(no_result)?;
        let is_synced = result.durability() == v1::Durability::Fsync;
        if let Some(error) = result.error {
            return Err(error.into());
        }
        let address = links::topic_action("write", topic)
            .with(
                "written",
                format!("{}/{}", result.partition, result.base_offset),
            )
            .with("durability", if is_synced { "fsync" } else { "page-cache" });
        Ok(PageReply::redirect(address))
    }
}

/// The result of the write that led to this address, if any.
fn written(visit: &Visit, topic: &str) -> Result<Markup, PageError> {
    let Some(position) = visit.query().get("written") else {
        return Ok(html! {});
    };
    let (partition, offset) = split_position(position)?;
    let durability = match visit.query().text("durability") {
        "fsync" => "A quorum of its replicas has it on disk.",
        _ => {
            "A quorum of its replicas has it in the page cache: it survives a crash, but not a power cut."
        }
    };
    let detail = html! {
        "Partition " (partition) ", "
        a href=(links::record(topic, partition, offset)) { "offset " (count(offset)) } ". " (durability)
    };
    let action = html! { a.button href=(links::topic(topic)) { "Show the records" } };
    Ok(html! { div role="status" { (finding(Tone::Good, html! { "Written." }, detail, action)) } })
}

/// Encodes a key by the subject `TOPIC-key`, if that exists. Otherwise a tombstone would miss the key's values.
async fn stored_key(
    visit: &Visit,
    topic: &str,
    text: Bytes,
    is_tombstone: bool,
) -> Result<Bytes, PageError> {
    let request = v1::GetSchemaRequest {
        subject: format!("{topic}-key"),
        ..v1::GetSchemaRequest::default()
    };
    let schema = match visit.api.schema().get_schema(request).await {
        // A topic's writers may read its subjects, so the preview reports the missing right.
        Err(status) if matches!(status.code(), Code::NotFound | Code::PermissionDenied) => {
            return Ok(text);
        }
        found => found?.into_inner().schema.unwrap_or_default(),
    };
    if is_tombstone && schema.version > 1 {
        return Err(PageError::invalid(format!(
            "`{topic}-key` has several versions, and a tombstone would miss a key that was written with an earlier one; use `strand topic erase`, or give the key's bytes in Base64"
        )));
    }
    let request = v1::EncodeValuesRequest {
        id: schema.id,
        values: vec![text],
        ..v1::EncodeValuesRequest::default()
    };
    let encoded = visit.api.schema().encode_values(request).await?;
    let v1::EncodeValuesResponse { mut values, error } = encoded.into_inner();
    values.pop().ok_or_else(|| {
        PageError::invalid(format!(
            "the key does not fit the subject `{topic}-key`: {error}; give it as JSON, or its bytes in Base64"
        ))
    })
}

fn split_position(position: &str) -> Result<(i32, i64), PageError> {
    let (partition, offset) = position.split_once('/').unwrap_or((position, ""));
    parse_position(partition, offset)
}

fn check_size(record: &v1::Record) -> Result<(), PageError> {
    match record_bytes(record) {
        0..=RECORD_BYTES_MAX => Ok(()),
        bytes => Err(PageError::invalid(format!(
            "the record has {}, and this form takes at most {}; use `strand produce`",
            size(bytes as i64),
            size(RECORD_BYTES_MAX as i64)
        ))),
    }
}

/// One of the partitions that have a leader, varying with the time.
fn any_partition(topic: &v1::TopicInfo, now: i64) -> Option<i32> {
    let led: Vec<_> = topic
        .partitions
        .iter()
        .filter(|one| one.leader.is_some())
        .collect();
    let index = (now as usize).checked_rem(led.len())?;
    led.get(index).map(|one| one.partition)
}
