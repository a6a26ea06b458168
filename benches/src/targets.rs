//! The benchmarks, one module per performance target.

mod access_check;
mod beside;
mod bulk_produce;
mod catch_up;
mod churn;
mod client;
mod console_lists;
mod console_load;
mod deep_queue;
mod disturbed;
mod durable;
mod durable_partitions;
mod failover;
mod floors;
mod groups;
mod handshakes;
mod hibernation;
mod idle_latency;
mod instructions;
mod kafka;
mod limits;
mod many_partitions;
mod many_queues;
mod memory;
mod moving;
mod queue_cost;
mod queues;
mod quiet_partitions;
mod quorum;
mod rabbitmq;
mod slow_disk;
mod spread_reads;
mod start;
mod storage;
mod tls;
mod tls_peers;
mod transforms;
mod versus;

use anyhow::{Result, bail};

use crate::apache_kafka::ApacheKafka;
use crate::harness::Figure;
use crate::options::{Setup, Target};

/// Describes the method, for targets whose figures need that explanation.
pub(crate) fn method(target: Target, setup: &Setup) -> Result<Option<String>> {
    match target {
        Target::Rabbitmq
        | Target::OnePartition
        | Target::Keyed
        | Target::KeyedCluster
        | Target::Tailing
            if setup.without_peer =>
        {
            Ok(None)
        }
        Target::Queues | Target::Moving if setup.without_peer => {
            anyhow::bail!("it always runs its peers: leave out --without-peer")
        }
        Target::Rabbitmq => Ok(Some(rabbitmq::method())),
        Target::OnePartition | Target::Keyed | Target::KeyedCluster | Target::Tailing => {
            kafka::method(setup).map(Some)
        }
        Target::Transactions | Target::Cleaner | Target::Streams if !setup.without_peer => {
            let kafka = ApacheKafka::find(&setup.kafka_version)?.describe();
            Ok(Some(format!("{kafka} and Strandline ran in turns.")))
        }
        Target::Queues => queues::method(setup).map(Some),
        _ => Ok(None),
    }
}

/// Measures one target.
pub(crate) fn measure(target: Target, setup: &Setup) -> Result<Vec<Figure>> {
    match target {
        Target::BulkCpu => bulk_produce::cpu(setup),
        Target::BulkThroughput => bulk_produce::throughput(setup),
        Target::Instructions => instructions::measure(setup),
        Target::Durable => durable::measure(setup),
        Target::DurablePartitions => durable_partitions::measure(setup),
        Target::IdleLatency => idle_latency::measure(setup),
        Target::Quorum => quorum::measure(setup),
        Target::CatchUp => catch_up::measure(setup),
        Target::Memory => memory::measure(setup),
        Target::Start => start::measure(setup),
        Target::Failover => failover::measure(setup),
        Target::ManyPartitions => many_partitions::measure(setup),
        Target::Disturbed => disturbed::measure(setup),
        Target::SlowDisk => slow_disk::measure(setup),
        Target::SpreadReads => spread_reads::measure(setup),
        Target::OnePartition => kafka::measure(setup),
        Target::Keyed => kafka::keyed::measure(setup, false),
        Target::KeyedCluster => kafka::keyed::measure(setup, true),
        Target::Tailing => kafka::tailing::measure(setup),
        Target::Transactions => kafka::transactions::measure(setup),
        Target::Cleaner => kafka::cleaner::measure(setup),
        Target::Streams => kafka::streams::measure(setup),
        Target::Transforms => transforms::measure(setup),
        Target::CleanerMemory => kafka::cleaner::memory(setup),
        Target::QuietPartitions => quiet_partitions::measure(setup),
        Target::Rabbitmq => rabbitmq::measure(setup),
        Target::Moving => moving::measure(setup),
        Target::Hibernation => hibernation::measure(setup),
        Target::Profile => kafka::profile::measure(setup),
        Target::Client => client::measure(setup),
        Target::Groups => groups::measure(setup),
        Target::Tls => tls::measure(setup),
        Target::TlsPeers => tls_peers::measure(setup),
        Target::Handshakes => handshakes::measure(setup),
        Target::AccessCheck => access_check::measure(setup),
        Target::QueueCost => queue_cost::measure(setup),
        Target::Queues => queues::measure(setup),
        Target::DeepQueue => deep_queue::measure(setup),
        Target::ManyQueues => many_queues::measure(setup),
        Target::Churn => churn::measure(setup),
        Target::Limits => limits::measure(setup),
        Target::ConsoleLists => console_lists::measure(setup),
        Target::ConsoleLoad => console_load::measure(setup),
        Target::Versus => versus::measure(setup),
        Target::Noise => floors::against_itself(setup),
        Target::Storage => storage::measure(setup),
        Target::Floors => floors::all(setup),
        Target::All => bail!("not one target"),
    }
}
