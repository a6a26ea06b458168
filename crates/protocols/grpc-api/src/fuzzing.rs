//! Entry point for fuzzing request decoding and validation.

use prost::{Message, Name};
use rpc::codec::BoundedDecoder;
use rpc::v1;

use crate::consumer::request;
use crate::page;

/// Decodes the bytes as each listed request type and validates them. Returns how many types decoded.
///
/// # Panics
/// If a decoded request does not round-trip, or a validated one exceeds its limits.
pub fn every_request(bytes: &[u8], message_bytes_max: usize) -> usize {
    let mut found = 0;
    macro_rules! read {
        ($($request:ident),+) => {
            $(found += usize::from(read::<v1::$request>(bytes).is_some());)+
        };
    }
    read!(
        InitProducerRequest,
        ProduceRequest,
        ProduceStreamRequest,
        SubscribeRequest,
        InitTransactionsRequest,
        AddPartitionsRequest,
        AddOffsetsRequest,
        EndTransactionRequest,
        ListTransactionsRequest,
        DescribeTransactionRequest,
        AbortTransactionRequest,
        AbortHangingTransactionRequest,
        ListSubjectsRequest,
        GetSchemaRequest,
        AddSchemaRequest,
        DeleteSchemaRequest,
        SetCompatibilityRequest,
        DecodeRecordsRequest,
        EncodeValuesRequest,
        PutTransformRequest,
        ListTransformsRequest,
        ControlTransformRequest,
        GetTopicRequest,
        UpdateTopicRequest,
        DeleteTopicRequest,
        CreatePartitionsRequest,
        ApplyRetentionRequest,
        CompactTopicRequest,
        EraseKeyRequest,
        DescribeCompactionRequest,
        AcceptLossRequest,
        DescribeClusterRequest,
        DescribeVersionsRequest,
        TransferLeadershipRequest,
        ReassignPartitionsRequest,
        RebalanceRequest,
        DrainRequest,
        UndrainRequest,
        DecommissionRequest,
        ListMovesRequest,
        ListBrokersRequest,
        DescribePartitionsRequest
    );
    if let Some(wanted) = read::<v1::FetchRequest>(bytes)
        && let Ok(wanted) = request::fetch(wanted, message_bytes_max)
    {
        assert!(wanted.bytes_max <= message_bytes_max as u64);
        assert!(wanted.fetch.bytes_min <= wanted.bytes_max);
        assert!(!wanted.fetch.partitions.is_empty());
    }
    if let Some(wanted) = read::<v1::ListOffsetsRequest>(bytes)
        && let Ok(queries) = request::list_offsets(&wanted)
    {
        assert_eq!(queries.len(), wanted.queries.len());
    }
    if let Some(wanted) = read::<v1::ListTopicsRequest>(bytes)
        && let Ok(wanted) = page::read(&wanted)
    {
        assert!((1..=1_000).contains(&wanted.size));
        let again = v1::ListTopicsRequest {
            page_token: wanted.after.as_ref().map(page::token).unwrap_or_default(),
            ..v1::ListTopicsRequest::default()
        };
        assert!(page::read(&again).is_ok_and(|again| again.after == wanted.after));
    }
    found
}

/// Decodes a request, and checks that it survives a round trip.
pub fn read<T: Message + Name + Default + PartialEq>(bytes: &[u8]) -> Option<T> {
    let decoder = BoundedDecoder::<T>::default();
    let request = decoder.read(bytes).ok()?;
    let again = decoder.read(&request.encode_to_vec()[..]);
    assert!(again.is_ok_and(|again| again == request));
    Some(request)
}
