//! Verifies what clients present at login: passwords, SCRAM exchanges, tokens and JWTs.
//!
//! This crate has no I/O, async or clock, and knows no users: the caller looks up the stored credential and passes the
//! time. No error or `Debug` output contains a secret.

mod gs2;
mod header;
pub mod imported;
mod jwt;
mod malformed;
mod random;
pub mod sasl;
pub mod scram;
pub mod token;

pub use header::AuthorizationHeader;
pub use jwt::{JwtError, JwtKeysError, JwtSettings, JwtVerifier, VerifiedJwt};
pub use malformed::MalformedLogin;
pub use random::RandomError;
pub use scram::ScramError;
