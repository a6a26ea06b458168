//! `/users`: whether the cluster is closed, its users, and the security report.

use std::cmp::Reverse;

use maud::{Markup, html};
use readable::{age, count, counted, listed};
use rpc::v1::{self, FindingKind};

use super::{all_users, may_manage, tokens_of};
use crate::links;
use crate::parts::action::copy_button;
use crate::parts::finding::{Tone, missing, remark};
use crate::parts::frame::{PageHeading, empty, section};
use crate::parts::list::{name_filter, page_of, table};
use crate::parts::text::{name, name_link, none, time, with_code};
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageResult};
use crate::visit::Visit;

const OBSERVATIONS_MAX: usize = 20;

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let mut security = visit.api.security();
    let (users, tokens, report, may_manage) = tokio::join!(
        all_users(visit),
        tokens_of(visit, ""),
        security.get_report(v1::GetReportRequest {}),
        may_manage(visit),
    );
    let mut users = users?;
    let total = users.len() as i64;
    let find = visit.query().text("find").to_lowercase();
    let matches = |text: &String| text.to_lowercase().contains(&find);
    users.retain(|user| matches(&user.name) || user.roles.iter().any(matches));
    let (shown, position) = page_of(visit, &users)?;
    let heading = PageHeading {
        title: "Users",
        summary: html! { (counted(total, "user")) ". Each can also log in with a certificate or JWT, if the brokers accept those." },
        actions: html! { @if may_manage { a.button.primary href=(links::page("create-user")) { "Create a user" } } },
        ..PageHeading::default()
    };
    let report = match report {
        Ok(report) => observations(report.into_inner(), visit.now),
        Err(status) => missing("The report is missing.", &PageError::from(status)),
    };
    let content = html! {
        (heading.render())
        (openness(visit.is_cluster_closed))
        @if total == 0 {
            (empty("No users yet", html! {
                p { "Start with an administrator. On a broker's machine:" }
                pre tabindex="0" { "strand security user add admin --admin" }
            }))
        } @else {
            (name_filter(visit, "Name or role contains"))
            div {
                @if users.is_empty() { (empty("No user matches", html! {})) }
                @else { (user_table(shown, tokens.as_deref().ok())) }
                (position)
            }
        }
        (section("report", "Observed since the brokers started", html! {}, report))
    };
    Ok(ConsolePage::new(ConsoleArea::Users, "Users", content).into())
}

fn openness(is_closed: bool) -> Markup {
    if is_closed {
        return remark(
            Tone::Good,
            "The cluster is closed.",
            "It refuses every request that no rule allows.",
        );
    }
    let detail = "To close it, start the brokers with `--cluster-key`, give each client a user and rules, \
                  check below what would be refused, and run `strand security close`.";
    remark(
        Tone::Warning,
        "The cluster is open: every client may do everything.",
        detail,
    )
}

fn user_table(users: &[v1::User], tokens: Option<&[v1::Token]>) -> Markup {
    let columns = html! {
        th scope="col" { "User" }
        th scope="col" { "Roles" }
        th scope="col" { "Logs in with" }
    };
    let rows = html! {
        @for user in users {
            tr data-row {
                th.wrap scope="row" { (name_link(links::user(&user.name), &user.name)) }
                td.wrap {
                    @if user.roles.is_empty() { (none()) }
                    @else { (name(&listed(&user.roles, user.roles.len() as i64, 3))) }
                }
                td { (logins(user, tokens)) }
            }
        }
    };
    table("Users", columns, rows)
}

fn logins(user: &v1::User, tokens: Option<&[v1::Token]>) -> String {
    let is_own = |token: &&v1::Token| token.user == user.name && !token.is_session;
    let tokens = tokens.map(|tokens| tokens.iter().filter(is_own).count() as i64);
    let password = if user.mechanisms.is_empty() {
        "no password"
    } else {
        "a password"
    };
    match tokens {
        Some(0) => password.to_owned(),
        Some(tokens) => format!("{password}, {}", counted(tokens, "token")),
        None => format!("{password}; tokens not known"),
    }
}

fn observations(mut report: v1::GetReportResponse, now: i64) -> Markup {
    report.findings.sort_by_key(|one| Reverse(one.last_ms));
    let (findings, silent) = (&report.findings, &report.silent_brokers);
    let columns = html! {
        th scope="col" { "Client" }
        th scope="col" { "Observation" }
        th.n scope="col" { "Times" }
        th.n scope="col" { "Last" }
    };
    let rows = html! { @for one in findings.iter().take(OBSERVATIONS_MAX) { (observation(one, report.closed, now)) } };
    let obstacles = report.obstacles.iter().filter(|_| !report.closed).take(5);
    html! {
        @if findings.is_empty() {
            p.quiet { "The brokers that answered saw no refusal, failed login, anonymous or plaintext client." }
        } @else { (table("Observations", columns, rows)) }
        @if findings.len() > OBSERVATIONS_MAX {
            p.foot { span {
                "The latest " (OBSERVATIONS_MAX) " of " (count(findings.len() as i64)) ". "
                code { "strand security report" } " lists all."
            } }
        }
        @if report.dropped > 0 { p.foot { "The brokers have dropped " (counted(report.dropped, "older observation")) "." } }
        @if !silent.is_empty() { p.foot { "Brokers that did not answer: " (listed(silent, silent.len() as i64, 5)) "." } }
        @for obstacle in obstacles { p.foot { span { "Closing would fail: " (with_code(obstacle)) } } }
    }
}

fn observation(one: &v1::Finding, is_closed: bool, now: i64) -> Markup {
    let kind = match one.kind() {
        FindingKind::NotAllowed if is_closed => "Not allowed",
        FindingKind::NotAllowed => "Closing would refuse",
        FindingKind::FailedLogin => "Failed login",
        FindingKind::Anonymous => "No credentials",
        FindingKind::Plaintext => "No TLS",
        FindingKind::Unspecified => "Observed",
    };
    html! {
        tr data-row {
            th.wrap scope="row" {
                (name(&one.principal))
                span.note { @if !one.host.is_empty() { "from " (one.host) " " } "at broker " (one.broker) }
            }
            td.wrap {
                (kind) ": " bdi { (with_code(&one.detail)) }
                @if !one.remedy.is_empty() {
                    span.note { code { (name(&one.remedy)) } " " (copy_button("Copy", &one.remedy)) }
                }
            }
            td.n { (count(one.count)) }
            td.n { (time(one.last_ms, &age(one.last_ms, now))) }
        }
    }
}
