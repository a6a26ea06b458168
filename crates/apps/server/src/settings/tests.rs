//! Tests of precedence, bounds, errors and the `--print-config` round trip.

mod page;
mod security;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::Write as _;

use super::*;

/// The flags, variables and file of one start.
#[derive(Default)]
struct Given {
    flags: BTreeMap<String, OsString>,
    variables: BTreeMap<String, OsString>,
    file: Option<tempfile::NamedTempFile>,
}

impl Given {
    fn flag(mut self, name: &str, value: &str) -> Self {
        self.flags.insert(name.to_owned(), value.into());
        self
    }

    fn variable(mut self, name: &str, value: &str) -> Self {
        self.variables.insert(name.to_owned(), value.into());
        self
    }

    fn file(mut self, content: &str) -> Self {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        file.write_all(content.as_bytes()).unwrap();
        self.flags.insert("config".to_owned(), file.path().into());
        self.file = Some(file);
        self
    }

    fn read<T>(
        &self,
        read: impl Fn(&Sources<'_>) -> Result<T, SettingsError>,
    ) -> Result<T, SettingsError> {
        let environment = |name: &str| self.variables.get(name).cloned();
        read(&Sources::gather(&self.flags, &environment)?)
    }

    fn settings(&self) -> Result<Settings, SettingsError> {
        self.read(Settings::resolve)
    }

    fn refusal(&self) -> String {
        self.settings().unwrap_err().to_string()
    }
}

#[test]
fn without_any_source_the_documented_defaults_hold() {
    let settings = Given::default().settings().unwrap();
    assert_eq!(settings.data, PathBuf::from("./strandline-data"));
    assert_eq!(settings.grpc.to_string(), "127.0.0.1:7700");
    assert_eq!(settings.peer.to_string(), "127.0.0.1:7701");
    assert_eq!(settings.http.to_string(), "127.0.0.1:7702");
    assert_eq!(settings.kafka.to_string(), "127.0.0.1:9092");
    assert_eq!(settings.amqp, None);
    assert_eq!(settings.advertise_grpc, None);
    assert!(settings.is_standalone());
    assert_eq!(settings.initial_brokers, 1);
    assert_eq!(settings.cluster_name, "strandline");
    assert!(settings.auto_create_topics);
    assert_eq!(settings.retention_check_interval, Duration::from_secs(30));
    assert_eq!(settings.log_format, LogFormat::Text);
}

#[test]
fn a_flag_beats_a_variable_which_beats_the_file_which_beats_the_default() {
    let file = Given::default().file("id = 3");
    assert_eq!(file.settings().unwrap().id, 3);
    let variable = file.variable("STRAND_ID", "2");
    assert_eq!(variable.settings().unwrap().id, 2);
    let flag = variable.flag("id", "1");
    assert_eq!(flag.settings().unwrap().id, 1);
}

#[test]
fn the_file_is_found_by_the_environment_too() {
    let given = Given::default().file("id = 3");
    let path = given.flags["config"].to_str().unwrap().to_owned();
    let other = Given::default().variable("STRAND_CONFIG", &path);
    assert_eq!(other.settings().unwrap().id, 3);
}

#[test]
fn rust_log_counts_but_less_than_our_own_variable() {
    let given = Given::default()
        .file("log_level = 'warn'")
        .variable("RUST_LOG", "debug");
    assert_eq!(given.settings().unwrap().log_level, "debug");
    let given = given.variable("STRAND_LOG_LEVEL", "error");
    assert_eq!(given.settings().unwrap().log_level, "error");
}

#[test]
fn no_value_switches_the_log_off_by_accident() {
    let level = |given: Given| given.settings().unwrap().log_level;
    assert_eq!(level(Given::default().flag("log_level", "WARNING")), "warn");
    let of_one_module = Given::default().variable("RUST_LOG", "shop=debug");
    assert_eq!(level(of_one_module), "info,openraft=error,shop=debug");
    let of_another_program = Given::default().variable("RUST_LOG", "shop");
    assert_eq!(level(of_another_program), "info,openraft=error");
}

#[test]
fn values_are_taken_as_people_write_them() {
    let given = Given::default()
        .flag("message_bytes_max", "32 MB")
        .flag("log_format", "JSON")
        .variable("STRAND_OFFSETS_RETENTION", "2 weeks\r")
        .variable("STRAND_AUTO_CREATE_TOPICS", "No")
        .file("\u{feff}cluster_peers = ['a:1', 'b:1', 'c:1']\r\nproducer_expiry = '90min'\r\n");
    let settings = given.settings().unwrap();
    assert_eq!(settings.message_bytes_max, 32 << 20);
    assert_eq!(settings.log_format, LogFormat::Json);
    assert_eq!(settings.offsets_retention, Duration::from_hours(14 * 24));
    assert_eq!(settings.producer_expiry, Duration::from_mins(90));
    assert!(!settings.auto_create_topics);
    assert_eq!(settings.initial_brokers, 3);
    let refusal = Given::default().file("data = ['a', 'b']").refusal();
    assert!(refusal.contains("data is a TOML array"), "{refusal}");
}

#[test]
fn further_kafka_listeners_have_names_and_only_those_are_advertised() {
    let given = Given::default()
        .flag("id", "2")
        .flag("kafka_listeners", "in=[::]:1, OUT://0.0.0.0:2");
    let given = given.flag("advertise_kafka_listeners", "out=node:3009{id}");
    let settings = given.settings().unwrap();
    assert_eq!(settings.kafka_listeners["in"].to_string(), "[::]:1");
    assert_eq!(
        settings.advertise_kafka_listeners["out"].to_string(),
        "node:30092"
    );
    let refusal = given
        .flag("advertise_kafka_listeners", "other=node:1")
        .refusal();
    assert!(refusal.contains("names `other`"), "{refusal}");
}

#[test]
fn a_file_in_utf_16_is_read() {
    let given = Given::default().file("");
    let units = "\u{feff}id = 3\r\n".encode_utf16();
    let bytes: Vec<u8> = units.flat_map(u16::to_le_bytes).collect();
    std::fs::write(&given.flags["config"], bytes).unwrap();
    assert_eq!(given.settings().unwrap().id, 3);
}

#[test]
fn an_empty_variable_is_as_good_as_none() {
    for name in ["STRAND_ID", "STRAND_CONFIG"] {
        let given = Given::default().variable(name, "");
        assert_eq!(given.settings().unwrap().id, 0);
    }
}

#[test]
fn every_setting_refuses_what_is_out_of_its_bounds_and_names_setting_value_bounds_and_source() {
    let address = [
        "", "x", "x:", ":1", "x:65536", "x:-1", "x:+1", "a b:1", "::1:7", "[x]:1", "[::1:7",
    ];
    let number = ["", "x", "-1", "1.5", "1x", "18446744073709551616"];
    let bytes = ["", "0", "x", "-1", "1,5GB", "99999999999999GiB"];
    let duration = ["", "x", "-1s", "5", "1y", "99999999999d"];
    let path = ["", "~/data", "\"/data\"", "/data\r"];
    let table: &[(&str, &[&[&str]])] = &[
        ("data", &[&path]),
        ("id", &[&number, &["2147483648"]]),
        ("grpc", &[&address]),
        ("peer", &[&address]),
        ("http", &[&address]),
        ("kafka", &[&address]),
        ("amqp", &[&address]),
        ("management", &[&address]),
        ("registry", &[&address]),
        ("advertise_grpc", &[&address, &["x:0", "{host}:1"]]),
        ("advertise_peer", &[&address, &["x:0", "{hostname:1"]]),
        ("advertise_kafka", &[&address, &["x:0", "{hostname:1"]]),
        (
            "kafka_listeners",
            &[&address, &["x:1", "=x:1", "a=x:1,A=x:2", "a b=x:1"]],
        ),
        ("advertise_kafka_listeners", &[&address, &["a=x:0"]]),
        ("cluster_peers", &[&address, &["x:0", "x:1,", "x:1;y:1"]]),
        ("initial_brokers", &[&number, &["0", "1001"]]),
        ("cluster_name", &[&["", "a b", &"x".repeat(256)]]),
        ("rack", &[&["", "a b", &"x".repeat(256)]]),
        ("console", &[&["", "public"]]),
        ("console_hosts", &[&["", "a,", "a b", "a:1"]]),
        ("cluster_key", &[&path]),
        ("insecure", &[&["", "ture"]]),
        ("tls_certificate", &[&path]),
        ("tls_key", &[&path]),
        ("tls_client_ca", &[&path]),
        ("tls_names", &[&["", "a,", "a b", "a:1", "[::1]", "a.*"]]),
        ("require_tls", &[&["", "ture"]]),
        ("allow_plaintext_passwords", &[&["", "ture"]]),
        ("key_reload_interval", &[&duration, &["9ms", "25h"]]),
        ("jwt_keys", &[&path]),
        ("jwt_ca", &[&path]),
        ("jwt_refresh_interval", &[&duration, &["9ms", "25h"]]),
        ("jwt_issuer", &[&["", "a b"]]),
        ("jwt_audience", &[&["", "a b"]]),
        ("jwt_audience_claim", &[&["", "a b"]]),
        ("jwt_user_claim", &[&["", "a b"]]),
        ("session_lifetime_max", &[&duration, &["999ms", "367d"]]),
        ("admin_socket", &[&path]),
        ("election_timeout", &[&duration, &["49ms", "61s"]]),
        ("heartbeat_interval", &[&duration, &["9ms", "21s"]]),
        ("hibernate_after", &[&duration, &["9ms", "367d"]]),
        (
            "catch_up_bytes_per_second",
            &[&bytes, &["1048575", "65GiB"]],
        ),
        ("auto_create_topics", &[&["", "ture", "2"]]),
        ("default_partitions", &[&number, &["0", "10001"]]),
        ("retention_check_interval", &[&duration, &["9ms", "367d"]]),
        ("producer_expiry", &[&duration, &["999ms", "367d", "18M"]]),
        ("offsets_retention", &[&duration, &["999ms", "3661d", "1M"]]),
        ("offsets_memory_max", &[&bytes, &["1048575", "65GiB"]]),
        ("members_memory_max", &[&bytes, &["1048575", "3GiB"]]),
        ("amqp_consumer_timeout", &[&duration, &["999ms", "367d"]]),
        ("scrub_interval", &[&duration, &["9ms", "367d"]]),
        ("scrub_bytes_per_second", &[&bytes, &["65535", "65GiB"]]),
        ("message_bytes_max", &[&bytes, &["65535", "129MiB"]]),
        ("kafka_request_bytes_max", &[&bytes, &["65535", "1025MiB"]]),
        ("request_bytes_max", &[&bytes, &["1048575", "1025GiB"]]),
        (
            "produce_bytes_in_flight_max",
            &[&bytes, &["63MiB", "65GiB"]],
        ),
        ("fetch_bytes_max", &[&bytes, &["1023", "2GiB"]]),
        ("fetch_bytes_in_flight_max", &[&bytes, &["63MiB", "65GiB"]]),
        ("queue_memory_max", &[&bytes, &["65535", "1025GiB"]]),
        ("fetch_wait_max", &[&duration, &["0ms", "61m"]]),
        ("uncommitted_bytes_max", &[&bytes, &["1048575", "1025GiB"]]),
        ("replicas_max", &[&number, &["0", "10000001"]]),
        ("producers_max", &[&number, &["0", "1000000001"]]),
        ("connections_max", &[&number, &["0", "1000001"]]),
        ("calls_max", &[&number, &["15", "10000001"]]),
        ("streams_per_connection_max", &[&number, &["0", "100001"]]),
        ("cores", &[&number, &["0", "1025"]]),
        ("sync_threads", &[&number, &["0", "257"]]),
        ("workers", &[&number, &["0", "257"]]),
        ("worker_memory", &[&bytes, &["63MiB", "65GiB"]]),
        ("worker_record_time", &[&duration, &["9ms", "6s"]]),
        ("open_segments_max", &[&number, &["15", "1000001"]]),
        ("shutdown_timeout", &[&duration, &["9ms", "601s"]]),
        (
            "log_level",
            &[&["", "broker=loud", "a=b=c", "verbose", "info,debgu"]],
        ),
        ("log_format", &[&["", "xml"]]),
        ("monitor_interval", &[&duration, &["99ms", "11s"]]),
    ];
    let tested: Vec<_> = table.iter().map(|(name, _)| *name).collect();
    let all: Vec<_> = table::ALL.iter().map(|setting| setting.name()).collect();
    assert_eq!(tested, all, "every setting has a row, in the table's order");
    for ((name, values), setting) in table.iter().zip(table::ALL) {
        for value in values.iter().copied().flatten() {
            let refusal = Given::default().flag(name, value).refusal();
            for part in [*name, &format!("{value:?}"), &setting.bounds(), "flag --"] {
                assert!(refusal.contains(part), "{part} is not in: {refusal}");
            }
        }
    }
}

#[test]
fn amqp_is_off_only_on_request() {
    assert_eq!(Given::default().settings().unwrap().amqp, None);
    let settings = Given::default().flag("amqp", "off").settings().unwrap();
    assert_eq!(settings.amqp, Some(None));
}

#[test]
fn the_bounds_themselves_are_allowed() {
    for (name, value) in [
        ("id", "2147483647"),
        ("grpc", "[::1]:0"),
        ("http", "some-host.example:65535"),
        ("default_partitions", "10000"),
        ("retention_check_interval", "10ms"),
        ("retention_check_interval", "366d"),
        ("message_bytes_max", "64KiB"),
        ("message_bytes_max", "128MiB"),
        ("cores", "1"),
        ("sync_threads", "256"),
        ("open_segments_max", "16"),
        ("shutdown_timeout", "10ms"),
        ("shutdown_timeout", "600s"),
        ("log_level", "info,broker=debug"),
        ("cluster_peers", "a:1, b:2,[::1]:3"),
        ("advertise_grpc", "{hostname}.strand-{id}.svc:7700"),
        ("initial_brokers", "1"),
        ("election_timeout", "60s"),
        ("heartbeat_interval", "10ms"),
    ] {
        let settings = Given::default().flag(name, value).settings();
        assert!(settings.is_ok(), "{name} = {value}: {settings:?}");
    }
}

#[test]
fn a_refusal_names_the_source_of_the_value() {
    let refusal = Given::default().variable("STRAND_CORES", "many").refusal();
    assert_eq!(
        refusal,
        "cores = \"many\" (environment variable STRAND_CORES): it is not a whole number; it must be a number from 1 to 1024"
    );
    let refusal = Given::default().file("cores = 0").refusal();
    assert!(refusal.starts_with("cores = \"0\" (file /"), "{refusal}");
}

#[test]
fn an_unknown_key_is_refused_with_the_nearest_known_one() {
    let refusal = Given::default().file("gprc = '127.0.0.1:1'").refusal();
    assert!(
        refusal.contains(": gprc is not a setting; did you mean grpc?"),
        "{refusal}"
    );
    let refusal = Given::default().file("completely_different = 1").refusal();
    assert!(
        refusal.contains("completely_different is not a setting; `strand"),
        "{refusal}"
    );
}

#[test]
fn a_file_that_is_missing_or_no_toml_or_has_tables_is_refused_by_name() {
    let refusal = Given::default()
        .flag("config", "/no/such/file.toml")
        .refusal();
    assert!(
        refusal.contains("/no/such/file.toml cannot be read"),
        "{refusal}"
    );
    let given = Given::default().file("id = = 3");
    assert!(
        given
            .refusal()
            .contains("is not TOML: TOML parse error at line 1"),
        "{}",
        given.refusal()
    );
    let refusal = Given::default().file("[grpc]\nport = 1").refusal();
    assert!(refusal.contains("grpc is a TOML table"), "{refusal}");
    let refusal = Given::default().file("cores = 1.5").refusal();
    assert!(refusal.contains("cores is a TOML float"), "{refusal}");
    let refusal = Given::default().file(&"#".repeat((1 << 20) + 1)).refusal();
    assert!(refusal.contains("more than 1048576 bytes"), "{refusal}");
}

#[test]
fn two_listeners_cannot_have_one_address_but_any_number_may_have_port_0() {
    let refusal = Given::default().flag("http", "127.0.0.1:7700").refusal();
    assert_eq!(
        refusal,
        "grpc and http are both 127.0.0.1:7700; give each a port of its own"
    );
    let given = Given::default()
        .flag("http", "127.0.0.1:0")
        .flag("grpc", "127.0.0.1:0");
    assert!(given.settings().is_ok());
}

#[test]
fn request_memory_must_fit_two_messages() {
    let given = Given::default()
        .flag("message_bytes_max", "2MiB")
        .flag("request_bytes_max", "3MiB");
    assert_eq!(
        given.refusal(),
        "request_bytes_max = 3145728 bytes is too small for message_bytes_max = 2097152 bytes; it must be at \
         least 4194304"
    );
}

#[test]
fn the_kafka_request_limit_defaults_to_that_of_kafka() {
    let limit = |given: Given| given.settings().unwrap().kafka_request_bytes_max;
    assert_eq!(limit(Given::default()), 100 << 20);
    // The behaviour from before `kafka_request_bytes_max` existed.
    let changed = Given::default().flag("message_bytes_max", "2MiB");
    assert_eq!(limit(changed), 2 << 20);
    let little_memory = Given::default().flag("request_bytes_max", "32MiB");
    assert_eq!(limit(little_memory), 8 << 20);
    // Values that were valid before the default was lowered remain valid.
    let half = Given::default()
        .flag("request_bytes_max", "32MiB")
        .flag("kafka_request_bytes_max", "16MiB");
    assert_eq!(limit(half), 16 << 20);
    let own = Given::default()
        .flag("message_bytes_max", "2MiB")
        .flag("kafka_request_bytes_max", "200MiB");
    assert_eq!(limit(own), 200 << 20);
    let refusal = Given::default()
        .flag("kafka_request_bytes_max", "300MiB")
        .refusal();
    assert!(
        refusal.contains("is too small for kafka_request_bytes_max"),
        "{refusal}"
    );
}

#[test]
fn what_is_printed_is_read_back_to_the_same_settings() {
    let given = Given::default()
        .file("data = 'some \"odd\" dir'\ncores = 3\nshutdown_timeout = '1500ms'")
        .variable("STRAND_ADVERTISE_GRPC", "[2001:db8::1]:7700")
        .flag("log_format", "json")
        .flag("message_bytes_max", "1048588");
    let printed = given.read(print::print_config).unwrap();
    let again = Given::default().file(&printed);
    assert_eq!(again.settings().unwrap(), given.settings().unwrap());
    assert!(
        printed.contains("log_format = \"json\"  # from: flag --log-format"),
        "{printed}"
    );
    assert!(
        printed.contains("# from: environment variable STRAND_ADVERTISE_GRPC"),
        "{printed}"
    );
    assert!(
        printed.contains("auto_create_topics = true  # from: default"),
        "{printed}"
    );
}

#[test]
fn a_hidden_setting_is_printed_only_if_it_is_changed() {
    let printed = |given: Given| given.read(print::print_config).unwrap();
    assert!(!printed(Given::default()).contains("monitor_interval"));
    let changed = printed(Given::default().flag("monitor_interval", "1s"));
    assert!(changed.contains("monitor_interval = \"1s\""), "{changed}");
}

#[test]
fn what_is_printed_of_the_defaults_is_read_back_too() {
    let printed = Given::default().read(print::print_config).unwrap();
    let again = Given::default().file(&printed);
    assert_eq!(
        again.settings().unwrap(),
        Given::default().settings().unwrap()
    );
}

#[test]
fn addresses_to_advertise_are_filled_in_with_the_number() {
    let given = Given::default()
        .flag("id", "4")
        .flag("advertise_grpc", "strand-{id}.svc:7700")
        .flag("advertise_peer", "strand-{id}.peers:7701");
    let settings = given.settings().unwrap();
    let shown = |address: Option<ListenAddress>| address.unwrap().to_string();
    assert_eq!(shown(settings.advertise_grpc), "strand-4.svc:7700");
    assert_eq!(shown(settings.advertise_peer), "strand-4.peers:7701");
}

#[test]
fn a_peer_that_is_listed_twice_is_refused_by_name() {
    let refusal = Given::default()
        .flag("cluster_peers", "a:1,b:1,a:1")
        .refusal();
    assert!(refusal.contains("a:1 is listed twice"), "{refusal}");
}
