//! `/user`: a user's rules, tokens and quotas, and whether the rules allow a request.

use std::cmp::Reverse;

use futures_util::future::try_join_all;
use maud::{Markup, html};
use readable::{byte_rate, count, listed, moment};
use rpc::v1::{self, Operation, QuotaKey};

use super::rule::removal;
use super::words::{TypedAccess, access_fields, rule_sentence};
use super::{may_manage, named_user, principal, rules_of, tokens_of};
use crate::address::hidden;
use crate::links;
use crate::parts::finding::{Tone, finding, missing, refusal};
use crate::parts::frame::{PageHeading, section};
use crate::parts::list::{page_of, table};
use crate::parts::text::{name, time};
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageResult};
use crate::visit::{Visit, on_cluster};

/// The most tokens, and the most quotas, that the page shows.
const SHOWN_MAX: usize = 20;

const EVERYONE: &str = "User:*";

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let (user, may_manage) = tokio::join!(named_user(visit), may_manage(visit));
    let user = user?;
    let (rules, verdict, tokens, quotas) = tokio::join!(
        rules(visit, &user, may_manage),
        verdict(visit, &user.name),
        tokens(visit, &user.name),
        quotas(visit, &user.name),
    );
    let action = |path: &str| links::page(path).with("name", &user.name);
    let heading = PageHeading {
        trail: vec![(links::page("users"), "Users")],
        title: &user.name,
        summary: html! {
            @if user.mechanisms.is_empty() { "Has no password" } @else { "Has a password" }
            @if user.roles.is_empty() { " and no role." }
            @else { ". Roles: " (name(&listed(&user.roles, user.roles.len() as i64, 32))) "." }
            @if !user.tags.is_empty() { " Tags: " (name(&listed(&user.tags, user.tags.len() as i64, 32))) "." }
            @if !visit.is_cluster_closed { " Rules take effect once the cluster is closed." }
        },
        actions: html! {
            @if may_manage {
                a.button.primary href=(action("user/rule")) { "Add a rule" }
                a.button.danger href=(action("user/delete")) { "Delete" }
            }
        },
    };
    let test = html! {
        div.stack {
            form.filters action=(visit.address.path()) {
                (hidden("name", &user.name)) (access_fields(visit.query(), false)) button { "Check" }
            }
            @match &verdict {
                Ok(verdict) => { (verdict) }
                Err(error) => { (refusal("That could not be checked.", error)) }
            }
        }
    };
    let tokens = tokens.unwrap_or_else(|error| missing("The tokens are missing.", &error));
    let quotas = quotas.unwrap_or_else(|error| missing("The quotas are missing.", &error));
    let content = html! {
        (heading.render())
        (section("check", "May this user…?", html! {}, test))
        (section("rules", "Rules", html! { p { "A request needs a rule that allows it, and none that denies it." } }, rules?))
        (permissions(&user.permissions))
        (section("tokens", "Tokens and sessions", html! {}, tokens))
        (section("quotas", "Quotas", html! {}, quotas))
    };
    let page = ConsolePage::new(ConsoleArea::Users, user.name.as_str(), content);
    Ok(page.refused(verdict.as_ref().err()).into())
}

async fn rules(visit: &Visit, user: &v1::User, may_manage: bool) -> Result<Markup, PageError> {
    let own = principal(&user.name);
    let mut lists = vec![rules_of(visit, own.clone())];
    for role in &user.roles {
        lists.push(rules_of(visit, format!("Role:{role}")));
    }
    lists.push(rules_of(visit, EVERYONE.to_owned()));
    let lists = try_join_all(lists).await?;
    let all: Vec<_> = lists.iter().flat_map(|list| &list.rules).collect();
    if all.is_empty() && !(user.tags.is_empty() && user.permissions.is_empty()) {
        return Ok(html! { p.quiet { "No rule applies." } });
    }
    if all.is_empty() {
        return Ok(
            html! { p.quiet { "No rule applies, so a closed cluster allows this user nothing." } },
        );
    }
    let (shown, position) = page_of(visit, &all)?;
    let columns = html! {
        th scope="col" { "Rule" }
        th scope="col" { "Given to" }
        @if may_manage { th scope="col" { span.hidden { "Action" } } }
    };
    let rows = html! {
        @for rule in shown {
            tr data-row {
                th.wrap scope="row" { (rule_sentence(rule)) }
                td.wrap { (grantee(rule)) }
                @if may_manage {
                    td.n { @if rule.principal == own { a href=(removal(&user.name, rule)) { "Remove" } } }
                }
            }
        }
    };
    let is_cut = lists.iter().any(|list| list.more);
    Ok(html! {
        (table("List of rules", columns, rows))
        (position)
        @if is_cut { p.warn { "There are more rules. " code { "strand security rules" } " lists all." } }
    })
}

fn permissions(all: &[v1::VhostPermission]) -> Markup {
    if all.is_empty() {
        return html! {};
    }
    let columns = html! {
        @for title in ["Vhost", "Configure", "Write", "Read"] { th scope="col" { (title) } }
    };
    let rows = html! {
        @for one in all {
            tr {
                th.wrap scope="row" { (name(&one.vhost)) }
                @for pattern in [&one.configure, &one.write, &one.read] {
                    td.wrap { @if pattern.is_empty() { "nothing" } @else { code { (name(pattern)) } } }
                }
            }
        }
    };
    let meaning = html! { p { "These allow the queues and exchanges whose names match, unless a rule denies them." } };
    section(
        "permissions",
        "Permissions",
        meaning,
        table("List of permissions", columns, rows),
    )
}

