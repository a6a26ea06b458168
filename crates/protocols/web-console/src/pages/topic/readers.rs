//! `/topics/T/groups`: the groups that read a topic.

use maud::html;
use rpc::v1::GroupFilter;

use super::heading::{ShownTopic, TopicView};
use crate::pages::groups::list::{group_page, group_table};
use crate::parts::finding::gaps;
use crate::parts::frame::empty;
use crate::reply::{ConsoleArea, ConsolePage, PageResult};
use crate::visit::Visit;

pub(crate) async fn show(visit: &Visit, topic: &str) -> PageResult {
    let (shown, found) = tokio::join!(
        ShownTopic::load(visit, topic),
        group_page(visit, GroupFilter::All, topic)
    );
    let (shown, (sort, found)) = (shown?, found?);
    let content = html! {
        (shown.heading(TopicView::Groups, html! {}))
        (gaps(found.coverage.as_ref()))
        div #list {
            @if found.groups.is_empty() {
                (empty("No groups found", html! {
                    p { "A group appears here once it has a committed offset or an assignment in this topic." }
                }))
            } @else {
                (group_table(visit, sort, &found))
                p.foot { "A group's lag counts all the topics that it reads." }
            }
        }
    };
    let page = ConsolePage::new(ConsoleArea::Topics, format!("Groups of {topic}"), content);
    Ok(page.sampled(found.coverage.as_ref()).refreshing().into())
}
