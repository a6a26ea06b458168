//! Decides which queues to import, and counts their messages. It changes nothing on either side.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeSet;
use std::path::PathBuf;

use amqp_wire::ReplyCode;
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use strandline_client::{Admin, CallError, Client, QueueDescription, Reason, WorkQueue};
use tls::HttpsDialer;
use tokio::time::Instant;

use crate::connection::SourceConnection;
use crate::{QueueImportError, SourceAddress};

/// A quorum queue with fewer attempts is imported only by force.
const SAFE_ATTEMPTS: u64 = 10;

/// What to import.
#[derive(Clone, Debug)]
pub struct QueueImportSettings {
    /// The other broker.
    pub source: SourceAddress,
    /// The CA of an `amqps` source; `None` for the system's.
    pub ca: Option<PathBuf>,
    /// The vhost here.
    pub vhost: String,
    /// Empty for all of that vhost.
    pub queues: BTreeSet<String>,
    /// Whether to go on when the queues are empty.
    pub follows: bool,
    /// Also imports queues that may be auto-delete at the source, or have a low delivery limit.
    pub accepts_risks: bool,
}

/// A planned import, and its progress.
pub struct QueueImport {
    /// By name.
    pub queues: Vec<ImportedQueue>,
    pub(crate) settings: QueueImportSettings,
    pub(crate) admin: Admin,
    pub(crate) tls: Option<HttpsDialer>,
    /// Tells this source's streams from those of others.
    pub(crate) source_name: String,
    pub(crate) is_stopping: Cell<bool>,
}

/// One queue of an import.
pub struct ImportedQueue {
    /// The queue here.
    pub described: QueueDescription,
    /// The source's ready messages and its consumers when the plan was made.
    pub at_source: Option<(u64, u32)>,
    /// For a stream, the source's offset up to which it is imported.
    pub position: Cell<Option<u64>>,
    /// The messages that this run has stored.
    pub moved: Cell<u64>,
    /// For a list, the source's ready messages at the end of the run.
    pub left: Cell<Option<u64>>,
    /// Its consumers at that time, which may hold more.
    pub consumers_left: Cell<Option<u32>>,
    /// How it goes.
    pub state: RefCell<QueueImportState>,
    /// The offsets of a stream that the source has passed over: deleted, compressed, or no messages.
    pub undelivered: Cell<u64>,
    /// Those of them that retention has deleted between turns or runs. Who reports them resets it.
    pub newly_deleted: Cell<u64>,
    /// That of the message at `position`.
    pub(crate) checksum: Cell<Option<u32>>,
    pub(crate) moved_bytes: Cell<u64>,
    /// The first offset that a stream has got at the source since the run began.
    pub(crate) stream_end: Cell<Option<u64>>,
    /// Whether a stream has passed over `position`, so that the next turn must read from its start.
    pub(crate) must_rewind: Cell<bool>,
    /// When a turn first found another consumer at the source.
    pub(crate) shared_since: OnceCell<Instant>,
    pub(crate) target: WorkQueue,
}

/// How the import of one queue goes.
#[derive(Clone, Debug)]
pub enum QueueImportState {
    /// It is not imported, for this reason.
    Skipped(String),
    /// It is being imported, or waits for its turn.
    Moving,
    /// This cluster takes no more for now, for this reason.
    Paused(String),
    /// The source had no more.
    Done,
    /// The other messages are still at the source.
    Failed(QueueImportError),
}

impl ImportedQueue {
    /// Whether the source keeps what is imported.
    pub fn is_stream(&self) -> bool {
        self.described.kind == "stream"
    }

    /// Whether the source also counts 0 while the queue's leader is slow or missing.
    pub(crate) fn is_quorum(&self) -> bool {
        self.described.amqp_type == "quorum"
    }

    /// About how many messages were to be moved when the plan was made. Call it before the run.
    pub fn planned(&self) -> u64 {
        let imported = self.position.get().map_or(0, |offset| offset + 1);
        match (&*self.state.borrow(), self.at_source) {
            (QueueImportState::Moving, Some((messages, _))) => messages.saturating_sub(imported),
            _ => 0,
        }
    }
}

