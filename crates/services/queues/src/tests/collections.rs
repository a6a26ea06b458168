//! Runs in pages against a plain map, at sizes that split and empty pages.

use rand::Rng;

use super::*;
use crate::runs::{RunMap, RunState, StateRun};

impl RunState for u8 {
    type Key = u8;

    fn keys(&self) -> impl Iterator<Item = u8> {
        std::iter::once(*self)
    }

    fn weight(&self) -> u32 {
        (*self).into()
    }
}

#[test]
fn a_run_map_agrees_with_a_map_of_single_numbers() {
    let mut random = seeded();
    let (mut runs, mut singles) = (RunMap::<u8>::default(), BTreeMap::new());
    for step in 0..6000 {
        let start = random.random_range(0..3000);
        let ids = start
            ..start
                + if step < 5900 {
                    random.random_range(1..4)
                } else {
                    200
                };
        while runs.cut(ids.clone()).is_some() {}
        if step < 5900 && random.random_bool(0.7) {
            let state = random.random_range(1..4);
            runs.insert(StateRun::new(ids.clone(), state));
            singles.extend(ids.map(|id| (id, state)));
        } else {
            for id in ids {
                singles.remove(&id);
            }
        }
        if step % 50 == 49 {
            let ids = start / 2..start + 500;
            let found = runs.within(ids.clone());
            let found = found.flat_map(|run| run.ids().map(move |id| (id, run.state)));
            let wanted = singles.range(ids.clone()).map(|(id, state)| (*id, *state));
            assert!(found.eq(wanted.clone()));
            assert_eq!(
                runs.weight_within(ids),
                wanted.map(|(_, state)| u64::from(state)).sum::<u64>()
            );
            assert_eq!(runs.first_key(), singles.values().min().copied());
            assert_eq!(runs.count(), singles.len() as u64);
            assert!(runs.is_consistent());
            let all: Vec<_> = runs.iter().collect();
            assert!(
                all.is_sorted_by(|a, b| a.end() < b.first || a.state != b.state),
                "not merged"
            );
        }
    }
}
