//! Runs Apache Kafka as nodes that are both controller and broker, on free loopback ports.
//!
//! The JVM options are those of `kafka-server-start.sh`, the settings those of the release's `server.properties`. Maven
//! downloads the jars once.

mod jars;

use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use crate::cluster::free_ports;
use crate::harness::Child;
use crate::kafka_topics::listed_brokers;

use jars::jars;

/// From Kafka 4's `kafka-server-start.sh` and `kafka-run-class.sh`.
const JVM_OPTIONS: [&str; 8] = [
    "-Xmx1G",
    "-Xms1G",
    "-server",
    "-XX:+UseG1GC",
    "-XX:MaxGCPauseMillis=20",
    "-XX:InitiatingHeapOccupancyPercent=35",
    "-XX:+ExplicitGCInvokesConcurrent",
    "-Djava.awt.headless=true",
];

/// From the release's `config/server.properties`, without addresses and paths.
const SETTINGS: &str = "\
process.roles=broker,controller
inter.broker.listener.name=PLAINTEXT
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
num.partitions=1
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.retention.hours=168
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
";

/// An arbitrary id: 16 bytes in URL-safe base64.
const CLUSTER_ID: &str = "U3RyYW5kbGluZUJlbmNoZQ";

const READY_WITHIN: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// An installation of Apache Kafka.
pub(crate) struct ApacheKafka {
    version: String,
    java: String,
    class_path: OsString,
    settings: &'static str,
}

impl ApacheKafka {
    /// Locates Java and Kafka's jars, downloading the jars if necessary.
    pub(crate) fn find(version: &str) -> Result<Self> {
        let java = java_version()?;
        Ok(Self {
            version: version.to_owned(),
            java,
            class_path: jars("kafka_2.13", version)?.join("*").into(),
            settings: "",
        })
    }

    /// Adds Kafka Streams to the class path.
    pub(crate) fn with_streams(mut self) -> Result<Self> {
        self.class_path.push(":");
        self.class_path
            .push(jars("kafka-streams", &self.version)?.join("*"));
        Ok(self)
    }

    /// Adds lines to `server.properties`.
    pub(crate) fn with_settings(self, settings: &'static str) -> Self {
        Self { settings, ..self }
    }

    /// The Kafka and Java versions, for the report.
    pub(crate) fn describe(&self) -> String {
        format!("Apache Kafka {} on Java {}", self.version, self.java)
    }

    /// `java`, with Kafka's jars on its class path.
    pub(crate) fn java(&self) -> Command {
        let mut java = Command::new("java");
        java.arg("-Dorg.slf4j.simpleLogger.defaultLogLevel=warn");
        java.arg("-cp").arg(&self.class_path);
        java
    }

    /// Starts a cluster on empty directories in `home`. Returns the first node's address once it lists all nodes.
    pub(crate) fn start(&self, home: &Path, nodes: usize) -> Result<(Vec<Child>, SocketAddr)> {
        let ports = free_ports(2 * nodes)?;
        let (clients, controllers) = ports.split_at(nodes);
        let voters = controllers.iter().enumerate();
        let voters: Vec<_> = voters
            .map(|(id, port)| format!("{id}@127.0.0.1:{port}"))
            .collect();
        let log_path = home.join("kafka.log");
        let log = File::create(&log_path).context("creating Kafka's log file")?;
        let mut processes = Vec::new();
        for (id, (client, controller)) in clients.iter().zip(controllers).enumerate() {
            let data = home.join(format!("kafka-{id}"));
            let settings = data.with_extension("properties");
            let text = format!(
                "{SETTINGS}node.id={id}\n\
                 listeners=PLAINTEXT://127.0.0.1:{client},CONTROLLER://127.0.0.1:{controller}\n\
                 advertised.listeners=PLAINTEXT://127.0.0.1:{client}\n\
                 controller.quorum.voters={}\n\
                 log.dirs={}\n",
                voters.join(","),
                data.display()
            );
            fs::write(&settings, text + self.settings).context("writing Kafka's settings")?;
            self.format(&settings)?;
            let mut command = self.java();
            command.args(JVM_OPTIONS).arg("kafka.Kafka").arg(&settings);
            command.stdout(log.try_clone()?).stderr(log.try_clone()?);
            processes.push(Child::spawn(&mut command)?);
        }
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, clients[0]));
        await_brokers(address, nodes).with_context(|| {
            let said = fs::read_to_string(&log_path).unwrap_or_default();
            format!("starting Kafka; it said: {said}")
        })?;
        Ok((processes, address))
    }

    /// A data directory must be formatted before the first start.
    fn format(&self, settings: &Path) -> Result<()> {
        let done = self
            .java()
            .args(["kafka.tools.StorageTool", "format"])
            .args(["--cluster-id", CLUSTER_ID, "--config"])
            .arg(settings)
            .output()
            .context("running Kafka's StorageTool")?;
        let words = String::from_utf8_lossy(&done.stderr);
        ensure!(done.status.success(), "Kafka's StorageTool failed: {words}");
        Ok(())
    }
}

/// The version of the `java` on `PATH`.
fn java_version() -> Result<String> {
    let asked = Command::new("java").arg("-version").output();
    let asked = asked.map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => anyhow::anyhow!(
            "`java` is missing: Apache Kafka 4 needs Java 17 or newer \
             (Debian, Ubuntu: `apt install openjdk-17-jdk-headless maven`)"
        ),
        _ => anyhow::Error::new(error).context("running `java -version`"),
    })?;
    // openjdk version "17.0.15" 2025-04-15
    let words = String::from_utf8_lossy(&asked.stderr);
    let version = words
        .split('"')
        .nth(1)
        .context("`java -version` names no version")?;
    Ok(version.to_owned())
}

fn await_brokers(address: SocketAddr, nodes: usize) -> Result<()> {
    let deadline = Instant::now() + READY_WITHIN;
    loop {
        match listed_brokers(address) {
            Ok(listed) if listed == nodes => return Ok(()),
            answer if Instant::now() >= deadline => {
                anyhow::bail!(
                    "it lists {} of {nodes} brokers after {READY_WITHIN:?}",
                    answer?
                );
            }
            _ => thread::sleep(POLL_INTERVAL),
        }
    }
}
