//! Several brokers in one process, on a network of channels.

mod creating;
mod cut_off;
mod evenness;
mod failover;
mod leaving;
mod list_configs;
mod lost_metadata;
mod missed;
mod moving;
mod power_cuts;
mod readiness;
mod repairs;
mod restarts;
mod security;
