//! The port of the schema registry.

use std::sync::Arc;

use registry::SchemaRegistry;
use registry_api::{RegistryApi, RegistryApiSettings};
use tls::BrokerTls;

use crate::listen::BoundListener;
use crate::{Settings, console, http};

pub(crate) fn api(settings: &Settings, registry: Arc<SchemaRegistry>) -> Arc<RegistryApi> {
    let settings = RegistryApiSettings {
        host_names: console::host_names(settings),
        requires_tls: settings.security.require_tls,
    };
    Arc::new(RegistryApi::new(settings, registry))
}

/// Serves until dropped.
pub(crate) async fn serve(port: BoundListener, tls: BrokerTls, api: Arc<RegistryApi>) {
    let served = http::serve_api(
        port,
        tls,
        Arc::new(move |logins, request| {
            let api = api.clone();
            Box::pin(async move { api.respond(&logins, request).await })
        }),
    );
    if let Err(error) = served.await {
        tracing::warn!(%error, "the broker runs without a registry port");
    }
}