impl QueueImport {
    /// Looks at both sides.
    pub fn plan(
        client: &Client,
        settings: QueueImportSettings,
    ) -> LocalBoxFuture<'_, Result<Self, QueueImportError>> {
        Self::look(client, settings).boxed_local()
    }

    async fn look(
        client: &Client,
        settings: QueueImportSettings,
    ) -> Result<Self, QueueImportError> {
        let admin = client.admin().in_vhost(&settings.vhost);
        let mut described = match settings.queues.is_empty() {
            true => admin.list_queues("").await?,
            false => Vec::new(),
        };
        for name in &settings.queues {
            described.push(admin.describe_queue(name).await?);
        }
        let own_id = admin.describe_cluster().await?.cluster_id;
        let tls = (settings.source.is_encrypted).then(|| HttpsDialer::load(settings.ca.as_deref()));
        let tls = tls
            .transpose()
            .map_err(|error| QueueImportError::Tls(error.to_string()))?;
        let mut source = SourceConnection::open(&settings.source, tls.as_ref()).await?;
        let named = ["strandline_cluster_id", "cluster_name"]
            .iter()
            .find_map(|key| source.properties.get(key));
        let cluster = named.map_or_else(|| settings.source.to_string(), |name| name.to_string());
        let vhost = settings.source.vhost_or_default();
        if cluster == own_id && vhost == settings.vhost {
            return Err(QueueImportError::SameCluster);
        }
        let source_name = format!("{cluster} {vhost}");
        let mut import = Self {
            queues: Vec::new(),
            source_name,
            settings,
            admin,
            tls,
            is_stopping: Cell::new(false),
        };
        for described in described {
            let mut queue = ImportedQueue {
                target: import.admin.queue(&described.name),
                described,
                at_source: None,
                position: Cell::default(),
                checksum: Cell::default(),
                moved: Cell::default(),
                undelivered: Cell::default(),
                newly_deleted: Cell::default(),
                moved_bytes: Cell::default(),
                stream_end: Cell::default(),
                shared_since: OnceCell::new(),
                must_rewind: Cell::default(),
                left: Cell::default(),
                consumers_left: Cell::default(),
                state: RefCell::new(QueueImportState::Moving),
            };
            *queue.state.get_mut() = match import.examine(&mut queue, &mut source).await {
                Ok(None) => QueueImportState::Moving,
                Ok(Some(reason)) => QueueImportState::Skipped(reason),
                Err(error) if error.ends_all() => return Err(error),
                Err(error) => QueueImportState::Failed(error),
            };
            import.queues.push(queue);
        }
        source.close().await;
        Ok(import)
    }

    /// Returns why the queue is skipped.
    async fn examine(
        &self,
        queue: &mut ImportedQueue,
        source: &mut SourceConnection,
    ) -> Result<Option<String>, QueueImportError> {
        let (here, is_named) = (&queue.described, !self.settings.queues.is_empty());
        if here.is_exclusive || here.kind == "window" {
            return Ok(Some(
                "it belongs to a connection or a topic here".to_owned(),
            ));
        }
        queue.at_source = match source.count(&here.name).await {
            Err(QueueImportError::SourceRefused { code, .. })
                if code == ReplyCode::NotFound.number() && !is_named =>
            {
                return Ok(Some(
                    "the source has no such queue, or its node is down".to_owned(),
                ));
            }
            counted => Some(counted?),
        };
        let is_auto_delete = match here.is_auto_delete {
            true => Some(true),
            false => source.is_auto_delete(&here.name).await?,
        };
        match is_auto_delete {
            Some(true) => return Ok(Some("it is auto-delete: the source would delete it, and what is left in it, when the import ends".to_owned())),
            None if !self.settings.accepts_risks => return Ok(Some("the source does not tell whether it is auto-delete; let the user configure it, or name it with --force if it is not".to_owned())),
            _ => {}
        }
        if let Some(attempts @ ..SAFE_ATTEMPTS) = here.options.attempts
            && queue.is_quorum()
            && !self.settings.accepts_risks
        {
            return Ok(Some(format!(
                "the source gives a message up after {attempts} deliveries, and a killed import uses one; name it with --force to accept that"
            )));
        }
        // For a list this only checks the rights, before a message is taken.
        match source
            .beside(queue.target.import_position(&self.source_name))
            .await
        {
            Err(CallError::Refused(refusal))
                if refusal.is(Reason::UnsupportedByQueue) && !queue.is_stream() => {}
            found => {
                let (position, checksum) = found?.unzip();
                (queue.position, queue.checksum) = (position.into(), checksum.into());
            }
        }
        Ok(None)
    }
}
