//! Opens a connection.
//!
//! ```text
//! client   header         start-ok        tune-ok, open
//! broker           start            tune                 open-ok
//! ```

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use amqp_wire::{AmqpMethod, FieldTable, FieldValue, FramePayload, PROTOCOL_HEADER, ReplyCode};
use broker::ClientOrigin;
use model::ClusterId;
use model::access::Operation;
use parking_lot::Mutex;
use queue_service::{QueueConnection, QueueConnectionDetails};
use tokio::sync::{Semaphore, watch};
use tokio::task::yield_now;
use tokio::time::{sleep, timeout};

use crate::client::{AmqpClient, CONSUMERS_MAX};
use crate::connection::shutting_down;
use crate::fault::{AmqpConnectionEnd, AmqpFault};
use crate::input::AmqpInput;
use crate::listener::AmqpProtocolListener;
use crate::login::{AmqpLogin, log_in, mechanisms};
use crate::output::AmqpOutput;

/// The release whose behaviour the listener follows. Clients such as NServiceBus refuse a lower `version`. The `product`
/// must not be RabbitMQ: kombu would then expect that `basic.qos` does not reach a running consumer.
const RABBITMQ_VERSION: &str = "4.2.0";

const CHANNEL_MAX: u16 = 2047;
/// The specification's minimum, and the default of amqplib 0.10.5 and earlier. RabbitMQ 4.1 refuses those clients.
const FRAME_BYTES_MIN: u32 = 4 << 10;
const FRAME_BYTES_MAX: u32 = 128 << 10;
const HEARTBEAT_SECONDS: u16 = 60;

/// The pause before a client is disconnected that cannot be told of its failed login.
const SILENT_REFUSAL_DELAY: Duration = Duration::from_secs(1);

const CAPABILITIES: [&str; 9] = [
    "publisher_confirms",
    "exchange_exchange_bindings",
    "basic.nack",
    "consumer_cancel_notify",
    "connection.blocked",
    "consumer_priorities",
    "authentication_failure_close",
    "per_consumer_qos",
    "direct_reply_to",
];

pub(crate) struct AmqpHandshake<'a, 's> {
    pub(crate) listener: &'a Arc<AmqpProtocolListener>,
    pub(crate) input: &'a mut AmqpInput<'s>,
    pub(crate) output: &'a Arc<AmqpOutput>,
    pub(crate) peer: SocketAddr,
}

/// The result of a handshake.
pub(crate) struct OpenedAmqpConnection {
    pub(crate) client: Arc<AmqpClient>,
    pub(crate) origin: ClientOrigin,
    pub(crate) registration: QueueConnection,
}

impl AmqpHandshake<'_, '_> {
    pub(crate) async fn run(
        mut self,
        on_login: &(dyn Fn() + Send + Sync),
        stopped: &mut watch::Receiver<bool>,
    ) -> Result<Box<OpenedAmqpConnection>, AmqpConnectionEnd> {
        let limit = self.listener.settings.stall_max;
        tokio::select! {
            opened = timeout(limit, self.open(on_login)) => opened.unwrap_or_else(|_| {
                Err(AmqpConnectionEnd::Dropped(format!("the handshake took more than {limit:?}")))
            }),
            _ = stopped.wait_for(|stop| *stop) => Err(shutting_down().into()),
        }
    }

