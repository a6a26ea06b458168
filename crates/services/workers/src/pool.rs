//! Gives jobs to workers, and finds the record that has ended one.
//!
//! After a death the job runs again in a new worker, which reports each record before it begins with it. If that one
//! dies too, its last record is the culprit, and a third run fails that record without running it.

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use boxed::boxed;
use bytes::Bytes;
use formats::framing::{RecordPart, SchemaTag};
use formats::{Misfit, SchemaForms, SchemaSource};
use model::batch::Batch;
use parking_lot::{Condvar, Mutex, MutexGuard};
use thiserror::Error;
use tokio::sync::oneshot;

use crate::child::WorkerChild;
use crate::context::{JobContext, WorkerCaches};
use crate::protocol::{JobCulprit, JobHistory, JobOutput, WorkerJob};
use crate::turns::FairTurns;
use crate::{
    KnownSchema, PlainRecord, RecordView, SchemaDirectory, TransformJob, TransformOutcome,
    WorkerDeath, jobs,
};

const IDLE_MAX: Duration = Duration::from_secs(60);
/// How long a job waits for its first turn.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// How long a worker waits for the next job of a tenant whose turn it still is, and no longer than the last one took.
const GRACE_MAX: Duration = Duration::from_millis(20);
const RUNS_MAX: u8 = 6;

/// How workers are started and bounded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WorkerSettings {
    /// A program that calls [`serve`](crate::serve). `None` runs jobs on the calling thread without any limit, for
    /// brokers inside a test's process.
    pub program: Option<PathBuf>,
    /// The most processes.
    pub count: usize,
    /// The heap of each.
    pub memory_bytes: u64,
    /// The CPU time for a record, and again for each whole MiB of it.
    pub record_time: Duration,
}

/// Why a job has no result.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum WorkerError {
    /// The program, schema or record is at fault. The text may quote it.
    #[error(transparent)]
    Invalid(#[from] Misfit),
    /// The job may pass later.
    #[error("{0}")]
    Unavailable(String),
}

/// Workers that start on demand, and end after an idle minute. Tenants share their time equally.
pub struct WorkerPool(Arc<PoolShared>);

struct PoolShared {
    settings: WorkerSettings,
    nice: u8,
    state: Mutex<PoolState>,
    /// For idle workers.
    news: Condvar,
    /// For workers that wait for one tenant.
    arrivals: Condvar,
}

#[derive(Default)]
struct PoolState {
    turns: FairTurns<QueuedJob>,
    threads: usize,
    idle: usize,
    is_closed: bool,
}

struct QueuedJob {
    job: WorkerJob,
    schemas: Arc<dyn SchemaDirectory>,
    history: JobHistory,
    runs: u8,
    /// Dropped at its first turn.
    waits: Option<oneshot::Sender<()>>,
    reply: oneshot::Sender<Result<JobOutput, WorkerError>>,
}

/// For jobs that bring their schemas.
struct NoSchemas;

impl Default for WorkerSettings {
    fn default() -> Self {
        Self {
            program: None,
            count: 1,
            memory_bytes: Self::MEMORY_BYTES_DEFAULT,
            record_time: Self::RECORD_TIME_DEFAULT,
        }
    }
}

impl WorkerSettings {
    /// See [`WorkerSettings::memory_bytes`].
    pub const MEMORY_BYTES_DEFAULT: u64 = 256 << 20;
    /// See [`WorkerSettings::record_time`].
    pub const RECORD_TIME_DEFAULT: Duration = Duration::from_millis(100);

    /// This program. On Linux it stays the same when an upgrade replaces its file.
    pub fn own_program() -> PathBuf {
        let running = Some(PathBuf::from("/proc/self/exe")).filter(|it| it.exists());
        running
            .or_else(|| std::env::current_exe().ok())
            .unwrap_or_else(|| std::env::args_os().next().unwrap_or_default().into())
    }
}

