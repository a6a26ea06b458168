//! Entry point for fuzzing request decoding and validation.

use grpc_api::fuzzing::read;
use rpc::v1;

use crate::topic::requests;

/// [`grpc_api::fuzzing::every_request`], and the validation of this crate's requests.
pub fn every_request(bytes: &[u8], message_bytes_max: usize) -> usize {
    if let Some(wanted) = read::<v1::CreateTopicRequest>(bytes) {
        let _ = requests::create(wanted);
    }
    if let Some(wanted) = read::<v1::DeleteRecordsRequest>(bytes) {
        let _ = requests::delete_records(&wanted);
    }
    grpc_api::fuzzing::every_request(bytes, message_bytes_max)
}
