//! Starts, restarts and stops the brokers of a throw-away cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::time::Duration;

use cli_records::failure::CliError;
use cli_records::output::{notice, write_line};
use rustix::process::Signal;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

use super::failed;
use super::layout::{DevBrokerAddresses, DevDataRoot, addresses};
use super::process::{DevBroker, DevBrokerEvent};

const CLUSTER_NAME: &str = "--cluster-name";

/// Delay before a killed broker restarts, long enough to observe the failover.
const RESTART_DELAY: Duration = Duration::from_secs(5);

/// How long brokers may take to stop before they are killed.
const STOP_WAIT: Duration = Duration::from_secs(30);

/// How long to wait for a killed process to exit.
const KILL_WAIT: Duration = Duration::from_secs(5);

pub(super) struct Supervisor {
    fate: String,
    has_console: bool,
    all_addresses: Vec<DevBrokerAddresses>,
    arguments: BTreeMap<u32, Vec<String>>,
    running: BTreeMap<u32, DevBroker>,
    ready: BTreeSet<u32>,
    announced: bool,
    event_sender: UnboundedSender<(u32, DevBrokerEvent)>,
    events: UnboundedReceiver<(u32, DevBrokerEvent)>,
}

impl Supervisor {
    /// Starts every broker.
    pub(super) fn start(
        home: &DevDataRoot,
        brokers: u32,
        flags: &[String],
    ) -> Result<Self, CliError> {
        let all_addresses = addresses(brokers)?;
        let own = all_addresses.iter().zip(0..);
        let arguments = own
            .map(|(broker, id)| (id, arguments(id, broker, home, &all_addresses, flags)))
            .collect();
        let (event_sender, events) = unbounded_channel();
        let mut cluster = Self {
            fate: home.describe(),
            has_console: has_console(flags),
            arguments,
            running: BTreeMap::new(),
            ready: BTreeSet::new(),
            announced: false,
            all_addresses,
            event_sender,
            events,
        };
        for id in 0..brokers {
            if let Err(error) = cluster.spawn(id) {
                cluster.kill();
                return Err(failed(format!("cannot start broker {id}: {error}")));
            }
        }
        Ok(cluster)
    }

    fn spawn(&mut self, id: u32) -> io::Result<()> {
        let arguments = self.arguments.get(&id).map_or(&[][..], Vec::as_slice);
        let member = DevBroker::spawn(id, arguments, &self.event_sender)?;
        self.running.insert(id, member);
        Ok(())
    }

    /// Runs until a signal arrives or the cluster fails.
    pub(super) async fn run(mut self) -> Result<(), CliError> {
        let outcome = self.serve().await;
        notice("stopping the brokers; another Ctrl-C kills them");
        self.stop().await;
        outcome
    }

