//! A lane's partitions: where it is in each, and which have records.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use broker::{Broker, LogCallError, LogExcerpt, NamedPartition};
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use model::Offset;
use rpc::v1;
use tokio::time::{Instant, sleep};
use workers::{InputProgress, JOB_BYTES, TransformInput};

use crate::TransformResult;
use crate::definition::StoredTransform;
use crate::progress::{self, InputKey, InputPosition};
use crate::status::LaneLag;

const READ_BYTES_MIN: usize = 64 << 10;
/// A round reads no further partition after this long.
const READ_TIME_MAX: Duration = Duration::from_millis(50);
const RETRY_PAUSE: Duration = Duration::from_millis(100);

pub(super) struct LaneInputs<'a> {
    broker: &'a Broker,
    inputs: BTreeMap<InputKey, LaneInput>,
    /// Those that may have records, in the order of their turns.
    ready: VecDeque<InputKey>,
    /// One for each other partition of the source. They outlive rounds, so that no leader collects abandoned calls.
    waits: FuturesUnordered<BoxFuture<'a, InputKey>>,
    /// Follows what a worker gets through in one job.
    pub(super) read_bytes: usize,
}

struct LaneInput {
    position: InputPosition,
    /// The last stable offset as last read, if at all; in the error topic, the end of the retry.
    end: Option<Offset>,
    problem: Option<String>,
}

pub(super) struct InputRead {
    pub(super) input: TransformInput,
    bytes: u64,
}

impl InputRead {
    pub(super) fn take_input(&mut self) -> TransformInput {
        TransformInput {
            batches: std::mem::take(&mut self.input.batches),
            ..self.input.clone()
        }
    }

    /// About the size of the records before an offset.
    pub(super) fn bytes_up_to(&self, next: Offset) -> u64 {
        let offsets = &self.input.offsets;
        self.bytes.saturating_mul(next.since(offsets.start))
            / offsets.end.since(offsets.start).max(1)
    }
}

impl<'a> LaneInputs<'a> {
    pub(super) fn new(broker: &'a Broker) -> Self {
        Self {
            broker,
            inputs: BTreeMap::new(),
            ready: VecDeque::new(),
            waits: FuturesUnordered::new(),
            read_bytes: JOB_BYTES / 4,
        }
    }

    /// Takes up new partitions, and a retry. The lane must hold its transactional id.
    pub(super) async fn follow(
        &mut self,
        transform: &StoredTransform,
        lane: u32,
    ) -> TransformResult<()> {
        let errors = transform.errors.log(0).filter(|_| {
            lane == 0 && transform.retry_end > 0 && transform.errors.partitions(self.broker) > 0
        });
        self.inputs
            .retain(|key, it| key.is_some() || Some(&it.position.log) == errors.as_ref());
        let partitions = (lane..transform.source.partitions(self.broker))
            .step_by(transform.lanes as usize)
            .map(Some);
        let new: Vec<_> = partitions
            .chain(errors.map(|_| None))
            .filter(|key| !self.inputs.contains_key(key))
            .collect();
        if !new.is_empty() {
            let positions = transform.stable_positions(self.broker, &new).await?;
            self.ready.extend(new.iter().filter(|key| key.is_some()));
            for position in positions {
                let input = LaneInput {
                    position,
                    end: None,
                    problem: None,
                };
                self.inputs.insert(input.position.key, input);
            }
        }
        if let Some(errors) = self.inputs.get_mut(&None) {
            errors.end = Some(Offset::new(transform.retry_end));
            if Some(errors.position.next) < errors.end && errors.problem.is_none() {
                self.make_ready(None);
            }
        }
        Ok(())
    }

    pub(super) fn has_ready(&mut self) -> bool {
        while let Some(Some(key)) = self.waits.next().now_or_never() {
            self.make_ready(key);
        }
        !self.ready.is_empty()
    }

    /// Whether the last round has left records behind. Records that arrive later are better served by a later read.
    pub(super) fn has_backlog(&mut self) -> bool {
        !self.ready.is_empty() && self.has_ready()
    }

    /// Waits until a partition may have records. Cancel-safe.
    pub(super) async fn wait(&mut self) {
        match self.waits.next().await {
            Some(key) => self.make_ready(key),
            None => std::future::pending().await,
        }
    }

    /// A partition must not be in one round twice.
    fn make_ready(&mut self, key: InputKey) {
        if !self.ready.contains(&key) {
            self.ready.push_back(key);
        }
    }

    pub(super) fn lag(&self) -> LaneLag {
        let each = self.inputs.values().map(|it| match &it.problem {
            Some(problem) => Err(problem.clone()),
            None => Ok(it.end.map(|end| end.since(it.position.next))),
        });
        each.sum()
    }

