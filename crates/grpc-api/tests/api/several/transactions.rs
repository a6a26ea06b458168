//! Every call of a transaction works at every broker.

use super::*;
use crate::transactions::Payer;

#[tokio::test]
async fn any_broker_serves_a_transaction_of_plain_records() {
    let several = Several::open().await;
    several.create("t", 1).await;
    for member in &several.0 {
        let mut payer = Payer::start(&member.channel, "payer").await;
        for (text, commit) in [("aborted", false), ("paid", true)] {
            assert_eq!(payer.send("t", text).await.error, None);
            payer.add_offset("g", "t", 1).await.unwrap();
            let found = payer.describe().await;
            assert_eq!(
                (found.partitions.len(), found.groups),
                (1, vec!["g".to_owned()])
            );
            payer.finish(commit).await;
        }
    }
    let request = v1::FetchRequest {
        partitions: vec![from("t", 0, 0)],
        isolation: v1::IsolationLevel::ReadCommitted.into(),
        ..Default::default()
    };
    let fetched = several
        .consumer(0)
        .fetch(request)
        .await
        .unwrap()
        .into_inner();
    assert_eq!(values(&fetched.results[0].records), ["paid"; 3]);
}
