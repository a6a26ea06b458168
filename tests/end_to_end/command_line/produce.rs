//! `strand produce`: one record per line.

use std::io::{BufRead, BufReader, Read, Write};
use std::process::Stdio;
use std::time::Duration;

use rustix::process::Signal;
use serde_json::{Value, json};
use strandline_tests::harness::{Broker, Flood, Running, TIMEOUT, run, words};

use super::fields;

/// What `input` becomes, as values.
#[track_caller]
fn assert_values(broker: &Broker, topic: &str, input: &[u8], expected: &[&[u8]]) {
    broker.strand_in(&["produce", topic], input).ok();
    let read = broker
        .strand(&["consume", topic, "--from-beginning", "--until-end"])
        .ok()
        .stdout;
    let expected: Vec<u8> = expected
        .iter()
        .flat_map(|value| [value, &b"\n"[..]].concat())
        .collect();
    assert_eq!(
        read,
        expected,
        "{topic}: {}",
        String::from_utf8_lossy(&read)
    );
}

#[test]
fn lf_or_crlf_ends_a_record_and_nothing_else_does() {
    let broker = Broker::start();
    assert_values(&broker, "plain", b"one\ntwo\n", &[b"one", b"two"]);
    assert_values(&broker, "unended", b"one\ntwo", &[b"one", b"two"]);
    assert_values(
        &broker,
        "empty-lines",
        b"\n\none\n\n",
        &[b"", b"", b"one", b""],
    );
    assert_values(
        &broker,
        "crlf",
        b"one\r\ntwo\r\n\r\n",
        &[b"one", b"two", b""],
    );
    assert_values(
        &broker,
        "bare-cr",
        b"one\rstill one\n",
        &[b"one\rstill one"],
    );
    assert_values(
        &broker,
        "binary",
        b"\0\xff\xfe\x80\n\x1b[0m\x07\n",
        &[b"\0\xff\xfe\x80", b"\x1b[0m\x07"],
    );
    let long = vec![b'x'; 700_000];
    assert_values(&broker, "long", &long, &[&long]);
}

#[test]
fn nothing_in_is_nothing_written() {
    let broker = Broker::start();
    let ran = broker.piped("produce nothing --json", b"").ok();
    assert_eq!(ran.text(), "");
}

#[test]
fn each_acknowledged_batch_is_a_json_line() {
    let broker = Broker::start();
    let lines = broker
        .piped("produce told --partition 0 --json", b"a\nb\nc\n")
        .ok()
        .json_lines();
    let mut next = 0;
    for line in &lines {
        assert_eq!(
            fields(line),
            ["base_offset", "durability", "partition", "records"]
        );
        assert_eq!(
            (&line["partition"], &line["base_offset"]),
            (&json!(0), &json!(next))
        );
        assert_eq!(line["durability"], "fsync");
        next += line["records"].as_u64().unwrap();
    }
    assert_eq!(next, 3);
    broker
        .typed("topic create cached --config durability=page-cache")
        .ok();
    let lines = broker
        .piped("produce cached --json", b"a\n")
        .ok()
        .json_lines();
    assert_eq!(lines[0]["durability"], "page-cache");
}

#[test]
fn an_acknowledgement_is_shown_while_the_input_is_still_open() {
    let broker = Broker::start();
    let mut command = broker.command(&["produce", "live", "--json"]);
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let (mut child, pipes) = Running::spawn(&mut command);
    let (mut input, output) = (pipes.stdin.unwrap(), BufReader::new(pipes.stdout.unwrap()));
    let mut lines = output.lines();
    for number in 0..3 {
        writeln!(input, "line {number}").unwrap();
        input.flush().unwrap();
        let line: Value = serde_json::from_str(&lines.next().unwrap().unwrap()).unwrap();
        assert_eq!(line["base_offset"], number);
    }
    drop(input);
    assert!(child.wait(TIMEOUT).unwrap().success());
}

#[test]
fn a_key_separator_splits_at_its_first_occurrence_and_a_line_without_one_is_refused() {
    let broker = Broker::start();
    let input = b"k1:v1\nk2:a:b\n:empty key\n\nk3:\n \nno key\nk4:later\n";
    let produce = words("produce keyed --partition 0 --key-separator :");
    let refused = broker.strand_in(&produce, input).exits(4);
    assert!(
        refused.stderr.contains("line 7 has no key separator")
            && refused.stderr.contains("4 records; line 7 is"),
        "{refused}"
    );
    let read = broker.read_json("keyed");
    let pairs: Vec<_> = read
        .iter()
        .map(|record| (record["key"].clone(), record["value"].clone()))
        .collect();
    let pair = |key: Value, value: &str| (key, json!(value));
    assert_eq!(
        pairs,
        [
            pair(json!("k1"), "v1"),
            pair(json!("k2"), "a:b"),
            pair(json!(""), "empty key"),
            pair(json!("k3"), ""),
        ]
    );
}

#[test]
fn equal_keys_go_to_one_partition() {
    let broker = Broker::start();
    broker.typed("topic create spread --partitions 4").ok();
    let input: Vec<u8> = (0..400)
        .flat_map(|number| format!("key-{}:{number}\n", number % 20).into_bytes())
        .collect();
    broker
        .piped("produce spread --key-separator :", &input)
        .ok();
    let read = broker.read_json("spread");
    assert_eq!(read.len(), 400);
    let mut key_partitions: Vec<_> = read
        .iter()
        .map(|r| (r["key"].to_string(), r["partition"].to_string()))
        .collect();
    key_partitions.sort();
    key_partitions.dedup();
    assert_eq!(
        key_partitions.len(),
        20,
        "each key in one partition: {key_partitions:?}"
    );
    let partitions: std::collections::BTreeSet<_> = key_partitions
        .iter()
        .map(|(_, partition)| partition)
        .collect();
    assert!(partitions.len() > 1, "all keys in {partitions:?}");
}

