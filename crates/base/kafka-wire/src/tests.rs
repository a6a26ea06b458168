use bytes::{Bytes, BytesMut};
use kafka_protocol::messages as theirs;
use kafka_protocol::protocol::{Decodable, Encodable, Message};
use rand::SeedableRng;
use rand::rngs::StdRng;

use crate::{
    Api, ApiRequest, ErrorCode, Form, ReadError, RequestHeader, SecretBytes, Wire, WireReader,
    WireWriter, messages,
};

const SEED: u64 = 1;
const SAMPLES: usize = 40;

fn written(message: &impl Wire, form: Form) -> Bytes {
    let mut writer = WireWriter::default();
    message.write(&mut writer, form).unwrap();
    let bytes = writer.bytes();
    let pieces = writer.into_pieces().concat();
    assert_eq!(pieces.len(), bytes);
    pieces.into()
}

/// Checks that an independent implementation produces the same bytes for every version, and that truncation never
/// panics.
fn agree<Ours, Theirs>(api: Api)
where
    Ours: Wire + PartialEq + std::fmt::Debug,
    Theirs: Encodable + Decodable + Message + std::fmt::Debug,
{
    let mut chance = StdRng::seed_from_u64(SEED);
    // It lacks the versions of Kafka 4.2; Kafka's Java client sends those in `tests/clients`.
    let has_newer = [
        Api::OffsetCommit,
        Api::OffsetFetch,
        Api::ShareFetch,
        Api::ShareAcknowledge,
        Api::DescribeShareGroupOffsets,
    ];
    let is_new = |version| has_newer.contains(&api) && version > Theirs::VERSIONS.max;
    // It also lacks version 0 of the ACL APIs, which has a test of its own.
    let is_old = |version| {
        matches!(api, Api::DescribeAcls | Api::CreateAcls | Api::DeleteAcls) && version == 0
    };
    let is_shared = |version: &i16| !is_new(*version) && !is_old(*version);
    for version in api.versions().filter(is_shared) {
        let form = api.form(version);
        for _ in 0..SAMPLES {
            let message = Ours::sample(&mut chance, form);
            let bytes = written(&message, form);
            let context = || format!("{api:?} version {version}: {message:?}");
            let mut rest = bytes.clone();
            let read = Theirs::decode(&mut rest, version);
            let read = read.unwrap_or_else(|error| panic!("{error}: {}", context()));
            assert!(rest.is_empty(), "{}", context());
            let mut again = BytesMut::new();
            read.encode(&mut again, version).unwrap();
            assert_eq!(again, bytes, "{}", context());
            assert_eq!(Ours::read_all(bytes.clone(), form).as_ref(), Ok(&message));
            for end in (0..bytes.len()).step_by(bytes.len() / 16 + 1) {
                assert!(Ours::read_all(bytes.slice(..end), form).is_err());
            }
        }
    }
}

macro_rules! agree_on {
    ($($module:ident: $ApiRequest:ident, $Response:ident;)*) => {
        #[test]
        fn another_reading_of_the_protocol_has_the_same_bytes_for_every_version_of_every_message() {
            let mut known = Vec::new();
            $(
                let api = messages::$module::$ApiRequest::API;
                agree::<messages::$module::$ApiRequest, theirs::$ApiRequest>(api);
                agree::<messages::$module::$Response, theirs::$Response>(api);
                known.push(api);
            )*
            assert_eq!(known, Api::ALL);
        }
    };
}

