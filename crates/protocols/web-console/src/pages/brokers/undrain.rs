//! `/undrain`: lets a drained broker lead again.

use maud::html;
use rpc::v1::{self, BrokerState, Operation};

use super::{action_heading, broker_facts, named_broker};
use crate::links;
use crate::parts::action::{ActionButton, action_failure, command, unless_allowed};
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageReply, PageResult};
use crate::visit::{Visit, on_cluster};

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let broker: i32 = visit.query().required_number("broker")?;
    let request = v1::UndrainRequest { broker };
    visit.api.cluster().undrain(request).await?;
    let notice = format!("Broker {broker} may lead again.");
    Ok(PageReply::done(links::page("brokers"), notice))
}

pub(crate) async fn show(visit: &Visit, failure: Option<PageError>) -> PageResult {
    let (found, [is_allowed]) = tokio::join!(
        named_broker(visit),
        visit.may([on_cluster(Operation::Alter)])
    );
    let (broker, _) = found?;
    // The state of an unreachable broker does not show whether it is drained.
    let may_be_drained = matches!(
        broker.state(),
        BrokerState::Drained | BrokerState::Unreachable
    );
    let title = format!("Undrain broker {}", broker.id);
    let button = ActionButton {
        label: &title,
        obstacle: unless_allowed(is_allowed)
            .or((!may_be_drained).then_some("This broker is not drained.")),
        command: command(&["cluster", "undrain", &broker.id.to_string()]),
        ..ActionButton::default()
    };
    let content = html! {
        (action_heading(&title, "This ends the drain. The broker's leaderships return to it over time."))
        (action_failure("The drain was not ended.", failure.as_ref()))
        (broker_facts(&broker))
        (button.render(visit))
    };
    let page = ConsolePage::new(ConsoleArea::Brokers, title, content);
    Ok(page.refused(failure.as_ref()).into())
}
