//! `/user/delete`: a user, with its rules, tokens and quotas.

use maud::html;
use readable::counted;
use rpc::v1;

use super::words::rule_sentence;
use super::{is_visitor, may_manage, named_user, preview, principal, rules_of, tokens_of};
use crate::links;
use crate::parts::action::{ActionButton, check_typed, unless_allowed};
use crate::parts::finding::{Tone, remark};
use crate::parts::preview::command_with;
use crate::reply::{PageError, PageReply, PageResult};
use crate::visit::Visit;

const RULES_SHOWN_MAX: usize = 10;

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let user = visit.query().required("name")?;
    check_typed(visit, user)?;
    let request = v1::DeleteUserRequest {
        name: user.to_owned(),
    };
    visit.api.security().delete_user(request).await?;
    let notice = format!("The user `{user}` is deleted.");
    Ok(PageReply::done(links::page("users"), notice))
}

pub(crate) async fn show(visit: &Visit, error: Option<PageError>) -> PageResult {
    let user = named_user(visit).await?.name;
    let (rules, tokens, is_visitor, may_manage) = tokio::join!(
        rules_of(visit, principal(&user)),
        tokens_of(visit, &user),
        is_visitor(visit, &user),
        may_manage(visit),
    );
    let (rules, tokens, is_visitor) = (rules?, tokens?, is_visitor?);
    let sessions = tokens.iter().filter(|token| token.is_session).count() as i64;
    let button = ActionButton {
        label: &format!("Delete {user}"),
        typed_name: Some(user.as_str()),
        obstacle: unless_allowed(may_manage),
        command: command_with(&["security", "user", "delete"], &[], &[user.as_str()]),
        ..ActionButton::default()
    };
    let own = "You are signed out at once. If no other administrator is left, only a broker's admin socket can create one.";
    preview(Some(user.as_str()), "Delete the user", error).around(html! {
        @if is_visitor { (remark(Tone::Bad, "This is your own user.", own)) }
        div.panel.fields {
            p {
                "This deletes the user for good, with " (counted(tokens.len() as i64 - sessions, "token")) ", "
                (counted(sessions, "session")) ", its quotas and "
                @if rules.more { "over " } (counted(rules.rules.len() as i64, "rule"))
                ". Its certificates stop working, and its clients are refused from their next request. The rules of its roles stay."
            }
            @if !rules.rules.is_empty() {
                ul.bullets {
                    @for rule in rules.rules.iter().take(RULES_SHOWN_MAX) { li { (rule_sentence(rule)) } }
                    @if rules.rules.len() > RULES_SHOWN_MAX { li { a href=(links::user(&user)) { "See all rules" } } }
                }
            }
            (button.render(visit))
        }
    })
}
