//! The listener on a real broker, tested with a raw protocol client.

#![allow(clippy::expect_used, clippy::unwrap_used)]

mod acls;
mod bad_input;
mod client_quotas;
mod compacted;
mod cut_off;
mod encrypted;
mod fetch_sessions;
mod fetching;
mod groups;
mod large_requests;
mod mirrored_configs;
mod offsets;
mod producing;
mod rights;
mod sasl;
mod scram_users;
mod share_groups;
mod stage;
mod throttling;
mod topics;
mod transactions;
mod users;
mod waiting_joins;