agree_on! {
    produce: ProduceRequest, ProduceResponse;
    fetch: FetchRequest, FetchResponse;
    list_offsets: ListOffsetsRequest, ListOffsetsResponse;
    metadata: MetadataRequest, MetadataResponse;
    offset_commit: OffsetCommitRequest, OffsetCommitResponse;
    offset_fetch: OffsetFetchRequest, OffsetFetchResponse;
    find_coordinator: FindCoordinatorRequest, FindCoordinatorResponse;
    join_group: JoinGroupRequest, JoinGroupResponse;
    heartbeat: HeartbeatRequest, HeartbeatResponse;
    leave_group: LeaveGroupRequest, LeaveGroupResponse;
    sync_group: SyncGroupRequest, SyncGroupResponse;
    describe_groups: DescribeGroupsRequest, DescribeGroupsResponse;
    list_groups: ListGroupsRequest, ListGroupsResponse;
    sasl_handshake: SaslHandshakeRequest, SaslHandshakeResponse;
    api_versions: ApiVersionsRequest, ApiVersionsResponse;
    create_topics: CreateTopicsRequest, CreateTopicsResponse;
    delete_topics: DeleteTopicsRequest, DeleteTopicsResponse;
    delete_records: DeleteRecordsRequest, DeleteRecordsResponse;
    init_producer_id: InitProducerIdRequest, InitProducerIdResponse;
    offset_for_leader_epoch: OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse;
    add_partitions_to_txn: AddPartitionsToTxnRequest, AddPartitionsToTxnResponse;
    add_offsets_to_txn: AddOffsetsToTxnRequest, AddOffsetsToTxnResponse;
    end_txn: EndTxnRequest, EndTxnResponse;
    write_txn_markers: WriteTxnMarkersRequest, WriteTxnMarkersResponse;
    txn_offset_commit: TxnOffsetCommitRequest, TxnOffsetCommitResponse;
    describe_acls: DescribeAclsRequest, DescribeAclsResponse;
    create_acls: CreateAclsRequest, CreateAclsResponse;
    delete_acls: DeleteAclsRequest, DeleteAclsResponse;
    describe_configs: DescribeConfigsRequest, DescribeConfigsResponse;
    alter_configs: AlterConfigsRequest, AlterConfigsResponse;
    alter_replica_log_dirs: AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse;
    describe_log_dirs: DescribeLogDirsRequest, DescribeLogDirsResponse;
    sasl_authenticate: SaslAuthenticateRequest, SaslAuthenticateResponse;
    create_partitions: CreatePartitionsRequest, CreatePartitionsResponse;
    delete_groups: DeleteGroupsRequest, DeleteGroupsResponse;
    elect_leaders: ElectLeadersRequest, ElectLeadersResponse;
    incremental_alter_configs: IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse;
    alter_partition_reassignments: AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse;
    list_partition_reassignments: ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse;
    offset_delete: OffsetDeleteRequest, OffsetDeleteResponse;
    describe_client_quotas: DescribeClientQuotasRequest, DescribeClientQuotasResponse;
    alter_client_quotas: AlterClientQuotasRequest, AlterClientQuotasResponse;
    describe_user_scram_credentials: DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse;
    alter_user_scram_credentials: AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse;
    describe_cluster: DescribeClusterRequest, DescribeClusterResponse;
    describe_producers: DescribeProducersRequest, DescribeProducersResponse;
    describe_transactions: DescribeTransactionsRequest, DescribeTransactionsResponse;
    list_transactions: ListTransactionsRequest, ListTransactionsResponse;
    consumer_group_heartbeat: ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse;
    consumer_group_describe: ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse;
    list_config_resources: ListConfigResourcesRequest, ListConfigResourcesResponse;
    describe_topic_partitions: DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse;
    share_group_heartbeat: ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse;
    share_group_describe: ShareGroupDescribeRequest, ShareGroupDescribeResponse;
    share_fetch: ShareFetchRequest, ShareFetchResponse;
    share_acknowledge: ShareAcknowledgeRequest, ShareAcknowledgeResponse;
    describe_share_group_offsets: DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse;
    alter_share_group_offsets: AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse;
    delete_share_group_offsets: DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse;
}

#[test]
fn a_request_of_any_version_can_be_answered_and_only_its_own_client_expects_tags() {
    for api in Api::ALL {
        for version in api.versions() {
            let header = RequestHeader {
                api_key: *api as i16,
                version,
                correlation_id: 7,
                client_id: Some("me".to_owned()),
            };
            let mut writer = WireWriter::default();
            header.write(&mut writer).unwrap();
            let bytes = Bytes::from(writer.into_pieces().concat());
            let theirs = theirs::RequestHeader::decode(
                &mut bytes.clone(),
                if api.form(version).is_flexible { 2 } else { 1 },
            );
            assert_eq!(theirs.unwrap().client_id.unwrap().as_str(), "me");
            let mut reader = WireReader::new(bytes);
            assert_eq!(RequestHeader::read(&mut reader), Ok(header));
            reader.end().unwrap();
        }
    }
}

#[test]
fn four_bytes_do_not_make_room_for_more_than_there_is() {
    let form = Api::Metadata.form(1);
    let read = messages::metadata::MetadataRequest::read_all(
        Bytes::from_static(&[0x7f, 0xff, 0xff, 0xff]),
        form,
    );
    let count = i32::MAX as usize;
    assert_eq!(read, Err(ReadError::Count { count, left: 0 }));
}