fn grantee(rule: &v1::Rule) -> Markup {
    match rule.principal.strip_prefix("Role:") {
        Some(role) => html! { "the role " (name(role)) },
        None if rule.principal == EVERYONE => html! { "everyone" },
        None => html! { "this user" },
    }
}

/// The result of the test, if the address asks for one.
async fn verdict(visit: &Visit, user: &str) -> Result<Markup, PageError> {
    if visit.query().get("operation").is_none() {
        return Ok(html! {});
    }
    let access = TypedAccess::read(visit.query())?;
    let request = v1::CheckAccessRequest {
        principal: principal(user),
        host: access.host,
        operation: access.operation.code().into(),
        resource_type: access.kind.code().into(),
        name: access.name,
    };
    let mut client = visit.api.security();
    let checked = client.check_access(request).await?.into_inner();
    let (tone, headline) = match (checked.allowed, checked.closed) {
        (true, _) => (Tone::Good, "Yes."),
        (false, true) => (Tone::Bad, "No."),
        (false, false) => (Tone::Warning, "Only while the cluster is open."),
    };
    let detail = match &checked.rule {
        Some(rule) => html! { "A rule for " (grantee(rule)) " decides: " (rule_sentence(rule)) },
        None if checked.allowed => html! { "A permission or a tag allows it." },
        None => html! { "No rule allows it." },
    };
    Ok(finding(tone, html! { (headline) }, detail, html! {}))
}

async fn tokens(visit: &Visit, user: &str) -> Result<Markup, PageError> {
    let mut tokens = tokens_of(visit, user).await?;
    if tokens.is_empty() {
        return Ok(
            html! { p.quiet { "None. " code { "strand security token create" } " makes a token." } },
        );
    }
    tokens.sort_by_key(|token| (token.is_session, Reverse(token.created_ms)));
    let when = |millis: i64| time(millis, &moment(millis, visit.now));
    let columns = html! {
        th scope="col" { "Id" }
        th scope="col" { "Created" }
        th scope="col" { "Expires" }
    };
    let rows = html! {
        @for token in tokens.iter().take(SHOWN_MAX) {
            tr data-row {
                th scope="row" { code { (token.id) } span.note { @if token.is_session { "session" } @else { "token" } } }
                td { (when(token.created_ms)) }
                td {
                    @if let Some(end) = token.expires_ms {
                        (when(end)) @if end <= visit.now { span.note.warn { "expired" } }
                    } @else { "never" }
                }
            }
        }
    };
    Ok(html! {
        (table("List of tokens", columns, rows))
        (cut(tokens.len(), "strand security token list"))
    })
}

async fn quotas(visit: &Visit, user: &str) -> Result<Markup, PageError> {
    let [may_list] = visit.may([on_cluster(Operation::DescribeConfigs)]).await;
    if !may_list {
        return Ok(html! { p.quiet { "Your user may not read quotas." } });
    }
    let request = v1::ListQuotasRequest {};
    let listed = visit.api.security().list_quotas(request).await?;
    let mut quotas = listed.into_inner().quotas;
    quotas.retain(|quota| {
        let whose = quota.user.as_ref();
        whose.is_some_and(|whose| whose.name.as_deref().is_none_or(|whose| whose == user))
    });
    Ok(html! {
        @if quotas.is_empty() { p.quiet { "None for this user. Quotas for client ids may still apply." } }
        @else {
            ul.bullets { @for one in quotas.iter().take(SHOWN_MAX) { li { (quota(one)) } } }
            p.foot { "The most specific quota applies, and each broker enforces it separately." }
            (cut(quotas.len(), "strand security quota list"))
        }
    })
}

fn quota(quota: &v1::Quota) -> Markup {
    let rate = quota.rate();
    let limit = match quota.key() {
        QuotaKey::ProducerByteRate => format!("May produce {}", byte_rate(rate)),
        QuotaKey::ConsumerByteRate => format!("May fetch {}", byte_rate(rate)),
        QuotaKey::RequestPercentage => format!("May use {rate} % of one processor"),
        QuotaKey::ControllerMutationRate => {
            format!("May create or delete {rate} partitions per second")
        }
        QuotaKey::Unspecified => format!("Has an unknown limit of {rate}"),
    };
    let is_default = quota.user.as_ref().is_some_and(|user| user.name.is_none());
    html! {
        (limit)
        @if let Some(client) = &quota.client_id {
            @if let Some(id) = &client.name { " with the client id " code { (name(id)) } } @else { " per client id" }
        }
        @if is_default { ", by the default for each user" }
        "."
    }
}

/// Says that a list of `total` entries was cut, if it was.
fn cut(total: usize, command: &str) -> Markup {
    html! {
        @if total > SHOWN_MAX {
            p.foot { span { (SHOWN_MAX) " of " (count(total as i64)) ". " code { (command) } " lists all." } }
        }
    }
}
