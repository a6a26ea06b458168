//! Credentials that stop being valid end the streams that run with them.

use std::fs;
use std::io::Write;
use std::process::Stdio;

use strandline_tests::harness::{Running, SecuredBroker, TIMEOUT, eventually, kafka, strand};
use tempfile::NamedTempFile;

fn start() -> (SecuredBroker, String) {
    let secured = SecuredBroker::with(&[]);
    let password = secured.add_user("app");
    secured.admin("topic create orders");
    secured.admin("security allow app read,write topic orders");
    (secured, password)
}

/// Runs a producer and a consumer with `profile`. After the command `revoke`, neither passes another record.
#[track_caller]
fn assert_streams_end(secured: &SecuredBroker, profile: &str, revoke: &str) {
    let output = NamedTempFile::new().unwrap();
    let read = || fs::read_to_string(output.path()).unwrap();
    let mut consume = secured.command_as(profile, "consume orders --from-beginning");
    let (mut consumer, _) = Running::spawn(consume.stdout(output.reopen().unwrap()));
    let mut produce = secured.command_as(profile, "produce orders");
    produce.stdin(Stdio::piped()).stdout(Stdio::null());
    let (mut producer, pipes) = Running::spawn(&mut produce);
    let mut input = pipes.stdin.unwrap();
    input.write_all(b"before\n").unwrap();
    eventually("the first record", || (read() == "before\n").then_some(()));

    secured.admin(revoke);
    // The producer may have ended already.
    let _ = input.write_all(b"refused\n");
    drop(input);
    assert!(!producer.wait(TIMEOUT).expect("the producer ends").success());
    (secured.broker.admin_in(&["produce", "orders"], b"unseen\n")).ok();
    let ended = consumer.wait(TIMEOUT).expect("the consumer ends");
    assert_eq!((ended.code(), read().as_str()), (Some(4), "before\n"));
    let stored = secured.admin("consume orders --from-beginning --until-end");
    assert_eq!(stored.text(), "before\nunseen\n");
}

#[test]
fn a_new_password_ends_the_streams_of_the_old_one() {
    let (secured, password) = start();
    let mut connection = secured.tls().connect(secured.broker.kafka()).unwrap();
    assert_eq!(kafka::log_in(&mut connection, "app", &password).unwrap(), 0);
    assert_streams_end(&secured, "app", "security user password app");
    assert_ne!(kafka::produce_over(&mut connection, "orders").ok(), Some(0));
}

#[test]
fn revoking_a_token_ends_its_streams_and_leaves_the_password_valid() {
    let (secured, _) = start();
    let created = secured.write_profile("token", "security token create app --json");
    let id = created.json()["id"].as_str().unwrap().to_owned();
    assert_streams_end(&secured, "token", &format!("security token revoke {id}"));
    secured.strand_as("app", "produce orders", b"more\n").ok();
}

#[test]
fn a_producer_without_acknowledgements_loses_nothing_when_its_token_is_replaced_in_time() {
    let (secured, _) = start();
    let renew = || {
        let created = secured.admin("security token create app --json").json();
        (secured.files).write("token", created["token"].as_str().unwrap());
        created["id"].as_str().unwrap().to_owned()
    };
    let first = renew();
    (secured.files).write("ca.pem", &secured.admin("security ca").text());
    let profile = "ca_file = 'ca.pem'\ntoken_file = 'token'\n";
    secured.files.write("renewed.toml", profile);
    let mut produce = secured.command_as("renewed", "produce orders --acks none");
    produce.stdin(Stdio::piped()).stdout(Stdio::null());
    let (mut producer, pipes) = Running::spawn(&mut produce);
    let mut input = pipes.stdin.unwrap();
    let await_stored = |expected: &str| {
        let stored = || secured.admin("consume orders --from-beginning --until-end");
        eventually(expected, || (stored().text() == expected).then_some(()));
    };
    input.write_all(b"before\n").unwrap();
    await_stored("before\n");

    renew();
    secured.admin(&format!("security token revoke {first}"));
    input.write_all(b"after\n").unwrap();
    drop(input);
    assert!(producer.wait(TIMEOUT).expect("the producer ends").success());
    await_stored("before\nafter\n");
}

#[test]
fn self_is_never_taken_from_a_profile_of_several_brokers() {
    let secured = SecuredBroker::with(&[]);
    let profile = format!("server = ['{}', '127.0.0.1:1']", secured.broker.grpc());
    let profile = secured.files.write("several.toml", &profile);
    let refused = strand(&["cluster", "drain", "--self", "--profile", &profile], b"");
    assert!(refused.exits(2).stderr.contains("several brokers"));
}

#[test]
fn deleting_a_user_ends_the_streams_of_its_certificate_which_no_later_user_inherits() {
    let (secured, _) = start();
    secured.write_profile("certificate", "security cert app");
    assert_streams_end(&secured, "certificate", "security user delete app --yes");
    secured.admin("security user add app --no-password --admin");
    let refused = secured.strand_as("certificate", "topic list --json", b"");
    assert_eq!(refused.exits(4).json_error()["reason"], "NOT_PROVEN");
}
