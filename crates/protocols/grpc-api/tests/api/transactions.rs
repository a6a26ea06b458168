//! Transactions with plain messages: their records and offsets, bad input, and what operators see.

mod coordinator;
mod offsets;

use broker_fixture::{eventually, eventually_some};
use model::ProducerId;
use model::batch::{Codec, ProducerStamp};
use rpc::v1;
use rpc::v1::produce_batch::Payload;
use rpc::v1::producer_client::ProducerClient;
use rpc::v1::transaction_client::TransactionClient;
use rpc::v1::transactional_batch::Payload as Inner;
use tonic::Status;
use tonic::transport::Channel;

use crate::stage::{Stage, batch, encoded, from, plain, reason, reason_in, value, values};

/// A transactional producer that writes one batch per partition and transaction.
#[derive(Clone)]
pub(crate) struct Payer {
    pub(crate) channel: Channel,
    pub(crate) producer: v1::TransactionalProducer,
}

/// Repeats a call as the API asks clients to.
async fn repeated<T>(
    call: impl AsyncFn() -> Result<tonic::Response<T>, Status>,
) -> Result<T, Status> {
    eventually_some("a final answer", async || match call().await {
        Err(status) if v1::Error::from_status(&status).retry() != rpc::Retry::Never => None,
        answer => Some(answer.map(tonic::Response::into_inner)),
    })
    .await
}

impl Payer {
    pub(crate) async fn start(channel: &Channel, id: &str) -> Self {
        let request = v1::InitTransactionsRequest {
            transactional_id: id.to_owned(),
            timeout_ms: 3_600_000,
            current: None,
        };
        let granted = repeated(async || {
            TransactionClient::new(channel.clone())
                .init_transactions(request.clone())
                .await
        });
        Self {
            channel: channel.clone(),
            producer: granted.await.unwrap().producer.unwrap(),
        }
    }

    fn api(&self) -> TransactionClient<Channel> {
        TransactionClient::new(self.channel.clone())
    }

    pub(crate) async fn send(&self, topic: &str, text: &str) -> v1::ProduceResult {
        let request = v1::ProduceRequest {
            batches: vec![transactional(&self.producer, topic, text)],
            acks: 0,
        };
        eventually_some("a final result", async || {
            let answer = ProducerClient::new(self.channel.clone())
                .produce(request.clone())
                .await;
            let result = answer.unwrap().into_inner().results.remove(0);
            result
                .error
                .as_ref()
                .is_none_or(|it| it.retry() == rpc::Retry::Never)
                .then_some(result)
        })
        .await
    }

    pub(crate) async fn add_offset(
        &self,
        group: &str,
        topic: &str,
        offset: i64,
    ) -> Result<(), Status> {
        let request = v1::AddOffsetsRequest {
            producer: Some(self.producer.clone()),
            commit: commit(group, topic, offset),
        };
        repeated(async || self.api().add_offsets(request.clone()).await)
            .await
            .map(drop)
    }

    pub(crate) async fn end(&mut self, commit: bool) -> Result<(), Status> {
        let request = v1::EndTransactionRequest {
            producer: Some(self.producer.clone()),
            commit: Some(commit),
        };
        let ended = repeated(async || self.api().end_transaction(request.clone()).await).await?;
        self.producer = ended.producer.unwrap();
        Ok(())
    }

    pub(crate) async fn describe(&self) -> v1::DescribeTransactionResponse {
        let request = v1::DescribeTransactionRequest {
            transactional_id: self.producer.transactional_id.clone(),
        };
        repeated(async || self.api().describe_transaction(request.clone()).await)
            .await
            .unwrap()
    }

    /// Ends the transaction and waits for its markers.
    pub(crate) async fn finish(&mut self, commit: bool) {
        self.end(commit).await.unwrap();
        eventually("the markers are written", async || {
            self.describe().await.info.unwrap().open_ms.is_none()
        })
        .await;
    }
}

pub(crate) fn commit(group: &str, topic: &str, offset: i64) -> Option<v1::CommitOffsetsRequest> {
    Some(v1::CommitOffsetsRequest {
        group: group.to_owned(),
        offsets: vec![v1::CommitOffset {
            topic: topic.to_owned(),
            offset,
            ..Default::default()
        }],
        ..Default::default()
    })
}

