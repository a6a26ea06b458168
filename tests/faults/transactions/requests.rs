//! The load's requests as Kafka's messages, in the versions of either transaction protocol.

use checker::transactions::Partition;
use kafka_wire::ErrorCode;
use kafka_wire::messages::add_offsets_to_txn::AddOffsetsToTxnRequest;
use kafka_wire::messages::add_partitions_to_txn::{AddPartitionsToTxnRequest, TxnTopic};
use kafka_wire::messages::end_txn::EndTxnRequest;
use kafka_wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use kafka_wire::messages::init_producer_id::InitProducerIdRequest;
use kafka_wire::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use kafka_wire::messages::offset_fetch::{OffsetFetchRequest, OffsetFetchRequestTopic};
use kafka_wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use kafka_wire::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use model::batch::Batch;
use model::{Isolation, ProducerId, ProducerIdAndEpoch};
use strandline_tests::transactions::{
    Failure, Fetched, Owner, Protocol, Reply, Request, WHOLE_TOPIC, topic_of,
};

use super::connection::KafkaLink;

/// What Kafka's clients retry.
const TRANSIENT: &[ErrorCode] = &[
    ErrorCode::UnknownTopicOrPartition,
    ErrorCode::LeaderNotAvailable,
    ErrorCode::NotLeaderOrFollower,
    ErrorCode::RequestTimedOut,
    ErrorCode::CoordinatorLoadInProgress,
    ErrorCode::CoordinatorNotAvailable,
    ErrorCode::NotCoordinator,
    ErrorCode::NotEnoughReplicas,
    ErrorCode::NotEnoughReplicasAfterAppend,
    ErrorCode::ConcurrentTransactions,
    ErrorCode::KafkaStorageError,
    ErrorCode::UnstableOffsetCommit,
];

const REFUSALS: &[ErrorCode] = &[
    ErrorCode::UnknownProducerId,
    ErrorCode::InvalidProducerEpoch,
    ErrorCode::ProducerFenced,
    ErrorCode::InvalidTxnState,
];

type Performed = Result<Reply, Failure>;

impl KafkaLink {
    pub(super) async fn perform(&mut self, request: Request) -> Performed {
        match request {
            Request::InitPlain => self.init(InitProducerIdRequest::default()).await,
            Request::Init {
                id,
                timeout,
                current,
            } => {
                let request = InitProducerIdRequest {
                    transactional_id: Some(id),
                    transaction_timeout_ms: timeout.as_millis() as i32,
                    producer_id: current.map_or(-1, |it| it.id.get() as i64),
                    producer_epoch: current.map_or(-1, |it| it.epoch),
                };
                self.init(request).await
            }
            Request::AddPartition(owner, partition) => self.add_partition(owner, partition).await,
            Request::AddGroup(owner, group) => self.add_group(owner, group).await,
            Request::Produce(owner, partition, batch) => {
                self.produce(owner, partition, batch).await
            }
            Request::CommitOffset(owner, group, offset) => {
                self.commit_offset(owner, group, offset).await
            }
            Request::End { owner, commits } => self.end(owner, commits).await,
            Request::Fetch {
                partition,
                from,
                bytes_max,
            } => self.fetch(partition, from, bytes_max).await,
            Request::Latest(partition, isolation) => self.latest(partition, isolation).await,
            Request::StableOffset(group) => self.stable_offset(group).await,
        }
    }

    async fn init(&mut self, request: InitProducerIdRequest) -> Performed {
        let response = self.ask(request, 4).await?;
        check(response.error_code)?;
        Ok(producer(response.producer_id, response.producer_epoch))
    }

    async fn add_partition(&mut self, owner: Owner, partition: Partition) -> Performed {
        let request = AddPartitionsToTxnRequest {
            transactional_id: owner.id,
            producer_id: owner.producer.id.get() as i64,
            producer_epoch: owner.producer.epoch,
            topics: vec![TxnTopic {
                name: topic_of(partition).to_owned(),
                partitions: vec![partition.index() as i32],
            }],
        };
        check(self.ask(request, 3).await?.topics[0].partitions[0].error_code)
    }

    async fn add_group(&mut self, owner: Owner, group_id: String) -> Performed {
        let request = AddOffsetsToTxnRequest {
            transactional_id: owner.id,
            producer_id: owner.producer.id.get() as i64,
            producer_epoch: owner.producer.epoch,
            group_id,
        };
        check(self.ask(request, 3).await?.error_code)
    }

