//! The text of each kind of client file. Pure: no I/O.

use std::fmt::Write;
use std::path::PathBuf;

use serde_json::{Map, json};
use strandline_client::{Profile, Secret, SecretSource};

use super::ClientLogin;

const SCRAM: &str = "SCRAM-SHA-512";

/// What a client needs besides its secret.
#[derive(Debug, Default)]
pub(super) struct ClientFileFacts {
    pub(super) user: String,
    pub(super) has_tls: bool,
    /// `None` without TLS, or if the system's CAs are trusted.
    pub(super) ca: Option<String>,
    pub(super) grpc_addresses: Vec<String>,
    pub(super) kafka_addresses: Vec<String>,
}

/// The absolute paths of the PEM files beside librdkafka's file. Only those that it needs are set.
#[derive(Debug, Default)]
pub(super) struct PemPaths {
    pub(super) ca: PathBuf,
    pub(super) certificate: PathBuf,
    pub(super) key: PathBuf,
}

/// Only the certificates of a PEM text, so that a cluster key given as the CA does not reach a client.
pub(super) fn certificates_of(pem: &str) -> Option<String> {
    const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
    const END: &str = "-----END CERTIFICATE-----";
    let mut lines = Vec::new();
    for rest in pem.split(BEGIN).skip(1) {
        let (body, _) = rest.split_once(END)?;
        lines.push(BEGIN);
        lines.extend(body.split_whitespace());
        lines.push(END);
    }
    (!lines.is_empty()).then(|| lines.join("\n") + "\n")
}

pub(super) fn profile(facts: &ClientFileFacts, login: ClientLogin<'_>) -> String {
    let inline = |text: &str| Some(SecretSource::Text(Secret::new(text)));
    let mut profile = Profile::default();
    profile.server.clone_from(&facts.grpc_addresses);
    profile.ca = facts.ca.as_deref().and_then(inline);
    profile.user = Some(facts.user.clone());
    match login {
        ClientLogin::Password(password) => profile.password = inline(password.expose()),
        ClientLogin::Token(token) => profile.token = inline(token.expose()),
        ClientLogin::Certificate(certificate, key) => {
            profile.certificate = inline(certificate);
            profile.key = inline(key.expose());
        }
    }
    profile.to_toml().expose().to_owned()
}

/// A `java.util.Properties` file, with PEM in place of key stores (KIP-651).
pub(super) fn java(facts: &ClientFileFacts, login: ClientLogin<'_>) -> String {
    let mut settings = common(facts, login);
    if let Some((mechanism, secret)) = sasl(login) {
        let module = match mechanism {
            SCRAM => "org.apache.kafka.common.security.scram.ScramLoginModule",
            _ => "org.apache.kafka.common.security.plain.PlainLoginModule",
        };
        let quoted = |text: &str| text.replace('\\', r"\\").replace('"', "\\\"");
        let (user, secret) = (quoted(&facts.user), quoted(secret));
        let jaas = format!("{module} required username=\"{user}\" password=\"{secret}\";");
        settings.push(("sasl.mechanism", mechanism.to_owned()));
        settings.push(("sasl.jaas.config", jaas));
    }
    if let ClientLogin::Certificate(certificate, key) = login {
        settings.push(("ssl.keystore.type", "PEM".to_owned()));
        settings.push(("ssl.keystore.certificate.chain", certificate.to_owned()));
        settings.push(("ssl.keystore.key", key.expose().to_owned()));
    }
    if let Some(ca) = &facts.ca {
        settings.push(("ssl.truststore.type", "PEM".to_owned()));
        settings.push(("ssl.truststore.certificates", ca.clone()));
    }
    let line = |(key, value): (&str, String)| format!("{key}={}\n", property(value.trim_end()));
    settings.into_iter().map(line).collect()
}

/// Escapes a value for a properties file, which Java reads as ISO 8859-1.
fn property(value: &str) -> String {
    let mut text = String::new();
    for unit in value.encode_utf16() {
        match u8::try_from(unit) {
            Ok(b'\\') => text.push_str(r"\\"),
            Ok(b'\n') => text.push_str("\\n\\\n  "),
            Ok(byte @ b' '..=b'~') => text.push(char::from(byte)),
            _ => {
                // Writing to a string cannot fail.
                let _ = write!(text, "\\u{unit:04x}");
            }
        }
    }
    text
}

/// One `key=value` per line, without escapes.
pub(super) fn librdkafka(
    facts: &ClientFileFacts,
    login: ClientLogin<'_>,
    paths: &PemPaths,
) -> String {
    let mut settings = common(facts, login);
    if let Some((mechanism, secret)) = sasl(login) {
        settings.push(("sasl.mechanisms", mechanism.to_owned()));
        settings.push(("sasl.username", facts.user.clone()));
        settings.push(("sasl.password", secret.to_owned()));
    } else {
        settings.push((
            "ssl.certificate.location",
            paths.certificate.display().to_string(),
        ));
        settings.push(("ssl.key.location", paths.key.display().to_string()));
    }
    if facts.ca.is_some() {
        settings.push(("ssl.ca.location", paths.ca.display().to_string()));
    }
    let line = |(key, value): (&str, String)| format!("{key}={value}\n");
    settings.into_iter().map(line).collect()
}

