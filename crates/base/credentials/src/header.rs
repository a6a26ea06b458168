//! The `authorization` header of gRPC and HTTP.

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use model::access::Secret;

use crate::malformed::{MalformedLogin, login_text};

/// The credentials in an `authorization` header.
#[derive(Clone, Debug)]
pub enum AuthorizationHeader {
    /// RFC 7617.
    Basic {
        /// Ends at the first colon.
        user: String,
        /// May contain colons.
        password: Secret,
    },
    /// RFC 6750: a token of the cluster, or a JWT.
    Bearer(Secret),
}

impl AuthorizationHeader {
    /// Parses the header's value. The scheme's case is ignored.
    ///
    /// # Errors
    /// The scheme is another one, or its argument is malformed.
    pub fn parse(value: &[u8]) -> Result<Self, MalformedLogin> {
        let text = login_text(value)?;
        if let Some(token) = after_scheme(text, "Bearer") {
            return Ok(Self::Bearer(Secret::new(token)));
        }
        let encoded = after_scheme(text, "Basic").ok_or(MalformedLogin(
            "the authorization header must be `Basic CREDENTIALS` or `Bearer TOKEN`",
        ))?;
        let malformed = MalformedLogin("Basic credentials must be `USER:PASSWORD` in base64");
        let decoded = STANDARD_NO_PAD.decode(encoded.trim_end_matches('='));
        let decoded = decoded.map_err(|_| malformed)?;
        let (user, password) = login_text(&decoded)?.split_once(':').ok_or(malformed)?;
        Ok(Self::Basic {
            user: user.to_owned(),
            password: Secret::new(password),
        })
    }
}

/// The non-empty argument of `SCHEME ARGUMENT`.
pub(crate) fn after_scheme<'a>(text: &'a str, scheme: &str) -> Option<&'a str> {
    let (found, argument) = text.trim_ascii().split_once(' ')?;
    let argument = argument.trim_ascii_start();
    found.eq_ignore_ascii_case(scheme).then_some(argument)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn basic_credentials_split_at_the_first_colon() {
        for value in ["Basic YXBwOmE6Yg==", "basic  YXBwOmE6Yg "] {
            let header = AuthorizationHeader::parse(value.as_bytes()).unwrap();
            assert!(!format!("{header:?}").contains("a:b"));
            let AuthorizationHeader::Basic { user, password } = header else {
                panic!("{value} is not read as Basic");
            };
            assert_eq!((user.as_str(), password.expose()), ("app", "a:b"));
        }
    }

    #[test]
    fn a_bearer_token_is_taken_as_it_is() {
        let header = AuthorizationHeader::parse(b"BEARER a.b.c").unwrap();
        assert!(matches!(header, AuthorizationHeader::Bearer(token) if token.expose() == "a.b.c"));
    }

    #[test]
    fn other_schemes_and_bad_arguments_are_malformed() {
        let long = format!("Bearer {}", "a".repeat(64 << 10));
        for value in [
            "",
            "Bearer ",
            "Digest a",
            "Basic !",
            "Basic YXBw",
            "Basic /zr/",
            long.as_str(),
        ] {
            assert!(AuthorizationHeader::parse(value.as_bytes()).is_err());
        }
    }
}
