//! The GS2 header that starts the first message of SCRAM and OAUTHBEARER (RFC 5801 §4).

use crate::MalformedLogin;

pub(crate) const OTHER_AUTHZID: MalformedLogin =
    MalformedLogin("the authorization id must be empty or the user name");

/// Returns the authorization id, and the message after the header.
pub(crate) fn split_header(message: &str) -> Result<(Option<String>, &str), MalformedLogin> {
    let malformed = MalformedLogin("the message must start with `n,,` or `n,a=NAME,`");
    let (flag, rest) = message.split_once(',').ok_or(malformed)?;
    let (authzid, rest) = rest.split_once(',').ok_or(malformed)?;
    if flag.starts_with("p=") {
        return Err(MalformedLogin(
            "channel binding is not supported; turn it off in the client",
        ));
    }
    // `y` says that the client could bind the channel, but saw no mechanism that does. None is offered.
    if !matches!(flag, "n" | "y") {
        return Err(malformed);
    }
    if matches!(authzid, "" | "a=") {
        return Ok((None, rest));
    }
    let name = authzid.strip_prefix("a=").ok_or(malformed)?;
    Ok((Some(unescape_name(name)?), rest))
}

/// Decodes a `saslname`.
pub(crate) fn unescape_name(escaped: &str) -> Result<String, MalformedLogin> {
    let mut pieces = escaped.split('=');
    let mut name = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let (character, rest) = match piece.split_at_checked(2) {
            Some(("2C", rest)) => (',', rest),
            Some(("3D", rest)) => ('=', rest),
            _ => {
                return Err(MalformedLogin(
                    "in a name, `=` must be written `=3D` and `,` `=2C`",
                ));
            }
        };
        name.push(character);
        name.push_str(rest);
    }
    Ok(name)
}
