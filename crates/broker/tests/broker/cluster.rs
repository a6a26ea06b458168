//! Several brokers in one process, on a network of channels.

mod cut_off;
mod evenness;
mod failover;
mod gossip;
mod leaving;
mod lost_metadata;
mod moving;
mod power_cuts;
mod queues;
mod readiness;
mod repairs;
mod restarts;
mod security;
mod stage;
mod stale_topology;
mod topology_group;
