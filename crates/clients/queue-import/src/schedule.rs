//! Shares a few connections among any number of queues. A connection serves one queue at a time, so a queue that waits
//! holds up no other's messages.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, join_all};
use tokio::time::{Instant, sleep, sleep_until};

use crate::connection::SourceConnection;
use crate::turn::{ImportTurn, TurnEnd};
use crate::{ImportedQueue, QueueImport, QueueImportError, QueueImportState};

const CONNECTIONS_MAX: usize = 16;

/// How soon a queue that was empty there, or full here, is looked at again.
const REVISIT_AFTER: Duration = Duration::from_millis(250);

/// A quorum queue counts a cancelled consumer until it has committed its last acknowledgement.
const OWN_CONSUMER_WAIT: Duration = Duration::from_secs(1);
const RECOUNT_AFTER: Duration = Duration::from_millis(20);

/// The queues without a connection, each with when it is due.
type WaitingQueues<'a> = RefCell<VecDeque<(&'a ImportedQueue, Instant)>>;

impl QueueImport {
    /// Moves messages until every queue is done or has failed, or until [`Self::stop`].
    ///
    /// # Errors
    /// What has ended the import of all queues. That of a single one is in its state.
    pub fn run(&self) -> LocalBoxFuture<'_, Result<(), QueueImportError>> {
        let due = self
            .queues
            .iter()
            .filter(|it| matches!(*it.state.borrow(), QueueImportState::Moving));
        let waiting: VecDeque<_> = due.map(|queue| (queue, Instant::now())).collect();
        async move {
            let (workers, waiting) = (waiting.len().min(CONNECTIONS_MAX), RefCell::new(waiting));
            let workers =
                (0..workers).map(async |_| self.work(&waiting).await.inspect_err(|_| self.stop()));
            join_all(workers)
                .await
                .into_iter()
                .collect::<Result<(), _>>()?;
            self.count_left().await
        }
        .boxed_local()
    }

    /// Makes [`Self::run`] store and acknowledge what it has taken, and end.
    pub fn stop(&self) {
        self.is_stopping.set(true);
    }

    /// Publishers and dead letters may have refilled a queue that was done.
    async fn count_left(&self) -> Result<(), QueueImportError> {
        let mut source = SourceConnection::open(&self.settings.source, self.tls.as_ref()).await?;
        let began = Instant::now();
        for queue in self
            .queues
            .iter()
            .filter(|it| it.at_source.is_some() && !it.is_stream())
        {
            let is_done = matches!(*queue.state.borrow(), QueueImportState::Done);
            let counted = loop {
                match source.count(&queue.described.name).await {
                    Ok((0, 1)) if queue.is_quorum() && began.elapsed() < OWN_CONSUMER_WAIT => {
                        sleep(RECOUNT_AFTER).await
                    }
                    counted => break counted,
                }
            };
            match counted {
                Err(error) if error.ends_all() => return Err(error),
                // No leader has confirmed that it is empty.
                Ok((0, 0)) if queue.is_quorum() && !is_done => {}
                counted => {
                    let (ready, consumers) = counted.ok().unzip();
                    queue.left.set(ready);
                    queue.consumers_left.set(consumers);
                }
            }
        }
        source.close().await;
        Ok(())
    }

    async fn work(&self, waiting: &WaitingQueues<'_>) -> Result<(), QueueImportError> {
        let mut source = SourceConnection::open(&self.settings.source, self.tls.as_ref()).await?;
        let next = || {
            waiting
                .borrow_mut()
                .pop_front()
                .filter(|_| !self.is_stopping.get())
        };
        let others_wait = || !waiting.borrow().is_empty();
        while let Some((queue, due)) = next() {
            source.beside(sleep_until(due)).await;
            let ended = ImportTurn::new(self, queue, &mut source)
                .run(&others_wait)
                .await;
            let again = |after| {
                waiting
                    .borrow_mut()
                    .push_back((queue, Instant::now() + after))
            };
            match ended {
                Ok(TurnEnd::Empty) if !self.settings.follows => {
                    *queue.state.borrow_mut() = QueueImportState::Done
                }
                Ok(TurnEnd::Empty | TurnEnd::Later) => again(REVISIT_AFTER),
                Ok(TurnEnd::Over) => again(Duration::ZERO),
                Err(error) if error.ends_all() => return Err(error),
                Err(error) => *queue.state.borrow_mut() = QueueImportState::Failed(error),
            }
        }
        source.close().await;
        Ok(())
    }
}