    async fn open(
        &mut self,
        on_login: &(dyn Fn() + Send + Sync),
    ) -> Result<Box<OpenedAmqpConnection>, AmqpConnectionEnd> {
        self.check_protocol().await?;
        let socket = self.input.socket;
        let origin = ClientOrigin {
            listener: "amqp",
            host: self.peer.ip(),
            is_encrypted: socket.is_encrypted(),
            certificate: socket.certificate().cloned(),
        };
        let (login, properties) = self.start(&origin).await?;
        on_login();
        let (channel_max, heartbeat) = self.tune().await?;
        let vhost = self.choose_vhost(&login).await?;
        let name = properties.get("connection_name");
        let client_id = name.as_ref().and_then(FieldValue::as_str);
        let details = QueueConnectionDetails {
            name: format!("{} -> {}", self.peer, socket.tcp().local_addr()?),
            user: login.user.clone(),
            vhost: vhost.to_string(),
            peer_address: self.peer.to_string(),
            client_properties: properties.clone(),
            connected_at: self.listener.broker.clock().now(),
        };
        let registration = self.listener.queues.open_queue_connection(details);
        let client = Arc::new(AmqpClient {
            listener: self.listener.clone(),
            output: self.output.clone(),
            session: Mutex::new(login.caller),
            user: login.user,
            client_id: client_id.unwrap_or_default().to_owned(),
            vhost,
            owner: registration.owner(),
            frame_bytes_max: self.input.frame_bytes_max,
            channel_max,
            heartbeat: (heartbeat > 0).then(|| Duration::from_secs(heartbeat.into())),
            takes_cancel: has_capability(&properties, "consumer_cancel_notify"),
            takes_blocked: has_capability(&properties, "connection.blocked"),
            longest_timeout: Mutex::new(self.listener.settings.consumer_timeout),
            consumers: Arc::new(Semaphore::new(CONSUMERS_MAX)),
            declared: Mutex::default(),
            is_sent_away: AtomicBool::new(false),
        });
        self.output.send(0, &AmqpMethod::ConnectionOpenOk);
        Ok(Box::new(OpenedAmqpConnection {
            client,
            origin,
            registration,
        }))
    }

    /// Answers another protocol's header with ours.
    async fn check_protocol(&mut self) -> Result<(), AmqpConnectionEnd> {
        if self.input.protocol_header().await? {
            return Ok(());
        }
        let output = self.output;
        output.append(0, |out, _| out.extend_from_slice(&PROTOCOL_HEADER));
        output.written_up_to(0, output.end()).await;
        let reason = "the client does not speak AMQP 0-9-1, the only protocol of this port";
        Err(AmqpConnectionEnd::Dropped(reason.to_owned()))
    }

    /// Returns the login and the client's properties.
    async fn start(
        &mut self,
        origin: &ClientOrigin,
    ) -> Result<(AmqpLogin, FieldTable), AmqpConnectionEnd> {
        let start = AmqpMethod::ConnectionStart {
            version_major: 0,
            version_minor: 9,
            server_properties: server_properties(
                &self.listener.settings.cluster_name,
                self.listener.queues.broker().cluster_id(),
            ),
            mechanisms: mechanisms(origin).into(),
            locales: "en_US".into(),
        };
        self.output.send(0, &start);
        let method = self.next_method().await?;
        let AmqpMethod::ConnectionStartOk {
            client_properties,
            mechanism,
            response,
            ..
        } = &method
        else {
            return Err(unexpected(&method, "connection.start-ok"));
        };
        let is_told = has_capability(client_properties, "authentication_failure_close");
        match log_in(&self.listener.broker, origin, mechanism, response).await {
            Ok(login) => Ok((login, client_properties.clone())),
            Err(fault) if is_told => Err(fault.caused_by(method.ids()).into()),
            Err(fault) => {
                sleep(SILENT_REFUSAL_DELAY).await;
                Err(AmqpConnectionEnd::Dropped(fault.to_string()))
            }
        }
    }

    /// Sets the input's frame limit. Returns the highest channel number and the heartbeat timeout in seconds.
    async fn tune(&mut self) -> Result<(u16, u16), AmqpConnectionEnd> {
        let tune = AmqpMethod::ConnectionTune {
            channel_max: CHANNEL_MAX,
            frame_max: FRAME_BYTES_MAX,
            heartbeat: HEARTBEAT_SECONDS,
        };
        self.output.send(0, &tune);
        let method = self.next_method().await?;
        let AmqpMethod::ConnectionTuneOk {
            channel_max,
            frame_max,
            heartbeat,
        } = method
        else {
            return Err(unexpected(&method, "connection.tune-ok"));
        };
        let limits = [
            ("frame_max", frame_max, FRAME_BYTES_MIN, FRAME_BYTES_MAX),
            ("channel_max", channel_max.into(), 1, CHANNEL_MAX.into()),
        ];
        for (name, value, least, most) in limits {
            if !(least..=most).contains(&value) {
                let text = format!("negotiated {name} = {value} is not within {least} to {most}");
                let fault = AmqpFault::new(ReplyCode::NotAllowed, text);
                return Err(fault.caused_by(method.ids()).into());
            }
        }
        self.input.frame_bytes_max = frame_max;
        Ok((channel_max, heartbeat))
    }

