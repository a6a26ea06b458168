//! `strand queue` beside other processes: `work`, `receive --follow` and `connections`.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::Signal;
use serde_json::json;
use strandline_tests::harness::{Broker, Running, TIMEOUT, eventually, run};

use super::queues::{assert_fails, column, counts};

/// `strand queue work q OPTIONS -- PROGRAM`.
fn work(broker: &Broker, options: &[&str], program: &[&str]) -> Command {
    let mut command = broker.command(&["queue", "work", "q"]);
    command.args(options).arg("--").args(program);
    command
}

fn broker_with_queue(options: &str, messages: &str) -> Broker {
    let broker = Broker::start();
    broker.typed(&format!("queue create q {options}")).ok();
    broker.typed(&format!("queue send q {messages}")).ok();
    broker
}

#[test]
fn the_exit_code_of_a_command_settles_its_message() {
    let broker = broker_with_queue("--attempts 2 --backoff 0", "good bad");
    let script = r#"body=$(cat); echo "$STRAND_QUEUE $body $STRAND_ATTEMPT"; test "$body" = good"#;
    let worked = run(
        work(&broker, &["--count", "3"], &["sh", "-c", script]),
        b"",
        TIMEOUT,
    )
    .ok();
    assert_eq!(worked.text(), "q good 1\nq bad 1\nq bad 2\n");
    assert_eq!(worked.stderr.matches("failed").count(), 2, "{worked}");
    assert_eq!(counts(&broker, "q"), [0, 0, 0, 1]);
}

#[test]
fn messages_whose_command_does_not_start_keep_their_attempts() {
    let broker = broker_with_queue("--attempts 1", "a b c");
    let missing = run(work(&broker, &[], &["/no/such/program"]), b"", TIMEOUT).exits(3);
    assert!(missing.stderr.contains("/no/such/program"), "{missing}");
    assert_eq!(counts(&broker, "q"), [3, 0, 0, 0]);
    let once = work(&broker, &["--count", "1", "--concurrency", "3"], &["cat"]);
    assert_eq!(run(once, b"", TIMEOUT).ok().text().len(), 1);
    assert_eq!(counts(&broker, "q"), [2, 0, 0, 0]);
}

#[test]
fn a_signal_waits_for_the_running_commands_even_if_it_arrives_twice() {
    let broker = broker_with_queue("", "a b c");
    let home = tempfile::tempdir().unwrap();
    // The commands also end if the test fails, which removes the directory.
    let hold = home.path().join("hold");
    std::fs::write(&hold, "").unwrap();
    let script = "echo started; while test -e hold; do sleep 0.02; done";
    let mut command = work(&broker, &["--concurrency", "2"], &["sh", "-c", script]);
    command
        .current_dir(home.path())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let (mut worker, pipes) = Running::spawn(&mut command);
    let mut started = BufReader::new(pipes.stdout.unwrap()).lines();
    assert_eq!(started.by_ref().take(2).count(), 2);
    worker.signal(Signal::TERM);
    // Without a gap, the kernel merges the two.
    std::thread::sleep(Duration::from_millis(20));
    worker.signal(Signal::TERM);
    let mut said = BufReader::new(pipes.stderr.unwrap()).lines();
    assert!(said.next().unwrap().unwrap().contains("stopping"));
    std::fs::remove_file(hold).unwrap();
    assert_eq!(worker.wait(TIMEOUT).unwrap().code(), Some(0));
    assert_eq!(counts(&broker, "q"), [1, 0, 0, 0]);
}

#[test]
fn a_command_whose_lease_is_lost_is_killed_with_its_children() {
    let mut broker = broker_with_queue("--lease 2s", "a");
    let script = "echo started; (sleep 50; echo survived) & wait";
    let mut command = work(&broker, &["--timeout", "1s"], &["sh", "-c", script]);
    let (mut worker, pipes) = Running::spawn(command.stdout(Stdio::piped()));
    let mut lines = BufReader::new(pipes.stdout.unwrap()).lines();
    assert_eq!(lines.next().unwrap().unwrap(), "started");
    broker.kill();
    assert_eq!(worker.wait(TIMEOUT).unwrap().code(), Some(5));
    assert!(lines.next().is_none());
}

