//! Whole brokers, from outside: what a user sees, through kills, full disks and failing syncs.
//!
//! Each file is a promise. Longer runs: `STRAND_KILL_CYCLES` (see [`kill_loop`]), `STRAND_LOG_FILES` (a directory
//! with more files to send through), `STRAND_TEST_SEED` (the seed that a failed run printed), `STRAND_TEST_BINARY`
//! (another `strand` to test, such as a release build).

mod bad_input;
mod command_line;
mod damage;
mod failing_sync;
mod full_disk;
mod groups;
mod kill_loop;
mod log_files;
mod memory;
mod metrics;
mod monitoring;
mod open_files;
mod operations;
mod overload;
mod power_loss;
mod producer;
mod queue_consumer;
mod queues;
mod retention;
mod security;
mod shared_client;
mod system_calls;
mod transactions;
mod typed_values;
