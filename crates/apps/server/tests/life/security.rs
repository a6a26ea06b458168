//! Which starts are refused, and what a closed cluster shows on each port.

use std::path::Path;
use std::time::{Duration, Instant};

use hyper_util::rt::TokioIo;
use model::{Clock, SystemClock};
use rpc::v1;
use rpc::v1::security_client::SecurityClient;
use tempfile::TempDir;
use tls::{BrokerTls, ClusterKey, TlsSettings};
use tonic::transport::{Channel, Endpoint, Uri};

use super::{Running, get, refusal, serve, serves, settings};

const EXPOSED: [&str; 2] = ["--http", "0.0.0.0:0"];

/// Writes a cluster key and returns its path.
fn cluster_key(directory: &Path) -> String {
    let path = directory.join("cluster.pem");
    std::fs::write(&path, ClusterKey::generate().unwrap().expose()).unwrap();
    path.to_str().unwrap().to_owned()
}

fn block_on<T>(work: impl Future<Output = T>) -> T {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_all().build().unwrap().block_on(work)
}

async fn connect(uri: String) -> SecurityClient<Channel> {
    let endpoint = Endpoint::from_shared(uri).unwrap();
    SecurityClient::new(endpoint.connect().await.unwrap())
}

fn set_closed(data: &Path, closed: bool) {
    block_on(async {
        let mut admin = connect(format!("unix://{}/admin.sock", data.display())).await;
        let who = admin.who_am_i(v1::WhoAmIRequest {}).await.unwrap();
        assert_eq!(who.into_inner().principal, "Admin");
        admin
            .set_closed(v1::SetClosedRequest { closed })
            .await
            .unwrap();
    });
    let deadline = Instant::now() + Duration::from_secs(30);
    while data.join("closed").exists() != closed {
        assert!(
            Instant::now() < deadline,
            "the file `closed` does not follow"
        );
        std::thread::sleep(Duration::from_millis(5));
    }
}

#[test]
fn a_new_directory_beyond_loopback_is_refused_until_it_is_given_a_key_or_insecure() {
    let directory = TempDir::new().unwrap();
    let data = directory.path();
    for _ in 0..2 {
        let error = refusal(settings(data, &EXPOSED));
        assert_eq!(error.exit_code(), 2);
        for part in [
            "http = 0.0.0.0:",
            "strand security key",
            "--cluster-key",
            "--insecure",
        ] {
            assert!(error.to_string().contains(part), "{error}");
        }
        assert!(!data.join("strandline").exists());
    }
    let insecure = settings(data, &[&EXPOSED[..], &["--insecure"]].concat());
    Running::start(insecure).stop().unwrap();
    Running::start(settings(data, &EXPOSED)).stop().unwrap();
}

#[test]
fn a_directory_without_the_loopback_file_is_judged_by_the_addresses_that_it_has_registered() {
    let directory = TempDir::new().unwrap();
    let data = directory.path();
    Running::start(settings(data, &[])).stop().unwrap();
    // Version 0.3.0 wrote no such file.
    std::fs::remove_file(data.join("loopback")).unwrap();
    for listener in ["--grpc", "--kafka"] {
        let exposed = settings(data, &[listener, "0.0.0.0:0"]);
        let error = serve(exposed, async {}, |_| {}).unwrap_err();
        assert!(error.to_string().contains("only on loopback"), "{error}");
    }
    // The metadata does not tell where HTTP was served, so these may be the settings of the last start.
    Running::start(settings(data, &EXPOSED)).stop().unwrap();
    let flags = ["--grpc", "0.0.0.0:0", "--insecure"];
    for flags in [&flags[..], &flags[..2]] {
        std::fs::remove_file(data.join("exposed")).unwrap();
        Running::start(settings(data, flags)).stop().unwrap();
    }
}

#[test]
fn a_start_that_failed_on_loopback_leaves_the_directory_new() {
    let directory = TempDir::new().unwrap();
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = taken.local_addr().unwrap().to_string();
    let failed = refusal(settings(directory.path(), &["--grpc", &taken]));
    assert_eq!(failed.exit_code(), 1);
    assert_eq!(refusal(settings(directory.path(), &EXPOSED)).exit_code(), 2);
}

