//! Exports definitions that RabbitMQ and `strand exchange import` can read.

use std::collections::BTreeSet;

use rpc::v1::Operation;
use serde_json::{Value, json};

use crate::call::ManagementCall;
use crate::cluster::RABBITMQ_VERSION;
use crate::reply::{ApiResult, ManagementError, json};
use crate::{bindings, exchanges, listing, queues, users, vhosts};

const ABOUT_USERS: &str = "Users have no passwords here, and RabbitMQ would remove those that it has. So it reads users \
                           and permissions only from an export with ?users=true.";

pub(crate) async fn run(call: &ManagementCall, named: Option<&str>) -> ApiResult {
    call.require(Operation::Alter).await?;
    if !call
        .sees_all_of(&call.vhosts(named).await?, &["queue", "exchange"])
        .await?
    {
        return Err(ManagementError::refused(
            "an export needs describe on every queue and exchange, or the tag administrator",
        ));
    }
    let mut file = json!({
        "rabbit_version": RABBITMQ_VERSION,
        "rabbitmq_version": RABBITMQ_VERSION,
        "product_name": "Strandline",
        "product_version": env!("CARGO_PKG_VERSION"),
        "parameters": [],
    });
    for (key, mut items) in content(call, named).await? {
        for item in items.iter_mut().filter_map(Value::as_object_mut) {
            item.retain(|key, _| key != "properties_key" && (key != "vhost" || named.is_none()));
        }
        file[key] = items.into();
    }
    let vhosts = vhosts::all(call).await?;
    if let Some(named) = named {
        let own = vhosts.iter().find(|vhost| vhost["name"] == named);
        file["metadata"] = own.ok_or_else(ManagementError::not_found)?["metadata"].clone();
        return Ok(json(&file));
    }
    let users = users::all(call).await?;
    let prefix = if call.is_set("users")? {
        ""
    } else {
        "strandline_"
    };
    let permissions = users.iter().flat_map(users::shown_permissions);
    // RabbitMQ refuses a whole file for one permission in a missing vhost.
    let permissions =
        permissions.filter(|it| vhosts.iter().any(|vhost| vhost["name"] == it["vhost"]));
    file[format!("{prefix}permissions")] = permissions.collect();
    file[format!("{prefix}users")] = users.iter().map(users::shown).collect();
    (file["topic_permissions"], file["global_parameters"]) = (json!([]), json!([]));
    (file["vhosts"], file["explanation"]) = (vhosts.into(), ABOUT_USERS.into());
    Ok(json(&file))
}

/// Without what no import can create: the built-in exchanges, and the queues of one client or share group.
async fn content(
    call: &ManagementCall,
    named: Option<&str>,
) -> ApiResult<[(&'static str, Vec<Value>); 4]> {
    let is_free = |name: &str| !name.is_empty() && !name.starts_with("amq.");
    let (mut queues, mut bindings) = (Vec::new(), Vec::new());
    for vhost in call.vhosts(named).await? {
        let mut exported = BTreeSet::new();
        for queue in queues::all(call, Some(&vhost)).await? {
            if !queue.exclusive && queue.share_group.is_empty() && is_free(&queue.name) {
                let mut definition = queues::definition(&queue, true);
                definition["arguments"]["x-queue-type"] = queue.amqp_type.into();
                queues.push(definition);
                exported.insert(queue.name);
            }
        }
        let mut listed = bindings::explicit(call, &vhost, None, None).await?;
        listed.retain(|it| {
            it.destination
                .as_ref()
                .is_some_and(|to| to.is_exchange || exported.contains(&to.name))
        });
        bindings.extend(
            listed
                .iter()
                .map(|binding| bindings::shown(&vhost, binding)),
        );
        listing::check_length(queues.len().max(bindings.len()))?;
    }
    let mut exchanges = exchanges::all(call, named).await?;
    exchanges.retain(|exchange| exchange["name"].as_str().is_some_and(is_free));
    Ok([
        ("policies", vhosts::policies(call, named).await?),
        ("exchanges", exchanges),
        ("queues", queues),
        ("bindings", bindings),
    ])
}
