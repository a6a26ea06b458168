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

#[tokio::test]
async fn a_reader_that_names_no_isolation_level_gets_committed_records_at_every_broker() {
    let several = Several::open().await;
    several.create("t", 1).await;
    let mut payer = Payer::start(&several.0[0].channel, "payer").await;
    for (text, commit) in [("aborted", false), ("paid", true)] {
        assert_eq!(payer.send("t", text).await.error, None);
        payer.finish(commit).await;
    }
    assert_eq!(payer.send("t", "open").await.error, None);
    let uncommitted: Option<i32> = v1::IsolationLevel::ReadUncommitted.into();
    let cases = [
        (None, &["paid"][..], 4),
        (uncommitted, &["aborted", "paid", "open"], 5),
    ];
    for (isolation, expected, end) in cases {
        for broker in 0..several.0.len() {
            let mut consumer = several.consumer(broker);
            let fetch = v1::FetchRequest {
                partitions: vec![from("t", 0, 0)],
                isolation,
                ..Default::default()
            };
            let fetched = consumer.fetch(fetch).await.unwrap().into_inner();
            assert_eq!(values(&fetched.results[0].records), expected);

            let start = v1::SubscribeStart {
                partitions: vec![from("t", 0, 0)],
                credit_bytes: 1 << 20,
                isolation,
                ..Default::default()
            };
            let first = v1::SubscribeRequest {
                leave: Vec::new(),
                request: Some(v1::subscribe_request::Request::Start(start)),
            };
            let requests = tokio_stream::once(first).chain(tokio_stream::pending());
            let subscribed = consumer.subscribe(requests).await;
            let mut stream = subscribed.unwrap().into_inner();
            let mut streamed = Vec::new();
            while streamed.len() < expected.len() {
                let message = tokio::time::timeout(PATIENCE, stream.message()).await;
                let results = message.unwrap().unwrap().unwrap().results;
                streamed.extend(results.iter().flat_map(|result| values(&result.records)));
            }
            assert_eq!(streamed, expected);

            let latest = v1::OffsetQuery {
                topic: "t".to_owned(),
                partition: 0,
                position: Some(v1::offset_query::Position::Latest(v1::Latest {})),
            };
            let lookup = v1::ListOffsetsRequest {
                queries: vec![latest],
                isolation,
            };
            let found = consumer.list_offsets(lookup).await.unwrap().into_inner();
            assert_eq!(found.results[0].offset, Some(end));
        }
    }
}