/// Runs a job, and takes its kind of output apart.
macro_rules! run {
    ($pool:ident, $tenant:expr, $job:expr, $schemas:expr, $output:pat => $result:expr) => {
        match $pool.run($tenant, $job, $schemas).await? {
            $output => Ok($result),
            _ => Err(WorkerError::Unavailable(
                "malformed response from a worker".to_owned(),
            )),
        }
    };
}

impl WorkerPool {
    /// Starts nothing yet. `nice` lowers the workers' priority.
    pub fn new(settings: WorkerSettings, nice: u8) -> Self {
        metrics::describe_gauge!("strandline_workers", "Worker processes that run now.");
        metrics::describe_counter!(
            "strandline_worker_deaths_total",
            "Worker processes that have ended during a job, by cause."
        );
        Self(Arc::new(PoolShared {
            settings,
            nice,
            state: Mutex::default(),
            news: Condvar::new(),
            arrivals: Condvar::new(),
        }))
    }

    /// The most workers.
    pub fn count(&self) -> usize {
        self.0.settings.count
    }

    /// Parses and checks a schema.
    #[boxed]
    pub async fn inspect(
        &self,
        tenant: &str,
        source: SchemaSource,
    ) -> Result<SchemaForms, WorkerError> {
        run!(self, tenant, WorkerJob::Inspect(source), Arc::new(NoSchemas), JobOutput::Inspected(forms) => forms)
    }

    /// See [`SchemaSource::inlined_avro`].
    #[boxed]
    pub async fn inline_avro(
        &self,
        tenant: &str,
        source: SchemaSource,
    ) -> Result<String, WorkerError> {
        run!(self, tenant, WorkerJob::InlineAvro(source), Arc::new(NoSchemas), JobOutput::Inlined(text) => text)
    }

    /// See [`SchemaSource::record_names`].
    #[boxed]
    pub async fn record_names(
        &self,
        tenant: &str,
        source: SchemaSource,
    ) -> Result<Vec<String>, WorkerError> {
        run!(self, tenant, WorkerJob::RecordNames(source), Arc::new(NoSchemas), JobOutput::RecordNames(names) => names)
    }

    /// Whether a program may give an output another key than its input's.
    #[boxed]
    pub async fn may_replace_keys(
        &self,
        tenant: &str,
        program: String,
    ) -> Result<bool, WorkerError> {
        run!(self, tenant, WorkerJob::InspectProgram(program), Arc::new(NoSchemas), JobOutput::MayReplaceKeys(may) => may)
    }

    /// Why one schema cannot read all that another writes.
    #[boxed]
    pub async fn compare(
        &self,
        tenant: &str,
        reader: SchemaSource,
        writer: SchemaSource,
    ) -> Result<Vec<Misfit>, WorkerError> {
        run!(self, tenant, WorkerJob::Compare { reader, writer }, Arc::new(NoSchemas), JobOutput::Compared(found) => found)
    }

    /// Checks that these parts of every record fit the schemas that they name.
    #[boxed]
    pub async fn validate(
        &self,
        tenant: &str,
        batch: &Batch,
        parts: &[RecordPart],
        schemas: Arc<dyn SchemaDirectory>,
    ) -> Result<(), WorkerError> {
        let mut next = Some(0);
        while let Some(first) = next {
            let job = WorkerJob::Validate {
                header: Bytes::copy_from_slice(batch.header().as_bytes()),
                records: batch.records().clone(),
                parts: parts.to_vec(),
                first,
            };
            next = run!(self, tenant, job, schemas.clone(), JobOutput::Validated(next) => next)?;
        }
        Ok(())
    }

    /// Decodes and filters the first records, at least one.
    #[boxed]
    pub async fn decode(
        &self,
        tenant: &str,
        records: Vec<PlainRecord>,
        key_ids: Vec<u32>,
        filter: Option<String>,
        schemas: Arc<dyn SchemaDirectory>,
    ) -> Result<Vec<RecordView>, WorkerError> {
        run!(self, tenant, WorkerJob::Decode { records, key_ids, filter }, schemas, JobOutput::Decoded(views) => views)
    }

