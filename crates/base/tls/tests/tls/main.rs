//! Tests of certificates and sockets on loopback, with tokio-rustls as the client.

#![allow(clippy::unwrap_used, clippy::expect_used)]

mod brokers;
mod clients;
mod files;
mod fixture;
mod socket;
