//! The files in `tests/` were made once with OpenSSL; their private keys were not kept.

use ring::signature::{Ed25519KeyPair, KeyPair};
use serde_json::{Value, json};

use super::*;

/// One token for each algorithm, with the claims of [`valid_claims`].
const TOKENS: &str = include_str!("tests/tokens.txt");
/// Their keys, after four that are unusable.
const JWKS: &str = include_str!("tests/keys.json");
/// Their keys: RSA as a certificate, the others as public keys.
const PEM: &str = include_str!("tests/keys.pem");
/// The RSA key as a public key and in PKCS #1.
const RSA_PEM: &str = include_str!("tests/rsa.pem");
/// RSA with 1,024 bits, secp256k1 and X25519.
const UNUSABLE_PEM: &str = include_str!("tests/unusable.pem");

const NOW: Timestamp = Timestamp::from_millis(1_000_000);

fn verifier(keys: &str) -> Result<JwtVerifier, JwtKeysError> {
    let settings = JwtSettings {
        issuer: "https://issuer.example".to_owned(),
        audience: "strandline".to_owned(),
        audience_claim: "aud".to_owned(),
        user_claim: "sub".to_owned(),
    };
    JwtVerifier::new(keys.as_bytes(), settings)
}

fn valid_claims() -> Value {
    json!({"iss": "https://issuer.example", "aud": "strandline", "sub": "app", "exp": 2000})
}

fn key_pair() -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap()
}

fn own_jwk() -> Value {
    let x = URL_SAFE_NO_PAD.encode(key_pair().public_key());
    json!({"kty": "OKP", "crv": "Ed25519", "kid": "ours", "x": x})
}

fn own_verifier() -> JwtVerifier {
    verifier(&json!({"keys": [own_jwk()]}).to_string()).unwrap()
}

fn signed(header: &Value, claims: &Value) -> Secret {
    let parts = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
    let message = parts.join(".");
    let signature = URL_SAFE_NO_PAD.encode(key_pair().sign(message.as_bytes()));
    Secret::new(format!("{message}.{signature}"))
}

/// Verifies a token with one claim replaced, or removed if the value is null.
fn with_claim(claim: &str, value: Value) -> Result<VerifiedJwt, JwtError> {
    let mut claims = valid_claims();
    claims[claim] = value;
    claims
        .as_object_mut()
        .unwrap()
        .retain(|_, value| !value.is_null());
    own_verifier().verify(&signed(&json!({"alg": "EdDSA"}), &claims), NOW)
}

#[test]
fn keys_in_utf_16_are_read() {
    for keys in [JWKS, PEM] {
        let marked = format!("\u{feff}{keys}");
        let file: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert!(JwtVerifier::new(&file, own_verifier().settings).is_ok());
    }
}

#[test]
fn every_algorithm_verifies_with_a_jwks_and_with_pem_as_people_save_it() {
    let windows = format!("\u{feff}{}", PEM.replace('\n', "\r\n"));
    let pasted = format!("The keys:\n  {} Regards", PEM.replace('\n', "\n  "));
    let (mixed, marked) = (format!("{UNUSABLE_PEM}{PEM}"), format!("\u{feff}\n{JWKS}"));
    let wanted = VerifiedJwt {
        user: "app".to_owned(),
        expires: Timestamp::from_millis(2_000_000),
    };
    assert_eq!(TOKENS.lines().count(), 9);
    for keys in [
        JWKS.to_owned(),
        PEM.to_owned(),
        windows,
        pasted,
        mixed,
        marked,
    ] {
        let verifier = verifier(&keys).unwrap();
        assert_eq!(verifier.keys.len(), 4);
        for token in TOKENS.lines() {
            assert_eq!(
                verifier.verify(&Secret::new(token), NOW),
                Ok(wanted.clone())
            );
        }
    }
}

#[test]
fn an_rsa_key_is_read_in_both_its_pem_forms() {
    let token = Secret::new(TOKENS.lines().next().unwrap());
    let (info, pkcs1) = RSA_PEM.split_at(RSA_PEM.find("-----BEGIN RSA").unwrap());
    for keys in [info, pkcs1] {
        assert!(verifier(keys).unwrap().verify(&token, NOW).is_ok());
    }
}

