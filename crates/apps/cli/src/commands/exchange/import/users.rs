//! Imports users, their permissions and the settings of vhosts, or says what that would do.
//!
//! These need more rights and a safer connection than the rest. Without those they are listed as left out,
//! and the command succeeds.

use std::collections::BTreeMap;

use cli_records::output::{escaped, notice};
use cli_records::progress;
use cli_records::retry::retry_quietly;
use definitions::{ImportKind, UserPlan};
use futures_util::{StreamExt, stream};
use strandline_client::{Admin, CallError, ExitClass, Reason, Refusal, VhostOptions};

use super::apply::RETRY_FOR;
use super::report::ImportReport;

/// Each costs a broker a password hash.
const REQUESTS_IN_FLIGHT: usize = 8;

pub(super) async fn import(
    plan: UserPlan,
    is_dry_run: bool,
    admin: &Admin,
    report: &mut ImportReport,
) -> Result<(), CallError> {
    if plan.is_empty() {
        return Ok(());
    }
    let users = admin.list_users().await?;
    let existing = users
        .iter()
        .map(|it| {
            (
                it.name.clone(),
                it.is_imported
                    .then(|| it.permissions.iter().map(|it| it.vhost.clone()).collect()),
            )
        })
        .collect();
    let before: BTreeMap<_, _> = users
        .iter()
        .map(|it| (&*it.name, &it.permissions))
        .collect();
    let changes = plan.changes(&existing, &mut report.omissions);
    let bar = progress::counting(changes.len() as u64, "users");
    let requests = changes.into_iter().map(async |(name, mut update)| {
        update.validate_only = is_dry_run;
        let outcome =
            retry_quietly(RETRY_FOR, || admin.update_amqp_user(&name, update.clone())).await;
        (name, update, outcome)
    });
    let mut outcomes = stream::iter(requests).buffered(REQUESTS_IN_FLIGHT);
    while let Some((name, update, outcome)) = outcomes.next().await {
        bar.inc(1);
        match outcome {
            Ok(is_changed) => {
                report.count(ImportKind::Users, is_changed);
                for vhost in &update.clear_permissions {
                    let loses = if is_dry_run { "would lose" } else { "has lost" };
                    bar.suspend(|| {
                        notice(&format!(
                            "{name} {loses} its permission in vhost {}, which the file lacks",
                            escaped(vhost)
                        ))
                    });
                }
                for permission in &update.set_permissions {
                    let had = before
                        .get(name.as_str())
                        .is_some_and(|all| all.contains(permission));
                    report.count(ImportKind::Permissions, !had);
                }
            }
            Err(error) => match verdict(error)? {
                (refusal, Some(remedy)) => report.omissions.leave_out_user(
                    name.as_str(),
                    &update,
                    &refusal.message,
                    remedy,
                ),
                (refusal, None) => report.refuse(ImportKind::Users, name.to_string(), refusal),
            },
        }
    }
    bar.finish_and_clear();
    if report.has_imported(ImportKind::Users) {
        report.advice = Some(match admin.who_am_i().await?.is_closed {
            true => {
                "these users log in over TLS; for amqp://, start the brokers with --allow-plaintext-passwords"
            }
            false => {
                "permissions apply after `strand security close`; from then on, amqp:// needs brokers with --allow-plaintext-passwords"
            }
        });
    }
    Ok(())
}

pub(super) async fn configure_vhosts(
    settings: BTreeMap<String, VhostOptions>,
    is_dry_run: bool,
    admin: &Admin,
    report: &mut ImportReport,
) -> Result<(), CallError> {
    let (kind, existing) = (ImportKind::VhostSettings, admin.describe_vhosts().await?);
    for (vhost, options) in settings {
        let outcome = match existing.get(&vhost) != Some(&options) {
            true if !is_dry_run => {
                admin
                    .clone()
                    .in_vhost(&vhost)
                    .configure_vhost(options)
                    .await
            }
            differs => Ok(differs),
        };
        match outcome {
            Ok(is_changed) => report.count(kind, is_changed),
            Err(error) => match verdict(error)? {
                (refusal, Some(remedy)) => {
                    report
                        .omissions
                        .leave_out(kind, vhost, &refusal.message, remedy)
                }
                (refusal, None) => report.refuse(kind, vhost, refusal),
            },
        }
    }
    Ok(())
}

/// A refusal, with a remedy if the file is not at fault. Any other error ends the import.
fn verdict(error: CallError) -> Result<(Refusal, Option<&'static str>), CallError> {
    let CallError::Refused(refusal) = error else {
        return Err(error);
    };
    let remedy = match &refusal {
        it if it.is(Reason::UpgradeFirst) => Some("import again once all brokers run this version"),
        it if it.is(Reason::TlsRequired) => Some("import again over TLS, or on a broker's machine"),
        it if it.is(Reason::NotAllowed) => Some("import again as an administrator"),
        it if it.exit_class == ExitClass::Unavailable => return Err(refusal.into()),
        _ => None,
    };
    Ok((refusal, remedy))
}
