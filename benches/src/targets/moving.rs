//! The move from RabbitMQ: importing messages, and listing queues over the management API. Both servers run throughout.

use std::net::{Ipv4Addr, SocketAddr};
use std::process::Command;
use std::time::Instant;

use amqp_wire::FieldTable;
use anyhow::{Result, ensure};

use super::Setup;
use super::many_queues::{declare_all, fill_in_turn};
use crate::broker::Broker;
use crate::cluster::free_ports;
use crate::harness::metric::{MESSAGE_RATE, TIME};
use crate::harness::{Bound, Figure, Pass, Scratch, Subject, alternate};
use crate::load::{AmqpPublisher, QueueAt, SMALL_BYTES, WINDOW, block_on, publish};
use crate::rivals::{Rival, rabbitmq_4};
use crate::wire::{AmqpConnection, timed_page};

const TARGET: &str = "moving";
const QUEUES: usize = 10_000;
const MESSAGES: u64 = 200_000;

struct MovingServers<'a> {
    setup: &'a Setup,
    broker: Broker,
    rabbitmq: Rival,
}

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let (scratch, program) = (Scratch::new()?, rabbitmq_4()?);
    let (home, ports) = (std::path::absolute(scratch.path())?, free_ports(2)?);
    let [ours, theirs] = [0, 1].map(|at| SocketAddr::from((Ipv4Addr::LOCALHOST, ports[at])));
    let flags = [format!("--management={ours}")];
    let servers = MovingServers {
        setup,
        broker: Broker::start_with(&setup.broker, &home.join("data"), &flags)?,
        rabbitmq: Rival::rabbitmq_with(&program, &home.join("rabbitmq"), Some(theirs.port()))?,
    };
    let mut figures = Vec::new();
    for (kind, bytes) in [
        ("classic", SMALL_BYTES),
        ("classic", 1 << 10),
        ("quorum", 1 << 10),
    ] {
        let what = format!("import, {kind} queue, {bytes} B");
        if setup.runs(&what) {
            figures.push(servers.import(what, kind, bytes)?);
        }
    }
    if setup.runs("listing") {
        figures.extend(servers.listing(ours, theirs)?);
    }
    Ok(figures)
}

impl MovingServers<'_> {
    /// The queue is named by its type.
    fn import(&self, what: String, queue: &str, bytes: usize) -> Result<Figure> {
        let (here, there) = (self.broker.amqp_address()?, self.rabbitmq.address);
        for server in [here, there] {
            AmqpConnection::open(server)?.declare(
                queue,
                &FieldTable::default().with("x-queue-type", queue.into()),
            )?;
        }
        let fill = |server| {
            publish(
                &mut AmqpPublisher::open(server, &[queue], bytes)?,
                bytes,
                WINDOW,
                |sent| sent >= MESSAGES,
            )
        };
        // It fails unless each message arrives once.
        let drain = |server| QueueAt::amqp(server, queue).drain(WINDOW);
        let import = Subject::new("the import", || {
            fill(there)?;
            let (_, seconds) = self.strand(&[
                "queue",
                "import",
                "--yes",
                "--from",
                &format!("amqp://guest:guest@{there}"),
                queue,
            ])?;
            Ok(Pass {
                seconds,
                ..drain(here)?
            })
        });
        let floor = Subject::new("consuming there, or sending here", || {
            fill(there)?;
            let seconds = drain(there)?.seconds.max(fill(here)?.seconds);
            Ok(Pass {
                seconds,
                ..drain(here)?
            })
        });
        let rounds = alternate(self.setup.long_rounds, vec![import, floor])?;
        let floor = (1, "the slower of consuming there and sending here");
        let figure = rounds.compared(TARGET, what, MESSAGE_RATE, 0, floor);
        Ok(figure.with_bound(Bound::AtLeast(0.8)))
    }

    fn listing(&self, ours: SocketAddr, theirs: SocketAddr) -> Result<Vec<Figure>> {
        let populate = |server| fill_in_turn(server, &declare_all(server, QUEUES)?, QUEUES as u64);
        let by_http = |server| {
            let (text, time) = block_on(timed_page(server, "/api/queues"))?;
            listed(&text, time.as_secs_f64())
        };
        let against = |name, bound, floor: &dyn Fn() -> Result<Pass>| -> Result<Figure> {
            let rounds = alternate(
                self.setup.rounds,
                vec![
                    Subject::new("HTTP", || by_http(ours)),
                    Subject::new(name, floor),
                ],
            )?;
            let what = format!("listing {QUEUES} queues over HTTP");
            let figure = rounds.compared(TARGET, what, TIME, 0, (1, name));
            Ok(figure.with_bound(Bound::AtMost(bound)))
        };
        populate(self.broker.amqp_address()?)?;
        let what = "the first listing, which waits for rates";
        let first = Figure::once(TARGET, what, by_http(ours)?.seconds * 1e3, "ms");
        // Before RabbitMQ has its queues, which take CPU time while idle.
        let command = against("strand queue list", 1.5, &|| {
            let (text, seconds) = self.strand(&["queue", "list"])?;
            listed(&text, seconds)
        })?;
        populate(self.rabbitmq.address)?;
        Ok(vec![
            first,
            command,
            against("RabbitMQ", 1.0, &|| by_http(theirs))?,
        ])
    }

    /// A command's output, and its seconds from start to exit.
    fn strand(&self, arguments: &[&str]) -> Result<(String, f64)> {
        let began = Instant::now();
        let done = Command::new(&self.setup.broker)
            .arg(format!("--server={}", self.broker.address()))
            .args(arguments)
            .output()?;
        let seconds = began.elapsed().as_secs_f64();
        ensure!(
            done.status.success(),
            "strand failed: {}",
            String::from_utf8_lossy(&done.stderr)
        );
        Ok((String::from_utf8(done.stdout)?, seconds))
    }
}

fn listed(text: &str, seconds: f64) -> Result<Pass> {
    let names = text
        .split("queue-")
        .filter(|rest| rest.starts_with(char::is_numeric))
        .count();
    ensure!(names == QUEUES, "{names} of {QUEUES} queues are listed");
    Ok(Pass {
        seconds,
        batches: names as u64,
        ..Pass::default()
    })
}
