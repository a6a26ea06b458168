//! The broker logs every change and every refusal, and keeps secrets out of all that it writes.

use std::fs::{self, File};
use std::io::Read;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use strandline_tests::harness::{Broker, SecuredBroker, data_files, kafka};

/// Commands in an order in which each changes something, with a text that its audit line must hold.
const CHANGES: &[(&str, &str)] = &[
    ("topic create orders", "orders"),
    ("topic alter orders --config retention.ms=9000000", "orders"),
    ("topic alter orders --partitions 2", "orders"),
    ("produce implicit", "implicit"),
    (
        "topic delete-records implicit --partition 0 --before 1",
        "implicit",
    ),
    (
        "group reset-offsets billing --topic orders --to-earliest",
        "billing",
    ),
    ("group delete billing --yes", "billing"),
    ("topic delete orders --yes", "orders"),
    ("security user add alice", "alice"),
    ("security user password alice", "alice"),
    ("security role assign readers alice", "readers"),
    ("security role unassign readers alice", "readers"),
    ("security allow alice read topic invoices", "invoices"),
    ("security deny alice read topic salaries", "salaries"),
    ("security revoke alice read topic invoices", "invoices"),
    ("security token create alice", "alice"),
    ("security cert alice", "alice"),
    ("security quota set --user alice --fetch 1MiB", "alice"),
    ("security quota remove --user alice", "alice"),
    ("security user delete alice --yes", "alice"),
    ("security open --yes", "open"),
    ("security close --yes", "close"),
];

/// More than these tests write to any file; the rest is preallocated.
const FILE_BYTES_MAX: u64 = 4 << 20;

/// The audit lines that the broker logs while `act` runs.
fn audited<T>(broker: &Broker, act: impl FnOnce() -> T) -> Vec<String> {
    let before = broker.log().len();
    act();
    let log = broker.log();
    let lines = log[before..]
        .lines()
        .filter(|line| line.contains(" audit: "));
    lines.map(str::to_owned).collect()
}

#[test]
#[ignore = "long"]
fn every_change_and_refusal_leaves_an_audit_line_that_names_the_caller() {
    let secured = SecuredBroker::with(&[]);
    secured.write_profile("operator", "security user add operator --admin");
    let assert_audited = |line: &str, code: i32, object: &str| {
        let run = || secured.strand_as("operator", line, b"record\n").exits(code);
        let lines = audited(&secured.broker, run);
        let is_it = |logged: &String| logged.contains("User:operator") && logged.contains(object);
        assert!(lines.iter().any(is_it), "`{line}` logged {lines:#?}");
    };
    let token = secured
        .admin("security token create operator --json")
        .json();
    let id = token["id"].as_str().unwrap();
    assert_audited(&format!("security token revoke {id}"), 0, id);
    for (line, object) in CHANGES {
        assert_audited(line, 0, object);
    }
    secured.admin("security deny operator describe topic salaries");
    assert_audited("topic describe salaries", 4, "salaries");

    for line in ["topic list", "security rules", "security user list"] {
        let run = || secured.strand_as("operator", line, b"").ok();
        assert_eq!(audited(&secured.broker, run), [""; 0], "{line}");
    }
}

#[test]
fn no_secret_is_in_the_log_the_report_the_process_or_the_data_directory() {
    let secured = SecuredBroker::with(&["--log-level", "debug"]);
    let broker = &secured.broker;
    let password = secured.add_user("app");
    let printed = |line: &str, field: &str| {
        let json = secured.admin(line).json();
        json[field].as_str().unwrap().to_owned()
    };
    let token = printed("security token create app --json", "token");
    let certificate = secured.admin("security cert app").text();
    let mut secrets = vec![
        printed("security user add other --json", "password"),
        private_key_line(&certificate),
        private_key_line(&secured.files.read("cluster.pem")),
    ];
    let tls = || secured.tls();
    (tls().certificate(&certificate).principal_at(broker.grpc())).unwrap();
    tls().bearer(&token).principal_at(broker.grpc()).unwrap();
    for secret in [password, token, "a mistyped password".to_owned()] {
        // Some of these fail, and a failure must not quote the secret either.
        let _ = tls().basic("app", &secret).principal_at(broker.grpc());
        let _ = tls().bearer(&secret).principal_at(broker.grpc());
        kafka::log_in(&mut tls().connect(broker.kafka()).unwrap(), "app", &secret).unwrap();
        secrets.extend([STANDARD.encode(format!("app:{secret}")), secret]);
    }

    let mut sources = vec![
        ("the log".to_owned(), broker.log()),
        (
            "the report".to_owned(),
            secured.admin("security report --json").text(),
        ),
    ];
    for name in ["cmdline", "environ"] {
        let path = format!("/proc/{}/{name}", broker.pid());
        match fs::read(&path) {
            Ok(bytes) => sources.push((path, String::from_utf8_lossy(&bytes).into_owned())),
            Err(error) => assert_ne!(std::env::consts::OS, "linux", "{path}: {error}"),
        }
    }
    let files = data_files(broker.data());
    sources.extend(
        files
            .iter()
            .map(|file| (file.display().to_string(), written_to(file))),
    );
    for (source, text) in &sources {
        for secret in &secrets {
            assert!(!text.contains(secret.as_str()), "`{secret}` is in {source}");
        }
    }
}

/// A line of a PEM text that holds part of the private key, and not only its fixed header.
fn private_key_line(pem: &str) -> String {
    let mut lines = pem.lines().skip_while(|line| !line.contains("PRIVATE KEY"));
    lines.nth(2).expect("a private key").to_owned()
}

/// A file's beginning, without its blocks of zeros. Empty if the file has vanished.
fn written_to(path: &Path) -> String {
    let mut bytes = Vec::new();
    if let Ok(file) = File::open(path) {
        file.take(FILE_BYTES_MAX).read_to_end(&mut bytes).unwrap();
    }
    let blocks: Vec<_> = bytes
        .chunks(4096)
        .filter(|block| **block != [0; 4096])
        .collect();
    String::from_utf8_lossy(&blocks.concat()).into_owned()
}
