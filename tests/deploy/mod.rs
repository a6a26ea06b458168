//! What is deployed: the static binary as the image holds it, in an empty read-only root, as an unprivileged user.
//!
//! There is no container engine in a test run; Linux primitives create the same environment. They need root, and
//! `STRAND_STATIC_BINARY`: `deploy/image/build-static test target/static` builds one.

mod empty_root;
mod name_server;

use std::fs;
use std::net::Ipv4Addr;

use empty_root::{EmptyRoot, VOLUME};
use strandline_tests::harness::{Broker, TIMEOUT, eventually, free_port, get, run, skip};

/// The test's name server, at an address that the machine's own does not use.
const NAME_SERVER: Ipv4Addr = Ipv4Addr::new(127, 77, 0, 1);

#[test]
fn the_static_binary_serves_from_an_empty_read_only_root_as_a_user_without_rights() {
    let root = match EmptyRoot::with("broker-0", &NAME_SERVER.to_string()) {
        Ok(root) => root,
        Err(reason) => return skip("the static binary in an empty root", reason),
    };
    let names = vec![("brokers.test".to_owned(), vec![Ipv4Addr::LOCALHOST])];
    name_server::serve(NAME_SERVER, names).expect("root may bind port 53");
    // A lookup that tried the module would end there, because this root lacks it.
    let with_module = "hosts: files myhostname [UNAVAIL=return] dns\n";
    fs::write(root.path().join("etc/nsswitch.conf"), with_module).unwrap();
    let mut broker = Broker::start_as(root.plan());
    assert_is_unprivileged(broker.pid());

    // Clients run in the same kind of root, and find the broker by a name that only the DNS knows.
    let (_, port) = broker.grpc().rsplit_once(':').unwrap();
    let server = format!("brokers.test:{port}");
    let strand = |arguments: &[&str], input: &[u8]| {
        let command = root.command(&[arguments, &["--server", &server]].concat());
        run(command, input, TIMEOUT)
    };
    strand(&["produce", "greetings"], b"one\ntwo\n").ok();
    let consume = ["consume", "greetings", "--from-beginning", "--until-end"];
    assert_eq!(strand(&consume, b"").ok().text(), "one\ntwo\n");

    let ended = broker.terminate();
    assert_eq!(ended.code, Some(0), "{}", broker.log());
    broker.restart();
    eventually("readiness", || {
        (get(broker.http(), "/readyz")?.status == 200).then_some(())
    });
    let again = broker.strand(&consume).ok();
    assert_eq!(again.text(), "one\ntwo\n");

    let outside_the_volume: Vec<_> = fs::read_dir(root.path())
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .filter(|name| !["proc", "dev", "etc", "var", "strand"].contains(&name.as_str()))
        .collect();
    assert!(outside_the_volume.is_empty(), "{outside_the_volume:?}");
}

#[test]
fn workers_parse_a_schema_and_run_a_transform_in_an_empty_root() {
    let root = match EmptyRoot::with("broker-0", &NAME_SERVER.to_string()) {
        Ok(root) => root,
        Err(reason) => return skip("workers in an empty root", reason),
    };
    let registry = format!("127.0.0.1:{}", free_port());
    let mut plan = root.plan();
    plan.flags = vec!["--registry".to_owned(), registry.clone()];
    let broker = Broker::start_as(plan);

    let add = ["schema", "add", "names-value", "-", "--type=avro"];
    broker.strand_in(&add, br#""string""#).ok();
    let subjects = get(&registry, "/subjects").expect("the registry answers");
    assert_eq!(subjects.body, r#"["names-value"]"#);

    broker.strand_in(&["produce", "numbers"], b"21\n").ok();
    let create = "transform create double --from=numbers --to=doubled --start=earliest --yes .*2";
    broker.typed(create).ok();
    let consume = ["consume", "doubled", "--from-beginning", "--max=1"];
    assert_eq!(broker.strand(&consume).ok().text(), "42\n");
}

#[test]
fn a_root_that_cannot_be_written_to_is_named_where_the_data_should_go() {
    let root = match EmptyRoot::with("broker-0", &NAME_SERVER.to_string()) {
        Ok(root) => root,
        Err(reason) => return skip("data outside the volume", reason),
    };
    let outside = ["broker", "--grpc=127.0.0.1:0", "--http=127.0.0.1:0"];
    let refused = run(
        root.command(&[&outside[..], &["--data=/elsewhere"]].concat()),
        b"",
        TIMEOUT,
    );
    assert_ne!(refused.code, 0, "{VOLUME} alone can be written to");
    assert!(refused.stderr.contains("/elsewhere"), "{refused}");
}

/// The process has an unprivileged user, no capability, and can gain none.
#[track_caller]
fn assert_is_unprivileged(pid: u32) {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let of = |name: &str| {
        let line = status.lines().find_map(|line| line.strip_prefix(name));
        line.unwrap_or_else(|| panic!("no {name} in {status}"))
            .split_whitespace()
            .map(str::to_owned)
            .collect::<Vec<_>>()
    };
    assert_eq!(of("Uid:"), ["65532"; 4]);
    assert_eq!(of("Gid:"), ["65532"; 4]);
    assert_eq!(of("Groups:"), [""; 0]);
    assert_eq!(of("CapEff:"), ["0000000000000000"]);
    assert_eq!(of("NoNewPrivs:"), ["1"]);
}