#[test]
fn headers_are_kept_in_order_with_duplicates() {
    let broker = Broker::start();
    let headers = [
        "--header", "a=1", "--header", "b=2=3", "--header", "a=1", "--header", "c=",
    ];
    broker
        .strand_in(&[&["produce", "headed"][..], &headers].concat(), b"x\n")
        .ok();
    let read = broker.read_json("headed");
    let headers: Vec<_> = read[0]["headers"]
        .as_array()
        .unwrap()
        .iter()
        .map(|h| (&h["key"], &h["value"]))
        .collect();
    let expected = [("a", "1"), ("b", "2=3"), ("a", "1"), ("c", "")]
        .map(|(key, value)| (json!(key), json!(value)));
    assert_eq!(
        headers,
        expected
            .iter()
            .map(|(key, value)| (key, value))
            .collect::<Vec<_>>()
    );
}

#[test]
fn with_acks_none_nothing_is_waited_for_and_nothing_reported() {
    let broker = Broker::start();
    broker.strand(&["topic", "create", "unasked"]).ok();
    let ran = broker
        .piped("produce unasked --acks none --json", b"a\nb\n")
        .ok();
    assert_eq!(ran.text(), "");
    strandline_tests::harness::eventually("the records", || {
        let read = broker
            .typed("consume unasked --from-beginning --until-end")
            .ok();
        (read.text() == "a\nb\n").then_some(())
    });
}

#[test]
fn with_acks_none_a_missing_topic_is_reported_at_the_end() {
    let broker = Broker::with(&["--auto-create-topics", "false"]);
    let produce = ["produce", "missing", "--acks", "none", "--json"];
    let ran = broker.strand_in(&produce, b"a\nb\n").exits(3);
    assert_eq!(ran.json_error()["reason"], "UNKNOWN_TOPIC");
}

#[test]
fn with_an_expected_offset_records_are_written_there_or_not_at_all() {
    let broker = Broker::start();
    let expecting = |offset: &str, more: &[&str], input: &[u8]| {
        let produce = ["produce", "state", "-p", "0", "--expect-offset", offset];
        broker.strand_in(&[&produce[..], more].concat(), input)
    };
    expecting("0", &[], b"a\nb\n").ok();
    expecting("0", &[], b"c\n").exits(4);
    // Without acknowledgements a rejection would go unnoticed.
    expecting("2", &["--acks", "none"], b"d\n").exits(2);
    // Several consecutive batches.
    expecting("2", &["--batch-bytes", "1"], b"e\nf\ng\n").ok();
    let consume = ["consume", "state", "--from-beginning", "--until-end"];
    assert_eq!(broker.strand(&consume).ok().text(), "a\nb\ne\nf\ng\n");
}

#[test]
fn an_interrupt_ends_it_also_while_the_broker_takes_nothing_more() {
    let mut broker = Broker::start();
    let produce = ["produce", "stuck", "--timeout", "1h", "--json"];
    let mut command = broker.command(&[&produce[..], &["--batch-bytes", "1"]].concat());
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let (mut producer, pipes) = Running::spawn(&mut command);
    let mut input = pipes.stdin.unwrap();
    input.write_all(b"first\n").unwrap();
    let mut output = BufReader::new(pipes.stdout.unwrap()).lines();
    output.next().unwrap().unwrap();
    broker.freeze();
    Flood::begin(input, u64::MAX).until_nothing_more_is_taken();
    producer.signal(Signal::INT);
    assert_eq!(producer.wait(TIMEOUT).expect("it ends").code(), Some(1));
    let mut said = String::new();
    pipes.stderr.unwrap().read_to_string(&mut said).unwrap();
    let said: Value = serde_json::from_str(said.lines().last().unwrap()).unwrap();
    assert_eq!(said["reason"], "INTERRUPTED");
    assert_eq!(said["metadata"]["first_unacknowledged_line"], "2");
}

#[test]
fn a_refused_record_fails_the_command_which_reports_what_was_acknowledged() {
    let broker = Broker::start();
    broker
        .typed("topic create small --config max.message.bytes=1000")
        .ok();
    let input = [&b"fits\n"[..], &[b'x'; 5_000], b"\n"].concat();
    let produce = ["produce", "small", "--json", "--batch-bytes", "1"];
    let ran = broker.strand_in(&produce, &input).exits(6);
    assert_eq!(ran.json_error()["reason"], "BATCH_TOO_LARGE");
    let told: u64 = ran
        .json_lines()
        .iter()
        .map(|line| line["records"].as_u64().unwrap())
        .sum();
    let read = broker.read("small");
    assert_eq!((told, read.as_str()), (1, "fits\n"));
}

#[test]
fn without_a_broker_it_fails_in_time() {
    let mut broker = Broker::start();
    broker.kill();
    let command = broker.command(&["produce", "gone", "--timeout", "2s"]);
    run(command, b"x\n", Duration::from_secs(20)).exits(5);
}
