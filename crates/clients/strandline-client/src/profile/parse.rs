//! Parses a profile file. Errors name lines and keys, never values.

use std::collections::BTreeMap;
use std::path::Path;

use model::access::Secret;
use model::spelling::closest;
use toml::{Table, Value};

use super::Profile;
use crate::security::SecretSource;

const KEYS: &str = "server tls ca ca_file user password password_file token token_file certificate \
                    certificate_file key key_file client_id";

/// The profiles of one file.
#[derive(Debug, Default)]
pub(super) struct ProfileFile {
    pub(super) top: Profile,
    /// They inherit nothing from the top level, whose credentials may be for another cluster.
    pub(super) named: BTreeMap<String, Profile>,
}

/// Parses a file that lies in `directory`.
pub(super) fn file(text: &str, directory: &Path) -> Result<ProfileFile, String> {
    let mut table = text.parse::<Table>().map_err(|error| {
        // The parser's message can quote a value.
        let start = error.span().map_or(0, |span| span.start);
        let before = text.bytes().take(start).filter(|byte| *byte == b'\n');
        let line = before.count() + 1;
        format!("line {line} is not valid TOML; write each key once, as in key = \"value\"")
    })?;
    let not_tables = || "`profiles` must hold tables, as in [profiles.NAME]".to_owned();
    let tables = match table.remove("profiles") {
        Some(Value::Table(tables)) => tables,
        Some(_) => return Err(not_tables()),
        None => Table::new(),
    };
    let mut named = BTreeMap::new();
    for (name, value) in tables {
        let Value::Table(table) = value else {
            return Err(not_tables());
        };
        let within = |problem| format!("in [profiles.{name}], {problem}");
        let parsed = profile(&table, directory).map_err(within)?;
        named.insert(name, parsed);
    }
    let top = profile(&table, directory)?;
    Ok(ProfileFile { top, named })
}

fn profile(table: &Table, directory: &Path) -> Result<Profile, String> {
    if let Some(key) = table
        .keys()
        .find(|key| !known().any(|known| known == key.as_str()))
    {
        return Err(unknown(key));
    }
    let source = |key: &str| match (text(table, key)?, text(table, &format!("{key}_file"))?) {
        (Some(_), Some(_)) => Err(format!("`{key}` and `{key}_file` are both set; remove one")),
        (Some(text), None) => Ok(Some(SecretSource::Text(Secret::new(text)))),
        (None, path) => Ok(path.map(|path| SecretSource::File(directory.join(path)))),
    };
    let tls = table.get("tls").map(Value::as_bool);
    let tls = tls.map(|tls| tls.ok_or("`tls` must be true or false, without quotes"));
    let tls = tls.transpose()?;
    let profile = Profile {
        server: servers(table.get("server"), directory)?,
        tls: tls == Some(true),
        ca: source("ca")?,
        user: text(table, "user")?,
        password: source("password")?,
        token: source("token")?,
        certificate: source("certificate")?,
        key: source("key")?,
        client_id: text(table, "client_id")?,
    };
    match conflict(&profile, tls) {
        Some(problem) => Err(problem.to_owned()),
        None => Ok(profile),
    }
}

fn conflict(profile: &Profile, tls: Option<bool>) -> Option<&'static str> {
    let (has_user, has_password) = (profile.user.is_some(), profile.password.is_some());
    let (has_token, has_certificate) = (profile.token.is_some(), profile.certificate.is_some());
    if has_password && has_token {
        Some("a password and a token are both set; remove one")
    } else if has_password && !has_user {
        Some("a password needs `user`")
    } else if has_user && !(has_password || has_token || has_certificate) {
        Some("`user` needs `password` or `password_file`")
    } else if profile.key.is_some() && !has_certificate {
        Some("a key needs `certificate` or `certificate_file`")
    } else if tls == Some(false) && profile.security().uses_tls() {
        Some("a CA and credentials need TLS; remove them, or `tls = false`")
    } else {
        None
    }
}

fn text(table: &Table, key: &str) -> Result<Option<String>, String> {
    match table.get(key).map(Value::as_str) {
        None => Ok(None),
        Some(Some("") | None) => Err(format!("`{key}` must be a non-empty text in quotes")),
        Some(Some(text)) => Ok(Some(text.to_owned())),
    }
}

fn servers(value: Option<&Value>, directory: &Path) -> Result<Vec<String>, String> {
    let texts: Option<Vec<&str>> = match value {
        None => Some(Vec::new()),
        Some(Value::Array(values)) => values.iter().map(Value::as_str).collect(),
        Some(value) => value.as_str().map(|text| text.split(',').collect()),
    };
    let texts = texts.ok_or("`server` must be \"HOST:PORT\" or a list of such texts")?;
    let address = |text: &str| match crate::admin_socket_path(text.trim()) {
        Some(path) => directory.join(path).display().to_string(),
        None => text.trim().to_owned(),
    };
    Ok(texts.into_iter().map(address).collect())
}

fn known() -> impl Iterator<Item = &'static str> {
    KEYS.split_whitespace()
}

fn unknown(key: &str) -> String {
    let shown: String = key.escape_debug().take(32).collect();
    match closest(key, known().chain(["profiles"])) {
        Some(meant) => format!("`{shown}` is not a key; did you mean `{meant}`?"),
        None => {
            let all: Vec<_> = known().collect();
            format!("`{shown}` is not a key; use {}", all.join(", "))
        }
    }
}
