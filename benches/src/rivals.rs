//! Runs other queue servers on free loopback ports, each with its own directory: RabbitMQ, LavinMQ and NATS.

use std::env;
use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use crate::broker::Durability;
use crate::cluster::free_ports;
use crate::harness::{Child, target_directory};

const READY_WITHIN: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The version that the target `rabbitmq` compares with.
pub(crate) const RABBITMQ_VERSION: &str = "4.2.5";
/// The script behind Debian's wrapper, which would switch to the system's user and directories.
const DEBIAN_RABBITMQ: &str = "/usr/lib/rabbitmq/bin/rabbitmq-server";
/// Raises the flow control above the publisher's window; by default a quorum queue accepts 32 messages at a time.
const RABBITMQ_TUNING: &str = "[{rabbit, [{quorum_commands_soft_limit, 5000}, {credit_flow_default_credit, {5000, 2500}}]}].\n";

/// A running server, killed on drop.
pub(crate) struct Rival {
    pub(crate) process: Child,
    pub(crate) address: SocketAddr,
    /// RabbitMQ's `epmd`.
    _port_mapper: Option<Child>,
}

/// RabbitMQ's start script, if it is installed.
pub(crate) fn rabbitmq_program() -> Option<PathBuf> {
    let debian = Some(PathBuf::from(DEBIAN_RABBITMQ)).filter(|path| path.is_file());
    debian.or_else(|| on_path("rabbitmq-server"))
}

/// RabbitMQ 4's start script. micromamba installs it from conda-forge into the target directory once.
pub(crate) fn rabbitmq_4() -> Result<PathBuf> {
    let prefix = target_directory()?.join(format!("rabbitmq-{RABBITMQ_VERSION}"));
    let marker = prefix.join("installed");
    if !marker.exists() {
        let done = Command::new("micromamba")
            .args([
                "create",
                "--quiet",
                "--yes",
                "--override-channels",
                "--channel",
                "conda-forge",
                "--prefix",
            ])
            .arg(&prefix)
            .args([&format!("rabbitmq-server={RABBITMQ_VERSION}"), "erlang=27"])
            .output()
            .context("running micromamba, which installs RabbitMQ 4; put it on PATH")?;
        let said = String::from_utf8_lossy(&done.stderr);
        ensure!(done.status.success(), "RabbitMQ is not installed: {said}");
        fs::write(marker, "")?;
    }
    Ok(prefix.join("lib/rabbitmq/sbin/rabbitmq-server"))
}

/// Finds a program on `PATH`.
pub(crate) fn on_path(name: &str) -> Option<PathBuf> {
    let directories = env::var_os("PATH")?;
    let mut paths = env::split_paths(&directories).map(|directory| directory.join(name));
    paths.find(|path| path.is_file())
}

/// The version of `nats-server`, and whether it can sync before it acknowledges, as 2.10 and later can.
pub(crate) fn nats_version(program: &Path) -> Result<(String, bool)> {
    let output = Command::new(program).arg("--version").output()?;
    let text = String::from_utf8_lossy(&output.stdout);
    let found = text.trim().rsplit_once(" v");
    let (_, version) = found.context("nats-server names no version")?;
    let numbers = version.split('.').map_while(|number| number.parse().ok());
    let numbers: Vec<u32> = numbers.collect();
    Ok((version.to_owned(), numbers >= vec![2, 10]))
}

impl Rival {
    /// One node without plugins.
    pub(crate) fn rabbitmq(program: &Path, home: &Path) -> Result<Self> {
        Self::rabbitmq_with(program, home, None)
    }

