//! `strand security quota`.

use clap::{ArgGroup, Args, Subcommand};
use cli_records::failure::CliError;
use cli_records::output::{notice, write_json, write_line, write_table};
use cli_records::parsers::byte_count;
use cli_records::session::CliSession;
use indicatif::BinaryBytes;
use serde_json::{Value, json};
use strandline_client::{Admin, QuotaChange, QuotaEntity, QuotaKey, QuotaName, QuotaRate};

use crate::waiting::answered;

const AFTER_HELP: &str = "\
Examples:
  strand security quota set --each-user --produce 10MiB --fetch 50MiB     the default for every user
  strand security quota set --user app --produce 100MiB
  strand security quota remove --user app --produce
  strand security quota remove --user app                                 all of its quotas

Each broker enforces a quota by itself and slows a client down instead of refusing it. The most specific quota \
applies. Clients without credentials are the user ANONYMOUS.";

/// Limit the throughput of users and applications
#[derive(Debug, Args)]
#[command(arg_required_else_help = true, after_help = AFTER_HELP)]
pub(super) struct QuotaCommand {
    #[command(subcommand)]
    action: QuotaAction,
}

#[derive(Debug, Subcommand)]
enum QuotaAction {
    Set(SetQuotaArgs),
    Remove(RemoveQuotaArgs),
    /// List the quotas
    List,
}

#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
struct QuotaEntityArgs {
    /// For this user
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// For each user without a quota of its own
    #[arg(long, conflicts_with = "user")]
    each_user: bool,
    /// For clients with this client id
    #[arg(long, value_name = "ID")]
    client_id: Option<String>,
    /// For each client id without a quota of its own
    #[arg(long, conflicts_with = "client_id")]
    each_client_id: bool,
}

/// Set quotas; those not named stay as they are
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP, group = ArgGroup::new("rates").required(true).multiple(true))]
struct SetQuotaArgs {
    #[command(flatten)]
    entity: QuotaEntityArgs,
    /// Bytes produced per second, as in 10MiB
    #[arg(long, value_name = "BYTES", value_parser = byte_rate, group = "rates")]
    produce: Option<QuotaRate>,
    /// Bytes fetched per second
    #[arg(long, value_name = "BYTES", value_parser = byte_rate, group = "rates")]
    fetch: Option<QuotaRate>,
    /// Time spent on requests, in percent of one processor
    #[arg(long, value_name = "PERCENT", value_parser = rate, group = "rates")]
    request_time: Option<QuotaRate>,
    /// Partitions created or deleted per second
    #[arg(long, value_name = "N", value_parser = rate, group = "rates")]
    topic_changes: Option<QuotaRate>,
}

/// Remove the named quotas, or all four
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
struct RemoveQuotaArgs {
    #[command(flatten)]
    entity: QuotaEntityArgs,
    /// The quota of bytes produced
    #[arg(long)]
    produce: bool,
    /// The quota of bytes fetched
    #[arg(long)]
    fetch: bool,
    /// The quota of request time
    #[arg(long)]
    request_time: bool,
    /// The quota of partitions created or deleted
    #[arg(long)]
    topic_changes: bool,
}

/// In the order of the options.
const KEYS: [QuotaKey; 4] = [
    QuotaKey::ProduceBytes,
    QuotaKey::FetchBytes,
    QuotaKey::RequestTime,
    QuotaKey::TopicChanges,
];

const NOT_POSITIVE: &str = "write a number above 0; `strand security quota remove` lifts a quota";

fn byte_rate(text: &str) -> Result<QuotaRate, String> {
    let bytes = byte_count(text.trim_end_matches("/s")).map_err(|error| error.to_string())?;
    QuotaRate::new(bytes as f64).ok_or_else(|| NOT_POSITIVE.to_owned())
}

fn rate(text: &str) -> Result<QuotaRate, &'static str> {
    let number = text
        .trim_end_matches('%')
        .trim_end_matches("/s")
        .parse::<f64>();
    number.ok().and_then(QuotaRate::new).ok_or(NOT_POSITIVE)
}

impl QuotaEntityArgs {
    fn change(&self, key: QuotaKey, rate: Option<QuotaRate>) -> QuotaChange {
        let part = |name: &Option<String>, is_default: bool| {
            let named = name.clone().map(QuotaName::Named);
            named.or(is_default.then_some(QuotaName::Default))
        };
        let entity = QuotaEntity {
            user: part(&self.user, self.each_user),
            client_id: part(&self.client_id, self.each_client_id),
        };
        QuotaChange { entity, key, rate }
    }
}

pub(super) async fn run(command: QuotaCommand, session: &CliSession) -> Result<(), CliError> {
    let admin = session.admin();
    let changes: Vec<_> = match command.action {
        QuotaAction::Set(args) => {
            let rates = [
                args.produce,
                args.fetch,
                args.request_time,
                args.topic_changes,
            ];
            let set = KEYS
                .into_iter()
                .zip(rates)
                .filter(|(_, rate)| rate.is_some());
            set.map(|(key, rate)| args.entity.change(key, rate))
                .collect()
        }
        QuotaAction::Remove(args) => {
            let named = [
                args.produce,
                args.fetch,
                args.request_time,
                args.topic_changes,
            ];
            let is_all = !named.contains(&true);
            let removed = KEYS
                .into_iter()
                .zip(named)
                .filter(|(_, is_named)| is_all || *is_named);
            removed
                .map(|(key, _)| args.entity.change(key, None))
                .collect()
        }
        QuotaAction::List => return show(&answered(admin.list_quotas()).await?, &[], session),
    };
    answered(admin.update_quotas(&changes)).await?;
    if let Some(set) = changes.iter().find(|one| one.rate.is_some())
        && let Some(QuotaName::Named(user)) = &set.entity.user
        && !session.json()
    {
        warn_unless_user(&admin, user).await;
    }
    let stored = match changes.iter().any(|one| one.rate.is_none()) {
        true => answered(admin.list_quotas()).await?,
        false => Vec::new(),
    };
    show(&changes, &stored, session)
}

