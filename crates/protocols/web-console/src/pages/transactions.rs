//! The pages of transactions, and what they share.

pub(crate) mod abort;
pub(crate) mod detail;
pub(crate) mod list;

use maud::Markup;
use readable::span;
use rpc::v1;

use crate::address::PageAddress;
use crate::links;
use crate::parts::finding::{Tone, state};
use crate::reply::PageError;
use crate::visit::Visit;

/// The only state in which a transaction can be aborted.
const ONGOING: &str = "ongoing";

async fn describe(
    visit: &Visit,
    id: &str,
) -> Result<(v1::TransactionInfo, v1::DescribeTransactionResponse), PageError> {
    let request = v1::DescribeTransactionRequest {
        transactional_id: id.to_owned(),
    };
    let mut client = visit.api.transaction();
    let mut found = client.describe_transaction(request).await?.into_inner();
    Ok((found.info.take().unwrap_or_default(), found))
}

fn trail() -> Vec<(PageAddress, &'static str)> {
    vec![
        (links::page("topics"), "Topics"),
        (links::page("transactions"), "Transactions"),
    ]
}

fn state_of(info: &v1::TransactionInfo) -> Markup {
    let mut word = info.state.clone();
    if let Some(first) = word.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    state(info.open_ms.map_or(Tone::Neutral, |_| Tone::Good), &word)
}

fn span_of(millis: i64) -> String {
    span(millis as f64 / 1e3)
}
