//! The SASL mechanisms that each protocol offers, and the client messages of PLAIN and OAUTHBEARER.

use model::access::{ScramMechanism, Secret};

use crate::gs2::{OTHER_AUTHZID, split_header};
use crate::header::after_scheme;
use crate::malformed::{MalformedLogin, login_text};

/// A SASL mechanism.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SaslMechanism {
    /// A proof of the password (RFC 5802).
    Scram(ScramMechanism),
    /// A user with a password or a token (RFC 4616).
    Plain,
    /// A token or a JWT (RFC 7628).
    OauthBearer,
    /// As PLAIN, in an AMQP field table.
    AmqpPlain,
    /// The user that the client's certificate names (RFC 4422).
    External,
    /// No user (RFC 4505).
    Anonymous,
}

impl SaslMechanism {
    /// Those offered to a Kafka client. Those that send the secret itself only if the connection may carry secrets.
    pub fn for_kafka(accepts_secrets: bool) -> Vec<Self> {
        let mut offered: Vec<_> = ScramMechanism::ALL
            .iter()
            .copied()
            .map(Self::Scram)
            .collect();
        if accepts_secrets {
            offered.extend([Self::Plain, Self::OauthBearer]);
        }
        offered
    }

    /// Those offered to an AMQP client. PLAIN is always offered, so that its refusal can say why.
    pub fn for_amqp(has_certificate: bool) -> Vec<Self> {
        let mut offered = vec![Self::Plain, Self::AmqpPlain];
        offered.extend(has_certificate.then_some(Self::External));
        offered.push(Self::Anonymous);
        offered
    }

    /// The name on the wire.
    pub fn name(self) -> &'static str {
        match self {
            Self::Scram(hash) => hash.as_str(),
            Self::Plain => "PLAIN",
            Self::OauthBearer => "OAUTHBEARER",
            Self::AmqpPlain => "AMQPLAIN",
            Self::External => "EXTERNAL",
            Self::Anonymous => "ANONYMOUS",
        }
    }
}

/// Parses a PLAIN message (RFC 4616) into the user name and the password.
///
/// # Errors
/// It is malformed, or its authorization id names another user.
pub fn plain(message: &[u8]) -> Result<(String, Secret), MalformedLogin> {
    let fields: Vec<&str> = login_text(message)?.splitn(4, '\0').collect();
    let [authzid, user, password] = fields[..] else {
        return Err(MalformedLogin(
            "a PLAIN message must have three fields, separated by NUL",
        ));
    };
    if user.is_empty() || password.is_empty() {
        return Err(MalformedLogin(
            "the user name and the password must not be empty",
        ));
    }
    if !authzid.is_empty() && authzid != user {
        return Err(OTHER_AUTHZID);
    }
    Ok((user.to_owned(), Secret::new(password)))
}

/// Parses OAUTHBEARER's first message (RFC 7628 §3.1) into the authorization id and the token. Other keys, such as
/// KIP-342's extensions, are ignored. The caller compares the authorization id with the token's user.
///
/// # Errors
/// It is malformed, or does not carry exactly one bearer token.
pub fn oauth_bearer(message: &[u8]) -> Result<(Option<String>, Secret), MalformedLogin> {
    let malformed = MalformedLogin(
        "an OAUTHBEARER message must have one `auth=Bearer TOKEN` between 0x01 bytes, and end with two of them",
    );
    let (authzid, rest) = split_header(login_text(message)?)?;
    let pairs = rest.strip_prefix('\x01').ok_or(malformed)?;
    let pairs = pairs.strip_suffix("\x01\x01").ok_or(malformed)?;
    let mut values = pairs
        .split('\x01')
        .filter_map(|pair| pair.strip_prefix("auth="));
    let (Some(value), None) = (values.next(), values.next()) else {
        return Err(malformed);
    };
    let token = after_scheme(value, "Bearer").ok_or(malformed)?;
    Ok((authzid, Secret::new(token)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_accepts_an_empty_or_equal_authorization_id() {
        for message in ["\0app\0pä ss", "app\0app\0pä ss"] {
            let wanted = ("app".to_owned(), Secret::new("pä ss"));
            assert_eq!(plain(message.as_bytes()), Ok(wanted));
        }
        for message in [
            "",
            "app\0p",
            "admin\0app\0p",
            "\0\0p",
            "\0app\0",
            "\0app\0p\0",
        ] {
            assert!(plain(message.as_bytes()).is_err(), "{message:?}");
        }
        assert!(plain(b"\0app\0\xff").is_err());
    }

    #[test]
    fn oauth_bearer_finds_the_token_among_other_keys() {
        for (message, authzid) in [
            ("n,,\x01auth=Bearer a.b.c\x01\x01", None),
            ("n,,\x01auth=bearer a.b.c\x01traceId=1,2\x01\x01", None),
            (
                "n,a=x=2Cy,\x01host=h\x01auth=Bearer a.b.c\x01\x01",
                Some("x,y"),
            ),
        ] {
            let wanted = (authzid.map(str::to_owned), Secret::new("a.b.c"));
            assert_eq!(oauth_bearer(message.as_bytes()), Ok(wanted));
        }
    }

    #[test]
    fn oauth_bearer_needs_exactly_one_bearer_token() {
        for message in [
            "\x01",
            "n,,\x01\x01",
            "n,,\x01auth=Bearer a\x01",
            "n,,\x01auth=Bearer \x01\x01",
            "n,,\x01auth=Basic a\x01\x01",
            "n,,\x01auth=Bearer a\x01auth=Bearer b\x01\x01",
            "p=tls-unique,,\x01auth=Bearer a\x01\x01",
        ] {
            assert!(oauth_bearer(message.as_bytes()).is_err(), "{message:?}");
        }
    }
}
