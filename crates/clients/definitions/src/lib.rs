//! Reads the definitions that RabbitMQ exports, and decides what they create here and what is left out.
//!
//! The crate has no I/O. Its callers make the calls that a plan lists.

mod file;
pub mod names;
mod omissions;
mod plan;
pub mod table;
#[cfg(test)]
mod tests;
mod users;

pub use file::{DefinitionsFile, parse, vhost_options};
pub use omissions::{ImportKind, ImportOmissions};
pub use plan::{ImportDefinition, ImportItem, ImportPlan, with_integers};
pub use users::{ExportedUser, UserPlan};
