//! Builds the browser console from the settings, and logs where it is.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use model::Clock;
use tls::BrokerTls;
use web_console::{Console, ConsoleAudience, ConsoleSettings};

use crate::security::certificate_names;
use crate::settings::{Settings, host_name};

/// `None` if the console is off.
pub(crate) fn build(
    settings: &Settings,
    tls: &BrokerTls,
    clock: Arc<dyn Clock>,
) -> Option<Arc<Console>> {
    let console = ConsoleSettings {
        audience: settings.console?,
        host_names: host_names(settings),
        cluster_name: settings.cluster_name.clone(),
        broker: settings.id,
        has_tls: tls.is_enabled(),
        allows_plaintext_passwords: settings.security.allow_plaintext_passwords,
    };
    Some(Arc::new(Console::new(console, clock)))
}

/// The names under which HTTP clients may ask, besides `localhost` and IP addresses.
pub(crate) fn host_names(settings: &Settings) -> Vec<String> {
    let mut names = certificate_names(settings, host_name());
    names.extend(settings.console_hosts.iter().cloned());
    names
}

/// Logs the console's address, and warns if it admits every client without a sign-in.
pub(crate) fn log_address(settings: &Settings, mut http: SocketAddr, is_closed: bool) {
    let Some(audience) = settings.console else {
        return;
    };
    match http {
        _ if !http.ip().is_unspecified() => {}
        SocketAddr::V4(_) => http.set_ip(Ipv4Addr::LOCALHOST.into()),
        SocketAddr::V6(_) => http.set_ip(Ipv6Addr::LOCALHOST.into()),
    }
    let needs_tls = is_closed && !settings.security.allow_plaintext_passwords;
    let scheme = if needs_tls { "https" } else { "http" };
    tracing::info!("the console is at {scheme}://{http}");
    if audience == ConsoleAudience::Everyone && !is_closed {
        tracing::warn!(
            "the console admits everyone while the cluster is open: any client that reaches the HTTP port can read and \
             delete everything; set console = local, or see `strand security close --help`"
        );
    }
}
