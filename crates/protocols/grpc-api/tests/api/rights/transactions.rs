//! The rights of transactional batches, and what a description hides.

use rpc::v1::transaction_client::TransactionClient;

use super::*;
use crate::stage::reason_in;
use crate::transactions::{Payer, transactional};

#[tokio::test]
async fn a_batch_needs_its_id_and_its_topic_and_a_description_hides_other_participants() {
    let stage = open_stage(&["secret"]).await;
    let payer = Payer::start(&stage.channel, "payer").await;
    assert_eq!(payer.send("secret", "v").await.error, None);
    payer.add_offset("secret", FOUND, 1).await.unwrap();
    change(&stage, AccessChange::SetClosed(true)).await;
    let rules = [
        rule(Operation::Write, ResourceType::TransactionalId, "payer"),
        rule(Operation::Write, ResourceType::Topic, FOUND),
    ];
    let app = Client::app(&stage);
    for (rules, expected) in [
        (&rules[..1], "NOT_ALLOWED"),
        (&rules[1..], "NOT_ALLOWED"),
        (&rules[..], ""),
    ] {
        set_rules(&stage, rules).await;
        let mut results = app
            .produce(vec![transactional(&payer.producer, FOUND, "v")])
            .await;
        assert_eq!(reason_in(results.remove(0).error), expected);
    }
    let request = app.request(v1::DescribeTransactionRequest {
        transactional_id: "payer".to_owned(),
    });
    let found = TransactionClient::new(app.routes.clone())
        .describe_transaction(request)
        .await;
    let found = format!("{:?}", found.unwrap().into_inner());
    assert!(
        found.contains(FOUND) && !found.contains("secret"),
        "{found}"
    );
}
