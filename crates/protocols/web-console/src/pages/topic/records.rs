//! `/topics/T`: a page of a topic's records, or of a search in them.
//!
//! `from` and `at` say where the first page begins, and its order. Further pages add the cursor `before` or `after`.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use maud::{Markup, html};
use readable::{count, counted, date_time, listed, moment, parse_utc_millis};
use rpc::v1::IsolationLevel;
use rpc::v1::offset_query::Position;
use tokio::time::Instant;
use tonic::Code;

use super::heading::{ShownTopic, TopicView};
use crate::api::across_partial_handovers;
use crate::links;
use crate::parts::finding::{Tone, explained, finding, refusal};
use crate::parts::frame::empty;
use crate::parts::list::{PAGE_SIZE, chosen};
use crate::parts::preview::command_with;
use crate::parts::text::sentence;
use crate::records::merge::{PageMerge, ReadDirection};
use crate::records::read::{self, PageReadReport};
use crate::records::row::{self, RowContext, ShownRecord};
use crate::records::selection::{MERGED_MAX, RecordSelection, cursor, range_word};
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageResult};
use crate::visit::Visit;

/// After this long, a page names the partitions without a leader and is not read again.
const REREAD_TIME_MAX: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, PartialEq, Eq)]
enum PageOrigin {
    Newest,
    Oldest,
    Offset,
    Time,
}

const ORIGINS: [(&str, PageOrigin); 4] = [
    ("newest", PageOrigin::Newest),
    ("oldest", PageOrigin::Oldest),
    ("offset", PageOrigin::Offset),
    ("time", PageOrigin::Time),
];

pub(crate) async fn show(visit: &Visit, name: &str) -> PageResult {
    let topic = ShownTopic::load(visit, name).await?;
    if !topic.may_read {
        let content = html! {
            (topic.heading(TopicView::Records, html! {}))
            (empty("Records are hidden", html! { p { "Your user may not read this topic." } }))
        };
        return Ok(ConsolePage::new(ConsoleArea::Topics, name, content).into());
    }
    let began = Instant::now();
    let lacks_leader = |page: &RecordsPage| {
        let mut failures = page.report.failures.values();
        began.elapsed() < REREAD_TIME_MAX && failures.any(PageError::is_handover)
    };
    let page = across_partial_handovers(|| RecordsPage::read(visit, &topic), lacks_leader).await;
    let live = page.as_ref().map(|page| page.live_button(visit, name));
    let content = html! {
        (topic.heading(TopicView::Records, live.unwrap_or_default()))
        (filters(visit, &topic))
        @match &page {
            Ok(page) => { (page.render(visit, &topic)) }
            Err(error) => { (refusal("The records cannot be shown.", error)) }
        }
    };
    let shown = ConsolePage::new(ConsoleArea::Topics, name, content);
    Ok(shown.refused(page.as_ref().err()).into())
}

/// The records of one page, and the pages beside it.
struct RecordsPage {
    selection: RecordSelection,
    direction: ReadDirection,
    is_newest_first: bool,
    merge: PageMerge<ShownRecord>,
    report: PageReadReport,
    /// The cursor where reading began.
    began: String,
    /// The cursor where reading ended.
    ended: String,
    /// Whether there are records on the other side of `began`.
    has_unread_behind: bool,
    /// The offsets that the page leaves out because a transaction is open.
    undecided: i64,
}

