//! Transactions during an upgrade, and while brokers die.

use std::time::Duration;

use kafka_wire::ErrorCode;
use kafka_wire::messages::init_producer_id::InitProducerIdRequest;
use strandline_client::{
    CallError, Client, Consumer, ConsumerSettings, OutgoingRecord, Producer, ProducerSettings,
    Reason, Subscription, TopicName, TransactionFailure, TransactionSettings,
};
use strandline_tests::harness::{Cluster, eventually, kafka};
use tokio::runtime::Runtime;
use tokio::time::timeout;

use crate::cluster::released::{
    LAST_RELEASE, METADATA_FORMAT, await_shown, refusal, start_with_last_as,
};

#[test]
fn transactions_wait_until_the_last_broker_is_upgraded() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let Some(released) = LAST_RELEASE.binary(&home, "transactions beside an older broker") else {
        return;
    };
    // The last broker is no voter, so it coordinates nothing.
    let mut cluster = start_with_last_as(&released, 4, &[]);
    let request = InitProducerIdRequest {
        transactional_id: Some("payer".to_owned()),
        transaction_timeout_ms: 60_000,
        ..InitProducerIdRequest::default()
    };
    let answering = |cluster: &Cluster, code: ErrorCode| {
        (0..3).find(|id| kafka::ask(&cluster.kafka(*id), &request, 5).error_code == code as i16)
    };
    eventually("the coordinator names the old broker", || {
        let log = cluster.log(answering(&cluster, ErrorCode::CoordinatorNotAvailable)?);
        log.contains(&refusal(3)).then_some(())
    });
    Runtime::new()
        .expect("a runtime")
        .block_on(grpc_is_refused(&cluster));
    await_shown(&cluster, &[3], 6);

    cluster.terminate(3);
    cluster.run_as(3, None);
    cluster.restart(3);
    eventually("the first transactional id", || {
        answering(&cluster, ErrorCode::None)
    });
    await_shown(&cluster, &[], METADATA_FORMAT);
}

/// Broker 3 is old. It takes no transactional record for a plain one.
async fn grpc_is_refused(cluster: &Cluster) {
    let client = Client::connect(&cluster.grpc(0)).expect("an address");
    let producer = copier(&client);
    let refused = producer.transaction().await;
    assert!(
        matches!(&refused, Err(TransactionFailure::Call(CallError::Refused(it))) if it.is(Reason::UpgradeFirst)),
        "{refused:?}"
    );
}

fn copier(client: &Client) -> Producer {
    Producer::open_transactional(
        client,
        ProducerSettings::default(),
        TransactionSettings::new("copier"),
    )
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_copier_writes_each_record_once_while_its_coordinator_and_its_broker_die() {
    const RECORDS: usize = 100;
    const PATIENCE: Duration = Duration::from_secs(120);
    // Each broker lacks a replica of some partition, and the last is no voter of the coordinators.
    let mut cluster = Cluster::start(4);
    for topic in ["in", "out"] {
        cluster.create_topic(topic, 4, 3, &[]).ok();
    }
    let lines: String = (0..RECORDS)
        .map(|number| format!("{number}:{number}\n"))
        .collect();
    cluster
        .piped("produce in --key-separator :", lines.as_bytes())
        .ok();
    let client = Client::connect(&cluster.grpc(3))
        .expect("an address")
        .read_committed();
    let [input, output] = ["in", "out"].map(|name| TopicName::new(name).expect("a name"));
    let mut consumer = Consumer::join(
        &client,
        "copiers",
        Subscription::to([input]),
        ConsumerSettings::default(),
    );
    let (producer, mut copied, mut round) = (copier(&client), 0, 0);
    while copied < RECORDS {
        round += 1;
        let mut transaction = producer
            .transaction()
            .await
            .expect("it begins")
            .reading(&mut consumer);
        for index in 0..10 {
            let read = timeout(PATIENCE, transaction.next())
                .await
                .expect("a record is left");
            let value = read
                .expect("it reads")
                .and_then(|it| it.value)
                .expect("a value");
            let sent = transaction.send(
                OutgoingRecord::new(output.clone())
                    .key(value.clone())
                    .value(value),
            );
            let delivery = sent.await.expect("it is open");
            if index == 0 {
                delivery.await.expect("it is written");
            }
        }
        let dies = match round {
            3 => eventually("the broker that is no voter lists it", || {
                let listed = cluster.typed_at(3, "transaction list --json").ok();
                let found = cluster
                    .typed_at(3, "transaction describe copier --json")
                    .ok()
                    .json();
                let is_listed = listed.stderr.is_empty() && listed.json()[0]["state"] == "ongoing";
                is_listed.then_some(Some(found["coordinator"].as_u64()? as u32))
            }),
            6 => Some(3),
            _ => None,
        };
        dies.into_iter().for_each(|id| cluster.kill(id));
        match transaction.commit().await {
            Ok(()) => copied += 10,
            Err(error) => assert!(
                error.is_transient() && error.certainly_not_committed() && round < 20,
                "{error:?}"
            ),
        }
        dies.into_iter().for_each(|id| cluster.restart(id));
    }
    eventually("the markers are written", || {
        let found = cluster.json("transaction describe copier");
        (found["state"] == "committed").then_some(())
    });
    let read = cluster
        .typed("consume out --from-beginning --until-end --read-committed")
        .ok()
        .text();
    let mut numbers: Vec<usize> = read
        .lines()
        .map(|line| line.parse().expect("a number"))
        .collect();
    numbers.sort_unstable();
    assert_eq!(numbers, Vec::from_iter(0..RECORDS));
}
