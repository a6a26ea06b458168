//! Vhosts and their policies.

use definitions::vhost_options;
use model::access::UserTag;
use rpc::v1;
use serde_json::{Value, json};
use tonic::Code;

use crate::call::{ManagementCall, integer, mistyped, show_table, text};
use crate::reply::{ApiResult, ManagementError, done, found, stored};
use crate::{listing, users};

pub(crate) async fn all(call: &ManagementCall) -> ApiResult<Vec<Value>> {
    let mut listed = call.list_vhosts().await?;
    let shown = listed.vhosts.iter().map(|name| {
        let options = listed.options.remove(name).unwrap_or_default();
        let kind = Some(&*options.default_queue_type).filter(|kind| !kind.is_empty()).unwrap_or("classic");
        let mut vhost = json!({"description": options.description, "tags": options.tags, "default_queue_type": kind});
        vhost["metadata"] = vhost.clone();
        (vhost["name"], vhost["tracing"]) = (name.as_str().into(), false.into());
        vhost
    });
    Ok(shown.collect())
}

pub(crate) async fn show(call: &ManagementCall, name: Option<&str>) -> ApiResult {
    let Some(name) = name else {
        return listing::answer(call, &all(call).await?);
    };
    call.vhosts(Some(name)).await?;
    found(
        all(call)
            .await?
            .into_iter()
            .find(|vhost| vhost["name"] == name),
    )
}

pub(crate) async fn put(call: &ManagementCall, name: &str) -> ApiResult {
    for key in ["tracing", "protected_from_deletion"] {
        if call.flag(key)? {
            return Err(ManagementError::not_built(format!(
                "a vhost has no setting `{key}` here; leave it false"
            )));
        }
    }
    let options = v1::VhostOptions::from(vhost_options(&call.body));
    if !matches!(&*options.default_queue_type, "classic" | "quorum") {
        return Err(mistyped("default_queue_type", "classic or quorum"));
    }
    let is_new = create(call, name).await?;
    configure(call, name, options).await?;
    stored(is_new)
}

/// As in RabbitMQ, an administrator gets every permission in a vhost that it creates.
pub(crate) async fn create(call: &ManagementCall, name: &str) -> ApiResult<bool> {
    let request = v1::CreateVhostRequest {
        name: name.to_owned(),
    };
    let response = call.api.exchange().create_vhost(request).await?;
    let is_new = response.get_ref().created;
    if is_new
        && call.has_tag(UserTag::Administrator)
        && let Some(user) = call.user()
    {
        users::permit(call, name, &user, [".*"; 3].map(String::from)).await?;
    }
    Ok(is_new)
}

pub(crate) async fn configure(
    call: &ManagementCall,
    name: &str,
    options: v1::VhostOptions,
) -> ApiResult<()> {
    let request = v1::ConfigureVhostRequest {
        vhost: name.to_owned(),
        options: Some(options),
    };
    call.api.exchange().configure_vhost(request).await?;
    Ok(())
}

pub(crate) async fn delete(call: &ManagementCall, name: &str) -> ApiResult {
    let request = v1::DeleteVhostRequest {
        name: name.to_owned(),
    };
    call.api.exchange().delete_vhost(request).await?;
    done()
}

pub(crate) async fn policies(call: &ManagementCall, named: Option<&str>) -> ApiResult<Vec<Value>> {
    let mut all = Vec::new();
    for vhost in call.vhosts(named).await? {
        let request = v1::ListPoliciesRequest {
            vhost: vhost.clone(),
        };
        let listed = match call.api.exchange().list_policies(request).await {
            Err(status) if named.is_none() && status.code() == Code::NotFound => continue,
            listed => listed?.into_inner(),
        };
        all.extend(listed.policies.iter().map(|policy| {
            json!({
                "strandline_kept_from_topics": listed.kept_from_topics.contains(&policy.name),
                "vhost": vhost,
                "name": policy.name,
                "pattern": policy.pattern,
                "apply-to": policy.apply_to,
                "priority": policy.priority,
                "definition": show_table(&policy.definition),
            })
        }));
    }
    Ok(all)
}

pub(crate) async fn list_policies(call: &ManagementCall, vhost: Option<&str>) -> ApiResult {
    listing::answer(call, &policies(call, vhost).await?)
}

pub(crate) async fn show_policy(call: &ManagementCall, vhost: &str, name: &str) -> ApiResult {
    found(
        policies(call, Some(vhost))
            .await?
            .into_iter()
            .find(|it| it["name"] == name),
    )
}

pub(crate) async fn put_policy(call: &ManagementCall, vhost: &str, name: &str) -> ApiResult {
    let is_new = !policies(call, Some(vhost))
        .await?
        .iter()
        .any(|it| it["name"] == name);
    let policy = v1::PolicyInfo {
        name: name.to_owned(),
        pattern: call.required("pattern")?,
        apply_to: text(&call.body, "apply-to")?.unwrap_or_default(),
        priority: integer(&call.body, "priority")?.unwrap_or(0),
        definition: call.settings("definition")?,
    };
    let request = v1::SetPolicyRequest {
        vhost: vhost.to_owned(),
        policy: Some(policy),
    };
    call.api.exchange().set_policy(request).await?;
    stored(is_new)
}

pub(crate) async fn delete_policy(call: &ManagementCall, vhost: &str, name: &str) -> ApiResult {
    let request = v1::DeletePolicyRequest {
        vhost: vhost.to_owned(),
        name: name.to_owned(),
    };
    call.api.exchange().delete_policy(request).await?;
    done()
}
