//! Follows the catalog topic, and appends to it.
//!
//! A writer catches up, plans its change, and appends one batch at the offset that it has reached. If another was
//! first, it plans again. That is linearizable without a leader of its own.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use boxed::boxed;
use broker::{AppendTerms, Broker, Caller, LogAddress, LogBound, LogCallError, LogExcerpt};
use model::batch::{Batch, BatchBuilder, Codec, Records};
use model::limits::DECOMPRESSED_BYTES_MAX;
use model::{Offset, ServiceTopic, Timestamp};
use parking_lot::{RwLock, RwLockReadGuard};
use rpc::{Reason, v1};
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::error::RegistryResult;
use crate::{CatalogChange, CatalogState, issued_ids};

const CATCH_UP_TIME_MAX: Duration = Duration::from_secs(8);
const CHANGE_TIME_MAX: Duration = Duration::from_secs(20);
/// The catalog may have a quorum while the metadata has none, and must go on.
const NOTE_TIME_MAX: Duration = Duration::from_secs(2);
const RETRY_PAUSE: Duration = Duration::from_millis(50);
const READ_BYTES: u64 = 1 << 20;
/// Tombstones stay for a day. A broker that has read nothing for this long reads everything again.
const ABSENCE_MAX: Duration = Duration::from_secs(3600);
/// The ids of a catalog begin in one of these ranges, which together are the positive 32-bit integers.
const ID_RANGES: usize = 256;
const IDS_PER_RANGE: u32 = 1 << 23;

/// Plans changes that apply together. It may be called several times.
pub type CatalogPlanner<'a> =
    dyn FnMut(&CatalogState) -> Result<Vec<CatalogChange>, v1::Error> + Send + 'a;

/// One broker's copy of the catalog.
pub struct Catalog {
    broker: Arc<Broker>,
    log: LogAddress,
    state: RwLock<CatalogState>,
    changed: watch::Sender<()>,
    is_current: watch::Sender<bool>,
    /// Counts the reads that have begun.
    reads: AtomicU64,
    reader: Mutex<CatalogReader>,
    /// Spares this broker's writers from racing each other.
    writer: Mutex<()>,
    /// Held while the issued ids are noted, so that no lower number overtakes a higher one.
    noter: Mutex<()>,
}

#[derive(Default)]
struct CatalogReader {
    /// The last read that has reached the end.
    completed: u64,
    read_at: Option<Timestamp>,
    /// How many disks had been replaced at the last read.
    replaced_disks: usize,
    /// A new copy that is not complete yet.
    loading: Option<CatalogState>,
}

impl Catalog {
    pub(crate) fn new(broker: Arc<Broker>) -> Self {
        Self {
            broker,
            log: ServiceTopic::Catalog.into(),
            state: RwLock::default(),
            changed: watch::Sender::new(()),
            is_current: watch::Sender::new(false),
            reads: AtomicU64::new(0),
            reader: Mutex::default(),
            writer: Mutex::default(),
            noter: Mutex::default(),
        }
    }

