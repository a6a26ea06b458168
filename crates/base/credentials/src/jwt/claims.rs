//! Checks the claims of a token whose signature is valid (RFC 7519 §4.1).

use std::time::Duration;

use model::Timestamp;
use serde_json::{Map, Value};

use super::{JwtError, JwtSettings, VerifiedJwt};

/// How far the issuer's clock may be ahead. `exp` gets no such allowance, because it also ends the session.
const CLOCK_SKEW: Duration = Duration::from_secs(30);

/// The most characters of a claim that an error repeats.
const SHOWN_CHARS_MAX: usize = 200;

pub(super) type JwtClaims = Map<String, Value>;

pub(super) fn check(
    claims: &JwtClaims,
    settings: &JwtSettings,
    now: Timestamp,
) -> Result<VerifiedJwt, JwtError> {
    let issuer = claims.get("iss");
    if issuer.and_then(Value::as_str) != Some(settings.issuer.as_str()) {
        let (found, wanted) = (shown(issuer), settings.issuer.clone());
        return Err(JwtError::WrongIssuer { found, wanted });
    }
    let audience = claims.get(settings.audience_claim.as_str());
    let is_ours = |value: &Value| value.as_str() == Some(settings.audience.as_str());
    let is_for_us = match audience {
        Some(Value::Array(values)) => values.iter().any(is_ours),
        single => single.is_some_and(is_ours),
    };
    if !is_for_us {
        let (found, wanted) = (shown(audience), settings.audience.clone());
        return Err(JwtError::WrongAudience { found, wanted });
    }
    let distance = |other: Timestamp| now.as_millis().abs_diff(other.as_millis()) / 1000;
    let expires = time(claims, "exp")?;
    if expires <= now {
        return Err(JwtError::Expired {
            seconds: distance(expires),
        });
    }
    if claims.contains_key("nbf") {
        let start = time(claims, "nbf")?;
        if start > now.plus(CLOCK_SKEW) {
            return Err(JwtError::NotYetValid {
                seconds: distance(start),
            });
        }
    }
    match claims
        .get(settings.user_claim.as_str())
        .and_then(Value::as_str)
    {
        None | Some("") => Err(bad_claim(&settings.user_claim, "a user name")),
        Some(user) => Ok(VerifiedJwt {
            user: user.to_owned(),
            expires,
        }),
    }
}

/// Seconds since 1970, which may have a fraction. Saturates.
fn time(claims: &JwtClaims, claim: &str) -> Result<Timestamp, JwtError> {
    let seconds = claims.get(claim).and_then(Value::as_f64);
    let seconds = seconds.ok_or_else(|| bad_claim(claim, "a number of seconds"))?;
    Ok(Timestamp::from_millis((seconds * 1000.0) as i64))
}

fn bad_claim(claim: &str, wanted: &'static str) -> JwtError {
    let claim = claim.to_owned();
    JwtError::BadClaim { claim, wanted }
}

/// JSON escapes control characters.
fn shown(claim: Option<&Value>) -> String {
    match claim {
        Some(value) => value.to_string().chars().take(SHOWN_CHARS_MAX).collect(),
        None => "missing".to_owned(),
    }
}