impl RecordsPage {
    async fn read(visit: &Visit, topic: &ShownTopic) -> Result<Self, PageError> {
        let name = topic.info.name.as_str();
        let mut selection = RecordSelection::parse(visit.query(), &topic.info)?;
        let origin = chosen(visit, "from", &ORIGINS)?.1;
        let is_at_an_end = matches!(origin, PageOrigin::Newest | PageOrigin::Oldest);
        if is_at_an_end && !visit.query().text("at").trim().is_empty() {
            return Err(PageError::invalid(
                "to start at an offset or a time, choose that under `From`; or clear the field",
            ));
        }
        if origin == PageOrigin::Time {
            let time = parse_utc_millis(visit.query().text("at").trim(), visit.now);
            selection.filter.since_ms = Some(time.map_err(PageError::invalid)?);
        }
        let _slot = visit.slots.page().await?;
        selection.filter.check(visit).await?;
        let mut failures = BTreeMap::new();
        let (direction, mut offsets) =
            start(visit, name, &selection, origin, &mut failures).await?;
        let (ranges, undecided) = readable_ranges(visit, name, &selection).await?;
        let (unknown, back) = match direction {
            ReadDirection::Earlier => (i64::MAX, ReadDirection::Later),
            ReadDirection::Later => (0, ReadDirection::Earlier),
        };
        let mut lanes = Vec::new();
        for ((partition, kept), at) in selection.partitions.clone().zip(ranges).zip(&offsets) {
            match kept {
                Ok(_) if failures.contains_key(&partition) => {}
                Ok(kept) => lanes.push((partition, kept, at.unwrap_or(unknown))),
                Err(error) => drop(failures.insert(partition, error)),
            }
        }
        let mut merge = PageMerge::new(direction, PAGE_SIZE as usize, lanes);
        let has_unread_behind = merge.has_more(back);
        let began = moved_cursor(&mut offsets, selection.partitions.start, &merge);
        let mut report = read::fill(&visit.api, name, &selection.filter, &mut merge).await;
        report.failures.append(&mut failures);
        Ok(Self {
            ended: moved_cursor(&mut offsets, selection.partitions.start, &merge),
            selection,
            direction,
            is_newest_first: origin == PageOrigin::Newest,
            merge,
            report,
            began,
            has_unread_behind,
            undecided,
        })
    }

