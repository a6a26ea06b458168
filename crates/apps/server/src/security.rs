//! The process's part in security: key files, whether it may start, and whether the cluster is closed.
//!
//! Logins and rules belong to `broker`, handshakes and certificates to `tls`.

mod closed;
mod exposure;
mod jwt_fetch;
mod jwt_keys;
mod provider_url;
mod tls_files;

pub(crate) use closed::{enforce_closed, record_closed, record_closed_changes, share_assumptions};
pub use exposure::ExposureError;
pub(crate) use exposure::{ExposedListener, check_start, log_state};
pub use jwt_keys::JwtKeyFileError;
pub(crate) use jwt_keys::JwtKeys;
pub(crate) use provider_url::ProviderUrl;
pub(crate) use tls_files::{certificate_names, load_tls, reload_tls};
