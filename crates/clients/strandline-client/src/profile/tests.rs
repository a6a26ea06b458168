//! Tests of profile files.

use std::fs;

use super::*;

fn text(text: &str) -> Option<SecretSource> {
    Some(SecretSource::Text(Secret::new(text)))
}

#[test]
fn a_written_profile_reads_back_and_is_not_overwritten() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("app.toml");
    let profile = Profile {
        server: vec!["a:1".to_owned(), "[::1]:2".to_owned()],
        tls: true,
        ca: text("-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"),
        user: Some("größe".to_owned()),
        password: text(" \"'\\#\t"),
        certificate: Some(SecretSource::File("/etc/app.pem".into())),
        ..Profile::default()
    };
    profile.write(&path).unwrap();
    assert_eq!(Profile::read(&path).unwrap(), profile);
    assert!(Profile::default().write(&path).is_err());
}

#[test]
fn a_file_from_windows_is_read_and_its_paths_are_relative_to_it() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("app.toml");
    let content = "\u{feff}server = 'a:1, b:2'\r\nuser = 'app'\r\npassword_file = 'secret'\r\n";
    fs::write(&path, content).unwrap();
    let units = "\u{feff} x \r\n".encode_utf16();
    let secret: Vec<u8> = units.flat_map(u16::to_le_bytes).collect();
    fs::write(directory.path().join("secret"), secret).unwrap();
    let profile = Profile::read(&path).unwrap();
    assert_eq!(profile.server, ["a:1", "b:2"]);
    assert_eq!(profile.password.unwrap().read().unwrap().expose(), " x ");
}

#[test]
fn a_named_profile_inherits_nothing_from_the_default_one() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("config.toml");
    assert_eq!(Profile::find_in(&path, None).unwrap(), Profile::default());
    fs::write(&path, "token = 't'\n[profiles.test]\nserver = 'a:1'\n").unwrap();
    assert_eq!(Profile::find_in(&path, None).unwrap().token, text("t"));
    let test = Profile::find_in(&path, Some("test")).unwrap();
    assert_eq!((test.server.len(), test.token), (1, None));
    let error = Profile::find_in(&path, Some("prod")).unwrap_err();
    assert!(error.to_string().contains("one of [test]"), "{error}");
}

#[test]
fn errors_say_what_is_wrong_and_quote_no_secret() {
    for (content, expected) in [
        ("user = 'a'\npassword = hunter2", "line 2 is not valid"),
        ("token = 'hunter2", "line 1 is not valid"),
        ("pasword = 'hunter2'", "did you mean `password`?"),
        ("token = ['hunter2']", "`token` must be"),
        ("password = 'hunter2'", "needs `user`"),
        ("user = 'a'", "needs `password`"),
        ("token = 'hunter2'\ntoken_file = 'f'", "both set"),
        ("token = 'hunter2'\ntls = false", "need TLS"),
        ("[profiles.a]\nkey = 'hunter2'", "in [profiles.a], a key"),
    ] {
        let problem = parse::file(content, Path::new("/")).unwrap_err();
        assert!(problem.contains(expected), "{content}: {problem}");
        assert!(!problem.contains("hunter2"), "{problem}");
    }
}