    /// The copy as it is now. Hold it briefly, and only once at a time.
    pub fn state(&self) -> RwLockReadGuard<'_, CatalogState> {
        self.state.read()
    }

    /// Changes whenever the copy does.
    pub fn watch(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    /// Whether the copy follows the topic: false until it is loaded, and while the topic cannot be read.
    pub fn watch_currency(&self) -> watch::Receiver<bool> {
        self.is_current.subscribe()
    }

    /// Whether the cluster has ever had a schema or a transform, as far as this broker knows.
    pub fn exists(&self) -> bool {
        self.broker
            .state(|state| state.topic(self.log.id).is_some())
    }

    /// Waits until the copy has every change that was acknowledged before the call. Concurrent calls share a read.
    #[boxed]
    pub async fn catch_up(&self) -> Result<(), v1::Error> {
        let begun = self.reads.load(Ordering::SeqCst);
        let mut reason = "its leader does not answer".to_owned();
        let reading = async {
            let mut reader = self.reader.lock().await;
            while reader.completed <= begun {
                if let Err(error) = self.read(&mut reader).await {
                    reason = error;
                    sleep(RETRY_PAUSE).await;
                }
            }
        };
        let read = timeout(CATCH_UP_TIME_MAX, reading).await;
        read.map_err(|_| {
            v1::Error::new(
                Reason::NotReady,
                format!("the catalog of schemas and transforms cannot be read: {reason}"),
            )
        })
    }

    /// Commits what `plan` makes of the current state, and audits it. The first change creates the topic.
    #[boxed]
    pub async fn change(
        &self,
        caller: &Caller,
        description: &str,
        plan: &mut CatalogPlanner<'_>,
    ) -> Result<(), v1::Error> {
        let deadline = Instant::now() + CHANGE_TIME_MAX;
        let busy = || {
            v1::Error::new(
                Reason::Overloaded,
                "too many changes of schemas or transforms are in progress; try again",
            )
        };
        let turn = timeout_at(deadline, self.writer.lock())
            .await
            .map_err(|_| busy())?;
        while Instant::now() < deadline {
            self.catch_up().await?;
            let (changes, offset, next_id) = {
                let state = self.state();
                (plan(&state)?, state.end, state.next_id)
            };
            if changes.is_empty() {
                return Ok(());
            }
            let created = self
                .broker
                .ensure_service_topic(ServiceTopic::Catalog)
                .await;
            created.map_err(|error| rpc_errors::change(&error))?;
            let first_id = self.first_id().filter(|_| offset == Offset::ZERO);
            let unused = issued_ids::noted_end(&self.broker).max(first_id.unwrap_or(0));
            if unused > next_id {
                self.append(&[CatalogChange::NextId(unused)], offset, deadline)
                    .await?;
                continue;
            }
            let mut doubt = UnknownOutcome(caller, Some(description));
            let appended = self.append(&changes, offset, deadline).await;
            if !appended
                .as_ref()
                .is_err_and(|it| it.known_reason() == Some(Reason::OutcomeUnknown))
            {
                doubt.1.take();
            }
            if appended? {
                caller.audit(description);
                // The change stands in any case, and the copy gets it later.
                let _ = self.catch_up().await;
                drop(turn);
                if changes
                    .iter()
                    .any(|it| matches!(it, CatalogChange::NextId(_)))
                {
                    self.note_issued_ids().await;
                }
                return Ok(());
            }
        }
        Err(busy())
    }

    /// The id at which an empty catalog begins, if it may follow a lost one, whose ids records and clients still hold. Only
    /// the replacement of a disk loses a catalog, so the number of those gives each catalog a range of its own.
    fn first_id(&self) -> Option<u32> {
        let replaced = self.broker.state(|state| state.replaced_disk_count());
        let range = 1 + replaced.checked_sub(1)? % (ID_RANGES - 1);
        Some(range as u32 * IDS_PER_RANGE)
    }

    /// Concurrent calls share a change of the metadata.
    async fn note_issued_ids(&self) {
        let noting = async {
            let _turn = self.noter.lock().await;
            let end = self.state().next_id;
            issued_ids::note_end(&self.broker, end).await;
        };
        let _ = timeout(NOTE_TIME_MAX, noting).await;
    }

    /// False if another writer has taken the offset.
    async fn append(
        &self,
        changes: &[CatalogChange],
        offset: Offset,
        deadline: Instant,
    ) -> RegistryResult<bool> {
        let mut builder = BatchBuilder::new(Codec::None);
        for (key, value) in changes.iter().map(CatalogChange::encode) {
            builder.push(
                Timestamp::default(),
                Some(key.as_bytes()),
                value.as_deref(),
                &[],
            );
        }
        let batch = builder
            .build()
            .map_err(|error| v1::Error::new(Reason::Internal, error.to_string()))?;
        let terms = AppendTerms::At {
            offset,
            is_freeing: !changes
                .iter()
                .any(|it| matches!(it, CatalogChange::Schema(_, Some(_)))),
        };
        let mut may_be_written = false;
        loop {
            let error = match self
                .broker
                .append_to_log(&self.log, std::slice::from_ref(&batch), terms)
                .await
            {
                Ok(()) => return Ok(true),
                Err(LogCallError::MovedOn) if !may_be_written => return Ok(false),
                Err(LogCallError::NoSpace(reason)) if !may_be_written => {
                    return Err(v1::Error::new(Reason::NoSpace, reason));
                }
                Err(LogCallError::MovedOn) => match self
                    .broker
                    .read_log(&self.log, offset, 1)
                    .await
                    .map(|read| batches(read).next())
                {
                    Ok(Some(stored)) => return Ok(stored.records() == batch.records()),
                    other => other.err().unwrap_or(LogCallError::MovedOn),
                },
                Err(error) => error,
            };
            if Instant::now() >= deadline
                || matches!(error, LogCallError::Refused(_) | LogCallError::NoSpace(_))
            {
                return Err(v1::Error::new(
                    Reason::OutcomeUnknown,
                    format!("the change may not be stored: {error}"),
                ));
            }
            may_be_written = true;
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Keeps the copy current, so that known ids are served without a quorum.
    pub(crate) async fn follow(&self) {
        let mut applied = self.broker.watch_metadata();
        while !self.exists() {
            if applied.changed().await.is_err() {
                return;
            }
        }
        let mut was_readable = true;
        loop {
            let read = self.catch_up().await;
            if let (Err(error), true) = (&read, was_readable) {
                tracing::warn!(%error, "the catalog is not current, retrying");
            }
            was_readable = read.is_ok();
            self.is_current
                .send_if_modified(|it| std::mem::replace(it, was_readable) != was_readable);
            let end = self.state().end;
            match self.broker.wait_for_log(&self.log, end).await {
                Ok(true) => {}
                // The broker that has issued the last ids may be older, or may have failed to note them.
                Ok(false) => self.note_issued_ids().await,
                Err(_) => sleep(RETRY_PAUSE).await,
            }
        }
    }

    /// Reads and applies the records up to the present end. Cancel-safe: the next call goes on from there.
    async fn read(&self, reader: &mut CatalogReader) -> Result<(), String> {
        let number = self.reads.fetch_add(1, Ordering::SeqCst) + 1;
        let now = self.broker.clock().now();
        if !self.exists() && !self.broker.catch_up_metadata(Duration::from_secs(2)).await {
            return Err("no quorum of the brokers answers".to_owned());
        }
        if !self.exists() {
            reader.completed = number;
            return Ok(());
        }
        // A new log may follow a replaced disk, and pass the end of this copy before the next read.
        let replaced = self.broker.state(|state| state.replaced_disk_count());
        if std::mem::replace(&mut reader.replaced_disks, replaced) != replaced {
            reader.read_at = None;
        }
        if reader.read_at.is_none_or(|at| at.plus(ABSENCE_MAX) < now) {
            reader.loading = Some(CatalogState::default());
        }
        let mut from = reader
            .loading
            .as_ref()
            .map_or_else(|| self.state().end, |it| it.end);
        // Unlike a read, this fails at a leader that has just been replaced.
        let end = self.broker.find_in_log(&self.log, LogBound::End).await;
        let end = end.map_err(|error| error.to_string())?;
        while from != end {
            let (next, changes) = match self.broker.read_log(&self.log, from, READ_BYTES).await {
                Ok(excerpt) if excerpt.next > from => (excerpt.next, changes(excerpt, from)?),
                Ok(_) => return Err("its leader has changed".to_owned()),
                // Both follow a loss that an operator has accepted.
                Err(LogCallError::BelowStart(start)) => (start, Vec::new()),
                Err(error) => {
                    if matches!(error, LogCallError::AboveEnd(_)) {
                        reader.read_at = None;
                    }
                    return Err(error.to_string());
                }
            };
            let apply = |state: &mut CatalogState| {
                for (change, offset) in changes {
                    state.apply(change, offset);
                }
                state.end = next;
            };
            match &mut reader.loading {
                Some(loading) => apply(loading),
                None => self
                    .changed
                    .send_modify(|()| apply(&mut self.state.write())),
            }
            (from, reader.read_at) = (next.min(end), Some(now));
        }
        (reader.completed, reader.read_at) = (number, Some(now));
        if let Some(mut loaded) = reader.loading.take() {
            self.changed
                .send_modify(|()| std::mem::swap(&mut loaded, &mut self.state.write()));
        }
        Ok(())
    }
}

/// Audits a change whose append has failed or was cancelled.
struct UnknownOutcome<'a>(&'a Caller, Option<&'a str>);

impl Drop for UnknownOutcome<'_> {
    fn drop(&mut self) {
        if let Some(description) = self.1 {
            self.0
                .audit(format_args!("{description} (outcome unknown)"));
        }
    }
}

fn batches(excerpt: LogExcerpt) -> impl Iterator<Item = Batch> {
    excerpt.batches.into_iter().flat_map(Batch::split_all)
}

fn changes(excerpt: LogExcerpt, from: Offset) -> Result<Vec<(CatalogChange, Offset)>, String> {
    let mut changes = Vec::new();
    for batch in batches(excerpt) {
        for record in
            Records::of(&batch, DECOMPRESSED_BYTES_MAX).map_err(|error| error.to_string())?
        {
            let record = record.map_err(|error| error.to_string())?;
            let change =
                CatalogChange::decode(&record.key.unwrap_or_default(), record.value.as_deref());
            let change = change.ok_or_else(|| {
                format!(
                    "this broker cannot read its record {}; upgrade it",
                    record.offset
                )
            })?;
            changes.extend((record.offset >= from).then_some((change, record.offset)));
        }
    }
    Ok(changes)
}
