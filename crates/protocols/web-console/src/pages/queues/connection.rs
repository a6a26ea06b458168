//! `/connection`: one AMQP connection, and the button that closes it.

use maud::html;
use rpc::v1::{self, Operation};

use super::amqp::table_text;
use crate::address::hidden;
use crate::links;
use crate::parts::action::{ActionButton, check_pinned, command, unless_allowed};
use crate::parts::preview::{PreviewFrame, text_field};
use crate::parts::text::name;
use crate::reply::{ConsoleArea, PageError, PageReply, PageResult};
use crate::visit::{Visit, on_cluster};

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let (broker, connection) = find(visit).await?;
    // A broker's ids start again with it.
    check_pinned(visit, &connection.name, "the connection with this id")?;
    let request = v1::CloseConnectionRequest {
        id: connection.id,
        reason: visit.form.text("reason").to_owned(),
        broker: Some(broker),
    };
    visit.api.exchange().close_connection(request).await?;
    let address = links::in_vhost("connections", &connection.vhost);
    Ok(PageReply::done(address, "The connection is closing."))
}

pub(crate) async fn show(visit: &Visit, error: Option<PageError>) -> PageResult {
    let (found, [may_close]) = tokio::join!(find(visit), visit.may([on_cluster(Operation::Alter)]));
    let (broker, connection) = found?;
    let button = ActionButton {
        label: "Close the connection",
        fields: html! {
            (hidden("pinned", &connection.name))
            (text_field(&visit.form, "reason", "Reason, which the client gets", "closed by an operator"))
        },
        obstacle: unless_allowed(may_close),
        command: command(&[
            "queue",
            "connections",
            "close",
            &connection.id.to_string(),
            "--on",
            &broker.to_string(),
        ]),
        ..ActionButton::default()
    };
    let frame = PreviewFrame {
        area: ConsoleArea::Queues,
        trail: vec![(
            links::in_vhost("connections", &connection.vhost),
            "Connections",
        )],
        title: &format!("Connection {} of broker {broker}", connection.id),
        error,
    };
    frame.around(html! {
        div.panel.fields {
            dl.about {
                dt { "Addresses" } dd.mono { (connection.name) }
                dt { "User" } dd { (name(&connection.user)) }
                dt { "Vhost" } dd { (name(&connection.vhost)) }
                dt { "Client" } dd.mono { (name(&table_text(&connection.client_properties, 2_000))) }
            }
            p {
                "Closing it returns its unacknowledged messages. It deletes its exclusive queues, and the auto-delete queues "
                "that only it consumes, with their messages. Most clients connect again."
            }
            (button.render(visit))
        }
    })
}

async fn find(visit: &Visit) -> Result<(i32, v1::ConnectionInfo), PageError> {
    let (broker, id): (i32, i64) = (
        visit.query().required_number("broker")?,
        visit.query().required_number("id")?,
    );
    let mut request = v1::ListConnectionsRequest {
        broker: Some(broker),
        ..Default::default()
    };
    loop {
        let mut client = visit.api.exchange();
        let page = client.list_connections(request.clone()).await?.into_inner();
        match page.connections.into_iter().find(|it| it.id >= id) {
            Some(connection) if connection.id == id => return Ok((broker, connection)),
            None if !page.next_page_token.is_empty() => request.page_token = page.next_page_token,
            _ => {
                return Err(PageError::not_found(format!(
                    "broker {broker} has no connection {id}; it may have closed"
                )));
            }
        }
    }
}
