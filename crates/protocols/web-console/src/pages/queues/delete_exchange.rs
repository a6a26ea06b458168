//! `/exchange/delete`.

use maud::html;
use readable::{ClusterPart, counted};
use rpc::v1::{self, Operation};

use super::exchange::is_built_in;
use super::{describe_exchange, exchange_preview, on_exchange, vhost, vhost_command};
use crate::links;
use crate::parts::action::{ActionButton, check_typed, unless_allowed};
use crate::parts::dependents::dependents;
use crate::reply::{PageError, PageReply, PageResult};
use crate::visit::Visit;

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let name = visit.query().required("name")?;
    check_typed(visit, name)?;
    let request = v1::DeleteExchangeRequest {
        vhost: vhost(visit).to_owned(),
        exchange: name.to_owned(),
        if_unused: false,
    };
    visit.api.exchange().delete_exchange(request).await?;
    let address = links::in_vhost("exchanges", vhost(visit));
    Ok(PageReply::done(address, "The exchange is deleted."))
}

pub(crate) async fn show(visit: &Visit, error: Option<PageError>) -> PageResult {
    let name = visit.query().required("name")?;
    let found = describe_exchange(visit, name).await?;
    let [may_delete] = visit
        .may([on_exchange(visit, Operation::Delete, name)])
        .await;
    let button = ActionButton {
        label: &format!("Delete {name}"),
        typed_name: Some(name),
        obstacle: unless_allowed(may_delete)
            .or(is_built_in(name).then_some("Every vhost has this exchange.")),
        command: vhost_command(visit, &["exchange", "delete"], Vec::new(), &[name]),
        ..ActionButton::default()
    };
    let is_delaying = found
        .exchange
        .is_some_and(|it| it.r#type == "x-delayed-message");
    let affected = dependents(
        visit,
        &[ClusterPart::Exchange {
            vhost: vhost(visit),
            name,
        }],
    )
    .await;
    exchange_preview(visit, "Delete the exchange", error).around(html! {
        div.panel.fields {
            p {
                "This deletes the exchange, the bindings to it, and "
                @if visit.is_cluster_closed || !found.next_page_token.is_empty() { "at least " }
                (counted(found.bindings.len() as i64, "binding")) " from it."
            }
            ul.bullets {
                li { "Publishing to it fails from then on. Queues keep their messages." }
                li { "An auto-delete exchange whose last binding leads here is deleted too, with any messages that it delays." }
                @if is_delaying { li { "The messages that it delays are lost." } }
                (affected)
            }
            (button.render(visit))
        }
    })
}
