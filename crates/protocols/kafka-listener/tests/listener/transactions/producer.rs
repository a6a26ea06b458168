//! A transactional producer of either protocol version, for partition 0 of topic `t`.

use kafka_wire::ErrorCode;
use kafka_wire::messages::add_offsets_to_txn::AddOffsetsToTxnRequest;
use kafka_wire::messages::add_partitions_to_txn::{AddPartitionsToTxnRequest, TxnTopic};
use kafka_wire::messages::end_txn::EndTxnRequest;
use kafka_wire::messages::init_producer_id::InitProducerIdRequest;
use kafka_wire::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use kafka_wire::messages::write_txn_markers::{WritableTxnMarker, WriteTxnMarkersRequest};
use model::batch::ProducerStamp;
use model::{ProducerId, TransactionalId};

use crate::stage::{Client, Stage, batch, produce_request};
use broker_fixture::{eventually, eventually_some};

/// Builds the requests of one producer.
#[derive(Clone, Copy)]
pub(crate) struct Owner {
    pub(crate) name: &'static str,
    pub(crate) id: i64,
    pub(crate) epoch: i16,
}

pub(crate) fn first_partition(topic: &str) -> Vec<TxnTopic> {
    vec![TxnTopic {
        name: topic.to_owned(),
        partitions: vec![0],
    }]
}

impl Owner {
    pub(crate) fn init(name: &str, transaction_timeout_ms: i32) -> InitProducerIdRequest {
        InitProducerIdRequest {
            transactional_id: Some(name.to_owned()),
            transaction_timeout_ms,
            ..Default::default()
        }
    }

    pub(crate) fn add_partition(self, topic: &str) -> AddPartitionsToTxnRequest {
        AddPartitionsToTxnRequest {
            transactional_id: self.name.to_owned(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            topics: first_partition(topic),
        }
    }

    pub(crate) fn add_group(self, group: &str) -> AddOffsetsToTxnRequest {
        AddOffsetsToTxnRequest {
            transactional_id: self.name.to_owned(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            group_id: group.to_owned(),
        }
    }

    pub(crate) fn commit_offset(
        self,
        group: &str,
        topic: &str,
        committed_offset: i64,
    ) -> TxnOffsetCommitRequest {
        let partitions = vec![TxnOffsetCommitRequestPartition {
            committed_offset,
            ..Default::default()
        }];
        TxnOffsetCommitRequest {
            transactional_id: self.name.to_owned(),
            group_id: group.to_owned(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            topics: vec![TxnOffsetCommitRequestTopic {
                name: topic.to_owned(),
                partitions,
            }],
            ..Default::default()
        }
    }

    pub(crate) fn end(self, committed: bool) -> EndTxnRequest {
        EndTxnRequest {
            transactional_id: self.name.to_owned(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            committed,
        }
    }

    pub(crate) fn marker(self, topic: &str, transaction_result: bool) -> WriteTxnMarkersRequest {
        let marker = WritableTxnMarker {
            producer_id: self.id,
            producer_epoch: self.epoch,
            transaction_result,
            topics: first_partition(topic),
            coordinator_epoch: 0,
        };
        WriteTxnMarkersRequest {
            markers: vec![marker],
        }
    }
}

pub(crate) struct Producer<'a> {
    stage: &'a Stage,
    pub(crate) client: Client,
    pub(crate) owner: Owner,
    pub(crate) sequence: i32,
    is_old: bool,
}

impl<'a> Producer<'a> {
    pub(crate) async fn start(stage: &'a Stage, name: &'static str, is_old: bool) -> Self {
        Self::with_timeout(stage, name, is_old, 600_000).await
    }

    pub(crate) async fn with_timeout(
        stage: &'a Stage,
        name: &'static str,
        is_old: bool,
        timeout_ms: i32,
    ) -> Self {
        let mut client = stage.client().await;
        let granted = eventually_some("the last transaction has ended", async || {
            let response = client.ask(&Owner::init(name, timeout_ms), 5).await;
            (response.error_code != ErrorCode::ConcurrentTransactions as i16).then_some(response)
        })
        .await;
        assert_eq!(granted.error_code, 0);
        let owner = Owner {
            name,
            id: granted.producer_id,
            epoch: granted.producer_epoch,
        };
        Self {
            stage,
            client,
            owner,
            sequence: 0,
            is_old,
        }
    }

    pub(crate) async fn send(&mut self, value: &str) {
        if self.is_old {
            self.client.ask(&self.owner.add_partition("t"), 3).await;
        }
        assert_eq!(self.produce(value).await, 0);
    }

    /// Only the Produce request. Returns its code.
    pub(crate) async fn produce(&mut self, value: &str) -> i16 {
        let mut batch = batch(&[value]);
        batch.set_transactional_producer(ProducerStamp {
            id: ProducerId::new(self.owner.id as u64),
            epoch: self.owner.epoch,
            base_sequence: self.sequence,
        });
        let mut request = produce_request("t", -1, vec![batch.to_bytes()]);
        request.transactional_id = Some(self.owner.name.to_owned());
        let response = self.client.ask(&request, 12 - i16::from(self.is_old)).await;
        let code = response.responses[0].partition_responses[0].error_code;
        self.sequence += i32::from(code == 0);
        code
    }

    pub(crate) async fn send_offset(&mut self, offset: i64) {
        if self.is_old {
            self.client.ask(&self.owner.add_group("g"), 3).await;
        }
        let request = self.owner.commit_offset("g", "t", offset);
        let response = self.client.ask(&request, 5 - i16::from(self.is_old)).await;
        assert_eq!(response.topics[0].partitions[0].error_code, 0);
    }

    /// Returns the code. After a success it waits for the markers.
    pub(crate) async fn end(&mut self, commits: bool) -> i16 {
        let response = self
            .client
            .ask(&self.owner.end(commits), 5 - i16::from(self.is_old))
            .await;
        if response.error_code == 0 {
            if !self.is_old {
                (self.owner.epoch, self.sequence) = (response.producer_epoch, 0);
            }
            self.ended().await;
        }
        response.error_code
    }

    pub(crate) async fn ended(&self) {
        let id = TransactionalId::new(self.owner.name).unwrap();
        eventually("the markers are written", async || {
            let record = self.stage.broker.describe_transaction(&id).await;
            !record.unwrap().unwrap().is_open()
        })
        .await;
    }
}