    async fn serve(&mut self) -> Result<(), CliError> {
        let mut stop = std::pin::pin!(stop_signal()?);
        let mut away: BTreeMap<u32, Instant> = BTreeMap::new();
        loop {
            let back = away.iter().map(|(id, at)| (*at, *id)).min();
            let back = async {
                match back {
                    Some((at, id)) => {
                        sleep_until(at).await;
                        id
                    }
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                signal = &mut stop => {
                    notice(signal);
                    return Ok(());
                }
                id = back => {
                    away.remove(&id);
                    notice(&format!("restarting broker {id}"));
                    self.spawn(id).map_err(|error| failed(format!("cannot start broker {id}: {error}")))?;
                }
                event = self.events.recv() => {
                    // Never `None`, because `self` owns a sender.
                    let Some((id, event)) = event else { return Ok(()) };
                    if let Some(at) = self.handle_event(id, event)? {
                        away.insert(id, at);
                    }
                }
            }
        }
    }

    /// Handles an event. Returns the restart time if the broker was killed or stopped.
    fn handle_event(
        &mut self,
        id: u32,
        event: DevBrokerEvent,
    ) -> Result<Option<Instant>, CliError> {
        match event {
            DevBrokerEvent::Ready => {
                self.ready.insert(id);
                if !self.announced && self.ready.len() == self.arguments.len() {
                    self.announced = true;
                    self.announce()?;
                }
                Ok(None)
            }
            DevBrokerEvent::Ended(status) => {
                self.running.remove(&id);
                self.ready.remove(&id);
                match status {
                    Ok(status) if status.signal().is_some() || status.success() => {
                        let seconds = RESTART_DELAY.as_secs();
                        notice(&format!(
                            "broker {id} was stopped ({status}); restarting in {seconds} s"
                        ));
                        Ok(Some(Instant::now() + RESTART_DELAY))
                    }
                    // For example, a decommissioned broker.
                    status if self.announced && !self.running.is_empty() => {
                        let shown = shown(status);
                        notice(&format!(
                            "broker {id} exited: {shown}; the others keep running"
                        ));
                        Ok(None)
                    }
                    status => Err(failed(format!("broker {id} exited: {}", shown(status)))),
                }
            }
        }
    }

    fn announce(&self) -> Result<(), CliError> {
        write_line("")?;
        for (broker, id) in self.all_addresses.iter().zip(0u32..) {
            let pid = self.running.get(&id).map_or(0, DevBroker::pid);
            write_line(&format!(
                "broker {id}: grpc {}, kafka {}, http {}, amqp {}, registry {}, process {pid}",
                broker.grpc, broker.kafka, broker.http, broker.amqp, broker.registry
            ))?;
        }
        write_line(&format!("all ready; {}", self.fate))?;
        if let Some(first) = self.all_addresses.first().filter(|_| self.has_console) {
            write_line(&format!("console: http://{}", first.http))?;
        }
        let servers: Vec<_> = self
            .all_addresses
            .iter()
            .map(|broker| broker.grpc.to_string())
            .collect();
        let server = match servers.as_slice() {
            [only] if only == model::ports::GRPC_ON_LOOPBACK => String::new(),
            servers => format!(" --server {}", servers.join(",")),
        };
        write_line("try, in another terminal:")?;
        for command in [
            "strand topic create greetings --partitions 3",
            "strand cluster describe",
            "strand topic describe greetings",
        ] {
            write_line(&format!("  {command}{server}"))?;
        }
        write_line(&format!(
            "  seq 1 1000000 | strand produce greetings{server}      and kill -9 the process of a leader meanwhile"
        ))
    }

    /// Sends SIGTERM to all brokers, then SIGKILL after the timeout or a second signal.
    async fn stop(&mut self) {
        for member in self.running.values() {
            member.signal(Signal::TERM);
        }
        let deadline = Instant::now() + STOP_WAIT;
        let again = async {
            match stop_signal() {
                Ok(signal) => drop(signal.await),
                Err(_) => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = timeout_at(deadline, self.all_ended()) => {}
            () = again => {}
        }
        self.kill();
        // A process that is still writing would prevent the removal of its data.
        let _ = timeout(KILL_WAIT, self.all_ended()).await;
        // Let the output threads print the brokers' last lines.
        sleep(Duration::from_millis(50)).await;
    }

    async fn all_ended(&mut self) {
        while !self.running.is_empty() {
            if let Some((id, DevBrokerEvent::Ended(_))) = self.events.recv().await {
                self.running.remove(&id);
            }
        }
    }

    fn kill(&self) {
        for (id, member) in &self.running {
            notice(&format!("killing broker {id}"));
            member.signal(Signal::KILL);
        }
    }
}

/// Whether the flags and the environment leave the console on. A `--config` file is not read.
fn has_console(flags: &[String]) -> bool {
    let mut words = flags.iter().flat_map(|flag| flag.splitn(2, '='));
    match words.find(|word| *word == "--console") {
        Some(_) => words.next() != Some("off"),
        None => !std::env::var("STRAND_CONSOLE").is_ok_and(|value| value == "off"),
    }
}

/// The command line of one broker.
fn arguments(
    id: u32,
    broker: &DevBrokerAddresses,
    home: &DevDataRoot,
    all_addresses: &[DevBrokerAddresses],
    flags: &[String],
) -> Vec<String> {
    let mut arguments = vec![
        format!("--id={id}"),
        format!("--data={}", home.data(id).display()),
        format!("--grpc={}", broker.grpc),
        format!("--http={}", broker.http),
        format!("--kafka={}", broker.kafka),
        format!("--amqp={}", broker.amqp),
        format!("--registry={}", broker.registry),
    ];
    if all_addresses.len() > 1 {
        arguments.push(format!("--peer={}", broker.peer));
        let peers: Vec<_> = all_addresses
            .iter()
            .map(|broker| broker.peer.to_string())
            .collect();
        arguments.push(format!("--cluster-peers={}", peers.join(",")));
        arguments.push(format!("--initial-brokers={}", all_addresses.len()));
        // Another dev cluster may take a stopped broker's ports; distinct names keep the two apart.
        if !flags.iter().any(|flag| flag.starts_with(CLUSTER_NAME)) {
            arguments.push(format!("{CLUSTER_NAME}=dev-{}", std::process::id()));
        }
    }
    arguments.extend_from_slice(flags);
    arguments
}

/// Returns a future that resolves to the name of the first stop signal.
fn stop_signal() -> Result<impl Future<Output = &'static str>, CliError> {
    let catch =
        |kind| signal(kind).map_err(|error| failed(format!("cannot catch signals: {error}")));
    let mut interrupt = catch(SignalKind::interrupt())?;
    let mut terminate = catch(SignalKind::terminate())?;
    let mut hangup = catch(SignalKind::hangup())?;
    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => "SIGINT",
            _ = terminate.recv() => "SIGTERM",
            _ = hangup.recv() => "SIGHUP",
        }
    })
}

fn shown(status: io::Result<ExitStatus>) -> String {
    match status {
        Ok(status) => format!("{status}; see its output above"),
        Err(error) => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brokers_have_a_cluster_name_that_no_other_such_cluster_has_unless_one_is_given() {
        let directory = std::env::temp_dir();
        let home = DevDataRoot::open(Some(&directory)).unwrap();
        let all_addresses = addresses(3).unwrap();
        let names = |flags: &[&str]| {
            let flags: Vec<String> = flags.iter().map(|flag| (*flag).to_owned()).collect();
            let given = arguments(1, &all_addresses[1], &home, &all_addresses, &flags);
            let names = given.iter().filter(|one| one.starts_with(CLUSTER_NAME));
            names.cloned().collect::<Vec<_>>()
        };
        let own = format!("{CLUSTER_NAME}=dev-{}", std::process::id());
        assert_eq!(names(&[]), [own]);
        assert_eq!(names(&["--cluster-name=mine"]), ["--cluster-name=mine"]);
        assert_eq!(names(&["--cluster-name", "mine"]), ["--cluster-name"]);
    }
}
