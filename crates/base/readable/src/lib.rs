//! Numbers, sizes, times and names as people read and write them, for the CLI, the findings and the console.
//!
//! It also words what a deletion does to other parts of the cluster.
//!
//! Times are milliseconds since 1970, and are shown in UTC.

mod dependents;
mod format_time;
mod gaps;
mod number;
mod parse_time;
mod text;

pub use dependents::{
    ClusterLinks, ClusterPart, DependentPart, ExchangeLinks, QueueLinks, TransformLinks,
};
pub use format_time::{age, clock_time, date_time, exact_time, format_millis, moment, span};
pub use gaps::missing_by_cause;
pub use number::{byte_rate, count, counted, listed, rate, size};
pub use parse_time::{millis_of, parse_millis, parse_utc_millis};
pub use text::{is_deceptive, shell_word, visible, visible_json, visible_lines, visible_metrics};
