//! An AMQP URI: `amqp[s]://[USER[:PASSWORD]@]HOST[:PORT][/VHOST]`, with percent-encoded parts.

use std::fmt;
use std::str::FromStr;

use model::access::Secret;
use model::name::DEFAULT_VHOST;
use percent_encoding::percent_decode_str;

const TLS_PORT: u16 = 5671;

/// A broker and how to log in. It displays as `HOST:PORT`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceAddress {
    /// Whether the scheme is `amqps`.
    pub is_encrypted: bool,
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) user: String,
    /// `guest` unless it is given.
    pub password: Secret,
    /// `None` if the URI names none.
    pub vhost: Option<String>,
}

impl SourceAddress {
    /// The vhost to open.
    pub fn vhost_or_default(&self) -> &str {
        self.vhost.as_deref().unwrap_or(DEFAULT_VHOST)
    }
}

/// An error never quotes the text, which may hold a password.
impl FromStr for SourceAddress {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (is_encrypted, port, rest) = match text.split_once("://") {
            Some(("amqp", rest)) => (false, model::ports::AMQP, rest),
            Some(("amqps", rest)) => (true, TLS_PORT, rest),
            _ => return Err("it must start with amqp:// or amqps://"),
        };
        let (login, rest) = rest.rsplit_once('@').unwrap_or(("guest", rest));
        let (user, password) = login.split_once(':').unwrap_or((login, "guest"));
        if rest.contains(['?', '#']) {
            return Err("it takes no parameters");
        }
        let (server, vhost) = rest.split_once('/').unwrap_or((rest, ""));
        let (host, port) = match server.rsplit_once(':').filter(|_| !server.ends_with(']')) {
            Some((host, port)) => (
                host,
                port.parse()
                    .map_err(|_| "its port is not a number up to 65535")?,
            ),
            None => (server, port),
        };
        if host.is_empty() {
            return Err("it has no host");
        }
        let decoded = |part| {
            percent_decode_str(part)
                .decode_utf8()
                .map(String::from)
                .map_err(|_| "it is not UTF-8")
        };
        Ok(Self {
            is_encrypted,
            host: host.trim_matches(['[', ']']).to_owned(),
            port,
            user: decoded(user)?,
            password: Secret::new(decoded(password)?),
            vhost: Some(decoded(vhost)?).filter(|vhost| !vhost.is_empty()),
        })
    }
}

impl fmt::Display for SourceAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.contains(':') {
            true => write!(f, "[{}]:{}", self.host, self.port),
            false => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_part_has_its_default_and_is_decoded() {
        for (text, expected) in [
            ("amqp://old", ["old:5672", "guest", "guest", "/"]),
            (
                "amqps://a%40b:p@s/s:%25@[::1]/%2F",
                ["[::1]:5671", "a@b", "p@s/s:%", "/"],
            ),
            (
                "amqp://app@[::1]:9/l%C3%A4den",
                ["[::1]:9", "app", "guest", "läden"],
            ),
        ] {
            let it: SourceAddress = text.parse().unwrap();
            assert_eq!(
                [
                    &it.to_string(),
                    &it.user,
                    it.password.expose(),
                    it.vhost_or_default()
                ],
                expected
            );
        }
        for text in [
            "old:5672",
            "http://old",
            "amqp://",
            "amqp://user:secret",
            "amqp://old?heartbeat=5",
            "amqp://old/%ff",
        ] {
            assert!(text.parse::<SourceAddress>().is_err(), "{text}");
        }
    }
}
