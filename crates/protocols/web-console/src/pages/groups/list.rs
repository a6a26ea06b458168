//! `/groups`: the active groups, furthest behind first, and the idle ones apart.

use maud::{Markup, html};
use readable::{count, counted, span};
use rpc::v1::{self, GroupFilter, GroupOrder};

use super::{behind_since, progress, tone};
use crate::links;
use crate::pages::overview::is_complete;
use crate::parts::chart::sparkline;
use crate::parts::finding::{Tone, gaps};
use crate::parts::frame::{PageHeading, empty, tabs};
use crate::parts::list::{
    PAGE_SIZE, chosen, filter_tab, is_reversed, name_filter, position, sort_column, table,
};
use crate::parts::text::{known, name_link};
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageResult};
use crate::visit::Visit;

const FILTERS: [(&str, GroupFilter); 4] = [
    ("active", GroupFilter::Active),
    ("behind", GroupFilter::Behind),
    ("idle", GroupFilter::Idle),
    ("all", GroupFilter::All),
];

const ORDERS: [(&str, GroupOrder); 4] = [
    ("behind", GroupOrder::LagSeconds),
    ("name", GroupOrder::Name),
    ("records", GroupOrder::LagRecords),
    ("members", GroupOrder::Members),
];

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let (shown, filter) = chosen(visit, "show", &FILTERS)?;
    let (sort, found) = group_page(visit, filter, "").await?;
    let counts = found.counts.unwrap_or_default();
    let views = [
        (("active", "Active"), counts.active),
        (("behind", "Behind"), counts.behind),
        (("idle", "Idle"), counts.idle),
        (("all", "All"), counts.all),
    ];
    let views = views.map(|(view, number)| filter_tab(visit, shown, view, number));
    let heading = PageHeading {
        title: "Groups",
        summary: html! { "A group is as far behind as its oldest unread record is old. Idle groups have no members and are not behind." },
        ..PageHeading::default()
    };
    let content = html! {
        (heading.render())
        (gaps(found.coverage.as_ref()))
        (name_filter(visit, "Name contains"))
        (tabs("views", "Which groups", views))
        div #list {
            @if !found.groups.is_empty() {
                (group_table(visit, sort, &found))
            } @else if counts.all > 0 {
                (empty("No groups in this view", html! {
                    p {
                        a href=(visit.here().without(&["after"]).with("show", "all")) {
                            "Show " (counted(counts.all, "group")) " in other views"
                        }
                    }
                }))
            } @else if !is_complete(found.coverage.as_ref()) {
                (empty("No groups among those that were reported", html! {}))
            } @else {
                (empty("No groups found", html! {
                    p { "A group appears once a consumer joins it or commits an offset:" }
                    pre { "strand consume orders --group billing" }
                }))
            }
        }
    };
    let page = ConsolePage::new(ConsoleArea::Groups, "Groups", content);
    Ok(page.sampled(found.coverage.as_ref()).refreshing().into())
}

/// The word of the order, and the page that the address selects. An empty `topic` selects all groups.
pub(crate) async fn group_page(
    visit: &Visit,
    filter: GroupFilter,
    topic: &str,
) -> Result<(&'static str, v1::ListGroupSummariesResponse), PageError> {
    let (sort, order) = chosen(visit, "sort", &ORDERS)?;
    let request = v1::ListGroupSummariesRequest {
        contains: visit.query().text("find").trim().to_owned(),
        filter: filter.into(),
        topic: topic.to_owned(),
        order: order.into(),
        reverse: is_reversed(visit),
        page_size: PAGE_SIZE,
        page_token: visit.query().text("after").to_owned(),
    };
    let found = visit.api.monitor().list_group_summaries(request).await?;
    Ok((sort, found.into_inner()))
}

/// A page of groups with the line below it.
pub(crate) fn group_table(
    visit: &Visit,
    sort: &str,
    found: &v1::ListGroupSummariesResponse,
) -> Markup {
    let columns = html! {
        (sort_column(visit, sort, ("name", "Group"), ""))
        th scope="col" { "State" }
        (sort_column(visit, sort, ("behind", "Behind"), "n"))
        (sort_column(visit, sort, ("records", "Records"), "n"))
        th.n scope="col" { "Since" }
        th.n scope="col" { "Last hour" }
        (sort_column(visit, sort, ("members", "Members"), "n"))
        th scope="col" { "Topics" }
    };
    let rows = html! {
        @for group in &found.groups { @if let Some(info) = &group.info { (row(group, info, visit.now)) } }
    };
    html! {
        (table("Groups", columns, rows))
        @if let Some(page_position) = &found.position { (position(visit, page_position, found.groups.len())) }
    }
}

fn row(group: &v1::GroupSummary, info: &v1::GroupInfo, now: i64) -> Markup {
    let tone = tone(group);
    let (is_bad, is_warning) = (tone == Tone::Bad, tone == Tone::Warning);
    html! {
        tr data-row {
            th.wrap scope="row" { (name_link(links::group(&info.group), &info.group)) }
            td { (progress(group)) }
            td.n.bad[is_bad].warn[is_warning] { (known(group.lag_seconds.map(span))) }
            td.n { (known(group.lag_records.map(count))) }
            td.n { (behind_since(group, now)) }
            td { (sparkline(&group.last_hour, tone)) }
            td.n { (count(info.members.into())) }
            td.wrap {
                @if let Some((first, others)) = group.topics.split_first() {
                    (name_link(links::topic(first), first))
                    @if !others.is_empty() { " and " (counted(others.len() as i64, "other")) }
                }
            }
        }
    }
}
