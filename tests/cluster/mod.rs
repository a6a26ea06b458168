//! Several brokers as processes: forming, failing over, moving, and a throw-away cluster, from outside.
//!
//! `STRAND_TEST_SEED` is the seed that a failed run printed, `STRAND_TEST_BINARY` another `strand` to test.

mod catching_up;
mod clients;
mod compacted;
mod containers;
mod costs;
mod cut_off;
mod dev;
mod failed_disk;
mod failover;
mod forming;
mod growing;
mod kafka_admin;
mod lines;
mod metrics;
mod monitoring;
mod names;
mod nearest;
mod operations;
mod out_of_reach;
mod paused;
mod programs;
mod queues;
mod released;
mod rolling_restart;
mod security;
mod transactions;
mod waits;
