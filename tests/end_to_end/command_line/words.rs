//! Arguments and input files as users write them.

use serde_json::json;
use strandline_tests::harness::{Broker, TIMEOUT, run};

#[test]
fn a_file_from_windows_is_kept_with_a_warning_or_converted_on_request() {
    let broker = Broker::start();
    let file = "\u{feff}a;1\r\nb;2\r\n";
    let utf16: Vec<u8> = file.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let read = |topic| broker.read(topic);
    let warned = broker.piped("produce kept", file.as_bytes()).ok().stderr;
    assert!(
        warned.contains("--strip-bom") && warned.contains("--crlf"),
        "{warned}"
    );
    assert_eq!(read("kept"), file);
    for (option, input) in [("--strip-bom", file.as_bytes()), ("--utf16", &utf16)] {
        let ran = broker.strand_in(&["produce", "converted", "--crlf", option], input);
        assert_eq!(ran.ok().stderr, "");
    }
    assert_eq!(read("converted"), "a;1\nb;2\n".repeat(2));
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
        let refused = broker.strand_in(&produce, b"no key\n").exits(4).stderr;
        assert!(
            refused.contains("line 1 has no key separator")
                && refused.contains("cleanup.policy=compact"),
            "{refused}"
        );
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
