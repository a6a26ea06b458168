//! The commands of `strand` that records or messages pass through in bulk, and the modules that they share with the others.
//!
//! A release build optimises this crate, but not the rest of the command line. Generic code and the body of an `async fn` are
//! compiled in the crate that calls them, so each command's entry point is a plain function without type parameters. This crate
//! must not depend on an unoptimised crate, whose copies of generic code it would reuse.

pub mod bench;
pub mod consume;
pub mod dump;
pub mod failure;
pub mod output;
pub mod parsers;
pub mod produce;
pub mod progress;
pub mod queue;
pub mod retry;
pub mod runtime;
pub mod session;
pub mod signals;
mod timer;
