//! This broker's AMQP connections: owners of exclusive queues, and receivers of direct replies.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use boxed::boxed;
use model::Timestamp;
use parking_lot::Mutex;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc};
use topology::{AmqpMessage, ConnectionOwner, FieldTable};

use crate::QueueService;

/// The limit on the unsent direct replies of all connections. Further replies are dropped, which is allowed for direct
/// replies.
const REPLY_BYTES_MAX: usize = 64 << 20;

/// The limit on the unsent direct replies of one connection. A larger reply reserves exactly this much of it.
const CONNECTION_REPLY_BYTES: usize = 16 << 20;

/// What a waiting reply costs beside its properties and body.
const REPLY_OVERHEAD_BYTES: usize = 256;

/// What an operator sees of a connection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QueueConnectionDetails {
    /// Both ends' addresses.
    pub name: String,
    /// The name of the logged-in user.
    pub user: String,
    /// The virtual host that the connection has opened.
    pub vhost: String,
    /// The client's address.
    pub peer_address: String,
    /// The properties that the client sent about itself.
    pub client_properties: FieldTable,
    /// When the connection opened its virtual host.
    pub connected_at: Timestamp,
}

/// What the broker asks of a connection.
#[derive(Debug)]
#[allow(missing_docs)]
pub enum QueueConnectionEvent {
    /// Deliver a direct reply on this channel, and keep `memory` until it is written.
    Reply {
        channel: u16,
        message: AmqpMessage,
        memory: DirectReplyMemory,
    },
    /// An operator closes the connection.
    Close { reason: String },
    /// Close the connection, unless [`QueueService::cut_off_reason`] returns `None` by now.
    CutOff,
}

/// A direct reply's share of its connection's budget and of the broker's, until this is dropped.
#[derive(Debug)]
pub struct DirectReplyMemory {
    _of_connection: OwnedSemaphorePermit,
    _of_broker: OwnedSemaphorePermit,
}

pub(crate) struct ConnectionRegistry {
    open: Mutex<BTreeMap<u64, RegisteredConnection>>,
    last: AtomicU64,
    reply_bytes: Arc<Semaphore>,
    /// Notified when a connection ends and leaves exclusive queues behind.
    pub(crate) orphaned: Notify,
}

struct RegisteredConnection {
    details: QueueConnectionDetails,
    mailbox: mpsc::UnboundedSender<QueueConnectionEvent>,
    reply_bytes: Arc<Semaphore>,
}

impl Default for ConnectionRegistry {
    fn default() -> Self {
        Self {
            open: Mutex::default(),
            last: AtomicU64::default(),
            reply_bytes: Arc::new(Semaphore::new(REPLY_BYTES_MAX)),
            orphaned: Notify::new(),
        }
    }
}

impl ConnectionRegistry {
    pub(crate) fn notify_cut_off(&self) {
        for connection in self.open.lock().values() {
            // Sending fails only for a connection that is being dropped.
            let _ = connection.mailbox.send(QueueConnectionEvent::CutOff);
        }
    }

    pub(crate) fn is_open(&self, number: u64) -> bool {
        self.open.lock().contains_key(&number)
    }
}

/// A registered connection. After it is dropped, its exclusive queues are deleted in the background.
pub struct QueueConnection {
    service: Arc<QueueService>,
    owner: ConnectionOwner,
    mailbox: mpsc::UnboundedReceiver<QueueConnectionEvent>,
}

impl QueueService {
    /// Registers a connection that has opened a virtual host.
    pub fn open_queue_connection(
        self: &Arc<Self>,
        details: QueueConnectionDetails,
    ) -> QueueConnection {
        let registry = &self.connections;
        let connection = registry.last.fetch_add(1, Ordering::Relaxed) + 1;
        let (sender, mailbox) = mpsc::unbounded_channel();
        let registered = RegisteredConnection {
            details,
            mailbox: sender,
            reply_bytes: Arc::new(Semaphore::new(CONNECTION_REPLY_BYTES)),
        };
        registry.open.lock().insert(connection, registered);
        QueueConnection {
            service: self.clone(),
            owner: ConnectionOwner {
                replica: self.broker.replica(),
                start: self.broker.settings().identity.start_counter,
                connection,
            },
            mailbox,
        }
    }

    /// This broker's connections, by number.
    pub fn queue_connections(&self) -> Vec<(u64, QueueConnectionDetails)> {
        let open = self.connections.open.lock();
        let entries = open.iter();
        entries
            .map(|(number, one)| (*number, one.details.clone()))
            .collect()
    }

    /// Asks a connection of this broker to close. Returns false if there is none of this number.
    pub fn close_queue_connection(&self, number: u64, reason: &str) -> bool {
        let close = QueueConnectionEvent::Close {
            reason: reason.to_owned(),
        };
        let open = self.connections.open.lock();
        (open.get(&number)).is_some_and(|one| one.mailbox.send(close).is_ok())
    }

    pub(crate) fn deliver_reply(
        &self,
        to: ConnectionOwner,
        channel: u16,
        message: AmqpMessage,
    ) -> bool {
        let registry = &self.connections;
        let open = registry.open.lock();
        let Some(target) = open.get(&to.connection).filter(|_| self.owns(to)) else {
            return false;
        };
        let bytes = message.properties.len() + message.body.len() + REPLY_OVERHEAD_BYTES;
        let take = |budget: &Arc<Semaphore>, bytes: usize| {
            let bytes = u32::try_from(bytes).ok()?;
            budget.clone().try_acquire_many_owned(bytes).ok()
        };
        let own = take(&target.reply_bytes, bytes.min(CONNECTION_REPLY_BYTES));
        let Some((own, shared)) = own.zip(take(&registry.reply_bytes, bytes)) else {
            return false;
        };
        let reply = QueueConnectionEvent::Reply {
            channel,
            message,
            memory: DirectReplyMemory {
                _of_connection: own,
                _of_broker: shared,
            },
        };
        target.mailbox.send(reply).is_ok()
    }

    /// Whether the connection was opened at this broker since its last restart.
    pub(crate) fn owns(&self, connection: ConnectionOwner) -> bool {
        connection.replica == self.broker.replica()
            && connection.start == self.broker.settings().identity.start_counter
    }
}

impl QueueConnection {
    /// The connection's cluster-wide id.
    pub fn owner(&self) -> ConnectionOwner {
        self.owner
    }

    /// The next event. Cancel-safe.
    pub async fn next(&mut self) -> QueueConnectionEvent {
        match self.mailbox.recv().await {
            Some(event) => event,
            None => std::future::pending().await,
        }
    }

    /// Deletes the connection's exclusive queues. If that fails, a background task retries it.
    #[boxed]
    pub async fn close(self) {
        let owned = self.service.topology(|known| known.owned_by(self.owner));
        if !owned.is_empty()
            && let Err(error) = self.service.delete_unused_queues(owned).await
        {
            tracing::debug!(%error, "exclusive queues not deleted, retrying");
        }
    }
}

impl Drop for QueueConnection {
    fn drop(&mut self) {
        let registry = &self.service.connections;
        registry.open.lock().remove(&self.owner.connection);
        if !(self.service).topology(|known| known.owned_by(self.owner).is_empty()) {
            registry.orphaned.notify_one();
        }
    }
}
