//! The listener on a real broker, tested with a client that sends raw frames.

#![allow(clippy::expect_used, clippy::unwrap_used)]

mod bad_input;
mod client;
mod consuming;
mod cut_off;
mod declaring;
mod limits;
mod logging;
mod logins;
mod memory;
mod methods;
mod opening;
mod prefetch;
mod publishing;
mod replies;
mod rights;
mod stage;
mod transactions;
