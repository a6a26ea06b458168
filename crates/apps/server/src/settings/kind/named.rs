//! A list of named values: `inside=0.0.0.0:29092,outside=0.0.0.0:39092`.

use std::collections::BTreeMap;

use super::{Kind, quoted};

const ENTRIES_MAX: usize = 16;
const NAME_BYTES_MAX: usize = 64;

/// The kind `NAME=VALUE,NAME=VALUE`, for values that TOML writes as strings. Names are case-insensitive.
pub(crate) struct Named<K>(pub(crate) K);

impl<K: Kind> Kind for Named<K> {
    type Value = BTreeMap<String, K::Value>;

    fn parse(&self, text: &str) -> Result<Self::Value, String> {
        let refused = || format!("it must be {}", self.bounds());
        let mut values = BTreeMap::new();
        for entry in text.split(',') {
            // Kafka writes NAME://HOST:PORT.
            let (name, value) = entry
                .split_once('=')
                .or(entry.split_once("://"))
                .ok_or_else(refused)?;
            let name = name.trim().to_ascii_lowercase();
            let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
            let is_name =
                (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed);
            let value = self.0.parse(value).map_err(|_| refused())?;
            if !is_name || values.len() == ENTRIES_MAX || values.insert(name, value).is_some() {
                return Err(refused());
            }
        }
        Ok(values)
    }

    fn toml(&self, values: &Self::Value) -> String {
        let entry = |(name, value)| format!("{name}={}", self.0.toml(value).trim_matches('"'));
        quoted(&values.iter().map(entry).collect::<Vec<_>>().join(","))
    }

    fn bounds(&self) -> String {
        format!(
            "1 to {ENTRIES_MAX} entries NAME=VALUE with commas between them, each with a name of its own of letters, digits, - and _; the value is {}",
            self.0.bounds()
        )
    }
}
