//! State shared by all connections.

use std::collections::HashSet;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;

use boxed::boxed;
use broker::Broker;
use bytes::Bytes;
use parking_lot::Mutex;
use queue_service::QueueService;
use tls::Socket;
use tokio::sync::watch;

use crate::connection::{AmqpConnection, finish};
use crate::fault::AmqpConnectionEnd;
use crate::handshake::AmqpHandshake;
use crate::input::AmqpInput;
use crate::meters::{AmqpMeters, CountedInGauge};
use crate::output::AmqpOutput;
use crate::settings::AmqpListenerSettings;
use crate::warnings::{AmqpWarningKind, AmqpWarnings, log_field};

/// Serves AMQP 0-9-1 connections. The caller accepts them.
pub struct AmqpProtocolListener {
    pub(crate) broker: Arc<Broker>,
    pub(crate) queues: Arc<QueueService>,
    pub(crate) settings: AmqpListenerSettings,
    pub(crate) meters: AmqpMeters,
    pub(crate) warnings: AmqpWarnings,
    /// The addresses of this broker's consumers of direct replies.
    pub(crate) reply_addresses: Mutex<HashSet<Bytes>>,
}

impl AmqpProtocolListener {
    /// Creates a listener for a broker and its queues.
    pub fn new(queues: Arc<QueueService>, settings: AmqpListenerSettings) -> Arc<Self> {
        Arc::new(Self {
            broker: queues.broker().clone(),
            queues,
            settings,
            meters: AmqpMeters::default(),
            warnings: AmqpWarnings::default(),
            reply_addresses: Mutex::default(),
        })
    }

    /// Serves a connection until it closes, or until `stopped` becomes true and the received methods have taken effect.
    /// An unregistered broker closes it at once, so that the client tries another.
    ///
    /// `on_activity` is called when the client has logged in, and for each later read. Dropping the future returns the
    /// unacknowledged deliveries to their queues.
    #[boxed]
    pub async fn serve(
        self: Arc<Self>,
        socket: Socket,
        on_activity: Box<dyn Fn() + Send + Sync>,
        stopped: watch::Receiver<bool>,
    ) {
        if !self.broker.is_registered() {
            return;
        }
        let Ok(peer) = socket.tcp().peer_addr() else {
            return;
        };
        let _open = CountedInGauge::new(&self.meters.connections);
        let output = Arc::new(AmqpOutput::new(&self.settings.output));
        let writing = async {
            let error = output.write_to(&socket, &self.settings).await;
            if error.kind() == ErrorKind::OutOfMemory {
                self.log_end(peer, &AmqpConnectionEnd::Dropped(error.to_string()));
            }
            // The connection still executes the methods that it has read.
            output.close();
            std::future::pending().await
        };
        let end = tokio::select! {
            // In this order, one write takes all frames that a poll has produced.
            biased;
            end = self.converse(&socket, peer, &output, &on_activity, stopped) => end,
            end = writing => end,
        };
        socket.notify_close();
        self.log_end(peer, &end);
    }

    async fn converse(
        self: &Arc<Self>,
        socket: &Socket,
        peer: SocketAddr,
        output: &Arc<AmqpOutput>,
        on_activity: &(dyn Fn() + Send + Sync),
        mut stopped: watch::Receiver<bool>,
    ) -> AmqpConnectionEnd {
        let mut input = AmqpInput::new(socket);
        let handshake = AmqpHandshake {
            listener: self,
            input: &mut input,
            output,
            peer,
        };
        // Boxed, as are the other steps that an idle connection does not take, to keep this future small.
        let opened = Box::pin(handshake.run(on_activity, &mut stopped)).await;
        let end = match opened {
            Ok(opened) => {
                let mut connection = AmqpConnection::new(*opened, &mut input);
                let Err(end) = connection.serve(on_activity, &mut stopped).await;
                Box::pin(connection.close(end)).await
            }
            Err(end) => end,
        };
        Box::pin(finish(&mut input, output, &end, &self.settings)).await;
        end
    }

    fn log_end(&self, peer: SocketAddr, end: &AmqpConnectionEnd) {
        let code = match end {
            AmqpConnectionEnd::Closed(fault) => Some(fault.code.number()),
            _ => None,
        };
        let (reason, kind) = (log_field(end), AmqpWarningKind::ConnectionClosed(code));
        let count = (!end.is_usual()).then(|| self.warnings.admit(kind));
        match count.flatten() {
            Some(count) => {
                tracing::warn!(%peer, reason, count, "an AMQP client's connection is closed")
            }
            None => tracing::debug!(%peer, reason, "an AMQP client's connection is closed"),
        }
    }
}
