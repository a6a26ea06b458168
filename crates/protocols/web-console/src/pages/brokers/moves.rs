//! Tables of replica moves and leader moves, planned or in progress.

use maud::{Markup, html};
use readable::{count, size};
use rpc::v1::{self, MoveState};

use super::broker_ids;
use crate::links;
use crate::parts::finding::{Tone, missing, state};
use crate::parts::frame::section;
use crate::parts::list::{PAGE_SIZE, cut_note, table};
use crate::parts::text::{known, name, name_link, none, sentence};
use crate::reply::PageError;
use crate::visit::Visit;

const ROWS_MAX: usize = PAGE_SIZE as usize;

/// The moves in progress, of one broker or of all. Blocked ones come first.
pub(super) async fn current(
    visit: &Visit,
    broker: Option<i32>,
) -> Result<Vec<v1::Move>, PageError> {
    let request = v1::ListMovesRequest { broker };
    let found = visit.api.cluster().list_moves(request).await?;
    let mut moves = found.into_inner().moves;
    moves.sort_by_key(|one| (one.problem.is_empty(), one.state() == MoveState::Waiting));
    Ok(moves)
}

/// A checksum of what a plan moves where. Sizes are left out, because they change with every write.
pub(super) fn checksum(replicas: &[v1::Move], leaders: &[v1::LeaderMove]) -> u32 {
    let mut checksum = crc32fast::Hasher::new();
    for one in replicas {
        checksum.update(format!("{} {} {:?};", one.topic, one.partition, one.to).as_bytes());
    }
    for one in leaders {
        checksum.update(format!("{} {} {};", one.topic, one.partition, one.to).as_bytes());
    }
    checksum.finalize()
}

/// The section for the result of [`current`].
pub(super) fn in_progress(moves: &Result<Vec<v1::Move>, PageError>) -> Markup {
    let content = match moves {
        Ok(moves) if moves.is_empty() => html! { p.quiet { "No replica is moving." } },
        Ok(moves) => replica_moves(moves, moves.len() as i64),
        Err(error) => missing("The moves cannot be listed.", error),
    };
    let beside = html! {
        @if moves.as_ref().is_ok_and(|moves| !moves.is_empty()) {
            p { "They continue in the background, also after restarts." }
        }
    };
    section("moves", "Moves in progress", beside, content)
}

/// The first of `total` replica moves.
pub(super) fn replica_moves(moves: &[v1::Move], total: i64) -> Markup {
    let columns = html! {
        th scope="col" { "Partition" }
        th scope="col" { "Brokers" }
        th scope="col" { "State" }
        th.n scope="col" { "Size" }
        th.n scope="col" { "Batches behind" }
    };
    let rows = html! {
        @for one in moves.iter().take(ROWS_MAX) {
            tr data-row {
                th.wrap scope="row" {
                    (name_link(links::topic_part(&one.topic, "partitions"), &one.topic)) " " (one.partition)
                    @if !one.problem.is_empty() { span.note.warn { (sentence(&one.problem)) } }
                }
                td { (broker_ids(&one.from)) " → " (broker_ids(&one.to)) }
                td { (move_state(one)) }
                td.n { (known(one.bytes.map(size))) }
                td.n {
                    @if one.state() == MoveState::CatchingUp { (known(one.lag.map(count))) } @else { (none()) }
                }
            }
        }
    };
    html! { (table("Replica moves", columns, rows)) (cut_note(moves.len().min(ROWS_MAX), total)) }
}

fn move_state(one: &v1::Move) -> Markup {
    match one.state() {
        _ if !one.problem.is_empty() => state(Tone::Warning, "Blocked"),
        MoveState::Planned => state(Tone::Neutral, "Planned"),
        MoveState::Waiting => state(Tone::Neutral, "Waiting"),
        MoveState::CatchingUp => state(Tone::Good, "Catching up"),
        MoveState::Leaving => state(Tone::Good, "Removing old replicas"),
        MoveState::Done => state(Tone::Good, "Done"),
        MoveState::Unspecified => state(Tone::Neutral, "Unknown"),
    }
}

/// The first of `total` leader moves.
pub(super) fn leader_moves(moves: &[v1::LeaderMove], total: i64) -> Markup {
    let columns = html! { th scope="col" { "Partition" } th scope="col" { "Leader" } th scope="col" { "Would be" } };
    let rows = html! {
        @for one in moves.iter().take(ROWS_MAX) {
            tr data-row {
                th.wrap scope="row" { (name(&one.topic)) " " (one.partition) }
                td { @if let Some(from) = one.from { "Broker " (from) } @else { (none()) } }
                td { "Broker " (one.to) }
            }
        }
    };
    html! { (table("Leader moves", columns, rows)) (cut_note(moves.len().min(ROWS_MAX), total)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checksum_covers_targets_but_not_sizes() {
        let of = |to, bytes| {
            let one = v1::Move {
                to: vec![to],
                bytes: Some(bytes),
                ..v1::Move::default()
            };
            checksum(&[one], &[])
        };
        assert_eq!(of(1, 10), of(1, 20));
        assert_ne!(of(1, 10), of(2, 10));
    }
}