    async fn choose_vhost(&mut self, login: &AmqpLogin) -> Result<Arc<str>, AmqpConnectionEnd> {
        let method = self.next_method().await?;
        let AmqpMethod::ConnectionOpen { virtual_host } = &method else {
            return Err(unexpected(&method, "connection.open"));
        };
        let queues = &self.listener.queues;
        if let Some(reason) = queues.cut_off_reason() {
            let fault = AmqpFault::lost_contact(reason);
            return Err(fault.caused_by(method.ids()).into());
        }
        let caller = login.caller.for_request("connection.open");
        let caller = caller.map_err(|error| AmqpFault::from(error).caused_by(method.ids()))?;
        if let Err(denied) = caller.check_vhost(Operation::Read, virtual_host) {
            let fault = AmqpFault::new(ReplyCode::NotAllowed, denied);
            return Err(fault.caused_by(method.ids()).into());
        }
        // With a stale topology, the connection would drop messages as unroutable.
        let fault = match queues.refresh_topology().await {
            Err(error) => AmqpFault::from(error),
            Ok(()) if queues.topology(|topology| topology.has_vhost(virtual_host)) => {
                return Ok(virtual_host.as_str().into());
            }
            Ok(()) => {
                let text = format!("vhost {virtual_host} not found");
                AmqpFault::new(ReplyCode::NotAllowed, text)
            }
        };
        Err(fault.caused_by(method.ids()).into())
    }

    async fn next_method(&mut self) -> Result<AmqpMethod, AmqpConnectionEnd> {
        loop {
            let Some(frame) = self.input.frame().map_err(AmqpFault::from)? else {
                // A socket that is always ready must not starve the timeout and the core's other tasks.
                yield_now().await;
                self.input.read().await?;
                continue;
            };
            match (frame.channel, frame.payload) {
                (0, FramePayload::Heartbeat) => {}
                (0, FramePayload::Method(method)) => return Ok(method),
                (channel, _) => {
                    let text = format!("frame on channel {channel} before the connection is open");
                    return Err(AmqpFault::new(ReplyCode::UnexpectedFrame, text).into());
                }
            }
        }
    }
}

fn unexpected(method: &AmqpMethod, expected: &str) -> AmqpConnectionEnd {
    if matches!(method, AmqpMethod::ConnectionClose { .. }) {
        return AmqpConnectionEnd::ClosedByClient;
    }
    let text = format!("expected '{expected}', got '{}'", method.name());
    let fault = AmqpFault::new(ReplyCode::CommandInvalid, text);
    fault.caused_by(method.ids()).into()
}

fn has_capability(properties: &FieldTable, name: &str) -> bool {
    match properties.get("capabilities") {
        Some(FieldValue::Table(all)) => all.get(name) == Some(FieldValue::Bool(true)),
        _ => false,
    }
}

fn server_properties(cluster_name: &str, cluster: Option<ClusterId>) -> FieldTable {
    let capabilities = CAPABILITIES.map(|name| (name, FieldValue::Bool(true)));
    let capabilities = FieldValue::Table(FieldTable::from_iter(capabilities));
    let cluster = cluster.map_or(FieldValue::Void, |id| id.to_string().into());
    FieldTable::from_iter([
        ("capabilities", capabilities),
        ("cluster_name", cluster_name.into()),
        ("copyright", "The Strandline authors".into()),
        ("information", "Licensed under Apache-2.0".into()),
        ("platform", "Rust".into()),
        ("product", "Strandline".into()),
        ("strandline_cluster_id", cluster),
        ("strandline_version", env!("CARGO_PKG_VERSION").into()),
        ("version", RABBITMQ_VERSION.into()),
    ])
}
