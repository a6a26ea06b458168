//! Tracks pending flushes. Pure: no I/O, no clock.

use std::collections::{BTreeMap, VecDeque};

use tokio::sync::oneshot;

/// Counts the records without a result per span, the interval between two flushes.
#[derive(Debug, Default)]
pub(super) struct Flushes {
    span: u64,
    /// Has no zero counts.
    unfinished: BTreeMap<u64, usize>,
    /// Each flush with the last span that it waits for.
    waiting: VecDeque<(u64, oneshot::Sender<()>)>,
}

impl Flushes {
    /// Counts a new record and returns its span.
    pub(super) fn begin(&mut self) -> u64 {
        *self.unfinished.entry(self.span).or_default() += 1;
        self.span
    }

    /// Records that one record of `span` has its result.
    pub(super) fn finish(&mut self, span: u64) {
        if let Some(records) = self.unfinished.get_mut(&span) {
            *records -= 1;
            if *records == 0 {
                self.unfinished.remove(&span);
                self.notify_finished();
            }
        }
    }

    /// Notifies `done` once every record counted so far has its result.
    pub(super) fn flush(&mut self, done: oneshot::Sender<()>) {
        self.waiting.push_back((self.span, done));
        self.span += 1;
        self.notify_finished();
    }

    /// Whether a flush is pending.
    pub(super) fn is_awaited(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Whether every record has its result.
    pub(super) fn is_finished(&self) -> bool {
        self.unfinished.is_empty()
    }

    fn notify_finished(&mut self) {
        let first = self.unfinished.keys().next().copied();
        let is_over = |span: u64| first.is_none_or(|first| first > span);
        while let Some((_, done)) = self.waiting.pop_front_if(|(span, _)| is_over(*span)) {
            // The caller may have stopped waiting.
            let _ = done.send(());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flush_waits_for_what_came_before_it_and_for_nothing_else() {
        let mut flushes = Flushes::default();
        let (first, second) = (flushes.begin(), flushes.begin());
        let (done, mut flushed) = oneshot::channel();
        flushes.flush(done);
        let later = flushes.begin();
        let (done, mut flushed_later) = oneshot::channel();
        flushes.flush(done);
        flushes.finish(later);
        flushes.finish(second);
        assert!(flushed.try_recv().is_err() && flushed_later.try_recv().is_err());
        flushes.finish(first);
        assert!(flushed.try_recv().is_ok() && flushed_later.try_recv().is_ok());
        assert!(flushes.is_finished() && !flushes.is_awaited());
    }

    #[test]
    fn a_flush_of_nothing_is_over_at_once() {
        let mut flushes = Flushes::default();
        let (done, mut flushed) = oneshot::channel();
        flushes.flush(done);
        assert!(flushed.try_recv().is_ok());
    }
}
