//! Closes connections immediately. Otherwise a stream keeps its connection open while the peer is not reading, even
//! after the response stream is dropped.

use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};

use hyper::rt::Executor;
use tokio::task::JoinSet;

/// The background tasks of one connection.
#[derive(Clone, Debug, Default)]
pub(crate) struct ConnectionTasks(Arc<Mutex<JoinSet<()>>>);

/// Closes the connection when it is dropped.
#[derive(Debug)]
pub(crate) struct ConnectionCloseGuard(ConnectionTasks);

impl ConnectionTasks {
    pub(crate) fn close_guard(&self) -> ConnectionCloseGuard {
        ConnectionCloseGuard(self.clone())
    }
}

impl Executor<Pin<Box<dyn Future<Output = ()> + Send>>> for ConnectionTasks {
    fn execute(&self, task: Pin<Box<dyn Future<Output = ()> + Send>>) {
        let mut tasks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        tasks.spawn(task);
    }
}

impl Drop for ConnectionCloseGuard {
    fn drop(&mut self) {
        let mut tasks = self.0.0.lock().unwrap_or_else(PoisonError::into_inner);
        tasks.abort_all();
    }
}
