//! The port of RabbitMQ's management HTTP API.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use axum::http::Extensions;
use grpc_api::GrpcOrigin;
use management_api::{ManagementApi, ManagementSettings};
use tls::BrokerTls;

use crate::health::Health;
use crate::listen::BoundListener;
use crate::settings::Settings;
use crate::{console, http};

pub(crate) fn api_settings(
    settings: &Settings,
    health: &Arc<Health>,
    tls: BrokerTls,
    amqp: Option<SocketAddr>,
    own: SocketAddr,
) -> ManagementSettings {
    let (health, of_alarms) = (health.clone(), health.clone());
    ManagementSettings {
        host_names: console::host_names(settings),
        cluster_name: settings.cluster_name.clone(),
        broker: settings.id,
        requires_tls: settings.security.require_tls,
        listeners: amqp
            .map(|address| ("amqp", address))
            .into_iter()
            .chain([("http", own)])
            .collect(),
        alarm: Box::new(move || of_alarms.queues()?.queues_blocked()),
        certificate_left: Box::new(move || {
            let expiry =
                Duration::from_millis(tls.operator_expiry()?.as_millis().try_into().unwrap_or(0));
            Some(expiry.saturating_sub(UNIX_EPOCH.elapsed().unwrap_or_default()))
        }),
        is_ready: Box::new(move || health.report().ready),
    }
}

/// Serves until dropped.
pub(crate) async fn serve(port: BoundListener, tls: BrokerTls, api: Arc<ManagementApi>) {
    let served = http::serve_api(
        port,
        tls,
        Arc::new(move |logins, request| {
            let (mut origin, is_encrypted) = (Extensions::new(), logins.origin().is_encrypted);
            origin.insert(GrpcOrigin::Network(logins));
            api.clone().respond(origin, is_encrypted, request)
        }),
    );
    if let Err(error) = served.await {
        tracing::warn!(%error, "the broker runs without a management port");
    }
}
