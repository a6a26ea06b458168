//! `strand schema`, the registry's port, and validation for every protocol.

use std::io::{Read, Write};
use std::net::TcpStream;

use kafka_wire::ErrorCode;
use rpc::v1::GetSchemaRequest;
use rpc::v1::schema_client::SchemaClient;
use strandline_tests::harness::{
    AmqpClient, Ballast, Broker, Cluster, Login, Plan, SmallFileSystem, TIMEOUT, eventually, get,
    get_as, is_root, kafka, skip,
};
use tonic::Code;

use crate::transforms::stage::{ORDER, Stage, assert_refused, broker, workers_of};

#[test]
fn an_incompatible_version_is_refused_by_its_field_and_no_id_returns() {
    let mut broker = broker();
    let wider = ORDER.replace("}]", r#"},{"name":"note","type":"string"}]"#);
    broker.feed("schema add s - --type avro", ORDER).ok();
    for verb in ["check", "add"] {
        assert_refused(
            broker
                .feed(&format!("schema {verb} s - --type avro"), &wider)
                .exits(4),
            "note",
        );
    }
    broker.ok("schema compatibility forward s");
    assert_eq!(
        broker
            .feed("schema add s - --type avro --json", &wider)
            .ok()
            .json()["id"],
        2
    );
    broker.ok("schema delete s --yes");
    broker.ok("schema show --id 2");
    broker.ok("schema delete s --permanent --yes");
    broker.kill();
    broker.restart();
    broker.feed("schema show --id 2", "").exits(3);
    assert_eq!(
        broker
            .feed("schema add s - --type avro --json", "\"int\"")
            .ok()
            .json()["id"],
        3
    );
}

#[test]
fn an_import_keeps_ids_references_deletions_and_levels() {
    let (old, new) = (broker(), broker());
    old.feed("schema add gone - --type json", "{}").ok();
    old.ok("schema delete gone --yes");
    old.feed("schema add z/part - --type avro", ORDER).ok();
    old.feed(
        "schema add a-value - --type avro --reference Order=z/part",
        r#"{"type":"array","items":"Order"}"#,
    )
    .ok();
    old.ok("schema compatibility full a-value");
    for _ in 0..2 {
        new.ok(&format!("schema import http://{}", old.registry()));
    }
    for path in ["/schemas?deleted=true", "/subjects", "/config/a-value"] {
        let [old, new] = [&old, &new].map(|it| get(it.registry(), path).unwrap());
        assert_eq!((200, old.body), (new.status, new.body));
    }
    assert_eq!(
        new.feed("schema add next - --type avro --json", "\"int\"")
            .ok()
            .json()["id"],
        2_000_000
    );
    let page = Login::default().header("origin", "https://example.com");
    assert_eq!(
        get_as(new.registry(), "/subjects", &page).unwrap().status,
        403
    );
}

#[test]
#[ignore = "long"]
fn validation_holds_for_every_protocol() {
    let broker = broker();
    broker.feed("produce free", "anything").ok();
    assert_eq!(
        (broker.values("free").len(), workers_of(broker.pid())),
        (1, vec![])
    );
    broker
        .feed("schema add other - --type avro", "\"long\"")
        .ok();
    let (good, overlong, foreign) = ("\0\0\0\0\x02\x02", "\0\0\0\0\x02\x02x", "\0\0\0\0\x01\x02");
    for level in ["id", "full"] {
        broker
            .feed(&format!("schema add {level}-value - --type avro"), ORDER)
            .ok();
        broker.ok(&format!(
            "topic create {level} --config schema.validation.value={level}"
        ));
        broker.ok(&format!("queue create {level} --topic {level}"));
        let mut stored = Vec::new();
        for (value, is_taken) in [
            ("plain", false),
            (foreign, false),
            (overlong, level == "id"),
            (good, true),
        ] {
            for line in ["produce", "produce --compression zstd", "queue send"] {
                let ran = broker.feed(&format!("{line} {level} --json"), value);
                if is_taken {
                    ran.ok();
                } else {
                    assert_refused(ran.exits(4), "validates schemas and refuses");
                }
            }
            let answer = kafka::ask(broker.kafka(), &kafka::produce(level, value.as_bytes()), 9);
            let code = if is_taken {
                ErrorCode::None
            } else {
                ErrorCode::InvalidRecord
            };
            assert_eq!(
                answer.responses[0].partition_responses[0].error_code,
                code as i16
            );
            assert_eq!(
                AmqpClient::connect(broker.amqp()).is_confirmed(level, &[value.to_owned()]),
                is_taken
            );
            stored.extend([value; 5].into_iter().filter(|_| is_taken));
        }
        broker
            .feed(
                &format!("produce {level} --key-separator = --null-marker NULL"),
                "k=NULL",
            )
            .ok();
        stored.push("NULL");
        assert_eq!(broker.values(&format!("{level} --raw")), stored);
    }
    assert_refused(
        broker.feed("produce full --schema", "{\"id\":1}\n{\"id\":\"x\"}"),
        "line 2",
    );
}

#[test]
fn bodies_that_have_not_arrived_hold_no_request_up() {
    let broker = broker();
    let exchange = |mut socket: &TcpStream, sent: &str, expected: &str| {
        let mut answer = vec![0; expected.len()];
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        socket
            .write_all(sent.as_bytes())
            .and_then(|()| socket.read_exact(&mut answer))
            .unwrap();
        assert_eq!(String::from_utf8_lossy(&answer), expected);
    };
    let head = "PUT /config HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\nExpect: 100-continue\r\n\r\n";
    let sockets = [(); 20].map(|()| TcpStream::connect(broker.registry()).unwrap());
    sockets
        .iter()
        .for_each(|it| exchange(it, head, "HTTP/1.1 100 Continue\r\n\r\n"));
    exchange(
        &sockets[0],
        "18\r\n{\"compatibility\":\"FULL\"}\r\n0\r\n\r\n",
        "HTTP/1.1 200",
    );
}

#[test]
#[ignore = "long"]
fn neither_one_subject_nor_unread_responses_take_all_memory() {
    let broker = broker();
    let add = |subject: &str, number: u32| {
        let text = format!(r#"{{"description":"{number}{}"}}"#, "x".repeat(1_000_000));
        broker.feed(&format!("schema add {subject} - --type json"), text)
    };
    broker.ok("schema compatibility none big");
    (0..16).for_each(|number| drop(add("big", number).ok()));
    assert_refused(add("big", 16), "16 MiB in one subject");
    add("other", 16).ok();

    let answer = |path| get(broker.registry(), path).unwrap();
    let page: serde_json::Value =
        serde_json::from_str(&answer("/schemas?offset=15&limit=2").body).unwrap();
    assert_eq!([&page[0]["id"], &page[1]["id"]], [16, 17]);
    assert!(page[2].is_null());
    let unread = [(); 5].map(|()| {
        let mut socket = TcpStream::connect(broker.registry()).unwrap();
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        let request =
            "GET /schemas?limit=16 HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
        socket.write_all(request.as_bytes()).unwrap();
        socket.read_exact(&mut [0]).unwrap();
        socket
    });
    let is_whole = unread.map(|mut socket| {
        let mut rest = Vec::new();
        socket.read_to_end(&mut rest).is_ok() && rest.ends_with(b"}]")
    });
    assert_eq!(is_whole, [false, true, true, true, true]);
}

#[test]
fn an_error_quotes_little_of_a_large_request() {
    let name = "x".repeat(900_000);
    let body = format!(r#"{{"schema":"1","references":[{{"name":"{name}","subject":"none"}}]}}"#);
    let answer = register(&broker(), &body);
    assert!(
        answer.contains("42201") && answer.len() < 64 << 10,
        "{} bytes: {answer:.400}",
        answer.len()
    );
}

#[test]
fn a_full_disk_refuses_a_schema_plainly_and_lets_a_transform_be_deleted() {
    let Some(small) = is_root().then(|| SmallFileSystem::mount(64)).flatten() else {
        return skip("the full disk", "mounting a small file system needs root");
    };
    let broker = Broker::start_as(Plan {
        data: Some(small.path().join("data")),
        ..Plan::default()
    });
    broker.ok("topic create in");
    broker.create("t --from in --to out", ".").ok();
    let mut ballast = Ballast::fill(small.path());
    eventually("a refused record", || {
        ballast.top_up();
        let ran = broker.feed("produce out --json --timeout 1s", "x".repeat(500_000));
        ran.stderr.contains("NO_SPACE").then_some(())
    });
    let body = format!(
        r#"{{"schemaType":"JSON","schema":"{{\"title\":\"{}\"}}"}}"#,
        "x".repeat(900_000)
    );
    let answer = register(&broker, &body);
    assert!(
        answer.contains("50301")
            && answer.contains("free")
            && !answer.contains("may not be stored"),
        "{answer}"
    );
    broker.ok("transform delete t --yes");
    assert!(!broker.log().contains("outcome unknown"));
}

#[tokio::test]
#[ignore = "long"]
async fn a_leader_that_may_be_replaced_calls_no_id_unknown() {
    let mut cluster = Cluster::start(3);
    cluster.feed("schema add s - --type avro", ORDER).ok();
    let leader = cluster.await_leader("__strandline_catalog", 0);
    let address = format!("http://{}", cluster.grpc(leader));
    let mut client = SchemaClient::connect(address).await.unwrap();
    let mut ask = async |id| {
        let request = GetSchemaRequest {
            id,
            ..Default::default()
        };
        client
            .get_schema(request)
            .await
            .map_or_else(|it| it.code(), |_| Code::Ok)
    };
    assert_eq!([ask(1).await, ask(2).await], [Code::Ok, Code::NotFound]);
    (0..3)
        .filter(|id| *id != leader)
        .for_each(|id| cluster.freeze(id));
    assert_eq!([ask(2).await, ask(1).await], [Code::Unavailable, Code::Ok]);
}

#[test]
fn the_catalog_takes_more_replicas() {
    let mut cluster = Cluster::start(5);
    cluster.feed("schema add s - --type avro", ORDER).ok();
    let described = cluster
        .ok("topic describe __strandline_catalog --json")
        .json();
    cluster.ok("topic reassign __strandline_catalog --replicas 0,1,2,3,4 --wait");
    for replica in 0..2 {
        cluster.kill(
            described["partitions"][0]["replicas"][replica]
                .as_u64()
                .unwrap() as u32,
        );
    }
    eventually("a new schema", || {
        (cluster.feed("schema add t - --type avro", "\"int\"").code == 0).then_some(())
    });
}

/// Posts a version of the subject `s`.
fn register(broker: &Broker, body: &str) -> String {
    post(broker, "/subjects/s/versions", body)
}

/// Returns the whole response.
pub(crate) fn post(broker: &Broker, path: &str, body: &str) -> String {
    let mut socket = TcpStream::connect(broker.registry()).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    let head = format!("POST {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close");
    let length = body.len();
    write!(socket, "{head}\r\nContent-Length: {length}\r\n\r\n{body}").unwrap();
    std::io::read_to_string(socket).unwrap()
}