#[test]
fn following_prints_later_messages_and_returns_those_that_nobody_reads() {
    let broker = broker_with_queue("--lease 1h", "first");
    let mut command = broker.command(&["queue", "receive", "q", "--follow", "--ack"]);
    let (mut follower, pipes) = Running::spawn(command.stdout(Stdio::piped()));
    let mut lines = BufReader::new(pipes.stdout.unwrap()).lines();
    assert_eq!(lines.next().unwrap().unwrap(), "first");
    broker.typed("queue send q second").ok();
    assert_eq!(lines.next().unwrap().unwrap(), "second");
    eventually("the acknowledgements", || {
        (counts(&broker, "q") == [0; 4]).then_some(())
    });
    drop(lines);
    broker.typed("queue send q unread").ok();
    assert_eq!(follower.wait(TIMEOUT).unwrap().code(), Some(0));
    assert_eq!(column(&broker, "queue receive q", "attempt"), json!([1]));
}

/// Returns the payload of the next frame.
fn read_frame(socket: &mut TcpStream) -> Vec<u8> {
    let mut header = [0; 7];
    socket.read_exact(&mut header).unwrap();
    let length = u32::from_be_bytes(header[3..].try_into().unwrap());
    let mut payload = vec![0; length as usize + 1];
    socket.read_exact(&mut payload).unwrap();
    payload
}

/// Sends a method of the class `connection`.
fn write_method(socket: &mut TcpStream, method: u8, fields: &[u8]) {
    let length = (4 + fields.len() as u32).to_be_bytes();
    let frame = [
        &[1, 0, 0][..],
        &length,
        &[0, 10, 0, method],
        fields,
        &[0xce],
    ];
    socket.write_all(&frame.concat()).unwrap();
}

fn open_connection(broker: &Broker) -> TcpStream {
    let mut socket = TcpStream::connect(broker.amqp()).unwrap();
    socket
        .set_read_timeout(Some(Duration::from_secs(30)))
        .unwrap();
    socket.write_all(b"AMQP\0\0\x09\x01").unwrap();
    read_frame(&mut socket);
    let start_ok =
        b"\0\0\0\x12\x07productS\0\0\0\x05probe\x05PLAIN\0\0\0\x0c\0guest\0guest\x05en_US";
    write_method(&mut socket, 11, start_ok);
    read_frame(&mut socket);
    // One channel, frames of 128 KiB, no heartbeats; then the vhost `/`.
    write_method(&mut socket, 31, &[0, 1, 0, 2, 0, 0, 0, 0]);
    write_method(&mut socket, 40, b"\x01/\0\0");
    assert_eq!(read_frame(&mut socket)[..4], [0, 10, 0, 41]);
    socket
}

#[test]
fn an_amqp_connection_is_listed_and_closed_with_a_reason() {
    let broker = Broker::start();
    assert_fails(
        &broker,
        "queue connections close 77",
        3,
        "UNKNOWN_CONNECTION",
    );
    let mut socket = open_connection(&broker);
    let listed = broker.json("queue connections list");
    assert_eq!(listed["client_properties"], json!({"product": "probe"}));
    assert_eq!(
        listed["peer_address"],
        socket.local_addr().unwrap().to_string()
    );
    assert!(
        broker
            .typed("queue connections")
            .ok()
            .text()
            .contains("probe")
    );
    assert_eq!(
        column(&broker, "queue connections --vhost other", "id"),
        json!([])
    );
    broker
        .typed(&format!(
            "queue connections close {} --reason moving",
            listed["id"]
        ))
        .ok();
    let close = read_frame(&mut socket);
    assert_eq!(close[..4], [0, 10, 0, 50]);
    assert!(String::from_utf8_lossy(&close).contains("moving"));
}
