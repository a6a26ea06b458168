//! Parsers for addresses, broker ids and choices.

use std::collections::BTreeMap;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use cli_records::failure::CliError;
use cli_records::parsers::KeyValueArg;
use strandline_client::admin_socket_path;

/// One or more addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ServerAddresses(pub(crate) Vec<String>);

/// Parses `HOST:PORT,HOST:PORT`, or the path of an admin socket.
pub(crate) fn addresses(text: &str) -> Result<ServerAddresses, String> {
    if admin_socket_path(text).is_some() {
        return Ok(ServerAddresses(vec![text.to_owned()]));
    }
    if text.ends_with(".sock") {
        return Err(format!("write a socket's path with a `/`, as in ./{text}"));
    }
    let read = text.split(',').map(|part| address(part.trim()));
    read.collect::<Result<_, _>>().map(ServerAddresses)
}

pub(crate) fn broker(text: &str) -> Result<i32, String> {
    let number = text.parse().ok().filter(|number| *number >= 0);
    number.ok_or_else(|| format!("`{text}` is not a broker id, as in 2"))
}

/// Parses a non-empty list of distinct broker ids, such as `1,2,3`.
pub(crate) fn brokers(text: &str) -> Result<Vec<i32>, String> {
    let expected = || format!("`{text}` is not a list of brokers, as in 1,2,3");
    let mut brokers = Vec::new();
    for part in text.split(',') {
        let broker: i32 = part.trim().parse().map_err(|_| expected())?;
        if broker < 0 {
            return Err(expected());
        }
        if brokers.contains(&broker) {
            return Err(format!("broker {broker} appears twice in `{text}`"));
        }
        brokers.push(broker);
    }
    Ok(brokers)
}

/// Parses `HOST:PORT`, with an IPv6 host in brackets.
fn address(text: &str) -> Result<String, String> {
    let expected = || format!("`{text}` is not HOST:PORT, as in 127.0.0.1:7700 or [::1]:7700");
    let (host, port) = text.rsplit_once(':').ok_or_else(expected)?;
    let bracketed = host.starts_with('[') && host.ends_with(']') && host.len() > 2;
    let plain = !host.is_empty()
        && host
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_'));
    match port.parse::<u16>() {
        Ok(1..) if bracketed || plain => Ok(text.to_owned()),
        _ => Err(expected()),
    }
}

/// The pairs of a repeated option by key. Fails if a key has two values, because only one could be used.
pub(crate) fn distinct_keys(
    option: &str,
    pairs: Vec<KeyValueArg>,
) -> Result<BTreeMap<String, String>, CliError> {
    let mut values = BTreeMap::new();
    for KeyValueArg { key, value } in pairs {
        if values.get(&key).is_some_and(|earlier| *earlier != value) {
            let message = format!("{option} gives `{key}` two values; keep one");
            return Err(CliError::usage(message));
        }
        values.insert(key, value);
    }
    Ok(values)
}

/// Parses one of the listed words into its value.
pub(crate) fn one_of<T: Copy + Send + Sync + 'static>(
    choices: &'static [(&'static str, T)],
) -> impl TypedValueParser<Value = T> {
    let words = PossibleValuesParser::new(choices.iter().map(|choice| choice.0));
    words.try_map(move |word: String| {
        let chosen = choices.iter().find(|choice| choice.0 == word);
        chosen.map(|choice| choice.1).ok_or("not a possible value")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_need_a_host_and_a_port() {
        for text in [
            "127.0.0.1:7700",
            "localhost:1",
            "[::1]:7700",
            "strand-0.strand:65535",
        ] {
            assert_eq!(address(text).as_deref(), Ok(text));
        }
        for text in [
            "",
            "localhost",
            ":7700",
            "h:0",
            "h:65536",
            "http://h:1",
            "::1",
            "[]:1",
        ] {
            assert!(address(text).is_err(), "{text}");
        }
    }

    #[test]
    fn lists_of_addresses_and_of_brokers_are_split_at_commas() {
        let expected = ServerAddresses(vec!["a:1".to_owned(), "[::1]:2".to_owned()]);
        assert_eq!(addresses("a:1, [::1]:2"), Ok(expected));
        assert!(addresses("a:1,").is_err() && addresses("").is_err());
        assert_eq!(addresses("./a,b/admin.sock").unwrap().0.len(), 1);
        assert_eq!(brokers("3,1, 2"), Ok(vec![3, 1, 2]));
        for text in ["", "1,", "x", "-1", "1,1"] {
            assert!(brokers(text).is_err(), "{text}");
        }
    }
}