#[test]
fn records_are_slices_of_the_message_and_are_sent_as_they_are() {
    let records = Bytes::from(vec![7; 10_000]);
    let partition = messages::produce::PartitionProduceData {
        records: Some(records.clone()),
        ..Default::default()
    };
    let mut writer = WireWriter::default();
    partition.write(&mut writer, Api::Produce.form(9)).unwrap();
    let pieces = writer.into_pieces();
    let same = |piece: &Bytes| piece.as_ptr() == records.as_ptr();
    assert!(pieces.iter().any(same), "not copied");
    let bytes = Bytes::from(pieces.concat());
    let within = bytes.as_ptr_range();
    let read = messages::produce::PartitionProduceData::read_all(bytes, Api::Produce.form(9));
    assert!(within.contains(&read.unwrap().records.unwrap().as_ptr()));
}

#[test]
fn error_codes_have_the_names_that_others_give_them() {
    use kafka_protocol::error::ParseResponseErrorCode;
    for code in ErrorCode::ALL {
        let theirs = i16::from(*code).err();
        let theirs = theirs.map_or("None".to_owned(), |theirs| format!("{theirs:?}"));
        assert_eq!(format!("{code:?}"), theirs);
    }
}

#[test]
fn lists_take_no_more_memory_than_the_reader_lets_them() {
    let form = Api::Metadata.form(0);
    let topic = messages::metadata::MetadataRequestTopic {
        name: Some("t".to_owned()),
        ..Default::default()
    };
    let each = size_of_val(&topic);
    let request = messages::metadata::MetadataRequest {
        topics: Some(vec![topic; 10]),
        ..Default::default()
    };
    let bytes = written(&request, form);
    let read = |memory| {
        let mut reader = WireReader::new(bytes.clone()).with_memory_max(memory);
        messages::metadata::MetadataRequest::read(&mut reader, form)
    };
    assert_eq!(read(10 * each).unwrap().topics, request.topics);
    let refused = Err(ReadError::Memory { count: 10 });
    assert_eq!(read(10 * each - 1), refused);
}

#[test]
fn version_0_of_the_acl_apis_has_no_pattern_type_and_means_literal() {
    use messages::{create_acls, delete_acls, describe_acls};

    fn read<M: Wire>(parts: &[&[u8]]) -> M {
        let (bytes, form) = (Bytes::from(parts.concat()), Api::CreateAcls.form(0));
        let message = M::read_all(bytes.clone(), form).unwrap();
        assert_eq!(written(&message, form), bytes);
        message
    }

    let (one, no_throttle, no_error) = (&[0, 0, 0, 1][..], &[0; 4][..], &[0, 0, 255, 255][..]);
    let (topic, entry) = (&b"\x02\0\x01t"[..], &b"\0\x06User:a\0\x01*\x03\x02"[..]);
    let create: create_acls::CreateAclsRequest = read(&[one, topic, entry]);
    assert_eq!(create.creations[0].resource_pattern_type, 3);
    let describe: describe_acls::DescribeAclsRequest = read(&[topic, entry]);
    assert_eq!(describe.pattern_type_filter, 3);
    let delete: delete_acls::DeleteAclsRequest = read(&[one, topic, entry]);
    assert_eq!(delete.filters[0].pattern_type_filter, 3);
    let described: describe_acls::DescribeAclsResponse =
        read(&[no_throttle, no_error, one, topic, one, entry]);
    assert_eq!(described.resources[0].acls[0].principal, "User:a");
    let deleted: delete_acls::DeleteAclsResponse =
        read(&[no_throttle, one, no_error, one, no_error, topic, entry]);
    assert_eq!(deleted.filter_results[0].matching_acls[0].operation, 3);
}

#[test]
fn debug_output_shows_no_login_and_no_salted_password() {
    let secret = SecretBytes(Bytes::from_static(b"hunter2"));
    let login = messages::sasl_authenticate::SaslAuthenticateRequest {
        auth_bytes: secret.clone(),
    };
    let upsertion = messages::alter_user_scram_credentials::ScramCredentialUpsertion {
        salted_password: secret,
        ..Default::default()
    };
    assert!(!format!("{login:?} {upsertion:?}").contains("hunter2"));
}