    /// Frames the first JSON values by a schema and its Protobuf message, and says if the next one does not fit.
    #[boxed]
    pub async fn encode(
        &self,
        tenant: &str,
        id: u32,
        message: String,
        values: Vec<Bytes>,
        schemas: Arc<dyn SchemaDirectory>,
    ) -> Result<(Vec<Bytes>, Option<Misfit>), WorkerError> {
        run!(self, tenant, WorkerJob::Encode { id, message, values }, schemas, JobOutput::Encoded(values, misfit) => (values, misfit))
    }

    /// Transforms the first records. [`WorkerError::Invalid`] concerns the plan, and quotes no record.
    #[boxed]
    pub async fn transform(
        &self,
        tenant: &str,
        job: TransformJob,
        schemas: Arc<dyn SchemaDirectory>,
    ) -> Result<TransformOutcome, WorkerError> {
        run!(self, tenant, WorkerJob::Transform(job), schemas, JobOutput::Transformed(outcome) => outcome)
    }

    #[boxed]
    async fn run(
        &self,
        tenant: &str,
        job: WorkerJob,
        schemas: Arc<dyn SchemaDirectory>,
    ) -> Result<JobOutput, WorkerError> {
        thread_local!(static CACHES: RefCell<WorkerCaches> = RefCell::default());
        let history = JobHistory::default();
        let Some(program) = &self.0.settings.program else {
            return Ok(CACHES.with_borrow_mut(|caches| {
                jobs::run(
                    &job,
                    &mut JobContext::new(caches.without_schemas(), &*schemas, None, history),
                )
            })?);
        };
        let ((waits, mut turn), (reply, mut replied)) = (oneshot::channel(), oneshot::channel());
        let queued = QueuedJob {
            job,
            schemas,
            history,
            runs: 0,
            waits: Some(waits),
            reply,
        };
        self.0.submit(tenant, queued, program)?;
        let replied = match tokio::time::timeout(WAIT_MAX, &mut replied).await {
            Ok(replied) => replied,
            Err(_) if turn.try_recv() == Err(oneshot::error::TryRecvError::Closed) => replied.await,
            Err(_) => {
                return Err(WorkerError::Unavailable(format!(
                    "no worker was free for {WAIT_MAX:?}; try again"
                )));
            }
        };
        replied.map_err(|_| WorkerError::Unavailable("the workers have stopped".to_owned()))?
    }
}

impl Drop for WorkerPool {
    fn drop(&mut self) {
        self.0.state.lock().is_closed = true;
        self.0.news.notify_all();
    }
}

impl PoolShared {
    fn submit(
        self: &Arc<Self>,
        tenant: &str,
        job: QueuedJob,
        program: &Path,
    ) -> Result<(), WorkerError> {
        let mut state = self.state.lock();
        if state.threads < self.settings.count && state.idle <= state.turns.waiting() {
            let (shared, program) = (self.clone(), program.to_owned());
            let started = std::thread::Builder::new()
                .name("worker-link".to_owned())
                .spawn(move || shared.serve(&program));
            started.map_err(|error| {
                WorkerError::Unavailable(format!("cannot start a thread for a worker: {error}"))
            })?;
            state.threads += 1;
        }
        // Callers account for the memory of their jobs only while they wait.
        state.turns.retain(|it| !it.reply.is_closed());
        state.turns.jobs_of(tenant).push_back(job);
        self.news.notify_one();
        self.arrivals.notify_all();
        Ok(())
    }

