//! Queues on several brokers in one process.

mod growing;
mod queues;
mod stale_topology;
mod topology_group;
