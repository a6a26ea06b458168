use super::*;

const HERE: &str = "127.0.0.1:1";

fn partition(number: u32) -> TopicPartition {
    TopicPartition {
        topic: model::TopicName::new("t").unwrap(),
        partition: model::PartitionIndex::new(number),
    }
}

/// A consumer with one stream to an arbitrary broker that has not responded yet.
fn reading(partitions: u32) -> BatchConsumer {
    let client = Client::connect(HERE).unwrap();
    let starts = (0..partitions).map(|number| (partition(number), Offset::ZERO));
    let mut consumer = BatchConsumer::subscribe(&client, starts, BatchConsumerSettings::default());
    reopen(&mut consumer);
    consumer
}

fn reopen(consumer: &mut BatchConsumer) {
    for cursor in consumer.cursors.values_mut() {
        cursor.not_before = Instant::now();
    }
    consumer.open(None, 100);
}

fn refused(number: i32, reason: rpc::Reason) -> v1::SubscribeResponse {
    let result = v1::FetchResult {
        topic: "t".to_owned(),
        partition: number,
        error: Some(v1::Error::new(reason, "no")),
        ..v1::FetchResult::default()
    };
    v1::SubscribeResponse {
        results: vec![result],
        used_bytes: 0,
    }
}

/// Processes a response and all its results.
fn hear(consumer: &mut BatchConsumer, message: v1::SubscribeResponse) -> Result<(), ConsumeError> {
    consumer.handle_response(&None, message);
    while let Some((source, result)) = consumer.ready.pop_front() {
        consumer.take_chunk(&source, result)?;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_idle_topics_stream_is_retried_when_it_breaks_again_much_later() {
    let mut consumer = reading(1);
    consumer.handle_stream_end(&None, None).unwrap();
    assert!(consumer.trouble().borrow().is_some());
    reopen(&mut consumer);
    hear(&mut consumer, v1::SubscribeResponse::default()).unwrap();
    assert!(consumer.trouble().borrow().is_none());
    tokio::time::sleep(Duration::from_secs(3600)).await;
    consumer.handle_stream_end(&None, None).unwrap();
}

#[tokio::test(start_paused = true)]
async fn retries_of_a_refused_partition_time_out_while_others_are_healthy() {
    let mut consumer = reading(2);
    let started = Instant::now();
    let refusal = loop {
        if let Err(error) = hear(&mut consumer, refused(1, rpc::Reason::NotLeader)) {
            break error;
        }
        hear(&mut consumer, v1::SubscribeResponse::default()).unwrap();
        tokio::time::sleep(Duration::from_secs(1)).await;
        consumer.drop_stream(&None);
        reopen(&mut consumer);
    };
    assert!(matches!(refusal, ConsumeError::Partition { .. }));
    let waited = started.elapsed();
    assert!(waited >= consumer.settings.retry_for && waited < consumer.settings.retry_for * 2);
}

#[tokio::test(start_paused = true)]
async fn a_leader_hint_is_followed_and_a_permanently_refused_partition_is_dropped() {
    let mut consumer = reading(3);
    let mut moved = refused(1, rpc::Reason::NotLeader);
    let leader = "127.0.0.1:2".to_owned();
    let error = moved.results[0].error.as_mut().unwrap();
    error
        .metadata
        .insert("leader_address".to_owned(), leader.clone());
    hear(&mut consumer, moved).unwrap();
    tokio::time::sleep(Duration::from_secs(1)).await;
    consumer.open_due_streams().await;
    let read =
        |consumer: &BatchConsumer, source: &StreamSource| consumer.streams[source].partitions.len();
    assert_eq!(
        (read(&consumer, &Some(leader)), read(&consumer, &None)),
        (1, 2)
    );
    let shares = consumer.streams.values().map(SubscribeStream::share);
    let credit = i64::try_from(consumer.settings.credit_bytes).unwrap();
    assert!(shares.sum::<i64>() <= credit);
    let gone = hear(&mut consumer, refused(2, rpc::Reason::UnknownPartition));
    assert!(gone.is_err());
    assert_eq!(consumer.cursors.len(), 2);
}

#[tokio::test]
async fn leaving_out_a_partition_keeps_the_stream_of_the_others() {
    let mut consumer = reading(2);
    consumer.unsubscribe(&partition(0));
    assert!(consumer.cursors[&partition(1)].is_read);
    assert_eq!(consumer.streams[&None].partitions, [partition(1)].into());
    // Results still in flight for it are dropped.
    hear(&mut consumer, refused(0, rpc::Reason::UnknownTopic)).unwrap();
    consumer.unsubscribe(&partition(1));
    assert!(consumer.streams.is_empty());
}
