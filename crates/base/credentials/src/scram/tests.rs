use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::*;

/// RFC 7677's user, whose password is `pencil`.
fn pencil(mechanism: ScramMechanism) -> ScramCredential {
    let salt = STANDARD.decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
    let salted = salted_password(mechanism, &Secret::new("pencil"), &salt, 4096);
    from_salted_password(mechanism, salt, 4096, &salted)
}

/// Logs in with the password `pencil`. In `last`, the final message without its proof, `$` stands for the full nonce.
fn login(stored: &ScramCredential, first: &str, last: &str) -> Result<Vec<u8>, ScramError> {
    let (challenge, server_first) =
        ClientFirst::parse(first.as_bytes())?.challenge(stored.clone())?;
    let server_first = String::from_utf8(server_first).unwrap();
    let last = last.replace('$', &server_first.split(',').next().unwrap()[2..]);
    let bare = first.splitn(3, ',').last().unwrap();
    let signed = format!("{bare},{server_first},{last}");
    let mechanism = stored.mechanism;
    let salted = salted_password(
        mechanism,
        &Secret::new("pencil"),
        &stored.salt,
        stored.iterations,
    );
    let key = sign(mechanism, &salted, b"Client Key");
    let signature = sign(mechanism, &hash(mechanism, &key), signed.as_bytes());
    let proof: Vec<u8> = key.iter().zip(&signature).map(|(a, b)| a ^ b).collect();
    challenge.finish(format!("{last},p={}", STANDARD.encode(proof)).as_bytes())
}

#[test]
fn the_exchange_of_rfc_7677_and_its_sha_512_twin_have_these_messages() {
    let server_nonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
    let nonce = format!("rOprNGfwEbeRWgbNEkqO{server_nonce}");
    for (mechanism, proof, verifier) in [
        (
            ScramMechanism::Sha256,
            "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
            "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=",
        ),
        // Computed with Python's hashlib.
        (
            ScramMechanism::Sha512,
            "gMGXRcevScNtxZ6/8lQYpGtnsNAc3mGcmNomv+xnoOMw+3R2xNJdMNnzMlTN8PPC6wdp6dybEmDYXYTxwnYPJQ==",
            "v=ZQnYEgWQMFmmsM8aQMF0nDDCy/AgCzkwk8CmMZYcMg0vSVlKDanekLtifDSeVGT4+5ZxXnJq199RVG2rR7N7Zw==",
        ),
    ] {
        let first = ClientFirst::parse(b"n,,n=user,r=rOprNGfwEbeRWgbNEkqO").unwrap();
        assert_eq!(first.user(), "user");
        let (challenge, reply) = first.challenge_with(pencil(mechanism), server_nonce);
        let wanted = format!("r={nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096");
        assert_eq!(reply, wanted.as_bytes());
        let last = format!("c=biws,r={nonce},p={proof}");
        assert_eq!(
            challenge.finish(last.as_bytes()).unwrap(),
            verifier.as_bytes()
        );
    }
}

#[test]
fn the_headers_nonces_and_extensions_of_real_clients_are_accepted() {
    let stored = pencil(ScramMechanism::Sha256);
    for (first, last) in [
        // Nonces as Kafka's Java client and Sarama make them.
        ("n,,n=user,r=1x9f3kq0v7m2c8hz5t4b6wdyrn", "c=biws,r=$"),
        ("n,,n=user,r=q+7/Zk0pT3uXw9LmA1bC2dE3fG4hI5j=", "c=biws,r=$"),
        ("y,,n=user,r=abc", "c=eSws,r=$"),
        ("n,a=user,n=user,r=abc", "c=bixhPXVzZXIs,r=$"),
        ("n,,n=user,r=abc,tokenauth=false", "c=biws,r=$,x=1"),
        // Old librdkafka.
        ("n,,n=user,r=abc", "c=biws,r=abc$"),
    ] {
        assert!(login(&stored, first, last).is_ok(), "{first} {last}");
    }
}

#[test]
fn another_nonce_or_header_is_refused_despite_a_right_proof() {
    let stored = pencil(ScramMechanism::Sha256);
    for last in [
        "c=biws,r=abc",
        "c=biws,r=x$",
        "c=biws,r=$x",
        "c=biws,r=abcabc$",
        "c=biws,r=$$",
        "c=eSws,r=$",
        "r=$",
    ] {
        let result = login(&stored, "n,,n=user,r=abc", last);
        assert!(matches!(result, Err(ScramError::Malformed(_))), "{last}");
    }
}

#[test]
fn a_missing_or_short_proof_is_malformed() {
    let stored = pencil(ScramMechanism::Sha256);
    for last in [
        "",
        "c=biws,r=ab",
        "c=biws,r=ab,p=",
        "c=biws,r=ab,p=AAAA",
        "c=biws,r=ab,p=!",
    ] {
        let first = ClientFirst::parse(b"n,,n=user,r=a").unwrap();
        let (challenge, _) = first.challenge_with(stored.clone(), "b");
        let result = challenge.finish(last.as_bytes());
        assert!(matches!(result, Err(ScramError::Malformed(_))), "{last}");
    }
}

#[test]
fn names_are_unescaped_once_and_not_normalised() {
    for (escaped, name) in [
        ("a=2Cb=3D", "a,b="),
        ("=3D2C", "=2C"),
        ("I\u{ad}X", "I\u{ad}X"),
    ] {
        let first = format!("n,a={escaped},n={escaped},r=abc");
        assert_eq!(ClientFirst::parse(first.as_bytes()).unwrap().user(), name);
    }
}

#[test]
fn a_bad_first_message_is_refused() {
    let long = format!("n,,n=user,r={}", "a".repeat(4096));
    for first in [
        "",
        "n=user,r=abc",
        "p=tls-unique,,n=user,r=abc",
        "n,a=admin,n=user,r=abc",
        "n,,m=must,n=user,r=abc",
        "n,,n=,r=abc",
        "n,,n=a=b,r=abc",
        "n,,n=a=2é,r=abc",
        "n,,n=user",
        "n,,n=user,r=",
        "n,,n=user,r=a c",
        long.as_str(),
    ] {
        assert!(ClientFirst::parse(first.as_bytes()).is_err(), "{first}");
    }
}

#[test]
fn only_its_password_matches_a_credential() {
    for mechanism in ScramMechanism::ALL {
        let stored = credential(*mechanism, &Secret::new("pen")).unwrap();
        assert!(verify_password(&stored, &Secret::new("pen")));
        assert!(!verify_password(&stored, &Secret::new("pencil")));
        let result = login(&stored, "n,,n=user,r=abc", "c=biws,r=$");
        assert_eq!(result, Err(ScramError::WrongProof));
    }
}

#[test]
fn a_decoy_looks_real_is_constant_and_never_matches() {
    let (mechanism, password) = (ScramMechanism::Sha256, Secret::new("pencil"));
    let real = credential(mechanism, &password).unwrap();
    let fake = decoy(mechanism, "user", b"seed");
    assert_eq!(
        (fake.salt.len(), fake.iterations),
        (real.salt.len(), real.iterations)
    );
    assert_eq!(fake, decoy(mechanism, "user", b"seed"));
    for other in [
        decoy(mechanism, "other", b"seed"),
        decoy(mechanism, "user", b"other"),
        decoy(ScramMechanism::Sha512, "user", b"seed"),
    ] {
        assert_ne!(fake.salt, other.salt);
    }
    assert!(!verify_password(&fake, &password));
    let result = login(&fake, "n,,n=user,r=abc", "c=biws,r=$");
    assert_eq!(result, Err(ScramError::WrongProof));
}