    /// With a port, also the management plugin.
    pub(crate) fn rabbitmq_with(
        program: &Path,
        home: &Path,
        management: Option<u16>,
    ) -> Result<Self> {
        fs::create_dir_all(home)?;
        let ports = free_ports(3)?;
        let (amqp, mapper, distribution) = (ports[0], ports[1], ports[2]);
        // Erlang is in the same prefix as `lib/rabbitmq/sbin/rabbitmq-server`.
        let erlang = program.ancestors().nth(4).map(|prefix| prefix.join("bin"));
        let path = env::var_os("PATH").unwrap_or_default();
        let path = env::join_paths(erlang.into_iter().chain(env::split_paths(&path)))?;
        // Without this one, Erlang would start a daemon that outlives the benchmark.
        let mut epmd = Command::new("epmd");
        epmd.env("PATH", &path)
            .args(["-address", "127.0.0.1", "-port", &mapper.to_string()]);
        let port_mapper = Self::start(&mut epmd, home, mapper)?.process;
        let mut settings = format!(
            "listeners.tcp.1 = 127.0.0.1:{amqp}\nvm_memory_high_watermark.relative = 0.6\n"
        );
        settings.extend(
            management.map(|port| {
                format!("management.tcp.ip = 127.0.0.1\nmanagement.tcp.port = {port}\n")
            }),
        );
        let plugins = management.map_or("[].\n", |_| "[rabbitmq_management].\n");
        let mut command = Command::new(program);
        for (variable, name, text) in [
            ("RABBITMQ_CONF_ENV_FILE", "env.conf", ""),
            ("RABBITMQ_CONFIG_FILE", "rabbitmq.conf", settings.as_str()),
            (
                "RABBITMQ_ADVANCED_CONFIG_FILE",
                "advanced.config",
                RABBITMQ_TUNING,
            ),
            ("RABBITMQ_ENABLED_PLUGINS_FILE", "plugins", plugins),
        ] {
            fs::write(home.join(name), text)?;
            command.env(variable, home.join(name));
        }
        command
            .env("HOME", home)
            .env("PATH", &path)
            .env("ERL_EPMD_PORT", mapper.to_string())
            .env("ERL_FLAGS", "-kernel inet_dist_use_interface {127,0,0,1}")
            // Makes the script replace itself with the Erlang VM, so that the child's CPU time is the server's.
            .env("RABBITMQ_ALLOW_INPUT", "true")
            .env("RABBITMQ_NODENAME", "bench@localhost")
            .env("RABBITMQ_DIST_PORT", distribution.to_string())
            .env("RABBITMQ_MNESIA_BASE", home.join("data"))
            .env("RABBITMQ_LOG_BASE", home.join("log"));
        Ok(Self {
            _port_mapper: Some(port_mapper),
            ..Self::start(&mut command, home, amqp)?
        })
    }

    /// LavinMQ 2 with its default settings.
    pub(crate) fn lavinmq(program: &Path, home: &Path) -> Result<Self> {
        fs::create_dir_all(home)?;
        let ports = free_ports(3)?;
        let mut settings = format!("[main]\ndata_dir = {}\n", home.join("data").display());
        for (section, port) in ["amqp", "mgmt", "mqtt"].iter().zip(&ports) {
            settings += &format!("[{section}]\nbind = 127.0.0.1\nport = {port}\n");
        }
        let file = home.join("lavinmq.ini");
        fs::write(&file, settings)?;
        Self::start(Command::new(program).arg("-c").arg(file), home, ports[0])
    }

    /// With JetStream. `Fsync` is `sync_interval: always`; `PageCache` is the default, a sync every two minutes.
    pub(crate) fn nats(program: &Path, home: &Path, durability: Durability) -> Result<Self> {
        fs::create_dir_all(home)?;
        let port = free_ports(1)?[0];
        let sync = match durability {
            Durability::Fsync => "sync_interval: always",
            Durability::PageCache => "",
        };
        let settings =
            format!("listen: \"127.0.0.1:{port}\"\njetstream {{\nstore_dir: data\n{sync}\n}}\n");
        let file = home.join("nats.conf");
        fs::write(&file, settings)?;
        Self::start(Command::new(program).arg("-c").arg(file), home, port)
    }

    /// Starts `command` in `home` and waits until `port` accepts connections.
    fn start(command: &mut Command, home: &Path, port: u16) -> Result<Self> {
        let log_path = home.join("output.log");
        let log = File::options().append(true).create(true).open(&log_path)?;
        command.current_dir(home).stdout(log.try_clone()?);
        let process = Child::spawn(command.stderr(log))?;
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let deadline = Instant::now() + READY_WITHIN;
        while TcpStream::connect(address).is_err() {
            ensure!(
                Instant::now() < deadline,
                "{} does not listen within {READY_WITHIN:?}; it said: {}",
                command.get_program().display(),
                fs::read_to_string(&log_path).unwrap_or_default()
            );
            thread::sleep(POLL_INTERVAL);
        }
        Ok(Self {
            process,
            address,
            _port_mapper: None,
        })
    }
}
