//! Runs Apache Kafka as one combined controller and broker, on free loopback ports.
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
use crate::kafka_topics::is_ready;

use jars::jars;

/// From Kafka 4's `kafka-server-start.sh` and `kafka-run-class.sh`, except that only warnings are logged.
const JVM_OPTIONS: [&str; 9] = [
    "-Xmx1G",
    "-Xms1G",
    "-server",
    "-XX:+UseG1GC",
    "-XX:MaxGCPauseMillis=20",
    "-XX:InitiatingHeapOccupancyPercent=35",
    "-XX:+ExplicitGCInvokesConcurrent",
    "-Djava.awt.headless=true",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
];

/// From the release's `config/server.properties`, without addresses and paths.
const SETTINGS: &str = "\
process.roles=broker,controller
node.id=1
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
}

impl ApacheKafka {
    /// Locates Java and Kafka's jars, downloading the jars if necessary.
    pub(crate) fn find(version: &str) -> Result<Self> {
        let java = java_version()?;
        Ok(Self {
            version: version.to_owned(),
            java,
            class_path: jars(version)?.join("*").into(),
        })
    }

    /// The Kafka and Java versions, for the report.
    pub(crate) fn describe(&self) -> String {
        format!("Apache Kafka {} on Java {}", self.version, self.java)
    }

    /// Starts Kafka on an empty data directory and waits until its client port responds.
    pub(crate) fn start(&self, data: &Path) -> Result<(Child, SocketAddr)> {
        let ports = free_ports(2)?;
        let (clients, controller) = (ports[0], ports[1]);
        let settings = data.with_extension("properties");
        let locations = format!(
            "listeners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{controller}\n\
             advertised.listeners=PLAINTEXT://127.0.0.1:{clients}\n\
             controller.quorum.bootstrap.servers=127.0.0.1:{controller}\n\
             log.dirs={}\n",
            data.display()
        );
        fs::write(&settings, format!("{SETTINGS}{locations}"))
            .context("writing Kafka's settings")?;
        self.format(&settings)?;
        let words_path = data.with_extension("log");
        let words = File::create(&words_path).context("creating a file for Kafka's words")?;
        let mut command = Command::new("java");
        command.args(JVM_OPTIONS).arg("-cp").arg(&self.class_path);
        command.arg("kafka.Kafka").arg(&settings);
        command.stdout(words.try_clone()?).stderr(words);
        let child = Child::spawn(&mut command)?;
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, clients));
        let ready = await_answer(address).with_context(|| {
            let words = fs::read_to_string(&words_path).unwrap_or_default();
            format!("starting Kafka; it said: {words}")
        });
        ready.map(|()| (child, address))
    }

    /// A data directory must be formatted before the first start.
    fn format(&self, settings: &Path) -> Result<()> {
        let done = Command::new("java")
            .arg("-cp")
            .arg(&self.class_path)
            .args(["kafka.tools.StorageTool", "format", "--standalone"])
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
             (Debian, Ubuntu: `apt install openjdk-17-jre-headless maven`)"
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

fn await_answer(address: SocketAddr) -> Result<()> {
    let deadline = Instant::now() + READY_WITHIN;
    loop {
        match is_ready(address) {
            Ok(true) => return Ok(()),
            answer if Instant::now() >= deadline => {
                answer?;
                anyhow::bail!("it lists no broker after {READY_WITHIN:?}");
            }
            _ => thread::sleep(POLL_INTERVAL),
        }
    }
}
