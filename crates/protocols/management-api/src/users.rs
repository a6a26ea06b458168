//! Users and their permissions. No answer has a password's hash: the cluster keeps none that RabbitMQ could use.

use definitions::ExportedUser;
use rpc::v1::{self, Operation};
use serde_json::{Value, json};

use crate::call::{ManagementCall, object};
use crate::listing;
use crate::reply::{ApiResult, ManagementError, done, found, json, stored};

/// As in RabbitMQ, only for administrators.
pub(crate) async fn all(call: &ManagementCall) -> ApiResult<Vec<v1::User>> {
    call.require(Operation::Alter).await?;
    let response = call
        .api
        .security()
        .list_users(v1::ListUsersRequest {})
        .await?;
    Ok(response.into_inner().users)
}

pub(crate) fn shown(user: &v1::User) -> Value {
    json!({"name": user.name, "tags": user.tags, "limits": {}})
}

pub(crate) fn shown_permissions(user: &v1::User) -> impl Iterator<Item = Value> {
    user.permissions.iter().map(|it| {
        json!({"user": user.name, "vhost": it.vhost, "configure": it.configure, "write": it.write, "read": it.read})
    })
}

/// A sender without tags gets the one that its rights amount to.
pub(crate) async fn who_am_i(call: &ManagementCall) -> ApiResult {
    let tags = match &call.caller.tags[..] {
        [] if call.may(Operation::Alter).await? => json!(["administrator"]),
        [] if call.may(Operation::Describe).await? => json!(["monitoring"]),
        tags => json!(tags),
    };
    Ok(json(
        &json!({"name": call.user().as_deref().unwrap_or("guest"), "tags": tags}),
    ))
}

pub(crate) async fn show(call: &ManagementCall, name: Option<&str>) -> ApiResult {
    let users = all(call).await?;
    match name {
        Some(name) => found(users.iter().find(|user| user.name == name).map(shown)),
        None => listing::answer(call, &users.iter().map(shown).collect::<Vec<_>>()),
    }
}

/// A user keeps its password if the body has none, since no client can read the hash in order to send it back.
pub(crate) async fn put(call: &ManagementCall, name: &str) -> ApiResult {
    let is_new = !all(call).await?.iter().any(|user| user.name == name);
    if !object(&call.body, "limits")?.is_empty() || !call.body["permissions"].is_null() {
        return Err(ManagementError::not_built(
            "a user has no `limits` here, and its `permissions` have their own path",
        ));
    }
    if call.body.get("tags").is_none() {
        return Err(ManagementError::invalid("the body lacks `tags`"));
    }
    // The parser's error would quote a password that is a number.
    let given = serde_json::from_value::<ExportedUser>(call.body.clone());
    let given = given.map_err(|_| {
        ManagementError::invalid("the name, the password and its hash must be strings")
    })?;
    let change = given.update(is_new).map_err(ManagementError::invalid)?;
    stored(update(call, name, change.into()).await?.created)
}

pub(crate) async fn update(
    call: &ManagementCall,
    name: &str,
    mut request: v1::UpdateAmqpUserRequest,
) -> ApiResult<v1::UpdateAmqpUserResponse> {
    name.clone_into(&mut request.name);
    let response = call.api.security().update_amqp_user(request).await?;
    Ok(response.into_inner())
}

pub(crate) async fn delete(call: &ManagementCall, name: &str) -> ApiResult {
    let request = v1::DeleteUserRequest {
        name: name.to_owned(),
    };
    call.api.security().delete_user(request).await?;
    done()
}

/// `None` if the vhost or the user does not exist.
async fn chosen(
    call: &ManagementCall,
    vhost: Option<&str>,
    user: Option<&str>,
) -> ApiResult<Option<Vec<Value>>> {
    let mut users = all(call).await?;
    users.retain(|it| user.is_none_or(|user| user == it.name));
    let vhosts = call.list_vhosts().await?.vhosts;
    let exist = vhost.is_none_or(|vhost| vhosts.iter().any(|it| it == vhost))
        && (user.is_none() || !users.is_empty());
    let permissions = users.iter().flat_map(shown_permissions);
    Ok(exist.then(|| {
        permissions
            .filter(|it| vhost.is_none_or(|vhost| it["vhost"] == vhost))
            .collect()
    }))
}

pub(crate) async fn permissions(
    call: &ManagementCall,
    vhost: Option<&str>,
    user: Option<&str>,
) -> ApiResult {
    let mut chosen = chosen(call, vhost, user)
        .await?
        .ok_or_else(ManagementError::not_found)?;
    match vhost.and(user) {
        Some(_) => found(chosen.pop()),
        None => listing::answer(call, &chosen),
    }
}

pub(crate) async fn put_permission(call: &ManagementCall, vhost: &str, user: &str) -> ApiResult {
    let before = chosen(call, Some(vhost), Some(user)).await?;
    let before = before.ok_or_else(|| ManagementError::invalid("vhost_or_user_not_found"))?;
    let patterns = [
        call.required("configure")?,
        call.required("write")?,
        call.required("read")?,
    ];
    permit(call, vhost, user, patterns).await?;
    stored(before.is_empty())
}

pub(crate) async fn permit(
    call: &ManagementCall,
    vhost: &str,
    user: &str,
    [configure, write, read]: [String; 3],
) -> ApiResult<()> {
    let set_permissions = vec![v1::VhostPermission {
        vhost: vhost.to_owned(),
        configure,
        write,
        read,
    }];
    let request = v1::UpdateAmqpUserRequest {
        set_permissions,
        ..Default::default()
    };
    update(call, user, request).await.map(drop)
}

pub(crate) async fn delete_permission(call: &ManagementCall, vhost: &str, user: &str) -> ApiResult {
    let request = v1::UpdateAmqpUserRequest {
        clear_permissions: vec![vhost.to_owned()],
        ..Default::default()
    };
    match update(call, user, request).await?.changed {
        true => done(),
        false => Err(ManagementError::not_found()),
    }
}
