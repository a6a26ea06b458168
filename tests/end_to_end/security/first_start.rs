//! A new data directory is closed with a key, and is never exposed by accident.

use std::fs;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};

use kafka_wire::ErrorCode;
use strandline_client::{Client, Principal};
use strandline_tests::harness::{
    Broker, Login, Network, Plan, SecuredBroker, TIMEOUT, eventually, kafka, run, skip,
    strand_under,
};
use tokio::runtime::Runtime;

#[test]
fn a_new_broker_with_a_key_is_closed_and_its_socket_is_admin_also_after_a_kill() {
    let mut secured = SecuredBroker::with(&[]);
    let key = fs::metadata(secured.files.path("cluster.pem")).unwrap();
    assert_eq!(key.permissions().mode() & 0o777, 0o600);
    let data = fs::metadata(secured.broker.data()).unwrap();
    assert_eq!(data.permissions().mode() & 0o007, 0);
    assert_closed(&secured);
    (secured.broker.admin_in(&["produce", "orders"], b"one\n")).ok();
    secured.add_user("app");
    secured.admin("security allow app read topic orders");

    secured.broker.kill();
    assert!(fs::exists(secured.broker.admin_socket()).unwrap());
    secured.broker.restart();
    assert_closed(&secured);
    let read = secured.strand_as("app", "consume orders --from-beginning --until-end", b"");
    assert_eq!(read.ok().text(), "one\n");

    assert_eq!(secured.broker.terminate().code, Some(0));
    assert!(!fs::exists(secured.broker.admin_socket()).unwrap());
}

#[track_caller]
fn assert_closed(secured: &SecuredBroker) {
    let broker = &secured.broker;
    let socket = fs::metadata(broker.admin_socket()).unwrap();
    assert!(socket.file_type().is_socket());
    assert_eq!(socket.permissions().mode() & 0o777, 0o600);
    let status = Runtime::new().unwrap().block_on(async {
        let client = Client::connect(&broker.admin_socket()).unwrap();
        client.admin().who_am_i().await.unwrap()
    });
    assert_eq!(status.principal, Principal::Admin);
    assert!(status.is_closed);
    for anonymous in [Login::default(), secured.tls()] {
        assert_eq!(
            anonymous.principal_at(broker.grpc()).unwrap_err(),
            "NOT_PROVEN"
        );
        let mut connection = anonymous.connect(broker.kafka()).unwrap();
        let code = kafka::produce_over(&mut connection, "orders").unwrap();
        assert_eq!(code, i16::from(ErrorCode::TopicAuthorizationFailed));
    }
}

#[test]
fn beyond_loopback_a_new_directory_is_refused_without_a_key_and_an_existing_one_only_warns() {
    const NAME: &str = "end_to_end::security::first_start::\
                        beyond_loopback_a_new_directory_is_refused_without_a_key_and_an_existing_one_only_warns";
    // In a network of its own, so that no other machine can reach the open broker.
    let network = match Network::inside(NAME, 1) {
        Ok(Some(network)) => network,
        Ok(None) => return,
        Err(lacking) => return skip("a listener beyond loopback", &lacking),
    };
    let home = tempfile::tempdir().unwrap();
    let (data, under) = (home.path().join("data"), network.run_on(0));
    let exposed = format!("{}:0", network.address(0));
    // The first refusal must not turn the directory into an existing one.
    for _ in 0..2 {
        let mut command = strand_under(&under, None);
        command
            .args(["broker", "--grpc", &exposed, "--data"])
            .arg(&data);
        command.args(["--kafka", "127.0.0.1:0", "--http", "127.0.0.1:0"]);
        let refused = run(command, b"", TIMEOUT).exits(2);
        for remedy in ["strand security key", "--cluster-key", "--insecure"] {
            assert!(refused.stderr.contains(remedy), "{refused}");
        }
    }
    // With the flag the directory forms a cluster, and needs the flag no more.
    for flags in [&["--insecure"][..], &[]] {
        let flags = [&["--grpc", exposed.as_str()], flags].concat();
        let mut broker = Broker::start_as(Plan {
            flags: flags.into_iter().map(str::to_owned).collect(),
            data: Some(data.clone()),
            under: under.clone(),
            ..Plan::default()
        });
        broker.strand_in(&["produce", "open"], b"one\n").ok();
        eventually("a warning", || {
            (broker.log().contains("is reachable from other machines")).then_some(())
        });
        broker.terminate();
    }
}
