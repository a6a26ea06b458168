//! What a client sends to log in, and an issuer's keys. Nothing logs in without a secret.

use credentials::scram::{self, ClientFirst};
use credentials::{AuthorizationHeader, JwtSettings, JwtVerifier, sasl, token};
use model::Timestamp;
use model::access::{ScramMechanism, Secret};

/// An issuer whose private key is unknown.
const KEYS: &[u8] = br#"{"keys":[{"kty":"OKP","crv":"Ed25519","x":"Ut8YLFtIeTYH35qkXA3I8Z8EiakyqVCBEpVb1iuzXCo"}]}"#;

/// One input.
pub fn run(data: &[u8]) {
    let _ = AuthorizationHeader::parse(data);
    let _ = sasl::oauth_bearer(data);
    if let Ok((user, password)) = sasl::plain(data) {
        assert!(data.ends_with(format!("\0{user}\0{}", password.expose()).as_bytes()));
    }
    exchange(data);
    let _ = verifier(data);
    if let Ok(text) = std::str::from_utf8(data) {
        let _ = token::digest(text);
        let issuer = verifier(KEYS).expect("a usable key");
        let now = Timestamp::from_millis(0);
        assert!(issuer.verify(&Secret::new(text), now).is_err());
    }
}

/// The first line is SCRAM's first message, and the rest its final one, with `$` for the nonce.
fn exchange(data: &[u8]) {
    let mut messages = data.splitn(2, |byte| *byte == b'\n');
    let Ok(first) = ClientFirst::parse(messages.next().unwrap_or_default()) else {
        return;
    };
    let decoy = scram::decoy(ScramMechanism::Sha256, first.user(), b"seed");
    let (challenge, reply) = first.challenge(decoy).expect("random numbers");
    let reply = String::from_utf8(reply).expect("text");
    let attributes: Vec<&str> = reply.split(',').collect();
    assert_eq!(attributes.len(), 3, "the client's nonce adds no attribute");
    let last = String::from_utf8_lossy(messages.next().unwrap_or_default());
    let last = last.replacen('$', &attributes[0][2..], 1);
    assert!(challenge.finish(last.as_bytes()).is_err());
}

fn verifier(keys: &[u8]) -> Option<JwtVerifier> {
    let settings = JwtSettings {
        issuer: "issuer".to_owned(),
        audience: "audience".to_owned(),
        audience_claim: "aud".to_owned(),
        user_claim: "sub".to_owned(),
    };
    JwtVerifier::new(keys, settings).ok()
}
