//! Listen and advertised addresses.

use std::fmt;
use std::net::IpAddr;

use super::{Kind, quoted};

/// A host (name or address) and a port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListenAddress {
    /// A name or an IP address, an IPv6 one without its brackets.
    pub host: String,
    /// The port; 0 lets the operating system choose.
    pub port: u16,
}

impl ListenAddress {
    /// The host as an IP address; `None` for a name.
    pub fn ip(&self) -> Option<IpAddr> {
        self.host.parse().ok()
    }
}

impl fmt::Display for ListenAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

/// The kind `HOST:PORT`.
pub(crate) struct Address {
    /// The lowest valid port: 0 if the operating system may choose.
    pub(crate) least_port: u16,
}

/// The kind `HOST:PORT` or `off`.
pub(crate) struct AddressOrOff(pub(crate) Address);

const OFF: &str = "off";

impl Kind for AddressOrOff {
    type Value = Option<ListenAddress>;

    fn parse(&self, text: &str) -> Result<Option<ListenAddress>, String> {
        if text.trim() == OFF {
            return Ok(None);
        }
        let refused = |_| format!("it must be {}", self.bounds());
        self.0.parse(text).map(Some).map_err(refused)
    }

    fn toml(&self, value: &Option<ListenAddress>) -> String {
        value
            .as_ref()
            .map_or_else(|| quoted(OFF), |address| self.0.toml(address))
    }

    fn bounds(&self) -> String {
        format!("{OFF}, or {}", self.0.bounds())
    }
}

/// The longest name DNS allows, in bytes.
const HOST_BYTES_MAX: usize = 253;

/// The kind `HOST:PORT,HOST:PORT`.
pub(crate) struct AddressListKind;

const ADDRESSES_MAX: usize = 1000;

impl Kind for AddressListKind {
    type Value = Vec<ListenAddress>;

    fn parse(&self, text: &str) -> Result<Vec<ListenAddress>, String> {
        let refused = |_| format!("it must be {}", self.bounds());
        let one = Address { least_port: 1 };
        let read = |part: &str| one.parse(part.trim()).map_err(refused);
        let mut addresses: Vec<ListenAddress> = Vec::new();
        for address in text.split(',').map(read) {
            let address = address?;
            if addresses.contains(&address) {
                return Err(format!("{address} is listed twice"));
            }
            addresses.push(address);
        }
        if addresses.len() > ADDRESSES_MAX {
            return Err(format!("it must be {}", self.bounds()));
        }
        Ok(addresses)
    }

    fn toml(&self, value: &Vec<ListenAddress>) -> String {
        let texts: Vec<_> = value.iter().map(ListenAddress::to_string).collect();
        quoted(&texts.join(","))
    }

    fn bounds(&self) -> String {
        format!(
            "1 to {ADDRESSES_MAX} addresses HOST:PORT with commas between them, each host a name or an IP address \
             (IPv6 in brackets), each port 1 to 65535"
        )
    }
}

impl Kind for Address {
    type Value = ListenAddress;

    fn parse(&self, text: &str) -> Result<ListenAddress, String> {
        let refused = || format!("it must be {}", self.bounds());
        let (host, port) = text.trim().rsplit_once(':').ok_or_else(refused)?;
        let bare = match host.strip_prefix('[') {
            Some(rest) => rest
                .strip_suffix(']')
                .filter(|host| host.parse::<std::net::Ipv6Addr>().is_ok())
                .ok_or_else(refused)?,
            None => host,
        };
        let is_digits = !port.is_empty() && port.bytes().all(|byte| byte.is_ascii_digit());
        let port: u16 = port.parse().map_err(|_| refused())?;
        if !is_digits || port < self.least_port || (bare == host && !is_name(host)) {
            return Err(refused());
        }
        Ok(ListenAddress {
            host: bare.to_owned(),
            port,
        })
    }

    fn toml(&self, value: &ListenAddress) -> String {
        quoted(&value.to_string())
    }

    fn bounds(&self) -> String {
        format!(
            "HOST:PORT, the host a name or an IP address (IPv6 in brackets), the port {} to 65535",
            self.least_port
        )
    }
}

/// The kind `HOST,HOST`: the names of a certificate.
pub(crate) struct HostNames;

const HOST_NAMES_MAX: usize = 64;

impl Kind for HostNames {
    type Value = Vec<String>;

    fn parse(&self, text: &str) -> Result<Vec<String>, String> {
        let hosts: Vec<_> = text.split(',').map(|host| host.trim().to_owned()).collect();
        let is_host = |host: &String| {
            host.parse::<IpAddr>().is_ok() || is_name(host.strip_prefix("*.").unwrap_or(host))
        };
        match hosts.len() <= HOST_NAMES_MAX && hosts.iter().all(is_host) {
            true => Ok(hosts),
            false => Err(format!("it must be {}", self.bounds())),
        }
    }

    fn toml(&self, value: &Vec<String>) -> String {
        quoted(&value.join(","))
    }

    fn bounds(&self) -> String {
        format!(
            "1 to {HOST_NAMES_MAX} names or IP addresses with commas between them, without ports or brackets"
        )
    }
}

fn is_name(host: &str) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    !host.is_empty() && host.len() <= HOST_BYTES_MAX && host.bytes().all(allowed)
}