    async fn produce(
        &mut self,
        owner: Option<Owner>,
        partition: Partition,
        batch: Batch,
    ) -> Performed {
        let version = owner.as_ref().map_or(12, |it| version(it.protocol, 12));
        let request = ProduceRequest {
            transactional_id: owner.map(|it| it.id),
            acks: -1,
            timeout_ms: 30_000,
            topic_data: vec![TopicProduceData {
                name: topic_of(partition).to_owned(),
                partition_data: vec![PartitionProduceData {
                    index: partition.index() as i32,
                    records: Some(batch.to_bytes()),
                }],
                ..Default::default()
            }],
        };
        let response = self.ask(request, version).await?;
        let result = &response.responses[0].partition_responses[0];
        offset(result.error_code, result.base_offset)
    }

    async fn commit_offset(&mut self, owner: Owner, group_id: String, offset: u64) -> Performed {
        let request = TxnOffsetCommitRequest {
            transactional_id: owner.id,
            producer_id: owner.producer.id.get() as i64,
            producer_epoch: owner.producer.epoch,
            group_id,
            topics: vec![TxnOffsetCommitRequestTopic {
                name: WHOLE_TOPIC.to_owned(),
                partitions: vec![TxnOffsetCommitRequestPartition {
                    committed_offset: offset as i64,
                    ..Default::default()
                }],
            }],
            ..Default::default()
        };
        let response = self.ask(request, version(owner.protocol, 5)).await?;
        check(response.topics[0].partitions[0].error_code)
    }

    async fn end(&mut self, owner: Owner, committed: bool) -> Performed {
        let request = EndTxnRequest {
            transactional_id: owner.id,
            producer_id: owner.producer.id.get() as i64,
            producer_epoch: owner.producer.epoch,
            committed,
        };
        let response = self.ask(request, version(owner.protocol, 5)).await?;
        check(response.error_code)?;
        Ok(producer(response.producer_id, response.producer_epoch))
    }

    async fn fetch(&mut self, partition: Partition, from: u64, bytes_max: u32) -> Performed {
        let request = FetchRequest {
            isolation_level: 1,
            topics: vec![FetchTopic {
                topic: topic_of(partition).to_owned(),
                partitions: vec![FetchPartition {
                    partition: partition.index() as i32,
                    fetch_offset: from as i64,
                    partition_max_bytes: bytes_max as i32,
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        };
        let mut response = self.ask(request, 12).await?;
        check(response.error_code)?;
        let read = response.responses[0].partitions.remove(0);
        check(read.error_code)?;
        let aborted = read.aborted_transactions.into_iter().flatten();
        Ok(Reply::Fetched(Fetched {
            batches: read.records.map_or(Vec::new(), |it| it.0),
            last_stable: read.last_stable_offset.try_into().expect("an offset"),
            aborted: aborted
                .map(|it| (it.first_offset as u64, it.producer_id as u64))
                .collect(),
            next: None,
        }))
    }

    async fn latest(&mut self, partition: Partition, isolation: Isolation) -> Performed {
        let request = ListOffsetsRequest {
            replica_id: -1,
            isolation_level: (isolation == Isolation::ReadCommitted).into(),
            topics: vec![ListOffsetsTopic {
                name: topic_of(partition).to_owned(),
                partitions: vec![ListOffsetsPartition {
                    partition_index: partition.index() as i32,
                    timestamp: -1,
                    ..Default::default()
                }],
            }],
            ..Default::default()
        };
        let response = self.ask(request, 7).await?;
        let found = &response.topics[0].partitions[0];
        offset(found.error_code, found.offset)
    }

    async fn stable_offset(&mut self, group_id: String) -> Performed {
        let request = OffsetFetchRequest {
            group_id,
            topics: Some(vec![OffsetFetchRequestTopic {
                name: WHOLE_TOPIC.to_owned(),
                partition_indexes: vec![0],
            }]),
            require_stable: true,
            ..Default::default()
        };
        let response = self.ask(request, 7).await?;
        check(response.error_code)?;
        let found = &response.topics[0].partitions[0];
        offset(found.error_code, found.committed_offset)
    }
}

/// A request's first version of protocol 2, or its last of protocol 1.
fn version(protocol: Protocol, first_of_two: i16) -> i16 {
    first_of_two - i16::from(protocol == Protocol::One)
}

fn check(code: i16) -> Performed {
    let is_in = |codes: &[ErrorCode]| codes.iter().any(|it| i16::from(*it) == code);
    match code {
        0 => Ok(Reply::Empty),
        _ if is_in(TRANSIENT) => Err(Failure::Transient),
        _ if is_in(REFUSALS) => Err(Failure::Refused),
        _ => Err(Failure::Unexpected(format!("error code {code}"))),
    }
}

fn offset(code: i16, offset: i64) -> Performed {
    check(code)?;
    Ok(offset.try_into().map_or(Reply::Empty, Reply::Offset))
}

fn producer(id: i64, epoch: i16) -> Reply {
    let id = id.try_into().map(ProducerId::new);
    id.map_or(Reply::Empty, |id| {
        Reply::Producer(ProducerIdAndEpoch { id, epoch })
    })
}
