//! Chooses a SASL mechanism. After version 0 the tokens follow with only a length, after version 1 in SaslAuthenticate.

use crate::message::messages;

messages! {
    struct SaslHandshakeRequest {
        mechanism: String,
    }

    struct SaslHandshakeResponse {
        error_code: i16,
        mechanisms: Vec<String>,
    }
}
