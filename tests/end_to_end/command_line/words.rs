//! Arguments and input files as users write them.

use serde_json::json;
use strandline_tests::harness::{Broker, TIMEOUT, run};

/// The text as Notepad and PowerShell save it.
fn from_windows(text: &str) -> [Vec<u8>; 3] {
    let file = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    [
        file.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        file.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        file.into_bytes(),
    ]
}

#[test]
fn a_file_from_windows_gives_the_records_of_the_clean_file_unless_it_is_raw() {
    let broker = Broker::start();
    let files = from_windows("änn:NULL\nbob:2\n");
    for file in &files {
        let produce = "produce clean -p 0 --key-separator : --null-marker NULL";
        assert_eq!(broker.piped(produce, file).ok().stderr, "");
    }
    let read = broker.typed("consume clean --from-beginning --until-end --json");
    let records = read.ok().json_lines();
    assert_eq!(records.len(), 2 * files.len());
    for pair in records.chunks(2) {
        let found = pair.iter().map(|one| json!([one["key"], one["value"]]));
        assert!(
            found.eq([json!(["änn", null]), json!(["bob", "2"])]),
            "{pair:?}"
        );
    }

    let file = "\u{feff}a\r\nb\r\n";
    broker.piped("produce kept --raw", file.as_bytes()).ok();
    assert_eq!(broker.read("kept"), file);
}

#[test]
fn a_file_from_windows_gives_the_messages_of_the_clean_file() {
    let broker = Broker::start();
    broker.typed("queue create mail").ok();
    broker.typed("exchange bind amq.fanout --queue mail").ok();
    for command in ["queue send mail", "exchange publish amq.fanout"] {
        for file in from_windows("änn\nbob\n") {
            assert_eq!(broker.piped(command, &file).ok().stderr, "");
        }
    }
    let received = broker.typed("queue receive mail --max 12 --ack").ok();
    assert_eq!(received.text(), "änn\nbob\n".repeat(6));
}

#[test]
fn a_file_whose_lines_end_in_cr_alone_is_refused_unless_it_is_raw() {
    let broker = Broker::start();
    broker.typed("queue create mail").ok();
    broker.typed("exchange bind amq.fanout --queue mail").ok();
    for command in [
        "produce t",
        "queue send mail",
        "exchange publish amq.fanout",
    ] {
        for file in ["ann\rbob\r", "ann\rbob"] {
            let refused = broker.piped(command, file.as_bytes()).exits(4);
            assert!(refused.stderr.contains("end in CR alone"), "{refused}");
        }
        broker.piped(&format!("{command} --raw"), b"a\rb").ok();
    }
    assert_eq!(broker.read("t"), "a\rb\n");
    let received = broker.typed("queue receive mail --max 6 --ack").ok();
    assert_eq!(received.text(), "a\rb\n".repeat(2));
}

#[test]
fn with_a_schema_blank_lines_are_skipped_and_counted() {
    let broker = Broker::start();
    let add = "schema add numbers-value - --type=avro";
    broker.piped(add, br#""int""#).ok();
    let produce = "produce numbers -p 0 --schema";
    let written = broker.piped(produce, b"\n1\n \t\n2\r\n\r\n\n").ok().text();
    assert!(written.starts_with("2 records acknowledged"), "{written}");
    let refused = broker.piped(produce, b"\n3\n\n\nfour\n").exits(4);
    assert!(refused.stderr.contains("1 record; line 5 is"), "{refused}");
}

#[test]
fn no_comment_hides_the_lines_of_a_program_that_end_in_cr() {
    let broker = Broker::start();
    broker.piped("produce numbers", b"21\n").ok();
    let create = [
        "transform",
        "create",
        "double",
        "--from=numbers",
        "--to=doubled",
        "--start=earliest",
        "--yes",
    ];
    let program = ". # twice\r| . * 2\r";
    let refused = broker.strand(&[&create[..], &[program]].concat());
    assert!(
        refused.code != 0 && refused.stderr.contains("CR alone"),
        "{refused}"
    );
    let from_file = [&create[..], &["--file=-"]].concat();
    broker.strand_in(&from_file, program.as_bytes()).ok();
    let read = broker.typed("consume doubled --from-beginning --max=1");
    assert_eq!(read.ok().text(), "42\n");
}

#[test]
fn a_compacted_topic_takes_a_tombstone_and_no_record_without_a_key() {
    let broker = Broker::start();
    broker
        .typed("topic create state --config cleanup.policy=Compact")
        .ok();
    for codec in ["None", "ZSTD"] {
        let produce = [
            "produce",
            "state",
            "--key-separator",
            ":",
            "--null-marker",
            "",
            "--compression",
            codec,
        ];
        broker.strand_in(&produce, b"k:v\nk:\n").ok();
        let keyless = ["produce", "state", "--compression", codec];
        let refused = broker.strand_in(&keyless, b"no key\n").exits(4).stderr;
        assert!(refused.contains("cleanup.policy=compact"), "{refused}");
    }
    let read = broker.typed("consume state --from-beginning --until-end --output JSON");
    let values: Vec<_> = read
        .ok()
        .json_lines()
        .iter()
        .map(|record| record["value"].clone())
        .collect();
    assert_eq!(json!(values), json!(["v", null, "v", null]));
}

#[test]
fn topic_configs_are_stored_as_kafka_has_them() {
    let broker = Broker::start();
    broker
        .strand(&["topic", "create", "t", "--config", "retention.ms=2 days"])
        .ok();
    broker
        .typed("topic alter t --config segment.bytes=16MB")
        .ok();
    let shown = broker.typed("topic describe t --json").ok().text();
    assert!(
        shown.contains("\"172800000\"") && shown.contains("\"16777216\""),
        "{shown}"
    );
    let refused = broker.strand(&["topic", "alter", "t", "--config", "retention.ms=1M"]);
    assert!(refused.exits(4).stderr.contains("minutes or months"));
}

#[test]
fn a_reset_prints_how_it_interpreted_a_time() {
    let broker = Broker::start();
    broker.strand_in(&["produce", "t"], b"a\n").ok();
    for (time, meant) in [
        ("2026-01-31 08:00", "2026-01-31T06:00:00.000Z"),
        ("1700000000", "2023-11-14T22:13:20.000Z"),
    ] {
        let mut reset = broker.command(&[
            "group",
            "reset-offsets",
            "g",
            "--topic",
            "t",
            "--to-time",
            time,
        ]);
        reset.env("TZ", "EET-2");
        assert_eq!(
            run(reset, b"", TIMEOUT).ok().stderr,
            format!("--to-time is {meant}\n")
        );
    }
    let read = broker.strand(&["consume", "t", "--from-timestamp", "-1h", "--until-end"]);
    assert_eq!(read.ok().text(), "a\n");
}

#[test]
fn a_misspelled_variable_is_not_ignored_in_silence() {
    let broker = Broker::start();
    for (arguments, variable, meant) in [
        (
            ["broker", "--print-config"],
            "STRAND_LOGLEVEL",
            "STRAND_LOG_LEVEL",
        ),
        (["topic", "list"], "STRAND_SERVERS", "STRAND_SERVER"),
    ] {
        let mut command = broker.command(&arguments);
        command.env(variable, "x");
        let said = run(command, b"", TIMEOUT).ok().stderr;
        assert!(said.contains(&format!("did you mean {meant}?")), "{said}");
        let has_warned = said.contains("--server has no effect");
        assert_eq!(has_warned, arguments[0] == "broker", "{said}");
    }
}
