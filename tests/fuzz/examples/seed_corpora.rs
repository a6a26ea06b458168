//! Writes each target's seed inputs to `corpus/<target>`: a few valid ones, and those found by long runs
//! (`kept/<target>.txt`, one hex line each).

use std::fs;
use std::io;
use std::path::Path;

use amqp_wire::{AmqpMethod, BasicProperties, FieldTable, FieldValue};
use bytes::BytesMut;
use metadata::command::FormCluster;
use metadata::{AccessChange, ClusterLimits, ClusterState, Command, UserChange, UserExpectation};
use model::access::{AccessRule, Operation, PatternType, Permission, ResourceType};
use model::batch::control;
use model::batch::{Batch, BatchBuilder, BuildError, Codec, ProducerStamp, RecordHeader};
use model::{ClusterId, ProducerId, Timestamp};
use prost::Message;
use rpc::v1;
use rpc::v1::produce_batch::Payload;
use strandline_fuzz::replication_entries::KINDS;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut all = Vec::new();
    for codec in Codec::ALL {
        let batch = sample(codec)?;
        all.extend_from_slice(&batch.to_bytes());
        let number = codec.number();
        let count = u8::try_from(batch.header().record_count())?;
        let block = batch.records();
        write("batch_split", codec.as_str(), &batch.to_bytes())?;
        write(
            "batch_records",
            codec.as_str(),
            &[&[number, count], &block[..]].concat(),
        )?;
        write(
            "codec_decompress",
            codec.as_str(),
            &[&[number], &block[..]].concat(),
        )?;
    }
    write("batch_split", "all", &all)?;
    for (number, kind) in KINDS.into_iter().enumerate() {
        let entry = control::encode(kind, b"payload", Timestamp::from_millis(1));
        write(
            "control_decode",
            &format!("kind-{number}"),
            &entry.to_bytes(),
        )?;
    }
    write(
        "control_decode",
        "records",
        &sample(Codec::None)?.to_bytes(),
    )?;
    let term = [1_u64, 0, 0].map(u64::to_be_bytes).concat();
    write("small_files", "a-term-or-start", &term)?;
    write(
        "journal_replay",
        "two-records",
        b"\x06\x01\0\x02kvv\x01\0\0k",
    )?;
    write("segment_name", "sound", b"00000000000000000042.7.log")?;
    write("segment_dump", "records", &all)?;
    // A term table, and a segment with a valid batch.
    let files = [&[0, 0, 0, 0, 0, 0, 3, 0, 24], &term[..], &[5, 0, 0]].concat();
    write("log_directory", "one-batch", &files)?;
    let torn = [
        &[0, 0, 0, 0, 0, 0, 3, 0, 24],
        &term[..],
        &[5, 0, 9],
        b"torn tail",
    ]
    .concat();
    write("log_directory", "torn", &torn)?;
    let state = ClusterState::default().encode_snapshot();
    write("metadata_decode", "empty-state", &state)?;
    write("replication_entries", "records", &all)?;
    replication(&state)?;
    requests()?;
    amqp()?;
    logins()?;
    topologies()?;
    for (target, seed) in ["avro_values", "protobuf_values", "json_values"]
        .into_iter()
        .zip(strandline_fuzz::schema_values::seeds())
    {
        write(target, "every-type", &seed)?;
    }
    access_control()?;
    queue_engine()?;
    kept()?;
    Ok(())
}

/// A nested table, alone and in the frames of a declare and a publish.
fn amqp() -> io::Result<()> {
    let login = FieldTable::from_iter([("LOGIN", "guest".into()), ("PASSWORD", "guest".into())]);
    let values = vec![login.clone().into(), 7_i64.into(), FieldValue::F64(0.5)];
    let table = login.with("array", FieldValue::Array(values));
    write("amqp_tables", "nested", table.as_bytes())?;
    let declare = AmqpMethod::QueueDeclare {
        queue: "queue".into(),
        passive: false,
        durable: true,
        exclusive: false,
        auto_delete: false,
        no_wait: false,
        arguments: table.clone(),
    };
    let publish = AmqpMethod::BasicPublish {
        exchange: "".into(),
        routing_key: "queue".into(),
        mandatory: true,
        immediate: false,
    };
    let properties = BasicProperties {
        headers: Some(table),
        delivery_mode: Some(2),
        message_id: Some("id".into()),
        ..BasicProperties::default()
    };
    // The first byte is the size of the reads.
    let mut stream = BytesMut::from(&[9_u8][..]);
    amqp_wire::put_method(&mut stream, 1, &declare);
    amqp_wire::put_method(&mut stream, 1, &publish);
    amqp_wire::put_content(&mut stream, 1, &properties.encode(), b"body", 4096);
    amqp_wire::put_heartbeat(&mut stream);
    write("amqp_frames", "publish", &stream)
}

/// Changes and a snapshot of the topology, and a selector.
fn topologies() -> io::Result<()> {
    use strandline_fuzz::{jms_selectors, topology_changes};
    let snapshot = topology::Topology::default().encode();
    write("topology_changes", "snapshot", &snapshot)?;
    write("topology_changes", "changes", &topology_changes::seed())?;
    write("jms_selectors", "every-term", jms_selectors::SEED)
}

