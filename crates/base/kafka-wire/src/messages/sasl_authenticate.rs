//! Carries one step of a SASL exchange.

use crate::SecretBytes;
use crate::message::messages;

messages! {
    struct SaslAuthenticateRequest {
        auth_bytes: SecretBytes,
    }

    struct SaslAuthenticateResponse {
        error_code: i16,
        error_message: Option<String>,
        auth_bytes: SecretBytes,
        session_lifetime_ms: i64 [1..],
    }
}
