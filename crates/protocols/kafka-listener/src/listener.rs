//! State shared by all connections.

use std::sync::Arc;

use boxed::boxed;
use broker::{Broker, ClientOrigin};
use queue_service::QueueService;
use tls::Socket;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::closed::KafkaCloseReason;
use crate::connection::{KafkaConnection, MigratingConnection};
use crate::load::CoreLoad;
use crate::login::KafkaLogin;
use crate::meters::KafkaMeters;
use crate::patience::HostsSentAway;
use crate::self_probe::ProbeClientId;
use crate::settings::KafkaListenerSettings;
use crate::share_sessions::ShareSessions;

/// Serves Kafka connections. The caller accepts them.
pub struct KafkaProtocolListener {
    pub(crate) broker: Arc<Broker>,
    pub(crate) queues: Arc<QueueService>,
    pub(crate) settings: Arc<KafkaListenerSettings>,
    pub(crate) meters: KafkaMeters,
    pub(crate) own_call: ProbeClientId,
    pub(crate) load: CoreLoad,
    pub(crate) sent_away: HostsSentAway,
    pub(crate) share_sessions: Arc<ShareSessions>,
}

/// The other end of a connection.
pub(crate) struct KafkaClientInfo {
    pub(crate) host: String,
    pub(crate) listener: Option<Arc<str>>,
    pub(crate) on_request: Box<dyn Fn() + Send + Sync>,
}

impl KafkaProtocolListener {
    /// Creates a listener for a broker and its queues.
    pub fn new(queues: Arc<QueueService>, settings: KafkaListenerSettings) -> Arc<Self> {
        Arc::new(Self {
            broker: queues.broker().clone(),
            queues,
            settings: Arc::new(settings),
            meters: KafkaMeters::default(),
            own_call: ProbeClientId::default(),
            load: CoreLoad::default(),
            sent_away: HostsSentAway::default(),
            share_sessions: Arc::default(),
        })
    }

    /// Serves a connection until the client closes it, or until `stopped` becomes true and the received requests have
    /// their responses. An unregistered broker closes it at once, so that the client tries another.
    ///
    /// `listener` names the accepting listener (`None` for the default) and selects the broker addresses in responses.
    /// `on_request` is called for the first complete request, and for each later one of a client that is admitted.
    #[boxed]
    pub async fn serve(
        self: Arc<Self>,
        stream: Socket,
        listener: Option<Arc<str>>,
        on_request: Box<dyn Fn() + Send + Sync>,
        stopped: watch::Receiver<bool>,
    ) {
        if !self.broker.is_registered() {
            return;
        }
        let Ok(peer) = stream.tcp().peer_addr() else {
            return;
        };
        let _open = self.meters.open();
        let client = KafkaClientInfo {
            host: peer.ip().to_string(),
            listener,
            on_request,
        };
        let origin = ClientOrigin {
            listener: "kafka",
            host: peer.ip(),
            is_encrypted: stream.is_encrypted(),
            certificate: stream.certificate().cloned(),
        };
        let login = KafkaLogin::new(&self.broker, origin).await;
        let connection = KafkaConnection::new(self.clone(), client, login);
        match serve(connection, stream, stopped).await {
            Ok(()) => tracing::debug!(%peer, "a Kafka client disconnected"),
            Err(reason) if reason.is_usual() => {
                tracing::debug!(%peer, %reason, "a Kafka client's connection is closed");
            }
            Err(reason) => {
                self.meters.dropped.increment(1);
                tracing::warn!(%peer, %reason, "a Kafka client's connection is closed");
            }
        }
    }
}

/// Serves a connection, moving it to the core that receives most of its batches if that core has fewer connections.
async fn serve(
    connection: KafkaConnection,
    stream: Socket,
    stopped: watch::Receiver<bool>,
) -> Result<(), KafkaCloseReason> {
    // Boxed, so that the future's memory is freed after a move.
    let mut served = Box::pin(connection.serve(stream, stopped.clone())).await?;
    while let Some(MigratingConnection {
        connection,
        stream,
        to,
    }) = served
    {
        let stopped = stopped.clone();
        let serve = async move {
            let stream = stream.attach()?;
            connection.serve(stream, stopped).await
        };
        // Dropping this future drops the set, which aborts the task.
        let mut serving = JoinSet::new();
        serving.spawn_on(serve, &to);
        // An error means that the core has stopped.
        served = match serving.join_next().await {
            Some(Ok(served)) => served?,
            _ => None,
        };
    }
    Ok(())
}

impl std::fmt::Debug for KafkaProtocolListener {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Listener").finish_non_exhaustive()
    }
}