/// The stored quota that takes the place of a removed one. As in the broker, the user decides first, then the client id.
fn fallback<'a>(removed: &QuotaChange, stored: &'a [QuotaChange]) -> Option<&'a QuotaChange> {
    let rank = |own: &Option<QuotaName>, other: &Option<QuotaName>| match other {
        Some(QuotaName::Named(_)) => (own == other).then_some(0),
        Some(QuotaName::Default) => Some(1),
        None => Some(2),
    };
    let own = &removed.entity;
    let of_key = stored
        .iter()
        .filter(|it| removed.rate.is_none() && it.key == removed.key);
    let ranked = of_key.filter_map(|it| {
        let ranks = [
            rank(&own.user, &it.entity.user)?,
            rank(&own.client_id, &it.entity.client_id)?,
        ];
        Some((ranks, it))
    });
    ranked.min_by_key(|(ranks, _)| *ranks).map(|(_, it)| it)
}

/// A quota may precede its user, but more often the name is misspelled.
async fn warn_unless_user(admin: &Admin, name: &str) {
    if name != "ANONYMOUS"
        && let Ok(users) = admin.list_users().await
        && !users.iter().any(|user| user.name == name)
    {
        notice(&format!(
            "warning: there is no user {name:?} yet, so no client has this quota; clients without credentials are the \
             user ANONYMOUS"
        ));
    }
}

/// A removed quota is shown with the one of `stored` that applies instead.
fn show(
    quotas: &[QuotaChange],
    stored: &[QuotaChange],
    session: &CliSession,
) -> Result<(), CliError> {
    if session.json() {
        let with_fallback = |quota: &QuotaChange| {
            let mut json = quota_json(quota);
            if let Some(other) = fallback(quota, stored) {
                json["falls_back_to"] = quota_json(other);
            }
            json
        };
        return write_json(&quotas.iter().map(with_fallback).collect::<Vec<_>>());
    }
    if quotas.is_empty() {
        return write_line("no quotas");
    }
    let rows = quotas.iter().map(|quota| row(quota, stored));
    write_table(["FOR", "QUOTA", "LIMIT PER BROKER"], rows)
}

fn row(quota: &QuotaChange, stored: &[QuotaChange]) -> [String; 3] {
    let name = match quota.key {
        QuotaKey::ProduceBytes => "produce",
        QuotaKey::FetchBytes => "fetch",
        QuotaKey::RequestTime => "request-time",
        QuotaKey::TopicChanges => "topic-changes",
    };
    let limit = match fallback(quota, stored) {
        Some(other) => format!("{}, as for {}", limit(other), other.entity),
        None => limit(quota),
    };
    [quota.entity.to_string(), name.to_owned(), limit]
}

fn limit(quota: &QuotaChange) -> String {
    match (quota.key, quota.rate.map(QuotaRate::get)) {
        (_, None) => "none".to_owned(),
        (QuotaKey::RequestTime, Some(rate)) => format!("{rate} % of a processor"),
        (QuotaKey::TopicChanges, Some(rate)) => format!("{rate} partitions/s"),
        (_, Some(rate)) => format!("{}/s", BinaryBytes(rate as u64)),
    }
}

fn quota_json(quota: &QuotaChange) -> Value {
    let part = |name: &Option<QuotaName>| match name {
        Some(QuotaName::Named(name)) => (Some(name.clone()), false),
        Some(QuotaName::Default) => (None, true),
        None => (None, false),
    };
    let (user, each_user) = part(&quota.entity.user);
    let (client_id, each_client_id) = part(&quota.entity.client_id);
    json!({
        "user": user,
        "each_user": each_user,
        "client_id": client_id,
        "each_client_id": each_client_id,
        "key": quota.key.as_str(),
        "rate": quota.rate.map(QuotaRate::get),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_removed_quota_shows_the_one_that_applies_instead() {
        let quota = |user, client_id, rate| QuotaChange {
            entity: QuotaEntity { user, client_id },
            key: QuotaKey::ProduceBytes,
            rate: QuotaRate::new(rate),
        };
        let named = |name: &str| Some(QuotaName::Named(name.to_owned()));
        let stored = [
            quota(named("other"), None, 1.0),
            quota(None, Some(QuotaName::Default), 2.0),
            quota(Some(QuotaName::Default), None, 3.0),
        ];
        let removed = quota(named("app"), None, 0.0);
        let shown = [1, 2, 3].map(|count| row(&removed, &stored[..count])[2].clone());
        assert_eq!(
            shown,
            [
                "none",
                "2 B/s, as for each client id",
                "3 B/s, as for each user"
            ]
        );
    }

    #[test]
    fn rates_are_positive_and_may_name_their_unit() {
        assert_eq!(byte_rate("1KiB/s").map(QuotaRate::get), Ok(1024.0));
        assert_eq!(rate("12.5%").map(QuotaRate::get), Ok(12.5));
        for text in ["0", "-1", "inf", "NaN", ""] {
            assert!(rate(text).is_err() && byte_rate(text).is_err(), "{text}");
        }
    }
}
