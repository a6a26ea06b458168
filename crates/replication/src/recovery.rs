//! Recovery of a replica that must not vote or acknowledge yet.
//!
//! [`repair`] restores a damaged log, [`doubt`] one that may have lost acknowledged entries in a power cut. They share their
//! requests and their task, but not their rules: what each may truncate or copy rests on its own proof.

pub(crate) mod doubt;
pub(crate) mod repair;
mod stand_in;
