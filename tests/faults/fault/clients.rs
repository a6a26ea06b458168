//! Client overload.

use std::thread::sleep;
use std::time::Duration;

use strandline_tests::harness::eventually;

use crate::scene::Scene;

/// Load multiplier of the surge, whose clients never pause.
const CROWDS: usize = 5;
const LASTS: Duration = Duration::from_secs(4);

/// Window over which acknowledgements are counted.
const WINDOW: Duration = Duration::from_secs(1);

/// The backlog is processed or refused, so the slowdown ends with the surge.
pub(super) fn surge(scene: &mut Scene<'_>) {
    scene.settle();
    let usual = done(scene);
    scene.crowd(CROWDS, LASTS);
    eventually("a cluster as quick as before", || {
        (done(scene) >= usual / 2).then_some(())
    });
}

/// How many batches are acknowledged in a while.
fn done(scene: &Scene<'_>) -> u64 {
    let before = scene.stage.acknowledged();
    sleep(WINDOW);
    scene.stage.acknowledged() - before
}