pub(crate) fn transactional(
    by: &v1::TransactionalProducer,
    topic: &str,
    text: &str,
) -> v1::ProduceBatch {
    let records = v1::PlainRecords {
        records: vec![value(text)],
        sequence: Some(v1::ProducerSequence {
            producer_id: by.producer_id,
            epoch: by.epoch,
            base_sequence: 0,
        }),
        compression: 0,
    };
    wrapped(&by.transactional_id, topic, Inner::Records(records))
}

fn wrapped(id: &str, topic: &str, payload: Inner) -> v1::ProduceBatch {
    v1::ProduceBatch {
        payload: Some(Payload::Transactional(v1::TransactionalBatch {
            transactional_id: id.to_owned(),
            payload: Some(payload),
        })),
        ..plain(topic, 0, &[])
    }
}

pub(crate) async fn committed(stage: &Stage, topic: &str) -> Vec<String> {
    let request = v1::FetchRequest {
        partitions: vec![from(topic, 0, 0)],
        isolation: v1::IsolationLevel::ReadCommitted.into(),
        ..Default::default()
    };
    values(
        &stage
            .consumer()
            .fetch(request)
            .await
            .unwrap()
            .into_inner()
            .results[0]
            .records,
    )
}

#[tokio::test]
async fn records_show_only_once_committed_and_every_call_may_be_repeated() {
    let stage = Stage::open().await;
    let mut payer = Payer::start(&stage.channel, "payer").await;
    for (text, commit) in [("aborted", false), ("paid", true)] {
        for topic in ["debits", "credits"] {
            assert_eq!(payer.send(topic, text).await.error, None);
            assert!(payer.send(topic, text).await.duplicate);
            assert_eq!(committed(&stage, topic).await, [""; 0]);
        }
        let mut late = payer.clone();
        payer.finish(commit).await;
        assert_eq!(
            reason_in(late.send("debits", "late").await.error),
            "PRODUCER_FENCED"
        );
        assert_eq!(reason(late.end(!commit).await), "PRODUCER_FENCED");
        late.end(commit).await.unwrap();
        assert_eq!(late.producer, payer.producer);
    }
    for topic in ["debits", "credits"] {
        assert_eq!(committed(&stage, topic).await, ["paid"]);
    }
    assert_eq!(reason(payer.end(true).await), "INVALID_TRANSACTION_STATE");
}

#[tokio::test]
async fn a_batch_that_is_not_wholly_of_its_transaction_is_refused_and_nothing_is_written() {
    let stage = Stage::open().await;
    let payer = Payer::start(&stage.channel, "payer").await;
    Payer::start(&stage.channel, "other").await;
    assert_eq!(payer.send("t", "first").await.error, None);
    let stamp = ProducerStamp {
        id: ProducerId::new(payer.producer.producer_id as u64),
        epoch: 0,
        base_sequence: 1,
    };
    let mut forged = batch(&["forged"], Codec::None);
    forged.set_producer(stamp);
    let without_bit = forged.to_bytes();
    forged.set_transactional_producer(stamp);
    let (with_bit, mut marker) = (forged.to_bytes(), forged.to_bytes().to_vec());
    // The control bit of the attributes.
    marker[22] |= 1 << 5;
    let sound = || wrapped("payer", "t", Inner::Encoded(with_bit.clone()));
    let unnumbered = v1::PlainRecords {
        records: vec![value("v")],
        ..Default::default()
    };
    for (batch, expected) in [
        (encoded("t", with_bit.clone()), "TRANSACTIONAL_BATCH"),
        (encoded("t", without_bit.clone()), "TRANSACTIONAL_BATCH"),
        (
            wrapped("payer", "t", Inner::Encoded(without_bit)),
            "TRANSACTIONAL_BATCH",
        ),
        (
            wrapped("payer", "t", Inner::Encoded(marker.into())),
            "CONTROL_BATCH",
        ),
        (
            wrapped("other", "t", Inner::Encoded(with_bit.clone())),
            "PRODUCER_FENCED",
        ),
        (
            wrapped("", "t", Inner::Encoded(with_bit.clone())),
            "INVALID_FIELD",
        ),
        (
            wrapped("payer", "t", Inner::Records(unnumbered)),
            "INVALID_FIELD",
        ),
        (
            v1::ProduceBatch {
                partition: None,
                ..sound()
            },
            "INVALID_FIELD",
        ),
        (
            v1::ProduceBatch {
                partition: Some(7),
                ..sound()
            },
            "UNKNOWN_PARTITION",
        ),
    ] {
        let error = stage.produce(vec![batch.clone()]).await.remove(0).error;
        assert_eq!(reason_in(error), expected, "{batch:?}");
    }
    let unacknowledged = v1::ProduceRequest {
        batches: vec![sound()],
        acks: v1::Acks::None.into(),
    };
    let mut refused = stage
        .producer()
        .produce(unacknowledged)
        .await
        .unwrap()
        .into_inner();
    assert_eq!(reason_in(refused.results.remove(0).error), "INVALID_FIELD");
    let written = stage.produce(vec![sound()]).await.remove(0);
    assert_eq!(
        (written.error, written.base_offset, written.duplicate),
        (None, 1, false)
    );
}

