//! `strand queue list --wide`.

use std::array;
use std::num::NonZeroUsize;

use clap::Args;
use cli_records::failure::{CliError, ExitKind};
use cli_records::output::{notice, quantity, write_json, write_line, write_table};
use cli_records::session::CliSession;
use readable::rate;
use strandline_client::{Admin, QueueSearch, QueueSearchOrder, QueueSearchState};

use super::activity::{RATE_HEADINGS, rate_cells, rates_json};
use super::show::{HEADINGS, queue_json, queue_row};
use crate::arguments::one_of;
use crate::stats::{known, known_count, note_omissions};
use crate::waiting::answered;

const STATES: &[(&str, QueueSearchState)] = &[
    ("waiting", QueueSearchState::Waiting),
    ("dead-letters", QueueSearchState::DeadLetters),
];

const ORDERS: &[(&str, QueueSearchOrder)] = &[
    ("name", QueueSearchOrder::Name),
    ("ready", QueueSearchOrder::Ready),
    ("delayed", QueueSearchOrder::Delayed),
    ("held", QueueSearchOrder::Held),
    ("dead", QueueSearchOrder::Dead),
    ("consumers", QueueSearchOrder::Consumers),
    ("oldest", QueueSearchOrder::Oldest),
    ("sent", QueueSearchOrder::Sent),
    ("acknowledged", QueueSearchOrder::Acknowledged),
];

#[derive(Debug, Args)]
#[group(conflicts_with = "prefix")]
pub(super) struct QueueSearchArgs {
    /// Also show rates and totals; JSON then has no arguments
    #[arg(long = "wide")]
    _wide: bool,
    /// List the queues of every vhost
    #[arg(long, conflicts_with = "vhost")]
    all_vhosts: bool,
    /// Only queues whose names contain this text, ignoring case
    #[arg(long, value_name = "TEXT")]
    contains: Option<String>,
    /// Only queues with ready or held messages, or with dead letters
    #[arg(long, value_name = "STATE", value_parser = one_of(STATES))]
    show: Option<QueueSearchState>,
    /// Names ascend and the other values descend [default: name]
    #[arg(long, value_name = "BY", value_parser = one_of(ORDERS))]
    sort: Option<QueueSearchOrder>,
    /// Reverse the order
    #[arg(long)]
    reverse: bool,
    /// Show at most this many queues
    #[arg(long, value_name = "N")]
    limit: Option<NonZeroUsize>,
}

impl QueueSearchArgs {
    pub(super) async fn run(self, admin: &Admin, session: &CliSession) -> Result<(), CliError> {
        let search = QueueSearch {
            all_vhosts: self.all_vhosts,
            contains: self.contains.unwrap_or_default(),
            state: self.show,
            order: self.sort.unwrap_or_default(),
            reverse: self.reverse,
            limit: self.limit.map(NonZeroUsize::get),
        };
        let found = answered(admin.search_queues(&search)).await?;
        note_omissions(&found);
        if found.uncounted > 0 {
            let message = format!(
                "the counts of {} are unknown; try again, or leave out --show",
                quantity(found.uncounted, "queue")
            );
            // If every broker has answered, they may only be newer than the sample.
            match found.entries.is_empty() && !found.coverage.is_complete() {
                true => return Err(CliError::new(ExitKind::Unavailable, "NOT_LEADER", message)),
                false => notice(&format!("warning: {message}")),
            }
        }
        if session.json() {
            return found.entries.iter().try_for_each(|usage| {
                let mut shown = queue_json(&usage.queue);
                shown["arguments"].take();
                shown["rates"] = usage.rates.map(rates_json).into();
                write_json(&shown)
            });
        }
        if found.entries.is_empty() {
            return write_line("no queues");
        }
        let rows = found.entries.iter().map(|it| {
            joined(
                queue_row(&it.queue),
                rate_cells(it.rates),
                it.queue.vhost.clone(),
            )
        });
        write_table(joined(HEADINGS, RATE_HEADINGS, "VHOST"), rows)?;
        let leased = found.entries.iter().filter(|it| it.queue.kind != "stream");
        let counts = leased.clone().map(|it| it.queue.counts);
        let ready = known_count(counts.clone().map(|it| Some(it?.ready)).sum());
        let held = known_count(counts.map(|it| Some(it?.held)).sum());
        let sent = known(leased.map(|it| Some(it.rates?.sent)).sum(), rate);
        write_line(&format!(
            "\nin these queues, without streams: {ready} ready, {held} held, {sent} sent per second"
        ))
    }
}

fn joined<T: Default>(counts: [T; 8], rates: [T; 3], vhost: T) -> [T; 12] {
    let mut cells = counts.into_iter().chain(rates).chain([vhost]);
    array::from_fn(|_| cells.next().unwrap_or_default())
}
