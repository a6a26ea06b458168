//! The broker under test: the release binary `strand broker`, in a process of its own, on free loopback ports.

use std::env;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use rpc::v1::topic_client::TopicClient;
use rpc::v1::{
    CreateTopicRequest, DeleteTopicRequest, GetTopicRequest, PartitionInfo, UpdateTopicRequest,
};
use tonic::transport::{Channel, Endpoint};

use crate::harness::{Child, Pass, target_directory, wait_for};
use crate::load::{Protocol, block_on};

/// The listener flags. Each listener gets a free port, because brokers on one machine cannot share the defaults.
pub(crate) const LISTENERS: [&str; 4] = ["--grpc", "--peer", "--http", "--kafka"];
/// Index of the peer listener in `LISTENERS`.
pub(crate) const PEER_LISTENER: usize = 1;

/// Timeout for a new topic's leader elections.
const LED_WITHIN: Duration = Duration::from_secs(60);
const LED_POLL_INTERVAL: Duration = Duration::from_millis(1);
/// Timeout for the removal of a deleted topic's files.
const DELETED_WITHIN: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// What an acknowledgement waits for: the topic config `durability`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Durability {
    Fsync,
    PageCache,
}

impl Durability {
    /// The value of the topic config.
    pub(crate) fn config(self) -> String {
        let name = match self {
            Self::Fsync => "fsync",
            Self::PageCache => "page-cache",
        };
        name.to_owned()
    }
}

/// Returns the `named` binary, or builds the broker with cargo.
pub(crate) fn program(named: Option<&Path>) -> Result<PathBuf> {
    if let Some(named) = named {
        return Ok(named.to_owned());
    }
    let built = cargo()
        .args(["build", "--quiet", "--release", "--package", "strandline"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .status()
        .context("running cargo; name the broker's program with --broker instead")?;
    ensure!(built.success(), "the broker does not build");
    Ok(target_directory()?.join("release/strand"))
}

/// Cargo, without the variables that describe the running package: `ring` is compiled again whenever they change.
fn cargo() -> Command {
    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            cargo.env_remove(name);
        }
    }
    cargo
}

/// A running broker.
pub(crate) struct Broker {
    process: Child,
    grpc: SocketAddr,
    kafka: SocketAddr,
    http: SocketAddr,
    /// `None` in a build from before the AMQP port.
    amqp: Option<SocketAddr>,
    data: PathBuf,
}

impl Broker {
    /// Starts a broker and waits for its ready line. Its log goes to a file next to the data directory.
    pub(crate) fn start(program: &Path, data: &Path) -> Result<Self> {
        Self::start_under::<&str>(&[], program, data)
    }

    /// Like `start`, under a wrapper command such as `valgrind`.
    pub(crate) fn start_under<W: AsRef<OsStr>>(
        wrapper: &[W],
        program: &Path,
        data: &Path,
    ) -> Result<Self> {
        let command = match wrapper {
            [] => Command::new(program),
            [wrapper, arguments @ ..] => {
                let mut command = Command::new(wrapper);
                command.args(arguments).arg(program);
                command
            }
        };
        Self::launch(command, data, &loopback_listeners())
    }

    /// Like `start`, with more flags.
    pub(crate) fn start_with(
        program: &Path,
        data: &Path,
        more: &[impl AsRef<str>],
    ) -> Result<Self> {
        let mut flags = loopback_listeners();
        flags.extend(more.iter().map(|flag| flag.as_ref().to_owned()));
        Self::launch(Command::new(program), data, &flags)
    }

    /// Runs `command` as a broker. The flags must include the listeners.
    pub(crate) fn launch(mut command: Command, data: &Path, flags: &[String]) -> Result<Self> {
        let program = command.get_program().to_owned();
        let words_path = data.with_extension("log");
        let words = File::options()
            .append(true)
            .create(true)
            .open(&words_path)
            .context("creating a file for the broker's words")?;
        command.arg("broker").arg("--data").arg(data);
        command.args(flags).stderr(words);
        // `--amqp` as a variable: an older build, which a benchmark may compare with, would refuse the flag.
        command.env("STRAND_AMQP", "127.0.0.1:0");
        command.env("STRAND_REGISTRY", "off");
        // The benchmarks' own variable, which the broker would take for a misspelled setting.
        command.env_remove("STRAND_BIN");
        let started = Child::start(&mut command, ready_addresses).with_context(|| {
            let words = fs::read_to_string(&words_path).unwrap_or_default();
            format!("starting {}; it said: {words}", program.display())
        });
        let (process, ([grpc, kafka, http], amqp)) = started?;
        Ok(Self {
            process,
            grpc,
            kafka,
            http,
            amqp,
            data: data.to_owned(),
        })
    }

    /// The gRPC address.
    pub(crate) fn address(&self) -> SocketAddr {
        self.grpc
    }

    pub(crate) fn kafka_address(&self) -> SocketAddr {
        self.kafka
    }

    pub(crate) fn http_address(&self) -> SocketAddr {
        self.http
    }

    pub(crate) fn amqp_address(&self) -> Result<SocketAddr> {
        self.amqp.context("this build has no AMQP port")
    }

    pub(crate) fn admin_socket(&self) -> PathBuf {
        self.data.join("admin.sock")
    }

    /// The process id; the wrapper's, if there is one.
    pub(crate) fn process_id(&self) -> u32 {
        self.process.id()
    }

    /// CPU seconds used so far.
    pub(crate) fn cpu_seconds(&self) -> Result<f64> {
        self.process.cpu_seconds()
    }

    /// Sends SIGTERM and waits for the exit.
    pub(crate) fn stop(mut self) -> Result<()> {
        self.process.terminate()
    }