#[tokio::test]
async fn an_invalid_timeout_is_refused() {
    let stage = Stage::open().await;
    for timeout_ms in [-1, 3_600_001] {
        let request = v1::InitTransactionsRequest {
            transactional_id: "payer".to_owned(),
            timeout_ms,
            current: None,
        };
        let refused = TransactionClient::new(stage.channel.clone())
            .init_transactions(request)
            .await;
        assert_eq!(reason(refused), "INVALID_FIELD");
    }
}

#[tokio::test]
async fn the_list_has_open_transactions_first_and_an_abort_ends_only_the_one_it_names() {
    let stage = Stage::open().await;
    stage.create("t", 3, &[]).await;
    for id in ["idle", "idle:later", "idle:latest"] {
        Payer::start(&stage.channel, id).await;
    }
    let mut older = Payer::start(&stage.channel, "z:older").await;
    older.send("t", "committed").await;
    let first = older.describe().await.info.unwrap();
    older.finish(true).await;
    older.send("t", "aborted").await;
    let second = older.describe().await.info.unwrap();
    eventually("the clock moves", async || {
        stage.broker.clock().now().as_millis() > second.since_ms
    })
    .await;
    let newer = Payer::start(&stage.channel, "newer").await;
    let partitions = vec![v1::TopicPartitions {
        topic: "t".to_owned(),
        partitions: vec![1, 2],
    }];
    let request = v1::AddPartitionsRequest {
        producer: Some(newer.producer.clone()),
        partitions: partitions.clone(),
    };
    newer.api().add_partitions(request).await.unwrap();
    assert_eq!(newer.describe().await.partitions, partitions);
    for (all, expected) in [
        (false, &["z:older", "newer"][..]),
        (
            true,
            &["z:older", "newer", "idle", "idle:later", "idle:latest"],
        ),
    ] {
        let mut page_token = String::new();
        for id in expected {
            let request = v1::ListTransactionsRequest {
                all,
                page_size: 1,
                page_token,
            };
            let page = newer
                .api()
                .list_transactions(request)
                .await
                .unwrap()
                .into_inner();
            assert_eq!(
                Vec::from_iter(page.transactions.iter().map(|it| &it.transactional_id)),
                [id]
            );
            assert!(page.is_current);
            page_token = page.next_page_token;
        }
        assert_eq!(page_token, "");
    }
    let abort = async |id: &str, number| {
        let request = v1::AbortTransactionRequest {
            transactional_id: id.to_owned(),
            number,
        };
        newer.api().abort_transaction(request).await
    };
    assert_eq!(
        reason(abort("missing", None).await),
        "UNKNOWN_TRANSACTIONAL_ID"
    );
    assert_eq!(
        reason(abort("idle", None).await),
        "INVALID_TRANSACTION_STATE"
    );
    assert_eq!(
        reason(abort("z:older", Some(first.number)).await),
        "INVALID_TRANSACTION_STATE"
    );
    for _ in 0..2 {
        abort("z:older", Some(second.number)).await.unwrap();
    }
    assert_eq!(reason(older.end(true).await), "PRODUCER_FENCED");
    stage.produce(vec![plain("t", 0, &["later"])]).await;
    eventually("readers go on", async || {
        committed(&stage, "t").await == ["committed", "later"]
    })
    .await;
}