/// One input for each parser of `credentials`.
fn logins() -> io::Result<()> {
    let scram = format!(
        "n,a=a=2C,n=a=2C,r=abc\nc=bixhPWE9MkMs,r=$,p={}=",
        "A".repeat(43)
    );
    let jwt = format!("eyJhbGciOiJFZERTQSJ9.e30.{}", "A".repeat(86));
    let token = format!("strand_{}", "A".repeat(43));
    for (name, input) in [
        ("scram", scram.as_str()),
        ("jwt", jwt.as_str()),
        ("token", token.as_str()),
        ("plain", "app\0app\0password"),
        (
            "oauth",
            "n,a=app,\x01auth=Bearer a.b.c\x01key=value\x01\x01",
        ),
        ("basic", "Basic YXBwOmE6Yg=="),
        (
            "jwks",
            include_str!("../../../crates/base/credentials/src/jwt/tests/keys.json"),
        ),
        (
            "pem",
            include_str!("../../../crates/base/credentials/src/jwt/tests/keys.pem"),
        ),
    ] {
        write("login_messages", name, input.as_bytes())?;
    }
    Ok(())
}

/// Commands and a snapshot of a closed cluster.
fn access_control() -> Result<(), Box<dyn std::error::Error>> {
    let form = FormCluster {
        cluster: ClusterId::from_bytes([7; 16]),
        initial_brokers: 1,
        limits: ClusterLimits::default(),
    };
    let user = UserChange::new("app".parse()?, UserExpectation::Missing);
    let rule = AccessRule {
        grantee: "User:app".parse()?,
        resource_type: ResourceType::Topic,
        pattern: PatternType::Prefixed,
        name: "orders".to_owned(),
        host: Some("10.0.0.1".parse()?),
        operation: Operation::Read,
        permission: Permission::Allow,
    };
    let (add, remove) = (vec![rule], Vec::new());
    let mut state = ClusterState::new();
    for (name, command) in [
        ("form-closed", Command::FormClosedCluster(form)),
        ("user", Command::ChangeAccess(AccessChange::PutUser(user))),
        (
            "rules",
            Command::ChangeAccess(AccessChange::UpdateRules { add, remove }),
        ),
    ] {
        write("metadata_decode", name, &command.encode()?)?;
        state.apply(&command)?;
    }
    write("metadata_decode", "closed-state", &state.encode_snapshot())?;
    Ok(())
}

/// A round that fills a list and hands out part of it, and the state after it.
fn queue_engine() -> Result<(), Box<dyn std::error::Error>> {
    use std::time::Duration;

    use model::{Offset, ReplicaId};
    use queues::{
        BatchClaim, EnqueueRun, LeaseTerm, MessageSource, MessageTaker, QueueAction, QueueCommand,
        QueueEngine, QueueNumber, QueueOperation, QueueSessionId, SessionRound,
    };

    let session = QueueSessionId {
        replica: ReplicaId::new(1),
        start: 1,
        serial: 1,
    };
    let second = Duration::from_secs(1);
    let operations = [
        QueueOperation::Configure {
            revision: 1,
            source: MessageSource::List,
            settings: Box::default(),
        },
        QueueOperation::Enqueue(EnqueueRun {
            first: 0,
            count: 5,
            bytes: 52,
            priority: 0,
            delay: Duration::ZERO,
            ttl: Some(second),
        }),
        QueueOperation::Take {
            count: 3,
            taker: MessageTaker::Request(LeaseTerm::Timed(second), None),
        },
    ];
    let round = SessionRound {
        session,
        sequence: 1,
        events_seen: 0,
        batch: Some(BatchClaim { crc: 7, records: 5 }),
        operations: operations
            .map(|operation| (QueueNumber(1), operation))
            .to_vec(),
    };
    let (mut engine, mut commands) = (QueueEngine::default(), Vec::new());
    engine.batch(7, Offset::ZERO..Offset::new(5));
    for action in [
        QueueAction::Open(session),
        QueueAction::Round(round),
        QueueAction::Tick,
    ] {
        let command = QueueCommand {
            is_paced: false,
            now: Timestamp::from_millis(1),
            log_start: Offset::ZERO,
            action,
        };
        engine.apply(&command, Offset::new(5));
        let bytes = command.encode();
        commands.push(u8::try_from(bytes.len())?);
        commands.extend_from_slice(&bytes);
    }
    write("queue_commands", "one-round", &commands)?;
    write("queue_snapshot", "one-list", &engine.encode())?;
    Ok(())
}

/// What long runs found.
fn kept() -> Result<(), Box<dyn std::error::Error>> {
    for file in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("kept"))? {
        let path = file?.path();
        let target = path.file_stem().and_then(|name| name.to_str());
        for (number, line) in fs::read_to_string(&path)?.lines().enumerate() {
            let digits = line.as_bytes().chunks(2);
            let input: Result<Vec<_>, _> = digits
                .map(|pair| u8::from_str_radix(&String::from_utf8_lossy(pair), 16))
                .collect();
            write(
                target.unwrap_or_default(),
                &format!("kept-{number}"),
                &input?,
            )?;
        }
    }
    Ok(())
}