    fn serve(&self, program: &Path) {
        let (mut child, mut is_idle) = (None, false);
        let mut state = self.state.lock();
        while !state.is_closed {
            match state.turns.next() {
                Some((_, job)) if job.reply.is_closed() => {}
                Some((tenant, job)) => {
                    let began = Instant::now();
                    let again = MutexGuard::unlocked(&mut state, || {
                        self.run_once(job, &mut child, program)
                    });
                    let (took, ended) = (began.elapsed(), Instant::now());
                    state.turns.charge(&tenant, took);
                    again
                        .into_iter()
                        .for_each(|job| state.turns.jobs_of(&tenant).push_front(job));
                    let until = ended + took.min(GRACE_MAX);
                    while state.turns.is_awaited(&tenant)
                        && !self.arrivals.wait_until(&mut state, until).timed_out()
                    {
                    }
                    state.turns.charge(&tenant, ended.elapsed());
                    is_idle = false;
                }
                None if is_idle => break,
                None => {
                    state.idle += 1;
                    is_idle = self.news.wait_for(&mut state, IDLE_MAX).timed_out();
                    state.idle -= 1;
                }
            }
        }
        state.threads -= 1;
    }

    /// Returns the job if it must run again.
    fn run_once(
        &self,
        mut job: QueuedJob,
        slot: &mut Option<WorkerChild>,
        program: &Path,
    ) -> Option<QueuedJob> {
        (job.waits, job.runs) = (None, job.runs + 1);
        let is_new = slot.is_none();
        let start = || WorkerChild::start(program, &self.settings, self.nice);
        let result = match slot.take().map_or_else(start, Ok) {
            Err(error) => Err(WorkerError::Unavailable(format!(
                "cannot start {} as a worker: {error}",
                program.display()
            ))),
            Ok(mut child) => match child.run(&job.job, job.history, &*job.schemas) {
                Ok(output) => {
                    *slot = Some(child);
                    output.map_err(WorkerError::from)
                }
                Err(_) => {
                    match job.after_death(child.step, is_new, child.cause_of_death(&self.settings))
                    {
                        Ok(()) => return Some(job),
                        Err(error) => Err(error),
                    }
                }
            },
        };
        // The caller may have stopped waiting.
        let _ = job.reply.send(result);
        None
    }
}

impl QueuedJob {
    /// Prepares the next run, or fails.
    fn after_death(
        &mut self,
        step: Option<u64>,
        was_new: bool,
        cause: Result<WorkerDeath, String>,
    ) -> Result<(), WorkerError> {
        let label = match cause {
            Ok(WorkerDeath::Time(_) | WorkerDeath::Preparation(_)) => "time",
            Ok(WorkerDeath::Memory(_)) => "memory",
            Ok(WorkerDeath::Crash) => "crash",
            Err(_) => "other",
        };
        metrics::counter!("strandline_worker_deaths_total", "cause" => label).increment(1);
        let has_records = !matches!(
            self.job,
            WorkerJob::Inspect(_)
                | WorkerJob::InlineAvro(_)
                | WorkerJob::RecordNames(_)
                | WorkerJob::InspectProgram(_)
                | WorkerJob::Compare { .. }
        );
        match (cause, step) {
            (Err(reason), _) if was_new && self.runs > 1 => {
                return Err(WorkerError::Unavailable(reason));
            }
            (cause, _) if self.runs == RUNS_MAX => {
                return Err(WorkerError::Unavailable(
                    cause.map_or_else(|reason| reason, |death| death.to_string()),
                ));
            }
            (Err(_), _) => {}
            (Ok(death), Some(step)) => {
                let is_unreadable = self.history.culprit.is_some_and(|it| it.step == step);
                self.history.culprit = Some(JobCulprit {
                    step,
                    death,
                    is_unreadable,
                });
            }
            (Ok(death @ WorkerDeath::Preparation(_)), None) if !has_records => {
                return Err(Misfit::new(death).into());
            }
            (Ok(death), None) if self.history.is_traced => return Err(Misfit::new(death).into()),
            (Ok(_), None) => self.history.is_traced = true,
        }
        Ok(())
    }
}

impl SchemaDirectory for NoSchemas {
    fn find(&self, _: SchemaTag) -> Result<Option<KnownSchema>, String> {
        Ok(None)
    }

    fn source(&self, schema: KnownSchema) -> Result<SchemaSource, String> {
        Err(format!("the job has no schema {}", schema.id))
    }
}
