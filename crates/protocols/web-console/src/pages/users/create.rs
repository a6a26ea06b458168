//! `/create-user`. The password is a field of the last step, so it is in no address and on no page.

use maud::{Markup, html};
use model::access::{RoleName, UserName};
use readable::listed;
use rpc::v1;

use super::{all_users, may_manage};
use crate::links;
use crate::parts::action::{ActionButton, unless_allowed};
use crate::parts::draft::{DraftValues, is_editing};
use crate::parts::frame::section;
use crate::parts::preview::{command_with, text_field};
use crate::parts::text::name;
use crate::reply::{PageError, PageReply, PageResult};
use crate::visit::Visit;

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let user = visit.query().required("name")?;
    let request = v1::CreateUserRequest {
        name: user.to_owned(),
        password: visit.form.get("password").map(str::to_owned),
        roles: roles(visit),
    };
    visit.api.security().create_user(request).await?;
    Ok(PageReply::done(links::user(user), "The user is created."))
}

fn roles(visit: &Visit) -> Vec<String> {
    let roles = visit.query().text("roles").split(',').map(str::trim);
    roles
        .filter(|role| !role.is_empty())
        .map(str::to_owned)
        .collect()
}

pub(crate) async fn show(visit: &Visit, error: Option<PageError>) -> PageResult {
    let query = visit.query();
    let preview = match query.get("name").filter(|_| !is_editing(query)) {
        Some(user) => preview(visit, user).await,
        None => Ok(html! {}),
    };
    let error = error.or(preview.as_ref().err().cloned());
    super::preview(None, "Create a user", error).around(html! {
        (DraftValues::InAddress.form(visit, preview.as_ref().ok(), html! {
            label { "Name" input.mono name="name" value=(query.text("name")) required autocomplete="off" autocapitalize="off" spellcheck="false"; }
            (text_field(query, "roles", "Roles, separated by commas", "none"))
            p.confirm { button { "Preview" } }
        }))
        (preview.unwrap_or_default())
    })
}

async fn preview(visit: &Visit, user: &str) -> Result<Markup, PageError> {
    UserName::new(user).map_err(|error| PageError::invalid(error.to_string()))?;
    let (users, may_manage) = tokio::join!(all_users(visit), may_manage(visit));
    let (users, roles) = (users?, roles(visit));
    for role in &roles {
        RoleName::new(role).map_err(|error| PageError::invalid(error.to_string()))?;
    }
    let exists = users.iter().any(|one| one.name == user);
    let options: Vec<_> = roles.iter().map(|role| format!("--role={role}")).collect();
    let button = ActionButton {
        label: &format!("Create {user}"),
        fields: html! {
            // A password manager files the password under this name.
            input hidden autocomplete="username" aria-label="User" value=(user);
            label {
                "Password; leave it empty for a user that logs in only by token, JWT or certificate"
                input type="password" name="password" autocomplete="new-password";
            }
        },
        obstacle: unless_allowed(may_manage).or(exists.then_some("A user of this name exists.")),
        command: command_with(&["security", "user", "add"], &options, &[user]),
        ..ActionButton::default()
    };
    let content = html! {
        div.panel.fields {
            p {
                "This creates the user " code { (name(user)) }
                @if roles.is_empty() { ", without a role." }
                @else { ", with the rules of " (name(&listed(&roles, roles.len() as i64, 32))) "." }
                " In a closed cluster it may do only what rules allow."
            }
            (button.render(visit))
        }
    };
    Ok(section("preview", "Preview", html! {}, content))
}
