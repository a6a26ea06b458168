//! Client requests and responses as one list of events under one monotonic clock: the [checker](crate)'s only input.
//! Stored as JSON Lines, one [`Event`] per line.

mod event;
mod operation;
mod recorder;

pub use event::{Action, End, Event, Kind, Member, Seen};
pub use operation::{BadHistory, Finish, Operation, operations};
pub use recorder::{Open, Recorder, load, save};
