//! The `Host` header of an HTTP request. Another site can point its own name at a broker, so only known names are served.

use std::net::{Ipv4Addr, Ipv6Addr};

/// Whether `host` is an IP address, `localhost` or one of `names`, with or without a port.
pub fn is_own_host(host: &str, names: &[String]) -> bool {
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.parse::<u16>().is_ok() => name,
        _ => host,
    };
    if let Some(address) = name
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'))
    {
        return address.parse::<Ipv6Addr>().is_ok();
    }
    let name = name.trim_end_matches('.');
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    let parent = name.split_once('.').map(|(_, parent)| parent);
    let is_named = |known: &String| match known.strip_prefix("*.") {
        Some(domain) => parent.is_some_and(|parent| parent.eq_ignore_ascii_case(domain)),
        None => name.eq_ignore_ascii_case(known.trim_end_matches('.')),
    };
    let is_known = name.parse::<Ipv4Addr>().is_ok()
        || name.eq_ignore_ascii_case("localhost")
        || names.iter().any(is_named);
    is_known && !name.is_empty() && name.bytes().all(is_allowed)
}
