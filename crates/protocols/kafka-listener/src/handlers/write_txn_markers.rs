//! Lets an operator abort a transaction in single partitions. Brokers send their markers over the peer port.

use broker::At;
use kafka_wire::ErrorCode;
use kafka_wire::messages::add_partitions_to_txn::{TxnPartitionResult, TxnTopicResult};
use kafka_wire::messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerResult, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use model::access::{Operation, Resource};
use transaction_service::abort_in_partition;

use super::KafkaHandler;
use super::transactions::wire_code;
use crate::call::KafkaRequestContext;
use crate::{failure, numbers, rights};

impl KafkaHandler for WriteTxnMarkersRequest {
    async fn handle(self, call: &KafkaRequestContext) -> WriteTxnMarkersResponse {
        let allowed = rights::check(call, Operation::Alter, Resource::CLUSTER);
        let mut markers = Vec::new();
        for marker in &self.markers {
            let mut topics = Vec::new();
            for topic in &marker.topics {
                let (name, mut partitions) = (topic.name.clone(), Vec::new());
                for &partition_index in &topic.partitions {
                    let error_code = match &allowed {
                        Ok(()) => wire_code(abort(marker, &name, partition_index, call).await),
                        Err(refusal) => refusal.code.into(),
                    };
                    partitions.push(TxnPartitionResult {
                        partition_index,
                        error_code,
                    });
                }
                topics.push(TxnTopicResult { name, partitions });
            }
            markers.push(WritableTxnMarkerResult {
                producer_id: marker.producer_id,
                topics,
            });
        }
        WriteTxnMarkersResponse { markers }
    }
}

async fn abort(
    marker: &WritableTxnMarker,
    topic: &str,
    partition: i32,
    call: &KafkaRequestContext,
) -> Result<(), ErrorCode> {
    // Only a coordinator knows whether a transaction is whole.
    if marker.transaction_result {
        return Err(ErrorCode::InvalidRequest);
    }
    let producer = numbers::producer(marker.producer_id, marker.producer_epoch)?;
    let topic = numbers::topic(topic)?;
    let partition = numbers::partition(partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let aborted = abort_in_partition(&call.broker, &topic, partition, producer).await;
    if !aborted.map_err(|error| failure::produce(&At::new(&topic, partition, error)))? {
        return Err(ErrorCode::InvalidProducerEpoch);
    }
    call.caller.audit(format_args!(
        "aborted the transaction of producer {} in partition {partition} of topic `{topic}`",
        producer.id
    ));
    Ok(())
}
