//! Ports that require TLS, and an operator's certificate that changes while the broker runs.

use std::io::Read;

use strandline_tests::harness::{
    Broker, Login, SecretFiles, SecuredBroker, eventually, get, kafka,
};

use super::issuers::Authority;

#[test]
fn require_tls_refuses_plaintext_clients_whatever_their_rights_but_no_health_probe() {
    let secured = SecuredBroker::with(&["--require-tls"]);
    let broker = &secured.broker;
    secured.admin("topic create orders");
    secured.admin("security allow anonymous write topic orders");
    let over_kafka = |login: &Login| {
        let mut connection = login.connect(broker.kafka()).ok()?;
        kafka::produce_over(&mut connection, "orders").ok()
    };
    let (plain, tls) = (Login::default(), secured.tls());
    assert_eq!(tls.principal_at(broker.grpc()).unwrap(), "User:ANONYMOUS");
    eventually("a record over TLS", || {
        (over_kafka(&tls) == Some(0)).then_some(())
    });

    assert_eq!(
        plain.principal_at(broker.grpc()).unwrap_err(),
        "TLS_REQUIRED"
    );
    assert_eq!(over_kafka(&plain), None);
    eventually("a log line about it", || {
        (broker.log().contains("refusing plaintext Kafka clients")).then_some(())
    });
    assert!(broker.log().contains("refusing plaintext gRPC clients"));
    assert_eq!(get(broker.http(), "/healthz").unwrap().status, 200);
}

#[test]
fn a_refused_certificate_is_logged_once_for_each_port() {
    let secured = SecuredBroker::with(&[]);
    let broker = &secured.broker;
    let stranger = (secured.tls()).certificate(&Authority::new("other").for_user("app"));
    for address in [broker.grpc(), broker.kafka(), broker.amqp(), broker.http()] {
        for _ in 0..3 {
            let mut connection = stranger.connect(address).unwrap();
            connection.read_exact(&mut [0]).unwrap_err();
        }
        let port = format!("port={} ", address.rsplit_once(':').unwrap().1);
        let is_it = |line: &&str| line.contains(&port) && line.contains("invalid peer certificate");
        let lines = eventually("a log line about it", || {
            Some(broker.log().lines().filter(is_it).count()).filter(|lines| *lines > 0)
        });
        assert_eq!(lines, 1, "{address}");
    }
}

#[test]
fn a_bad_certificate_file_leaves_the_old_one_in_force_and_a_good_one_replaces_it() {
    let (old, new) = (Authority::new("old"), Authority::new("new"));
    let files = SecretFiles::default();
    let path = files.write("server.pem", &old.for_server());
    let flags = [
        ["--tls-certificate", path.as_str()],
        ["--tls-key", path.as_str()],
        ["--key-reload-interval", "20ms"],
    ];
    let broker = Broker::with(flags.as_flattened());
    let is_signed_by = |authority: &Authority| {
        let login = Login::default().trusting(&authority.pem);
        login.principal_at(broker.grpc()).is_ok()
    };
    let await_invalid = |value: u8| {
        let line = format!("\nstrandline_tls_files_invalid {value}\n");
        eventually(&line, || {
            (get(broker.http(), "/metrics")?.body.contains(&line)).then_some(())
        });
    };
    assert!(is_signed_by(&old));

    let renewed = new.for_server();
    files.write("server.pem", &renewed[..renewed.len() / 2]);
    await_invalid(1);
    assert!(broker.log().contains("invalid TLS file"));
    assert!(is_signed_by(&old) && !is_signed_by(&new));

    files.write("server.pem", &renewed);
    await_invalid(0);
    assert!(is_signed_by(&new) && !is_signed_by(&old));
}
