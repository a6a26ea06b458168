use std::future::{pending, ready};
use std::sync::atomic::AtomicUsize;

use super::*;

#[derive(Default)]
struct WakeCount(AtomicUsize);

impl Wake for WakeCount {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

fn by_hand() -> (CoreTasks, TaskRunner) {
    let queue = Arc::<RunQueue>::default();
    (CoreTasks(queue.clone()), TaskRunner(queue))
}

#[test]
fn fifty_tasks_wake_their_core_once_and_only_after_the_last() {
    let (tasks, runner) = by_hand();
    let count = Arc::<WakeCount>::default();
    let waker = Waker::from(count.clone());
    assert!(runner.poll_some(&Context::from_waker(&waker)).is_pending());
    deferring_wakes(pin!(async {
        (0..50).for_each(|_| drop(tasks.spawn(ready(()))));
        assert_eq!(count.0.load(Ordering::Relaxed), 0);
    }))
    .now_or_never();
    assert_eq!(count.0.load(Ordering::Relaxed), 1);
    drop(tasks);
    assert_eq!(
        runner.poll_some(&Context::from_waker(&waker)),
        Poll::Ready(false)
    );
}

#[test]
fn a_task_that_is_always_ready_starves_no_other() {
    let (tasks, runner) = by_hand();
    tasks.spawn(poll_fn(|context| {
        context.waker().wake_by_ref();
        Poll::<()>::Pending
    }));
    let mut other = tasks.spawn(ready(7));
    for _ in 0..2 {
        assert_eq!(
            runner.poll_some(&Context::from_waker(Waker::noop())),
            Poll::Ready(true)
        );
    }
    assert_eq!(other.try_recv(), Ok(7));
}

#[test]
fn a_core_that_stops_drops_its_tasks_and_later_ones() {
    let (tasks, runner) = by_hand();
    let earlier = tasks.spawn(pending::<()>());
    drop(runner);
    for mut output in [earlier, tasks.spawn(pending())] {
        assert_eq!(output.try_recv(), Err(oneshot::error::TryRecvError::Closed));
    }
}

#[tokio::test]
async fn a_panic_ends_only_its_task() {
    let tasks = CoreTasks::start(&Handle::current());
    let watcher = tasks.spawn(async { spawn(async { panic!("on purpose") }).await.is_err() });
    assert_eq!(watcher.await, Ok(true));
}
