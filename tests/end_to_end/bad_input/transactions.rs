//! How to provoke the table's lines about transactions.

use rpc::v1::transaction_client::TransactionClient;
use rpc::v1::{EndTransactionRequest, InitTransactionsRequest};

use super::provocations::Provoke;
use super::stage::{SOUND, Seen, Stage};

/// Each row's description and the function that provokes it.
pub(super) const PROVOCATIONS: &[(&str, Provoke)] = &[
    (
        "a transaction timeout above an hour, or an id that is empty or too long",
        |stage| {
            let cases = [("slow", 3_600_001), ("", 0), (&"x".repeat(513), 0)];
            cases
                .map(|(id, timeout_ms)| commit(stage, id, timeout_ms, 0))
                .into()
        },
    ),
    (
        "a commit after a timeout, or after a newer producer took the id",
        |stage| vec![commit(stage, "old", 0, 1)],
    ),
    (
        "a commit, or an operator's abort, finds no such transaction",
        |stage| {
            let hanging =
                format!("transaction abort --topic {SOUND} --partition=0 --producer-id=7");
            vec![
                commit(stage, "idle", 0, 0),
                stage.command(&["transaction", "abort", "idle"], b""),
                stage.typed(&hanging),
            ]
        },
    ),
    (
        "a transactional id that does not exist is described or aborted",
        |stage| {
            ["describe", "abort"]
                .map(|verb| stage.command(&["transaction", verb, "missing"], b""))
                .into()
        },
    ),
];

/// Starts a producer and its successors, and commits as the first.
fn commit(stage: &Stage, id: &str, timeout_ms: i32, successors: usize) -> Seen {
    stage.call(|_| async move {
        let mut api = TransactionClient::connect(format!("http://{}", stage.broker.grpc()))
            .await
            .unwrap();
        let init = InitTransactionsRequest {
            transactional_id: id.to_owned(),
            timeout_ms,
            current: None,
        };
        let producer = api
            .init_transactions(init.clone())
            .await?
            .into_inner()
            .producer;
        for _ in 0..successors {
            api.init_transactions(init.clone()).await?;
        }
        api.end_transaction(EndTransactionRequest {
            producer,
            commit: Some(true),
        })
        .await
    })
}
