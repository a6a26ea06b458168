//! `strand consume` with readers that end early, and with many partitions.

use std::io::Read;
use std::process::Stdio;

use strandline_tests::harness::{Broker, Running, TIMEOUT, get};

const IN_GROUP: [&str; 6] = [
    "consume",
    "t",
    "--group",
    "g",
    "--from-beginning",
    "--until-end",
];

#[test]
fn records_that_an_exiting_reader_did_not_take_are_not_committed() {
    let broker = Broker::start();
    let lines: String = (0..100).map(|number| format!("{number}\n")).collect();
    broker.strand_in(&["produce", "t"], lines.as_bytes()).ok();
    let (mut consumer, pipes) = Running::spawn(broker.command(&IN_GROUP).stdout(Stdio::piped()));
    // As `head -3` does: it reads what there is, shows three lines, and ends.
    let mut stdout = pipes.stdout.unwrap();
    assert!(stdout.read(&mut [0; 8192]).unwrap() > 0);
    drop(stdout);
    assert_eq!(consumer.wait(TIMEOUT).unwrap().code(), Some(0));
    assert_eq!(broker.strand(&IN_GROUP).ok().text(), lines);
    assert_eq!(broker.strand(&IN_GROUP).ok().text(), "");
}

#[test]
fn a_reader_that_waits_for_the_end_gets_all_records_and_none_is_committed() {
    let broker = Broker::start();
    broker.strand_in(&["produce", "t"], b"a\nb\n").ok();
    let (mut consumer, pipes) = Running::spawn(broker.command(&IN_GROUP).stdout(Stdio::piped()));
    assert_eq!(consumer.wait(TIMEOUT).unwrap().code(), Some(0));
    assert_eq!(
        std::io::read_to_string(pipes.stdout.unwrap()).unwrap(),
        "a\nb\n"
    );
    assert_eq!(broker.strand(&IN_GROUP).ok().text(), "a\nb\n");
    assert_eq!(broker.strand(&IN_GROUP).ok().text(), "");
}

#[test]
fn until_the_end_each_record_of_many_partitions_is_fetched_once() {
    let broker = Broker::start();
    broker.typed("topic create t --partitions 50").ok();
    let value = "x".repeat(20_000);
    let lines: String = (0..300).map(|key| format!("{key}:{value}\n")).collect();
    broker
        .piped("produce t --key-separator :", lines.as_bytes())
        .ok();
    let read = broker.strand(&["consume", "t", "--from-beginning", "--until-end"]);
    assert_eq!(read.ok().text().lines().count(), 300);
    let metrics = get(broker.http(), "/metrics").unwrap().body;
    assert!(
        metrics.contains("\nstrandline_fetched_records_total 300\n"),
        "{metrics}"
    );
}

#[test]
fn messages_that_a_silent_reader_left_in_the_pipe_are_not_acknowledged() {
    const RECEIVE: [&str; 5] = ["queue", "receive", "q", "--ack", "--wait=30s"];
    let broker = Broker::start();
    broker.strand(&["queue", "create", "q"]).ok();
    broker.strand(&["queue", "send", "q", "a"]).ok();
    let (mut receiver, _unread) = Running::spawn(broker.command(&RECEIVE).stdout(Stdio::piped()));
    assert_eq!(receiver.wait(TIMEOUT).unwrap().code(), Some(0));
    assert_eq!(broker.strand(&RECEIVE).ok().text(), "a\n");
}