    /// Reads the first ready partitions. They stay ready until [`LaneInputs::advance`]. An error needs an operator.
    pub(super) async fn read(&mut self) -> Result<Vec<InputRead>, String> {
        let (mut reads, mut left, began) = (Vec::new(), self.read_bytes as u64, Instant::now());
        while let Some(&key) = self.ready.get(reads.len())
            && left > 0
            && began.elapsed() < READ_TIME_MAX
        {
            match self.read_one(key, left).await? {
                Some(read) => {
                    // A read that has stopped for lack of room leaves a little of it.
                    let is_drained = self
                        .inputs
                        .get(&key)
                        .is_some_and(|it| Some(read.input.offsets.end) >= it.end);
                    left = if is_drained {
                        left.saturating_sub(read.bytes)
                    } else {
                        0
                    };
                    reads.push(read);
                }
                None => {
                    self.ready.remove(reads.len());
                    self.watch(key);
                }
            }
        }
        Ok(reads)
    }

    async fn read_one(
        &mut self,
        key: InputKey,
        bytes_max: u64,
    ) -> Result<Option<InputRead>, String> {
        let Some(input) = self.inputs.get_mut(&key) else {
            return Ok(None);
        };
        let InputPosition { log, next, .. } = &input.position;
        input.problem = None;
        let (first, excerpt) = match self.broker.read_log(log, *next, bytes_max).await {
            Ok(excerpt) => (*next, excerpt),
            Err(LogCallError::BelowStart(start)) => (
                start,
                LogExcerpt {
                    batches: Vec::new(),
                    next: start,
                    end: start.next(),
                },
            ),
            Err(LogCallError::AboveEnd(end)) => {
                return Err(format!(
                    "partition {} of `{}` has lost records, and ends at offset {end} instead of {next}; run `strand transform reset`",
                    log.partition, log.topic
                ));
            }
            Err(error) => {
                input.problem = Some(error.to_string());
                return Ok(None);
            }
        };
        let mut end = excerpt.next;
        if let (None, Some(retry_end)) = (key, input.end) {
            end = end.min(retry_end).max(first);
            if end == *next && end < retry_end {
                input.problem = Some(format!(
                    "`{}` ends before the errors to retry; run `strand transform retry` again",
                    log.topic
                ));
            }
        } else {
            input.end = Some(excerpt.end);
        }
        let bytes = excerpt.batches.iter().map(|it| it.len() as u64).sum();
        Ok((end > *next).then_some(InputRead {
            input: TransformInput {
                partition: key,
                offsets: first..end,
                batches: excerpt.batches,
            },
            bytes,
        }))
    }

    fn watch(&mut self, key: InputKey) {
        let broker = self.broker;
        match self.inputs.get(&key) {
            Some(LaneInput {
                problem: Some(_), ..
            }) => self
                .waits
                .push(sleep(RETRY_PAUSE).map(move |()| key).boxed()),
            Some(LaneInput { position, .. }) if key.is_some() => {
                let (log, next) = (position.log.clone(), position.next);
                self.waits.push(Box::pin(async move {
                    while broker.wait_for_log(&log, next).await == Ok(false) {}
                    key
                }));
            }
            _ => {}
        }
    }

    /// Moves on by what a job has done. Returns the offsets to commit, and the counts that they add.
    pub(super) fn advance(
        &mut self,
        reads: &[InputRead],
        progress: &[InputProgress],
    ) -> (Vec<(NamedPartition, Offset, String)>, v1::TransformTotals) {
        let (mut offsets, mut sum) = (Vec::new(), v1::TransformTotals::default());
        for (InputRead { input: read, .. }, done) in reads.iter().zip(progress) {
            self.ready.retain(|key| *key != read.partition);
            let Some(LaneInput { position, end, .. }) = self.inputs.get_mut(&read.partition) else {
                continue;
            };
            let mut added = v1::TransformTotals {
                outputs: done.outputs,
                filtered: done.filtered,
                errors: done.errors,
                ..Default::default()
            };
            match read.partition {
                Some(_) => {
                    (added.inputs, added.skipped) =
                        (done.inputs, read.offsets.start.since(position.next))
                }
                None => added.retried = done.inputs,
            }
            progress::add(&mut position.totals, added);
            progress::add(&mut sum, added);
            position.next = done.next;
            offsets.push((
                (position.log.topic.clone(), position.log.partition),
                position.next,
                progress::metadata(position.totals),
            ));
            match Some(position.next) < *end {
                true => self.ready.push_back(read.partition),
                false => self.watch(read.partition),
            }
        }
        let is_whole = reads
            .iter()
            .map(|it| it.input.offsets.end)
            .eq(progress.iter().map(|it| it.next));
        self.read_bytes =
            (self.read_bytes / 4 * if is_whole { 5 } else { 3 }).clamp(READ_BYTES_MIN, JOB_BYTES);
        (offsets, sum)
    }
}
