//! Loads the cluster key and the TLS files, and reloads them periodically.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use model::{Clock, Timestamp};
use tls::{BrokerTls, TlsError, TlsSettings};

use crate::settings::{ListenAddress, Settings, host_name};

/// Reads the files that the settings name.
pub(crate) fn load_tls(settings: &Settings, now: Timestamp) -> Result<BrokerTls, TlsError> {
    let security = &settings.security;
    let tls = TlsSettings {
        broker: settings.id,
        names: certificate_names(settings, host_name()),
        cluster_key: security.cluster_key.clone(),
        certificate: security.tls_certificate.clone(),
        key: security.tls_key.clone(),
        client_ca: security.tls_client_ca.clone(),
    };
    BrokerTls::load(tls, now)
}

/// Reloads the files on a blocking thread until dropped. This also renews the broker's certificate.
pub(crate) async fn reload_tls(tls: BrokerTls, clock: Arc<dyn Clock>, interval: Duration) {
    while tls.is_enabled() {
        tokio::time::sleep(interval).await;
        let (tls, clock) = (tls.clone(), clock.clone());
        // The panic hook logs a panic; the next reload may succeed.
        let _ = tokio::task::spawn_blocking(move || tls.reload(clock.now())).await;
    }
}

/// Every host name and address at which a client may reach this broker.
pub(crate) fn certificate_names(settings: &Settings, host_name: String) -> Vec<String> {
    let listened = [
        &settings.grpc,
        &settings.kafka,
        &settings.http,
        &settings.peer,
    ];
    let is_specific =
        |address: &&ListenAddress| !address.ip().is_some_and(|ip| ip.is_unspecified());
    let addresses = (listened.into_iter())
        .chain(settings.kafka_listeners.values())
        .chain(settings.amqp.iter().flatten())
        .chain(settings.management.iter().flatten())
        .chain(settings.registry.iter().flatten())
        .chain(&settings.advertise_grpc)
        .chain(&settings.advertise_kafka)
        .chain(&settings.advertise_peer)
        .chain(settings.advertise_kafka_listeners.values())
        .filter(is_specific);
    let mut names: BTreeSet<String> = addresses.map(|address| address.host.clone()).collect();
    names.extend(settings.security.tls_names.iter().cloned());
    // The system allows host names that a certificate cannot hold.
    if !host_name.is_empty() && host_name.bytes().all(|byte| byte.is_ascii_graphic()) {
        names.insert(host_name);
    }
    names.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::BrokerArgs;

    #[test]
    fn the_certificate_names_every_host_that_clients_may_use_and_no_wildcard_address() {
        let flags = [
            ("grpc", "0.0.0.0:1"),
            ("kafka", "10.0.0.1:2"),
            ("http", "[::]:3"),
            ("kafka_listeners", "in=10.0.0.2:4"),
            ("advertise_grpc", "grpc-{id}:1"),
            ("advertise_kafka", "kafka:2"),
            ("advertise_peer", "peer:5"),
            ("advertise_kafka_listeners", "in=inside:4"),
            ("cluster_key", "cluster.pem"),
            ("tls_names", "balancer, kafka"),
        ];
        let flags = flags.map(|(name, value)| (name.to_owned(), std::ffi::OsString::from(value)));
        let args = BrokerArgs {
            flags: flags.into(),
            print_config: false,
        };
        let settings = Settings::of(&args, &|_| None).unwrap();
        assert_eq!(
            certificate_names(&settings, "host".to_owned()).join(" "),
            "10.0.0.1 10.0.0.2 127.0.0.1 balancer grpc-0 host inside kafka peer"
        );
    }
}