/// The argument of kafkajs's `new Kafka`.
pub(super) fn kafkajs(facts: &ClientFileFacts, login: ClientLogin<'_>) -> String {
    let mut tls = Map::new();
    if let Some(ca) = &facts.ca {
        tls.insert("ca".to_owned(), json!([ca]));
    }
    if let ClientLogin::Certificate(certificate, key) = login {
        tls.insert("cert".to_owned(), json!(certificate));
        tls.insert("key".to_owned(), json!(key.expose()));
    }
    let mut config = json!({"brokers": facts.kafka_addresses, "ssl": facts.has_tls});
    if !tls.is_empty() {
        config["ssl"] = tls.into();
    }
    if let Some((mechanism, secret)) = sasl(login) {
        let mechanism = mechanism.to_ascii_lowercase();
        config["sasl"] =
            json!({"mechanism": mechanism, "username": facts.user, "password": secret});
    }
    format!("{config:#}\n")
}

/// The settings that Java and librdkafka spell alike.
fn common(facts: &ClientFileFacts, login: ClientLogin<'_>) -> Vec<(&'static str, String)> {
    let protocol = match (sasl(login), facts.has_tls) {
        (None, _) => "SSL",
        (Some(_), true) => "SASL_SSL",
        (Some(_), false) => "SASL_PLAINTEXT",
    };
    vec![
        ("bootstrap.servers", facts.kafka_addresses.join(",")),
        ("security.protocol", protocol.to_owned()),
    ]
}

/// The SASL mechanism and its password.
fn sasl(login: ClientLogin<'_>) -> Option<(&'static str, &str)> {
    match login {
        ClientLogin::Password(password) => Some((SCRAM, password.expose())),
        ClientLogin::Token(token) => Some(("PLAIN", token.expose())),
        ClientLogin::Certificate(..) => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    const CA: &str = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";

    fn facts(has_tls: bool) -> ClientFileFacts {
        ClientFileFacts {
            user: "app".to_owned(),
            has_tls,
            ca: has_tls.then(|| CA.to_owned()),
            grpc_addresses: vec!["a:7700".to_owned()],
            kafka_addresses: vec!["a:9092".to_owned(), "b:9092".to_owned()],
        }
    }

    #[test]
    fn java_gets_the_password_escaped_for_jaas_and_for_properties() {
        let password = Secret::new("a\"b\\ä");
        let expected = r#"bootstrap.servers=a:9092,b:9092
security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="app" password="a\\"b\\\\\u00e4";
ssl.truststore.type=PEM
ssl.truststore.certificates=-----BEGIN CERTIFICATE-----\n\
  AAAA\n\
  -----END CERTIFICATE-----
"#;
        assert_eq!(
            java(&facts(true), ClientLogin::Password(&password)),
            expected
        );
    }

    #[test]
    fn java_sends_a_token_by_plain_and_a_certificate_without_sasl() {
        let secret = Secret::new("s");
        let token = java(&facts(true), ClientLogin::Token(&secret));
        assert!(
            token.contains("=PLAIN\n") && token.contains("PlainLoginModule"),
            "{token}"
        );
        let certified = java(&facts(true), ClientLogin::Certificate("c\n", &secret));
        let expected =
            "=SSL\nssl.keystore.type=PEM\nssl.keystore.certificate.chain=c\nssl.keystore.key=s\n";
        assert!(certified.contains(expected), "{certified}");
    }

    #[test]
    fn librdkafka_gets_paths_with_tls_and_scram_alone_without() {
        let secret = Secret::new("s");
        let paths = PemPaths {
            ca: "/k.ca.pem".into(),
            certificate: "/k.crt.pem".into(),
            key: "/k.key.pem".into(),
        };
        let plain = librdkafka(&facts(false), ClientLogin::Password(&secret), &paths);
        let expected =
            "=SASL_PLAINTEXT\nsasl.mechanisms=SCRAM-SHA-512\nsasl.username=app\nsasl.password=s\n";
        assert!(plain.ends_with(expected), "{plain}");
        let certified = librdkafka(&facts(true), ClientLogin::Certificate("c", &secret), &paths);
        let expected = "=SSL\nssl.certificate.location=/k.crt.pem\nssl.key.location=/k.key.pem\nssl.ca.location=/k.ca.pem\n";
        assert!(certified.ends_with(expected), "{certified}");
    }

    #[test]
    fn kafkajs_gets_the_arguments_of_its_constructor() {
        let text = kafkajs(&facts(true), ClientLogin::Password(&Secret::new("s")));
        let expected = json!({
            "brokers": ["a:9092", "b:9092"],
            "ssl": {"ca": [CA]},
            "sasl": {"mechanism": "scram-sha-512", "username": "app", "password": "s"},
        });
        assert_eq!(serde_json::from_str::<Value>(&text).unwrap(), expected);
    }

    #[test]
    fn a_profile_is_read_by_the_client() {
        let (file, token) = (tempfile::NamedTempFile::new().unwrap(), Secret::new("t"));
        std::fs::write(
            file.path(),
            profile(&facts(true), ClientLogin::Token(&token)),
        )
        .unwrap();
        let read = Profile::read(file.path()).unwrap();
        assert_eq!(read.server, ["a:7700"]);
        assert_eq!(read.token, Some(SecretSource::Text(token)));
        assert_eq!(read.ca, Some(SecretSource::Text(Secret::new(CA))));
    }

    #[test]
    fn a_key_in_the_ca_file_is_left_out() {
        let key = "-----BEGIN PRIVATE KEY-----\nBBBB\n-----END PRIVATE KEY-----\n";
        let both = format!("{CA}{key}{CA}").replace('\n', "\r\n");
        assert_eq!(certificates_of(&both), Some(CA.repeat(2)));
        assert_eq!(certificates_of(key), None);
    }
}
