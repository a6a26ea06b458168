//! Requests about transactions. Their producer is unknown, so they change nothing.

use kafka_wire::messages::add_offsets_to_txn::AddOffsetsToTxnRequest;
use kafka_wire::messages::add_partitions_to_txn::{AddPartitionsToTxnRequest, TxnTopic};
use kafka_wire::messages::describe_producers::DescribeProducersRequest;
use kafka_wire::messages::describe_transactions::DescribeTransactionsRequest;
use kafka_wire::messages::end_txn::EndTxnRequest;
use kafka_wire::messages::init_producer_id::InitProducerIdRequest;
use kafka_wire::messages::txn_offset_commit::TxnOffsetCommitRequest;
use kafka_wire::messages::write_txn_markers::WriteTxnMarkersRequest;

use super::Names;
use crate::transactions::{Owner, first_partition};

impl Names {
    fn owner(&self) -> Owner {
        Owner {
            name: self.group,
            id: 1 << 40,
            epoch: 0,
        }
    }

    fn txn_topics(&self) -> Vec<TxnTopic> {
        first_partition(self.topic)
    }

    pub(in crate::rights) fn init_transactions(&self) -> InitProducerIdRequest {
        Owner::init(self.group, 60_000)
    }

    pub(in crate::rights) fn add_partitions(&self) -> AddPartitionsToTxnRequest {
        self.owner().add_partition(self.topic)
    }

    pub(in crate::rights) fn add_offsets(&self) -> AddOffsetsToTxnRequest {
        self.owner().add_group(self.group)
    }

    pub(in crate::rights) fn txn_offset_commit(&self) -> TxnOffsetCommitRequest {
        self.owner().commit_offset(self.group, self.topic, 1)
    }

    pub(in crate::rights) fn end_txn(&self) -> EndTxnRequest {
        self.owner().end(false)
    }

    pub(in crate::rights) fn write_markers(&self) -> WriteTxnMarkersRequest {
        self.owner().marker(self.topic, false)
    }

    pub(in crate::rights) fn describe_producers(&self) -> DescribeProducersRequest {
        DescribeProducersRequest {
            topics: self.txn_topics(),
        }
    }

    pub(in crate::rights) fn describe_transactions(&self) -> DescribeTransactionsRequest {
        DescribeTransactionsRequest {
            transactional_ids: vec![self.group.to_owned()],
        }
    }
}