    /// Sends SIGKILL.
    pub(crate) fn kill(self) -> Result<()> {
        self.process.kill()
    }

    /// Runs a load on the gRPC port and adds the broker's CPU time to the result.
    pub(crate) fn measure(&self, load: impl FnOnce(SocketAddr) -> Result<Pass>) -> Result<Pass> {
        self.measure_at(Protocol::Grpc, load)
    }

    /// Like `measure`, on either port.
    pub(crate) fn measure_at(
        &self,
        protocol: Protocol,
        load: impl FnOnce(SocketAddr) -> Result<Pass>,
    ) -> Result<Pass> {
        let address = match protocol {
            Protocol::Grpc => self.grpc,
            Protocol::Kafka => self.kafka,
        };
        self.process.measure(|| load(address))
    }

    /// Creates a topic, and waits until every partition has a leader.
    pub(crate) fn create_topic(
        &self,
        name: &str,
        partitions: i32,
        durability: Durability,
    ) -> Result<()> {
        with_topics(self.grpc, async |mut topics| {
            let request = CreateTopicRequest {
                name: name.to_owned(),
                partitions: Some(partitions),
                configs: [("durability".to_owned(), durability.config())].into(),
                ..CreateTopicRequest::default()
            };
            topics.create_topic(request).await?;
            let deadline = Instant::now() + LED_WITHIN;
            while Instant::now() < deadline {
                let name = name.to_owned();
                let answer = topics.get_topic(GetTopicRequest { name }).await?;
                let topic = answer.into_inner().topic.unwrap_or_default();
                if topic.partitions.len() == partitions as usize
                    && topic.partitions.iter().all(|p| p.leader.is_some())
                {
                    return Ok(());
                }
                tokio::time::sleep(LED_POLL_INTERVAL).await;
            }
            bail!("{name} has no leader within {LED_WITHIN:?}")
        })
    }

    /// A topic's partitions, as this broker knows them.
    pub(crate) fn partitions(&self, topic: &str) -> Result<Vec<PartitionInfo>> {
        with_topics(self.grpc, async |mut topics| {
            let name = topic.to_owned();
            let answer = topics.get_topic(GetTopicRequest { name }).await?;
            let topic = answer.into_inner().topic.context("no such topic")?;
            Ok(topic.partitions)
        })
    }

    /// Deletes a topic and waits until its files are removed, so that no pass pays for unlinking them.
    pub(crate) fn delete_topic(&self, name: &str) -> Result<()> {
        let before = self.topic_directories()?;
        self.begin_deleting(name)?;
        let what = format!("the removal of the files of {name}");
        wait_for(&what, DELETED_WITHIN, POLL_INTERVAL, || {
            Ok(self.topic_directories()? < before)
        })
    }

    /// Deletes a topic. The broker removes its files afterwards.
    pub(crate) fn begin_deleting(&self, name: &str) -> Result<()> {
        with_topics(self.grpc, async |mut topics| {
            let name = name.to_owned();
            topics.delete_topic(DeleteTopicRequest { name }).await?;
            Ok(())
        })
    }

    /// Sets one config of a topic.
    pub(crate) fn set_config(&self, topic: &str, config: &str, value: &str) -> Result<()> {
        with_topics(self.grpc, async |mut topics| {
            let request = UpdateTopicRequest {
                name: topic.to_owned(),
                set: [(config.to_owned(), value.to_owned())].into(),
                ..UpdateTopicRequest::default()
            };
            topics.update_topic(request).await?;
            Ok(())
        })
    }

    fn topic_directories(&self) -> Result<usize> {
        Ok(fs::read_dir(self.data.join("partitions"))?.count())
    }
}

/// Flags that bind every listener to a free loopback port.
fn loopback_listeners() -> Vec<String> {
    let flags = LISTENERS.map(|listener| [listener.to_owned(), "127.0.0.1:0".to_owned()]);
    flags.concat()
}

/// Runs `ask` with a topic client on a new connection.
pub(crate) fn with_topics<T>(
    server: SocketAddr,
    ask: impl AsyncFnOnce(TopicClient<Channel>) -> Result<T>,
) -> Result<T> {
    connected(server, async |channel| ask(TopicClient::new(channel)).await)
}

/// Runs `ask` on a new gRPC connection.
pub(crate) fn connected<T>(
    server: SocketAddr,
    ask: impl AsyncFnOnce(Channel) -> Result<T>,
) -> Result<T> {
    block_on(async {
        let endpoint = Endpoint::from_shared(format!("http://{server}"))?;
        ask(endpoint.connect().await?).await
    })
}

/// Parses the gRPC, Kafka, HTTP and AMQP addresses from the broker's ready line.
fn ready_addresses(line: &str) -> Option<([SocketAddr; 3], Option<SocketAddr>)> {
    let (_, rest) = line.split_once(" ready: ")?;
    let address = |name| {
        let mut listeners = rest.split(", ");
        let address = listeners.find_map(|listener| listener.strip_prefix(name))?;
        address.parse().ok()
    };
    let required = [address("grpc ")?, address("kafka ")?, address("http ")?];
    Some((required, address("amqp ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ready_line_tells_the_addresses() {
        let line = "strand broker 0 ready: grpc 127.0.0.1:7700, kafka 127.0.0.1:9092, http 127.0.0.1:7702, data ./d";
        let (required, amqp) = ready_addresses(line).unwrap();
        assert_eq!(required.map(|address| address.port()), [7700, 9092, 7702]);
        assert_eq!(amqp, None);
        let line = line.replace(", data", ", amqp 127.0.0.1:5672, data");
        assert_eq!(ready_addresses(&line).unwrap().1.unwrap().port(), 5672);
        assert_eq!(ready_addresses("something else"), None);
    }
}
