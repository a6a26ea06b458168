//! The headers of a forwarded request.

use std::net::IpAddr;

use model::access::Principal;
use tonic::metadata::BinaryMetadataValue;

/// Marks a forwarded request, which must not be forwarded again. The value is the sender's broker id.
pub(crate) const FORWARDED_HEADER: &str = "strandline-forwarded";

/// Names the client as `PRINCIPAL HOST`, with `-` for no host. Binary, because a user's name is any UTF-8. It counts
/// only if the sender has authenticated as a broker.
pub(crate) const FOR_HEADER: &str = "strandline-for-bin";

pub(super) fn encode_client(principal: &Principal, host: Option<IpAddr>) -> BinaryMetadataValue {
    let text = match host {
        Some(host) => format!("{principal} {host}"),
        None => format!("{principal} -"),
    };
    BinaryMetadataValue::from_bytes(text.as_bytes())
}

pub(crate) fn decode_client(value: &BinaryMetadataValue) -> Option<(Principal, Option<IpAddr>)> {
    let bytes = value.to_bytes().ok()?;
    let (principal, host) = std::str::from_utf8(&bytes).ok()?.rsplit_once(' ')?;
    let host = match host {
        "-" => None,
        host => Some(host.parse().ok()?),
    };
    Some((principal.parse().ok()?, host))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_reads_back_whatever_its_name() {
        for principal in ["Admin", "User:ANONYMOUS", "User:größe 10.0.0.1", "User:- "] {
            for host in [None, "::1".parse().ok()] {
                let principal: Principal = principal.parse().unwrap();
                let value = encode_client(&principal, host);
                assert_eq!(decode_client(&value), Some((principal, host)));
            }
        }
        for nonsense in [&b""[..], b"Admin", b"Admin nowhere", b"app -", b"\xff -"] {
            let value = BinaryMetadataValue::from_bytes(nonsense);
            assert_eq!(decode_client(&value), None);
        }
    }
}
