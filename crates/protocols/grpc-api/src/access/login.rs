//! Finds out who sends a call, from its connection and its headers.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use broker::{Broker, Caller, ClientOrigin, HeaderLogins, LoginError};
use model::access::Principal;
use rpc::{Reason, v1};
use rpc_errors::login_failure;
use tonic::Extensions;
use tonic::metadata::MetadataMap;
use tonic::transport::server::TcpConnectInfo;

use super::GrpcAccess;
use super::caller::{CallRoute, GrpcCaller};
use crate::forward::headers::{self, FOR_HEADER, FORWARDED_HEADER};

/// Names the client for quotas.
const CLIENT_ID_HEADER: &str = "strandline-client-id";
/// Longer client ids are cut.
const CLIENT_ID_BYTES_MAX: usize = 512;

/// A request's connection. The server puts it into the request's extensions; without it, the caller is an anonymous
/// plaintext client.
#[derive(Clone)]
pub enum GrpcOrigin {
    /// The data directory's Unix socket, whose caller is always admin.
    AdminSocket,
    /// A TCP connection, with or without TLS.
    Network(Arc<HeaderLogins>),
}

pub(super) async fn log_in(
    access: Arc<GrpcAccess>,
    api: &'static str,
    headers: &MetadataMap,
    extensions: &Extensions,
) -> Result<GrpcCaller, v1::Error> {
    let sender = sender(&access.broker, api, headers, extensions).await;
    let sender = sender.map_err(|error| login_failure(&error))?;
    let (identity, route) = match sender.principal() {
        _ if !headers.contains_key(FORWARDED_HEADER) => (sender, CallRoute::Direct),
        Principal::Broker(_) => (client_of(sender, api, headers)?, CallRoute::FromBroker),
        Principal::Anonymous if headers.contains_key(FOR_HEADER) => {
            (sender.unreported(), CallRoute::FromUnverifiedBroker)
        }
        _ => (sender.unreported(), CallRoute::MarkedForwarded),
    };
    let client_id = headers.get(CLIENT_ID_HEADER).map(|id| {
        let id = id.as_encoded_bytes();
        let id = id.get(..CLIENT_ID_BYTES_MAX).unwrap_or(id);
        Arc::<str>::from(String::from_utf8_lossy(id))
    });
    let mut caller = GrpcCaller {
        identity,
        route,
        client_id,
        reservation: extensions.get().cloned(),
        refusals: Some(Arc::default()),
        access,
    };
    if caller.is_accounted_elsewhere() {
        caller.identity = caller.identity.uncharged();
    }
    Ok(caller)
}

/// The other end of the connection.
async fn sender(
    broker: &Arc<Broker>,
    api: &'static str,
    headers: &MetadataMap,
    extensions: &Extensions,
) -> Result<Caller, LoginError> {
    let fallback;
    let logins: &HeaderLogins = match extensions.get::<GrpcOrigin>() {
        Some(GrpcOrigin::AdminSocket) => return broker.admin_caller().for_request(api),
        Some(GrpcOrigin::Network(logins)) => logins,
        None => {
            fallback = HeaderLogins::new(plaintext_origin(extensions));
            &fallback
        }
    };
    let authorization = headers.get("authorization");
    let authorization = authorization.map(|value| value.as_encoded_bytes());
    logins.caller(broker, authorization, api).await
}

fn plaintext_origin(extensions: &Extensions) -> ClientOrigin {
    let connection = extensions.get::<TcpConnectInfo>();
    let address = connection.and_then(TcpConnectInfo::remote_addr);
    ClientOrigin {
        listener: "grpc",
        host: address.map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |address| address.ip()),
        is_encrypted: false,
        certificate: None,
    }
}

/// The client that an authenticated broker forwards for, or that broker if it acts for itself.
fn client_of(
    sender: Caller,
    api: &'static str,
    headers: &MetadataMap,
) -> Result<Caller, v1::Error> {
    let Some(value) = headers.get_bin(FOR_HEADER) else {
        return Ok(sender);
    };
    let client = match headers::decode_client(value) {
        Some((Principal::Broker(_), _)) => Some(sender),
        Some((principal, host)) => sender.on_behalf_of(principal, host),
        None => None,
    };
    let client = client.ok_or_else(|| {
        let message = format!("the header `{FOR_HEADER}` must hold a principal and a host");
        v1::Error::new(Reason::InvalidField, message).with("field", FOR_HEADER)
    })?;
    client
        .for_request(api)
        .map_err(|error| login_failure(&error))
}
