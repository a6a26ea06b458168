//! Decides when statistics are fetched again: only while callers ask, and the more rarely the more it costs.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use parking_lot::Mutex;
use tokio::time::Instant;

/// A result is reused for this many times as long as it took to fetch.
const REUSE_FACTOR: u32 = 20;
const REUSE_MAX: Duration = Duration::from_secs(5);
/// Callers do not wait for a fetch that is expected to take longer than this…
const WAIT_MAX: Duration = Duration::from_millis(25);
/// …unless the last result is older than this.
const STALE_MAX: Duration = Duration::from_secs(15);

/// The last result of a fetch. Clones share it.
pub(super) struct SampleCache<T>(Arc<Mutex<SampleCacheState<T>>>);

struct SampleCacheState<T> {
    last: Option<CachedSample<T>>,
    running: Option<Shared<BoxFuture<'static, Arc<T>>>>,
}

struct CachedSample<T> {
    value: Arc<T>,
    started: Instant,
    finished: Instant,
}

impl<T> Default for SampleCache<T> {
    fn default() -> Self {
        let (last, running) = (None, None);
        Self(Arc::new(Mutex::new(SampleCacheState { last, running })))
    }
}

impl<T: Send + Sync + 'static> SampleCache<T> {
    /// Returns a recent result. `fetch` runs only if there is none and no other fetch runs. It is then spawned, and so
    /// finishes even if the caller is cancelled.
    pub(super) fn get(
        &self,
        fetch: impl Future<Output = T> + Send + 'static,
    ) -> BoxFuture<'static, Arc<T>> {
        self.reuse_or_fetch(fetch, false)
    }

    /// Like [`Self::get`], but reuses no cheap result, and always waits for a fetch that is due.
    pub(super) fn get_fresh(
        &self,
        fetch: impl Future<Output = T> + Send + 'static,
    ) -> BoxFuture<'static, Arc<T>> {
        self.reuse_or_fetch(fetch, true)
    }

    /// The last result, unless it is older than `age_max`.
    pub(super) fn last_within(&self, age_max: Duration) -> Option<Arc<T>> {
        let state = self.0.lock();
        let last = state.last.as_ref()?;
        (last.finished.elapsed() <= age_max).then(|| Arc::clone(&last.value))
    }

    fn reuse_or_fetch(
        &self,
        fetch: impl Future<Output = T> + Send + 'static,
        wants_fresh: bool,
    ) -> BoxFuture<'static, Arc<T>> {
        let mut state = self.0.lock();
        let mut stale = None;
        if let Some(last) = &state.last {
            let (age, cost) = (last.finished.elapsed(), last.finished - last.started);
            let value = std::future::ready(Arc::clone(&last.value));
            let is_costly = cost > WAIT_MAX;
            if age < (cost * REUSE_FACTOR).min(REUSE_MAX) && (is_costly || !wants_fresh) {
                return value.boxed();
            }
            stale = (is_costly && !wants_fresh && age <= STALE_MAX).then_some(value);
        }
        let is_first = state.running.is_none();
        let running = state.running.get_or_insert_with(|| {
            let (cache, fetch) = (Self(Arc::clone(&self.0)), fetch.boxed());
            let fetching = async move {
                let value = cache.fill(fetch).await;
                cache.0.lock().running = None;
                value
            };
            fetching.boxed().shared()
        });
        let running = running.clone();
        drop(state);
        if is_first {
            tokio::spawn(running.clone());
        }
        match stale {
            Some(value) => value.boxed(),
            None => running.boxed(),
        }
    }

    /// Runs `fetch` now and keeps its result.
    pub(super) async fn fill(&self, fetch: impl Future<Output = T>) -> Arc<T> {
        let started = Instant::now();
        self.keep(started, fetch.await)
    }

    /// Keeps a result, unless a fetch that started later has finished meanwhile.
    pub(super) fn keep(&self, started: Instant, value: T) -> Arc<T> {
        let value = Arc::new(value);
        let fetched = CachedSample {
            value: Arc::clone(&value),
            started,
            finished: Instant::now(),
        };
        let last = &mut self.0.lock().last;
        if last.as_ref().is_none_or(|last| last.started <= started) {
            *last = Some(fetched);
        }
        value
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{advance, sleep};

    use super::*;

    async fn taking(millis: u64, value: u32) -> u32 {
        sleep(Duration::from_millis(millis)).await;
        value
    }

    #[tokio::test(start_paused = true)]
    async fn a_cheap_result_is_reused_for_twenty_times_its_cost() {
        let cache = SampleCache::default();
        assert_eq!(*cache.get(taking(10, 1)).await, 1);
        advance(Duration::from_millis(190)).await;
        assert_eq!(*cache.get(taking(10, 2)).await, 1);
        advance(Duration::from_millis(40)).await;
        assert_eq!(*cache.get(taking(10, 3)).await, 3);
    }

    #[tokio::test(start_paused = true)]
    async fn a_costly_result_is_returned_while_it_is_refreshed_unless_it_is_too_old() {
        let cache = SampleCache::default();
        cache.fill(taking(1_000, 1)).await;
        advance(Duration::from_secs(6)).await;
        assert_eq!(*cache.get(taking(1_000, 2)).await, 1);
        sleep(Duration::from_secs(2)).await;
        assert_eq!(*cache.get(taking(1_000, 3)).await, 2);
        advance(STALE_MAX).await;
        assert_eq!(*cache.get(taking(1_000, 4)).await, 4);
    }

    #[tokio::test(start_paused = true)]
    async fn callers_share_a_fetch_that_outlives_the_first_of_them() {
        let cache = SampleCache::default();
        drop(cache.get(taking(10, 1)));
        assert_eq!(*cache.get(taking(10, 2)).await, 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_fresh_result_is_reused_only_if_it_was_costly() {
        let cache = SampleCache::default();
        cache.fill(taking(10, 1)).await;
        assert_eq!(*cache.get_fresh(taking(1_000, 2)).await, 2);
        assert_eq!(*cache.get_fresh(taking(1_000, 3)).await, 2);
        advance(Duration::from_secs(6)).await;
        assert_eq!(cache.last_within(STALE_MAX), Some(Arc::new(2)));
        assert_eq!(cache.last_within(REUSE_MAX), None);
        assert_eq!(*cache.get_fresh(taking(1_000, 4)).await, 4);
    }
}
