//! The servers that the target `queues` compares, each with one empty queue. All run at once; one has load at a time.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use amqp_wire::{FieldTable, FieldValue};
use anyhow::{Context, Result};
use model::name::QUEUE_LOGS_TOPIC;

use crate::broker::{Broker, Durability};
use crate::harness::Pass;
use crate::load::{QueueAt, QueueProtocol, create_work_queue};
use crate::rivals::{Rival, nats_version, on_path, rabbitmq_program};
use crate::wire::AmqpConnection;

pub(super) const FSYNC: &str = "AMQP, fsync";
pub(super) const PAGE_CACHE: &str = "AMQP, page-cache";
pub(super) const GRPC: &str = "gRPC, fsync";
pub(super) const RABBITMQ: &str = "RabbitMQ, quorum queue";
pub(super) const LAVINMQ: &str = "LavinMQ";
pub(super) const NATS_SYNCED: &str = "JetStream, sync_interval always";
pub(super) const NATS_DEFAULT: &str = "JetStream, default: no sync before an ack";

const QUEUE: &str = "work";

/// The other servers' programs.
pub(super) struct Installed {
    rabbitmq: Option<PathBuf>,
    lavinmq: Option<PathBuf>,
    /// With its version, and whether it can sync before it acknowledges.
    nats: Option<(PathBuf, String, bool)>,
}

impl Installed {
    pub(super) fn find() -> Result<Self> {
        let mut nats = None;
        if let Some(program) = on_path("nats-server") {
            let (version, can_sync) = nats_version(&program)?;
            nats = Some((program, version, can_sync));
        }
        Ok(Self {
            rabbitmq: rabbitmq_program(),
            lavinmq: on_path("lavinmq"),
            nats,
        })
    }

    /// One line per server.
    pub(super) fn describe(&self) -> String {
        let rabbitmq = match self.rabbitmq {
            Some(_) => "RabbitMQ's quorum queue syncs before it confirms: compared with fsync.",
            None => {
                "SKIPPED: RabbitMQ; `rabbitmq-server` is not on PATH. Its target is NOT CHECKED."
            }
        };
        let lavinmq = match self.lavinmq {
            Some(_) => "LavinMQ with its default settings is compared with page-cache.",
            None => "SKIPPED: LavinMQ; `lavinmq` is not on PATH. Its target is NOT CHECKED.",
        };
        let nats = match &self.nats {
            Some((_, version, true)) => format!(
                "NATS {version}: `sync_interval: always` is compared with fsync, its default with page-cache."
            ),
            Some((_, version, false)) => format!(
                "NATS {version}: its default is compared with page-cache. SKIPPED: with fsync, which needs 2.10."
            ),
            None => "SKIPPED: NATS JetStream; `nats-server` is not on PATH.".to_owned(),
        };
        format!("{rabbitmq}\n{lavinmq}\n{nats}")
    }

    /// Starts three Strandline brokers and every installed server, in directories below `home`.
    pub(super) fn start(&self, broker: &Path, home: &Path) -> Result<Vec<Contender>> {
        let home = std::path::absolute(home)?;
        let quorum = FieldTable::default().with("x-queue-type", FieldValue::from("quorum"));
        let mut all = Vec::new();
        for (name, protocol, durability) in [
            (FSYNC, QueueProtocol::Amqp, Durability::Fsync),
            (PAGE_CACHE, QueueProtocol::Amqp, Durability::PageCache),
            (GRPC, QueueProtocol::Grpc, Durability::Fsync),
        ] {
            let broker = Broker::start(broker, &home.join(format!("strand-{}", all.len())))?;
            AmqpConnection::open(broker.amqp_address()?)?.declare(QUEUE, &quorum)?;
            broker.set_config(QUEUE_LOGS_TOPIC, "durability", &durability.config())?;
            let address = match protocol {
                QueueProtocol::Grpc => broker.address(),
                _ => broker.amqp_address()?,
            };
            all.push(Contender {
                name,
                protocol,
                address,
                server: Server::Strand(broker),
            });
        }
        if let Some(program) = &self.rabbitmq {
            let rival = Rival::rabbitmq(program, &home.join("rabbitmq"))?;
            let declared = AmqpConnection::open(rival.address)?.declare(QUEUE, &quorum);
            declared.context(RABBITMQ)?;
            all.push(Contender::of(RABBITMQ, QueueProtocol::Amqp, rival));
        }
        if let Some(program) = &self.lavinmq {
            let rival = Rival::lavinmq(program, &home.join("lavinmq"))?;
            let mut connection = AmqpConnection::open(rival.address).context(LAVINMQ)?;
            connection.declare(QUEUE, &FieldTable::default())?;
            all.push(Contender::of(LAVINMQ, QueueProtocol::Amqp, rival));
        }
        if let Some((program, _, can_sync)) = &self.nats {
            let synced = can_sync.then_some((NATS_SYNCED, Durability::Fsync));
            let default = (NATS_DEFAULT, Durability::PageCache);
            for (name, durability) in synced.into_iter().chain([default]) {
                let home = home.join(format!("nats-{}", durability.config()));
                let rival = Rival::nats(program, &home, durability)?;
                create_work_queue(rival.address, QUEUE).context(name)?;
                all.push(Contender::of(name, QueueProtocol::JetStream, rival));
            }
        }
        Ok(all)
    }
}

pub(super) struct Contender {
    pub(super) name: &'static str,
    protocol: QueueProtocol,
    address: SocketAddr,
    server: Server,
}

enum Server {
    Strand(Broker),
    Other(Rival),
}

impl Contender {
    fn of(name: &'static str, protocol: QueueProtocol, rival: Rival) -> Self {
        Self {
            name,
            protocol,
            address: rival.address,
            server: Server::Other(rival),
        }
    }

    pub(super) fn queue(&self) -> QueueAt<'static> {
        QueueAt {
            protocol: self.protocol,
            server: self.address,
            queue: QUEUE,
        }
    }

    /// Runs a load and adds the server's CPU time to the result.
    pub(super) fn measure(&self, load: impl FnOnce() -> Result<Pass>) -> Result<Pass> {
        match &self.server {
            Server::Strand(broker) => broker.measure(|_| load()),
            Server::Other(rival) => rival.process.measure(load),
        }
    }
}
