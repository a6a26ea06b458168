//! Users, their rules, and what the security report has observed.

pub(crate) mod create;
pub(crate) mod delete;
pub(crate) mod detail;
pub(crate) mod list;
pub(crate) mod rule;
mod words;

use rpc::v1::{self, Operation};

use crate::links;
use crate::parts::preview::PreviewFrame;
use crate::reply::{ConsoleArea, PageError};
use crate::visit::{Visit, on_cluster};

async fn all_users(visit: &Visit) -> Result<Vec<v1::User>, PageError> {
    let request = v1::ListUsersRequest {};
    let listed = visit.api.security().list_users(request).await?;
    Ok(listed.into_inner().users)
}

/// The user that the address names.
async fn named_user(visit: &Visit) -> Result<v1::User, PageError> {
    let name = visit.query().required("name")?;
    let user = all_users(visit)
        .await?
        .into_iter()
        .find(|user| user.name == name);
    user.ok_or_else(|| PageError::not_found(format!("there is no user `{name}`")))
}

fn principal(user: &str) -> String {
    format!("User:{user}")
}

/// The first 10,000 rules that name a principal.
async fn rules_of(visit: &Visit, principal: String) -> Result<v1::ListRulesResponse, PageError> {
    let request = v1::ListRulesRequest {
        principal,
        after: None,
    };
    let listed = visit.api.security().list_rules(request).await?;
    Ok(listed.into_inner())
}

/// The tokens and sessions of a user, or of all for the empty name.
async fn tokens_of(visit: &Visit, user: &str) -> Result<Vec<v1::Token>, PageError> {
    let request = v1::ListTokensRequest {
        user: user.to_owned(),
    };
    let listed = visit.api.security().list_tokens(request).await?;
    Ok(listed.into_inner().tokens)
}

/// Whether the visitor may change users and rules.
async fn may_manage(visit: &Visit) -> bool {
    let [may] = visit.may([on_cluster(Operation::Alter)]).await;
    may
}

async fn is_visitor(visit: &Visit, user: &str) -> Result<bool, PageError> {
    let visitor = visit.api.security().who_am_i(v1::WhoAmIRequest {}).await?;
    Ok(visitor.into_inner().principal == principal(user))
}

/// The frame of an action, on a user if there is one yet.
fn preview<'a>(
    user: Option<&'a str>,
    title: &'a str,
    error: Option<PageError>,
) -> PreviewFrame<'a> {
    let mut trail = vec![(links::page("users"), "Users")];
    trail.extend(user.map(|user| (links::user(user), user)));
    PreviewFrame {
        area: ConsoleArea::Users,
        trail,
        title,
        error,
    }
}
