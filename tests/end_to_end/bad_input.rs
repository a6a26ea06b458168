//! Bad input gets a clear error and loses nothing: the test provokes every row of the table "Invalid input" in
//! `docs/reference/errors.md` and compares the response with it.

mod batches;
mod groups;
mod provocations;
mod queues;
mod security;
mod sequences;
mod stage;
mod table;
mod transactions;

use std::collections::BTreeSet;

use rpc::Reason;

use stage::{Seen, Stage};
use table::{Row, rows};

#[test]
fn every_line_of_the_readmes_table_of_errors_is_what_happens() {
    let rows = rows();
    let documented: BTreeSet<_> = rows.iter().map(|row| row.what.as_str()).collect();
    let provocations = [
        provocations::PROVOCATIONS,
        security::PROVOCATIONS,
        queues::PROVOCATIONS,
        transactions::PROVOCATIONS,
    ]
    .concat();
    let provoked: BTreeSet<_> = provocations.iter().map(|(what, _)| *what).collect();
    assert_eq!(
        documented, provoked,
        "the table's lines, and what is provoked"
    );

    let stage = Stage::open();
    let mut wrong = Vec::new();
    for (what, provoke) in &provocations {
        let row = rows
            .iter()
            .find(|row| row.what == *what)
            .expect("it is documented");
        for seen in provoke(&stage) {
            wrong.extend(differs(row, &seen));
        }
    }
    assert!(
        wrong.is_empty(),
        "{} answers are not as documented:\n{}",
        wrong.len(),
        wrong.join("\n")
    );
    stage.assert_that_nothing_was_lost();
}

/// Describes how the response differs from the table's row.
fn differs(row: &Row, seen: &Seen) -> Option<String> {
    let Row {
        what,
        code,
        reason,
        exit,
    } = row;
    let as_documented = match seen {
        Seen::Status {
            code: seen_code,
            reason: seen_reason,
            ..
        } => {
            let known = Reason::of_name(reason)
                .map(Reason::exit_class)
                .map(|class| i32::from(class.exit_code()));
            code.as_ref() == Some(seen_code) && reason == seen_reason && known == Some(*exit)
        }
        Seen::Exit {
            code: seen_code,
            reason: seen_reason,
            ..
        } => seen_code == exit && (code.is_none() || reason == seen_reason),
    };
    (!as_documented)
        .then(|| format!("- {what}\n  documented: {code:?} {reason} {exit}\n  seen: {seen:?}"))
}