    /// New records can only be added to the page of the newest committed ones; the others link to it.
    fn live_button(&self, visit: &Visit, name: &str) -> Markup {
        let is_newest = self.direction == ReadDirection::Earlier && !self.has_unread_behind;
        if !is_newest || self.selection.filter.shows_uncommitted {
            let newest = visit
                .here()
                .without(&["from", "at", "before", "after", "uncommitted"]);
            return html! { a.button.scripted href={ (newest) "#live" } { "Read live" } };
        }
        let stream = links::topic_part(name, "live")
            .with("partition", range_word(&self.selection.partitions))
            .with_optional("key", visit.query().get("key"))
            .with_optional("text", visit.query().get("text"))
            .with_optional("jq", visit.query().get("jq"))
            .with("after", &self.began);
        html! { button #live .scripted type="button" aria-pressed="false" data-stream=(stream) { "Read live" } }
    }

    fn render(&self, visit: &Visit, topic: &ShownTopic) -> Markup {
        let mut context = RowContext::of(visit, &topic.info.name);
        context.needle = self.selection.filter.needle().to_vec();
        context.may_write = topic.may_write;
        let mut rows: Vec<_> = self.merge.rows.iter().collect();
        if self.is_newest_first != (self.direction == ReadDirection::Earlier) {
            rows.reverse();
        }
        let notes = self.notes(visit, topic);
        html! {
            @if !notes.0.is_empty() { div.findings { (notes) } }
            section aria-label="Records" {
                p.live-state { span #told role="status" {} " " span #live-counts {} }
                div #records .records hidden[rows.is_empty()] {
                    (row::columns())
                    @for record in &rows { (context.row(record, false)) }
                }
                @if rows.is_empty() { div #no-records { (self.nothing(visit, topic)) } }
                div #record-pages .foot {
                    span.summary { @if !rows.is_empty() { (self.summary(visit.now)) } }
                    span.actions { (self.link(visit, ReadDirection::Earlier)) (self.link(visit, ReadDirection::Later)) }
                }
            }
        }
    }

    /// Says which partitions the page leaves out.
    fn notes(&self, visit: &Visit, topic: &ShownTopic) -> Markup {
        let (partitions, failures) = (&self.selection.partitions, &self.report.failures);
        let total = topic.info.partitions.len() as i32;
        let first_page = visit.here().without(&["before", "after"]);
        let button = |word: &str, label: &str| html! { a.button href=(first_page.clone().with("partition", word)) { (label) } };
        let next = window(partitions.end % total, total);
        html! {
            @if let Some(error) = failures.values().next() {
                @let noun = if failures.len() == 1 { "Partition" } else { "Partitions" };
                @let names = listed(failures.keys(), failures.len() as i64, 8);
                @let action = html! { @if error.code == Code::Unavailable { a.button href=(visit.address) { "Try again" } } };
                (finding(Tone::Warning, html! { (noun) " " (names) " could not be read." }, sentence(&error.message), action))
            }
            @if let Some(since) = self.selection.filter.since_ms {
                (finding(Tone::Neutral, html! { "From " (date_time(since)) " on." }, html! { "Older records are left out." }, html! {}))
            }
            @if self.undecided > 0 {
                (finding(
                    Tone::Neutral,
                    html! { "A transaction is open." },
                    html! { "Until it ends, up to " (counted(self.undecided, "later record")) " cannot be read as committed." },
                    html! { a.button href=(first_page.clone().with("uncommitted", "yes")) { "Show them too" } },
                ))
            }
            @if let Some(failure) = &self.report.jq_failure {
                (explained(Tone::Warning, "Records on which the jq filter fails are left out.", failure))
            }
            @if partitions.len() > 1 && total > MERGED_MAX {
                (finding(
                    Tone::Neutral,
                    html! { "This page covers " (described(partitions)) " of " (count(total.into())) "." },
                    html! { "A page merges at most " (MERGED_MAX) " partitions." },
                    button(&range_word(&next), &format!("Show {}", described(&next))),
                ))
            }
        }
    }

    fn summary(&self, now: i64) -> String {
        let (found, partitions) = (
            self.merge.rows.len() as i64,
            described(&self.selection.partitions),
        );
        if !self.selection.filter.is_search() {
            let order = if self.is_newest_first {
                "newest"
            } else {
                "oldest"
            };
            let cut = match self.report.is_cut_short {
                true => {
                    " Reading reached its limit, so the next page may hold records from the same time."
                }
                false => "",
            };
            return format!(
                "{} of {partitions}, {order} first.{cut}",
                counted(found, "record")
            );
        }
        let reached = self.merge.reached.map(|time| moment(time, now));
        let extent = match (self.merge.has_more(self.direction), self.direction, reached) {
            (true, ReadDirection::Earlier, Some(time)) => format!(", back to {time}"),
            (true, ReadDirection::Later, Some(time)) => format!(", up to {time}"),
            (false, ReadDirection::Earlier, _) => ", back to the oldest".to_owned(),
            (false, ReadDirection::Later, _) => ", up to the newest".to_owned(),
            (true, _, None) => String::new(),
        };
        let scanned = counted(self.merge.scanned, "record");
        format!(
            "Found {} in {scanned} of {partitions}{extent}.",
            count(found)
        )
    }

    /// Stands in for the rows. It says "no record" only about what was read.
    fn nothing(&self, visit: &Visit, topic: &ShownTopic) -> Markup {
        let (partitions, is_search) = (
            &self.selection.partitions,
            self.selection.filter.is_search(),
        );
        let has_more = self.merge.has_more(self.direction);
        let is_complete = !has_more && !self.has_unread_behind && self.report.failures.is_empty();
        let is_complete = is_complete && self.undecided == 0;
        let is_everything = is_complete
            && self.selection.filter.since_ms.is_none()
            && partitions.len() == topic.info.partitions.len();
        let title = match (is_everything, is_search) {
            (true, true) => "No record matches".to_owned(),
            (true, false) => "This topic has no records".to_owned(),
            _ if has_more => "Nothing found yet".to_owned(),
            _ if !self.report.failures.is_empty() => "Some records cannot be shown now".to_owned(),
            (_, true) if is_complete => format!("No record matches in {}", described(partitions)),
            (_, false) if is_complete => format!("No records in {}", described(partitions)),
            _ => "Nothing found in the part that was read".to_owned(),
        };
        let content = html! {
            @if is_search {
                p { (self.summary(visit.now)) " The search is case-sensitive." }
            } @else if is_everything && topic.may_write {
                p { "Write one here, or from a shell:" }
                pre tabindex="0" { "echo hello | " (command_with(&["produce"], &[], &[&topic.info.name])) }
            }
        };
        empty(&title, content)
    }

    fn link(&self, visit: &Visit, direction: ReadDirection) -> Markup {
        let is_onward = direction == self.direction;
        let (exists, position) = match is_onward {
            true => (self.merge.has_more(direction), &self.ended),
            false => (self.has_unread_behind, &self.began),
        };
        let is_further = is_onward && self.selection.filter.is_search();
        let (field, label) = match (direction, is_further) {
            (ReadDirection::Earlier, false) => ("before", "Earlier"),
            (ReadDirection::Earlier, true) => ("before", "Look further back"),
            (ReadDirection::Later, false) => ("after", "Later"),
            (ReadDirection::Later, true) => ("after", "Look further on"),
        };
        let is_next = self.is_newest_first == (direction == ReadDirection::Earlier);
        let address = visit
            .here()
            .without(&["before", "after"])
            .with(field, position);
        let address = match (self.selection.filter.since_ms, direction) {
            (Some(_), ReadDirection::Earlier) => address.without(&["at"]).with("from", "oldest"),
            // A time such as `-1h` would move from page to page.
            (Some(since), ReadDirection::Later) => {
                address.with("at", readable::format_millis(since))
            }
            (None, _) => address,
        };
        html! { @if exists { a.button href=(address) rel=(if is_next { "next" } else { "prev" }) { (label) } } }
    }
}

/// The offsets that the page may read in each partition, and how many others wait for an open transaction.
async fn readable_ranges(
    visit: &Visit,
    name: &str,
    selection: &RecordSelection,
) -> Result<(Vec<Result<Range<i64>, PageError>>, i64), PageError> {
    let (partitions, isolation) = (selection.partitions.clone(), selection.filter.isolation());
    let latest = Position::Latest(rpc::v1::Latest {});
    // The ends are read first, so that records which arrive in between do not count as waiting.
    let all = IsolationLevel::ReadUncommitted;
    let ends = read::list_offsets(&visit.api, name, partitions.clone(), latest, all).await;
    let ranges = read::kept_ranges(&visit.api, name, partitions, isolation).await?;
    let (mut readable, mut undecided) = (Vec::new(), 0);
    for (end, kept) in ends?.into_iter().zip(ranges) {
        if let (Ok(Some(end)), Ok(kept)) = (&end, &kept) {
            undecided += (end - kept.end).max(0);
        }
        // Without its end, a partition that waits for a transaction would pass for empty.
        readable.push(end.and(kept));
    }
    Ok((readable, undecided))
}

/// The direction of the page, and where it begins in each partition. `None` is the partition's near end.
async fn start(
    visit: &Visit,
    name: &str,
    selection: &RecordSelection,
    origin: PageOrigin,
    failures: &mut BTreeMap<i32, PageError>,
) -> Result<(ReadDirection, Vec<Option<i64>>), PageError> {
    let (query, partitions) = (visit.query(), selection.partitions.clone());
    if let Some(text) = query.get("before") {
        return Ok((ReadDirection::Earlier, selection.parse_cursor(text)?));
    }
    if let Some(text) = query.get("after") {
        return Ok((ReadDirection::Later, selection.parse_cursor(text)?));
    }
    let offsets = match origin {
        PageOrigin::Newest => return Ok((ReadDirection::Earlier, vec![None; partitions.len()])),
        PageOrigin::Oldest => vec![None; partitions.len()],
        PageOrigin::Offset => {
            let offset = query
                .number::<i64>("at")
                .ok()
                .flatten()
                .filter(|offset| *offset >= 0);
            let offset = offset.ok_or_else(|| {
                PageError::invalid("write the offset to start at, as a whole number")
            })?;
            vec![Some(offset); partitions.len()]
        }
        PageOrigin::Time => {
            let position = Position::TimestampMs(selection.filter.since_ms.unwrap_or(0));
            let isolation = selection.filter.isolation();
            let found =
                read::list_offsets(&visit.api, name, partitions.clone(), position, isolation)
                    .await?;
            let mut offsets = Vec::new();
            for (partition, offset) in partitions.zip(found) {
                // Without a record that late, the page begins at the partition's end.
                offsets.push(offset.as_ref().ok().map(|it| it.unwrap_or(i64::MAX)));
                failures.extend(offset.err().map(|error| (partition, error)));
            }
            offsets
        }
    };
    Ok((ReadDirection::Later, offsets))
}

/// Moves `offsets` to the positions of the merge. A partition that is not in it stays where it was.
fn moved_cursor(offsets: &mut [Option<i64>], first: i32, merge: &PageMerge<ShownRecord>) -> String {
    for (partition, position) in merge.positions() {
        if let Some(offset) = offsets.get_mut((partition - first) as usize) {
            *offset = Some(position);
        }
    }
    cursor(offsets)
}

/// As many partitions from `first` on as a page merges.
fn window(first: i32, total: i32) -> Range<i32> {
    first..(first + MERGED_MAX).min(total)
}

fn described(partitions: &Range<i32>) -> String {
    match partitions.len() {
        1 => format!("partition {}", partitions.start),
        _ => format!("partitions {} to {}", partitions.start, partitions.end - 1),
    }
}

fn filters(visit: &Visit, topic: &ShownTopic) -> Markup {
    let (query, total) = (visit.query(), topic.info.partitions.len() as i32);
    let asked = query.text("partition");
    let first = RecordSelection::parse(query, &topic.info).map_or(0, |one| one.partitions.start);
    let mut options = vec![(String::new(), "Any".to_owned())];
    let starts = (0..total).step_by(MERGED_MAX as usize);
    let windows = starts.map(|start| window(start, total));
    let windows = windows.filter(|window| total > MERGED_MAX && window.len() > 1);
    let singles = window(first - first % MERGED_MAX, total).map(|one| one..one + 1);
    let words = windows.chain(singles).map(|range| range_word(&range));
    options.extend(words.map(|word| (word.clone(), word.replace('-', " to "))));
    html! {
        form.filters action=(visit.address.path()) {
            label {
                "From"
                select name="from" {
                    @for ((word, _), label) in ORIGINS.into_iter().zip(["Newest", "Oldest", "Offset", "Time"]) {
                        option value=(word) selected[query.text("from") == word] { (label) }
                    }
                }
            }
            label { "Offset or time (UTC)" input name="at" value=(query.text("at")) placeholder="1200, -1h, 2026-01-31"; }
            label {
                "Partition"
                select name="partition" {
                    @for (word, label) in &options { option value=(word) selected[word == asked] { (label) } }
                }
            }
            label { "Key is" input.short name="key" value=(query.text("key")) autocapitalize="off"; }
            label.grow { "Contains" input name="text" type="search" value=(query.text("text")) autocapitalize="off"; }
            label.grow {
                "jq filter"
                input.mono name="jq" value=(query.text("jq")) placeholder=".total > 100" autocapitalize="off" spellcheck="false";
            }
            label {
                "Transactions"
                select name="uncommitted" {
                    option value="" { "Committed" }
                    option value="yes" selected[query.get("uncommitted").is_some()] { "Also aborted and open" }
                }
            }
            button { "Show" }
        }
    }
}