#[test]
fn an_invalid_key_is_refused_before_the_directory_is_created() {
    let directory = TempDir::new().unwrap();
    let [key, data] = ["cluster.pem", "data"].map(|name| directory.path().join(name));
    std::fs::write(&key, "no key").unwrap();
    let error = refusal(settings(&data, &["--cluster-key", key.to_str().unwrap()]));
    assert_eq!(error.exit_code(), 2);
    assert!(error.to_string().contains("cluster.pem"), "{error}");
    assert!(!data.exists());
}

#[test]
fn a_new_cluster_with_a_key_forms_closed_and_the_admin_socket_opens_and_closes_it() {
    let directory = TempDir::new().unwrap();
    let (key, data) = (cluster_key(directory.path()), directory.path().join("data"));
    let broker = Running::start(settings(&data, &["--cluster-key", &key]));
    assert!(data.join("closed").exists());
    let http = broker.ready.http;
    for (path, status) in [
        ("/healthz", 200),
        ("/startedz", 200),
        ("/readyz", 200),
        ("/metrics", 401),
        ("/metrics/partitions", 401),
    ] {
        let page = get(http, path);
        assert!(page.starts_with(&format!("HTTP/1.1 {status} ")), "{page}");
    }
    set_closed(&data, false);
    assert!(get(http, "/metrics").contains("\nstrandline_cluster_closed 0\n"));
    set_closed(&data, true);
    broker.stop().unwrap();
    assert!(!data.join("admin.sock").exists());

    let keyless = ["--peer", "127.0.0.1:0", "--cluster-peers", "127.0.0.1:1"];
    let error = refusal(settings(&data, &keyless));
    assert_eq!(error.exit_code(), 2);
    assert!(error.to_string().contains("--cluster-key"), "{error}");
}

#[test]
fn a_cluster_that_formed_open_stays_open_with_a_key() {
    let directory = TempDir::new().unwrap();
    let (key, data) = (cluster_key(directory.path()), directory.path().join("data"));
    let flags = ["--cluster-key", &key, "--insecure"];
    for flags in [&flags[..], &flags[..2]] {
        let broker = Running::start(settings(&data, flags));
        assert!(get(broker.ready.http, "/metrics").starts_with("HTTP/1.1 200 "));
        broker.stop().unwrap();
        assert!(!data.join("closed").exists());
    }
}

#[test]
fn require_tls_refuses_plaintext_calls_but_serves_health_checks_and_tls() {
    let directory = TempDir::new().unwrap();
    let (key, data) = (cluster_key(directory.path()), directory.path().join("data"));
    let broker = Running::start(settings(&data, &["--cluster-key", &key, "--require-tls"]));
    let grpc = broker.ready.grpc;
    // A client that never sends its first byte holds up no other.
    let _silent = std::net::TcpStream::connect(grpc).unwrap();
    serves(grpc, "liveness");
    let of_another_broker = TlsSettings {
        broker: 1,
        cluster_key: Some(key.into()),
        ..TlsSettings::default()
    };
    let tls = BrokerTls::load(of_another_broker, SystemClock.now()).unwrap();
    block_on(async {
        let mut plain = connect(format!("http://{grpc}")).await;
        let refused = plain.who_am_i(v1::WhoAmIRequest {}).await.unwrap_err();
        assert_eq!(refused.code(), rpc::Reason::TlsRequired.code());
        assert!(refused.message().contains("require_tls"), "{refused}");

        let endpoint = Endpoint::from_shared(format!("http://{grpc}")).unwrap();
        let channel = endpoint.connect_with_connector_lazy(tower::service_fn(move |_: Uri| {
            let tls = tls.clone();
            async move { tls.dial_broker(&grpc.to_string()).await.map(TokioIo::new) }
        }));
        let who = SecurityClient::new(channel)
            .who_am_i(v1::WhoAmIRequest {})
            .await;
        assert_eq!(who.unwrap().into_inner().principal, "Broker:1");
    });
    broker.stop().unwrap();
}

#[test]
fn a_path_too_long_for_a_socket_stops_the_broker_only_if_it_was_given_for_the_socket() {
    let directory = TempDir::new().unwrap();
    let data = directory.path().join("x".repeat(120));
    Running::start(settings(&data, &[])).stop().unwrap();
    let socket = data.join("admin");
    let error = refusal(settings(
        &data,
        &["--admin-socket", socket.to_str().unwrap()],
    ));
    assert!(error.to_string().contains("--admin-socket"), "{error}");
}
