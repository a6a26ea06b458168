use std::time::{Duration, Instant};

use model::Offset;

use super::*;

fn draft(number: u32, padding: usize) -> SchemaDraft {
    let text = format!("{number}{}", " ".repeat(padding));
    SchemaDraft {
        schema: StoredSchema {
            content: digest_of(&json!(number)),
            text: text.into(),
            ..StoredSchema::default()
        },
        ..SchemaDraft::default()
    }
}

/// All that a registration asks of the state.
fn changes(state: &CatalogState, draft: &SchemaDraft) -> RegistryResult<Vec<CatalogChange>> {
    assert!(with_same_text(state, "s", &draft.schema).is_none());
    draft.binding_versions(state, "s");
    Ok(draft.plan(state, "s")?.1)
}

#[test]
fn a_new_version_costs_no_more_in_a_subject_with_many() {
    let mut state = CatalogState::default();
    let mut fastest_of = |numbers: std::ops::Range<u32>| {
        let mut fastest = Duration::MAX;
        for number in numbers {
            let (draft, began) = (draft(number, 0), Instant::now());
            let changes = changes(&state, &draft).unwrap();
            fastest = fastest.min(began.elapsed());
            for change in changes {
                state.apply(change, Offset::ZERO);
            }
        }
        fastest
    };
    let [_, early, _, late] = [0..20, 20..120, 120..3_000, 3_000..3_100].map(&mut fastest_of);
    assert!(late < 5 * early, "{early:?} at first, then {late:?}");
    let known = draft(7, 0);
    assert!(with_same_text(&state, "s", &known.schema).is_some());
    assert!(with_same_text(&state, "other", &known.schema).is_none());
    assert_eq!(known.find(&state, "s", false).unwrap().number, 8);
}

#[test]
fn a_subjects_size_follows_its_versions_in_any_order_of_the_records() {
    let mut state = CatalogState::default();
    let large = |number| draft(number, 9 << 20);
    for change in changes(&state, &large(1)).unwrap().into_iter().rev() {
        state.apply(change, Offset::ZERO);
    }
    assert!(changes(&state, &large(2)).is_err());
    state.apply(CatalogChange::Schema(1, None), Offset::ZERO);
    state.apply(CatalogChange::Version("s".into(), 1, None), Offset::ZERO);
    assert!(changes(&state, &large(2)).is_ok());
}