#[test]
fn changed_claims_fail_the_signature_before_they_are_read() {
    let verifier = verifier(JWKS).unwrap();
    let forged = URL_SAFE_NO_PAD.encode(r#"{"iss":"other","sub":"admin"}"#);
    for token in TOKENS.lines() {
        let parts: Vec<&str> = token.split('.').collect();
        let token = Secret::new(format!("{}.{forged}.{}", parts[0], parts[2]));
        assert_eq!(verifier.verify(&token, NOW), Err(JwtError::BadSignature));
    }
}

#[test]
fn the_header_must_name_a_fitting_algorithm_and_key_and_nothing_critical() {
    for (header, wanted) in [
        (
            json!({"alg": "EdDSA", "kid": "ours", "typ": "at+jwt"}),
            None,
        ),
        (json!({"alg": "none"}), Some(JwtError::UnsupportedAlgorithm)),
        (
            json!({"alg": "HS256"}),
            Some(JwtError::UnsupportedAlgorithm),
        ),
        (
            json!({"alg": "ES256", "kid": "ours"}),
            Some(JwtError::UnknownKey),
        ),
        (
            json!({"alg": "EdDSA", "kid": "other"}),
            Some(JwtError::UnknownKey),
        ),
        (
            json!({"alg": "EdDSA", "crit": ["b64"]}),
            Some(JwtError::CriticalHeader),
        ),
        (json!({"kid": "ours"}), Some(JwtError::Malformed)),
    ] {
        let result = own_verifier().verify(&signed(&header, &valid_claims()), NOW);
        assert_eq!(result.err(), wanted, "{header}");
    }
}

#[test]
fn a_key_that_names_its_algorithm_verifies_no_other() {
    let verifier =
        verifier(&JWKS.replace(r#""kid": "rsa""#, r#""kid": "rsa", "alg": "PS384""#)).unwrap();
    let is_valid = |token: &str| verifier.verify(&Secret::new(token), NOW).is_ok();
    let valid: Vec<bool> = TOKENS.lines().take(6).map(is_valid).collect();
    assert_eq!(valid, [false, false, false, false, true, false]);
}

#[test]
fn expiry_is_required_and_exact_and_the_start_allows_for_skew() {
    assert_eq!(
        with_claim("exp", json!(1000)),
        Err(JwtError::Expired { seconds: 0 })
    );
    let expires = |value| with_claim("exp", value).unwrap().expires.as_millis();
    assert_eq!(expires(json!(1000.5)), 1_000_500);
    assert_eq!(expires(json!(1e300)), i64::MAX);
    assert!(with_claim("nbf", json!(1030)).is_ok());
    assert_eq!(
        with_claim("nbf", json!(1031)),
        Err(JwtError::NotYetValid { seconds: 31 })
    );
    for (claim, value) in [
        ("exp", Value::Null),
        ("exp", json!("2000")),
        ("nbf", json!("0")),
    ] {
        assert!(matches!(
            with_claim(claim, value),
            Err(JwtError::BadClaim { .. })
        ));
    }
}

#[test]
fn issuer_audience_and_user_are_checked() {
    assert!(with_claim("aud", json!(["other", "strandline"])).is_ok());
    for value in [Value::Null, json!(""), json!(7), json!(["other"])] {
        let error = |claim: &str| with_claim(claim, value.clone()).unwrap_err();
        assert!(matches!(error("iss"), JwtError::WrongIssuer { .. }));
        assert!(matches!(error("aud"), JwtError::WrongAudience { .. }));
        assert!(matches!(error("sub"), JwtError::BadClaim { .. }));
    }
    let error = with_claim("iss", json!("a\n".repeat(1000)))
        .unwrap_err()
        .to_string();
    assert!(error.len() < 400 && !error.contains('\n'), "{error}");
}

#[test]
fn a_cut_or_oversized_token_is_refused() {
    let (verifier, token) = (
        own_verifier(),
        signed(&json!({"alg": "EdDSA"}), &valid_claims()),
    );
    for end in 0..token.expose().len() {
        assert!(
            verifier
                .verify(&Secret::new(&token.expose()[..end]), NOW)
                .is_err()
        );
    }
    let result = with_claim("groups", json!("g".repeat(TOKEN_BYTES_MAX)));
    assert!(matches!(result, Err(JwtError::TooLong { .. })));
}

#[test]
fn a_file_that_is_damaged_or_has_no_usable_key_is_refused() {
    let error = |keys: &str| verifier(keys).unwrap_err();
    let other_block = "-----BEGIN EC PARAMETERS-----\nAAAA\n-----END EC PARAMETERS-----";
    for keys in ["", "<html>", r#"{"keys": [7]}"#, UNUSABLE_PEM, other_block] {
        assert_eq!(error(keys), JwtKeysError::NoUsableKey);
    }
    for keys in ["{}", &JWKS[..100]] {
        assert!(matches!(error(keys), JwtKeysError::BadJwks { .. }));
    }
    assert_eq!(
        error(&PEM[..PEM.len() - 40]),
        JwtKeysError::BadPem { block: 4 }
    );
    assert_eq!(
        error(&PEM.replacen("MII", "!II", 1)),
        JwtKeysError::BadPem { block: 1 }
    );
    let many = vec![own_jwk(); KEYS_MAX + 1];
    let many = json!({"keys": many}).to_string();
    assert!(matches!(error(&many), JwtKeysError::TooManyKeys { .. }));
}

#[test]
fn another_claim_can_hold_the_audience() {
    let mut verifier = own_verifier();
    verifier.settings.audience_claim = "client_id".to_owned();
    let verify = |claims: &Value| verifier.verify(&signed(&json!({"alg": "EdDSA"}), claims), NOW);
    let mut claims = valid_claims();
    let by_aud = verify(&claims);
    assert!(matches!(by_aud, Err(JwtError::WrongAudience { .. })));
    claims["client_id"] = claims["aud"].take();
    assert_eq!(verify(&claims).unwrap().user, "app");
}