/// Snapshots, votes and payloads as `replication` draws them in its modules.
fn replication(state: &[u8]) -> io::Result<()> {
    let number = |number: u64| number.to_be_bytes();
    let members: &[u8] = &[&[1, 0, 1][..], &number(7), &[0, 1], &number(7)].concat();
    let position: &[u8] = &[&[1, 0][..], &number(5), &[0], members].concat();
    let producer: &[u8] = &[
        &number(9)[..],
        &[0, 1],
        &number(80),
        &[1],
        &number(3),
        &number(4),
    ]
    .concat();
    let producers: &[u8] = &[&[0, 0, 0, 1], producer].concat();
    let inputs: [(&str, &[&[u8]]); 7] = [
        ("members", &[members]),
        ("producers", &[producers]),
        ("partition", &[position, &number(2), producers]),
        ("state-group", &[position, state]),
        (
            "vote",
            &[&number(3), &number(7), &[1], &number(3), &number(40)],
        ),
        ("duplicate", &[&[1], &number(77)]),
        ("refused", &[&[4], &number(9), &[0, 0, 0, 3, 0, 0, 0, 2]]),
    ];
    for (name, parts) in inputs {
        write("replication_decode", name, &parts.concat())?;
        write("replication_entries", name, &parts.concat())?;
    }
    Ok(())
}

/// Requests, alone and in the frames of a stream.
fn requests() -> io::Result<()> {
    let record = v1::Record {
        key: Some("key".into()),
        value: Some("value".into()),
        headers: vec![v1::Header {
            key: "h".into(),
            value: None,
        }],
        timestamp_ms: Some(1_700_000_000_000),
        ..v1::Record::default()
    };
    for compression in 0..5 {
        let records = v1::PlainRecords {
            records: vec![record.clone(), v1::Record::default(), record.clone()],
            compression,
            sequence: Some(v1::ProducerSequence {
                producer_id: 7,
                epoch: 1,
                base_sequence: 40,
            }),
        };
        let batch = v1::ProduceBatch {
            topic: "topic".to_owned(),
            partition: Some(1),
            payload: Some(Payload::Records(records)),
            expected_base_offset: None,
        };
        let request = v1::ProduceStreamRequest {
            batch: Some(batch.clone()),
            acks: 0,
        };
        let batches = vec![batch.clone(), batch];
        let unary = v1::ProduceRequest { batches, acks: 1 };
        let stream = request.encode_to_vec();
        let length = u32::try_from(stream.len()).unwrap_or(0).to_be_bytes();
        let framed = [&[0], &length[..], &stream].concat();
        let name = format!("produce-{compression}");
        write("rpc_records", &name, &unary.encode_to_vec())?;
        write("rpc_records", &format!("stream-{compression}"), &stream)?;
        write("rpc_requests", &name, &unary.encode_to_vec())?;
        write("rpc_frames", &name, &[&[9], &framed[..], &framed].concat())?;
    }
    let fetch = v1::FetchRequest {
        partitions: vec![v1::FetchPartition {
            topic: "topic".to_owned(),
            partition: 1,
            offset: 4,
            max_bytes: 100,
        }],
        max_bytes: 1 << 20,
        max_wait_ms: 500,
        ..v1::FetchRequest::default()
    };
    write("rpc_requests", "fetch", &fetch.encode_to_vec())?;
    let list = v1::ListTopicsRequest {
        page_size: 10,
        page_token: "after:topic".to_owned(),
        ..v1::ListTopicsRequest::default()
    };
    write("rpc_requests", "list-topics", &list.encode_to_vec())?;
    let create = v1::CreateTopicRequest {
        name: "topic".to_owned(),
        partitions: Some(3),
        configs: [("retention.ms".to_owned(), "1000".to_owned())].into(),
        ..v1::CreateTopicRequest::default()
    };
    write("rpc_requests", "create-topic", &create.encode_to_vec())
}

/// Three records with everything that a record can have.
fn sample(codec: Codec) -> Result<Batch, BuildError> {
    let mut builder = BatchBuilder::new(codec).with_producer(ProducerStamp {
        id: ProducerId::new(7),
        epoch: 1,
        base_sequence: 40,
    });
    let header = |value| RecordHeader {
        key: "h".into(),
        value,
    };
    let at = |millis: i64| Timestamp::from_millis(1_700_000_000_000 + millis);
    builder.push(at(0), Some(b"key"), Some(&[b'v'; 300]), &[]);
    let headers = [header(Some("1".into())), header(None)];
    builder.push(at(-70), None, Some(b""), &headers);
    builder.push(at(70_000), Some(b""), None, &[]);
    builder.build()
}

fn write(target: &str, name: &str, bytes: &[u8]) -> io::Result<()> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("corpus")
        .join(target);
    fs::create_dir_all(&directory)?;
    fs::write(directory.join(name), bytes)
}
