//! The examples of the two pages, word for word.

use std::process::Command;

use serde_json::{Value, json};
use strandline_tests::chance::Chance;
use strandline_tests::harness::{
    AmqpClient, Broker, Ran, TIMEOUT, command_exists, log_files, run, skip, strand_binary,
};

use crate::transforms::stage::{ORDER, Stage, broker, jq, parsed};

const TRANSFORMS: &str = include_str!("../../docs/use/transforms.md");
const SCHEMAS: &str = include_str!("../../docs/use/schemas.md");

pub(crate) fn example(page: &str, index: usize) -> &str {
    page.split("```sh\n")
        .nth(index + 1)
        .unwrap()
        .split("```")
        .next()
        .unwrap()
}

pub(crate) fn run_example(broker: &Broker, script: &str) -> Ran {
    let (mut shell, home) = (Command::new("sh"), tempfile::tempdir().unwrap());
    shell
        .arg("-ec")
        .arg(format!("strand() {{ \"$0\" \"$@\"; }}\n{script}"))
        .arg(strand_binary());
    shell
        .env("STRAND_SERVER", broker.grpc())
        .current_dir(home.path());
    run(shell, b"", TIMEOUT).ok()
}

#[test]
fn the_first_examples_filter_split_route_and_convert() {
    let broker = broker();
    broker.feed("produce orders", "before the start").ok();
    broker.ok("topic create raw");
    broker
        .feed("schema add clean-value - --type avro", ORDER)
        .ok();
    run_example(&broker, example(TRANSFORMS, 0));
    let orders = [
        r#"{"id": 1, "total": 150, "email": "a@example.com", "card": "4111", "eu": true, "items": [{"n": 1}, {"n": 2}]}"#,
        r#"{"id": 2, "total": 50, "items": []}"#,
    ];
    broker.feed("produce orders", orders.join("\n")).ok();
    broker.feed("produce raw", r#"{"id": 7}"#).ok();
    for name in ["big", "lines", "split", "typed"] {
        assert_eq!(broker.drained(name)["errors"], 0, "{name}");
    }
    let mut big = parsed(&broker.values("big-orders"));
    assert_eq!(big[0]["email"].take().as_str().unwrap().len(), 64);
    assert_eq!(
        big,
        [json!({"id": 1, "total": 150, "email": null, "eu": true, "items": [{"n": 1}, {"n": 2}]})]
    );
    assert_eq!(
        [broker.values("eu"), broker.values("world")],
        orders.map(|it| [it])
    );
    assert_eq!(broker.values("clean --raw"), ["\0\0\0\0\x01\x0e"]);
    let mut client = AmqpClient::connect(broker.amqp());
    client.declare("picking", false);
    client.consume("picking", 0);
    let picked: Vec<_> = client.receive(2).into_iter().map(|it| it.body).collect();
    assert_eq!(picked, [r#"{"n":1,"order":1}"#, r#"{"n":2,"order":1}"#]);
}

#[test]
fn the_schema_example_reads_what_it_has_written() {
    let ran = run_example(&broker(), example(SCHEMAS, 0));
    assert_eq!(ran.text().lines().last(), Some(r#"{"id":7}"#), "{ran}");
}

#[test]
#[ignore = "long"]
fn logs_are_parsed_masked_and_routed_as_by_jq() {
    if !command_exists("jq") {
        return skip("logs beside jq", "jq is not installed");
    }
    let (broker, script) = (broker(), example(TRANSFORMS, 1));
    let files = log_files(&mut Chance::seeded())
        .into_iter()
        .filter_map(|it| String::from_utf8(it.bytes).ok());
    let lines: String = files
        .map(|it| it.trim_end_matches('\n').to_owned() + "\n")
        .collect();
    broker.ok("topic create logs");
    run_example(&broker, script);
    // An unoptimised worker on a busy machine would not finish all of them within one wait.
    for some in lines
        .split_inclusive('\n')
        .collect::<Vec<_>>()
        .chunks(1_000)
    {
        broker
            .feed("produce logs --raw --compression zstd", some.concat())
            .ok();
        for name in ["parse", "sort"] {
            broker.drained(name);
        }
    }

    let programs: Vec<_> = script.split('\'').skip(1).step_by(2).collect();
    let ours = r#"def mask($n): "*" * (length - $n) + .[-$n:]; def emit($how): [$how.to, .];"#;
    let expected = jq(&["-R", &format!("{ours} {}", programs.join("|"))], &lines);
    assert_eq!(expected.len(), lines.lines().count());
    for name in ["parse", "sort"] {
        assert_eq!(broker.drained(name)["outputs"], expected.len());
    }
    for topic in ["alerts", "routine"] {
        let wanted: Vec<&Value> = expected
            .iter()
            .filter(|it| it[0] == topic)
            .map(|it| &it[1])
            .collect();
        let found = parsed(&broker.values(topic));
        assert!(
            !wanted.is_empty() && found.len() == wanted.len(),
            "{topic}: {} of {}",
            found.len(),
            wanted.len()
        );
        found
            .iter()
            .zip(wanted)
            .for_each(|(found, wanted)| assert_eq!(found, wanted));
    }
}
