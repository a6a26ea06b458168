//! The console's users during a pass, and a liveness probe beside them.

use std::cell::Cell;
use std::net::SocketAddr;
use std::sync::mpsc;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use futures_util::future::{try_join, try_join_all};
use tokio::sync::oneshot;

use super::TOPIC;
use crate::wire::{WebConnection, timed_page};

const LIVE_READERS: usize = 16;
/// A browser keeps up to six connections, here for each of a hundred tabs.
pub(super) const TAB_CONNECTIONS: usize = 100 * 6;
const SEARCHES: usize = 4;
const PROBE_INTERVAL: Duration = Duration::from_millis(100);
/// Occurs once in each row of a live stream.
const ROW_MARK: &str = "data-row";

/// Who uses the console. Each includes the previous one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Audience {
    /// Only the probe runs.
    Nobody,
    /// Live readers of the topic, and idle tabs.
    Readers,
    /// Searches for a text that no record holds, repeated without a pause.
    Searchers,
}

/// What the audience saw in one pass.
#[derive(Default)]
pub(super) struct AudienceReport {
    pub(super) slowest_health: Duration,
    /// The rows of the live reader that got the fewest.
    pub(super) fewest_rows: usize,
    /// The tabs' connections that the broker has not closed.
    pub(super) idle_open: usize,
    /// The completed requests of all searches.
    pub(super) searches: usize,
}

impl Audience {
    /// Connects, signals `ready`, and stays until the sender of `over` is dropped.
    ///
    /// Fails if a request is refused, or if a live stream ends or gets no row.
    pub(super) async fn attend(
        self,
        server: SocketAddr,
        ready: mpsc::Sender<()>,
        over: oneshot::Receiver<()>,
    ) -> Result<AudienceReport> {
        let has_left = Cell::new(false);
        let visit = async {
            let report = self.visit(server, ready, over).await;
            has_left.set(true);
            report
        };
        let (report, slowest_health) = try_join(visit, probe(server, &has_left)).await?;
        Ok(AudienceReport {
            slowest_health,
            ..report
        })
    }

    async fn visit(
        self,
        server: SocketAddr,
        ready: mpsc::Sender<()>,
        over: oneshot::Receiver<()>,
    ) -> Result<AudienceReport> {
        let (readers, connections, searchers) = match self {
            Self::Nobody => (0, 0, 0),
            Self::Readers => (LIVE_READERS, TAB_CONNECTIONS, 0),
            Self::Searchers => (LIVE_READERS, TAB_CONNECTIONS, SEARCHES),
        };
        // The streams come first: a broker that closed its oldest connections for the tabs would end them.
        let (mut streams, mut idle) = (Vec::new(), Vec::new());
        for _ in 0..readers {
            let mut stream = WebConnection::open(server).await?;
            stream.get(&format!("/topics/{TOPIC}/live")).await?;
            streams.push(stream);
        }
        for _ in 0..connections {
            let mut connection = WebConnection::open(server).await?;
            connection.page("/topics").await?;
            idle.push(connection);
        }
        ready.send(())?;

        let (mut rows, searches) = (vec![0; readers], Cell::new(0));
        let reading = streams.into_iter().zip(&mut rows);
        let reading = try_join_all(reading.map(|(stream, rows)| read_live(stream, rows)));
        let searching = try_join_all((0..searchers).map(|_| search(server, &searches)));
        tokio::select! {
            Err(error) = try_join(reading, searching) => return Err(error),
            _ = over => {}
        }
        ensure!(!rows.contains(&0), "a live reader got no row: {rows:?}");
        Ok(AudienceReport {
            fewest_rows: rows.into_iter().min().unwrap_or(0),
            idle_open: idle.iter().filter(|idle| idle.is_open()).count(),
            searches: searches.get(),
            ..AudienceReport::default()
        })
    }
}

/// Requests `/healthz` on new connections and returns the longest time. It never abandons a slow request.
async fn probe(server: SocketAddr, has_left: &Cell<bool>) -> Result<Duration> {
    let mut slowest = Duration::ZERO;
    while !has_left.get() {
        let (_, taken) = timed_page(server, "/healthz").await?;
        slowest = slowest.max(taken);
        tokio::time::sleep(PROBE_INTERVAL).await;
    }
    Ok(slowest)
}

/// Counts a stream's rows until dropped.
async fn read_live(mut stream: WebConnection, rows: &mut usize) -> Result<()> {
    let mut last = String::new();
    while let Some(chunk) = stream.chunk().await.context("reading a live stream")? {
        last = String::from_utf8_lossy(&chunk).into_owned();
        *rows += last.matches(ROW_MARK).count();
    }
    bail!("a live stream ended after {rows} rows, with: {last:.300}")
}

/// Searches until dropped.
async fn search(server: SocketAddr, completed: &Cell<usize>) -> Result<()> {
    let path = format!("/topics/{TOPIC}?text=absent");
    loop {
        timed_page(server, &path).await?;
        completed.set(completed.get() + 1);
    }
}
