//! Brokers that find each other by names, each with its own name resolution.
//!
//! The names are those of `/etc/hosts`: each broker has one of its own, in a mount namespace, which the test rewrites.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use strandline_tests::harness::{
    Cluster, Location, TIMEOUT, command_exists, eventually, is_root, run, skip, strand_under, words,
};
use tempfile::TempDir;

const NAME: &str = "strand-peers.test";
/// Of the brokers' own names.
const DOMAIN: &str = "brokers.test";
const BROKERS: u32 = 3;

fn host(broker: u32) -> String {
    format!("127.0.77.{}", broker + 1)
}

/// What the brokers know of the name.
struct Names {
    home: TempDir,
}

impl Names {
    fn of_nobody() -> Self {
        let names = Self {
            home: tempfile::tempdir().unwrap(),
        };
        for broker in 0..BROKERS {
            names.stands_for(broker, &[]);
        }
        names
    }

    fn file(&self, broker: u32) -> PathBuf {
        self.home.path().join(format!("hosts-{broker}"))
    }

    /// Makes the name resolve to the hosts of `known` for this broker. Rewrites the file in place because it is
    /// mounted.
    fn stands_for(&self, broker: u32, known: &[u32]) {
        let lines = known
            .iter()
            .map(|known| format!("{} {NAME}\n", host(*known)));
        fs::write(self.file(broker), lines.collect::<String>()).unwrap();
    }

    fn all_stand_for_all(&self) {
        for broker in 0..BROKERS {
            self.stands_for(broker, &[0, 1, 2]);
        }
    }

    /// Gives each broker its own name besides the common one, resolving to `hosts` everywhere.
    fn each_is_at(&self, hosts: &[String]) {
        let names = hosts.iter().zip(0..);
        let lines = names.map(|(host, broker)| format!("{host} {NAME} {}\n", own_name(broker)));
        let lines: String = lines.collect();
        for broker in 0..BROKERS {
            fs::write(self.file(broker), &lines).unwrap();
        }
    }

    fn location(&self, broker: u32) -> Location {
        Location {
            host: Some(host(broker)),
            under: with_hosts(&self.file(broker)),
            ..Location::default()
        }
    }
}

fn own_name(broker: u32) -> String {
    format!("strand-{broker}.{DOMAIN}")
}

/// Like [`with_hosts`], for a broker on a host of its own: it has to take its number from the host's name.
fn with_host_name(file: &Path, broker: u32) -> Vec<String> {
    // The arguments are `strand broker --id NUMBER`, and others.
    let script = format!(
        "mount --bind '{}' /etc/hosts && echo strand-{broker} >/proc/sys/kernel/hostname && \
         exec \"$1\" \"$2\" \"$3\" hostname \"${{@:5}}\"",
        file.display()
    );
    let command = ["unshare", "--mount", "--uts", "bash", "-c", &script, "bash"];
    command.map(str::to_owned).to_vec()
}

/// A command prefix that mounts `file` as `/etc/hosts` and keeps the process id.
pub(crate) fn with_hosts(file: &Path) -> Vec<String> {
    let mount = format!(
        "mount --bind '{}' /etc/hosts && exec \"$@\"",
        file.display()
    );
    let command = ["unshare", "--mount", "sh", "-c", &mount, "sh"];
    command.map(str::to_owned).to_vec()
}

#[test]
fn brokers_that_know_one_name_form_one_cluster_once_it_stands_for_all_of_them() {
    if !is_root() || !command_exists("unshare") {
        return skip("forming by a name", "it needs root and `unshare`");
    }
    let names = Names::of_nobody();
    let locations = (0..BROKERS).map(|broker| names.location(broker)).collect();
    let mut cluster = Cluster::plan_by_name(locations, NAME);
    // At first brokers resolve only themselves, then two resolve each other.
    names.stands_for(0, &[0]);
    names.stands_for(1, &[1]);
    cluster.launch(0);
    cluster.launch(1);
    let waits = |cluster: &Cluster, broker| {
        eventually("a broker that waits for others", || {
            let answer = cluster.readiness(broker)?;
            answer.body.contains("not in a cluster yet").then_some(())
        });
    };
    waits(&cluster, 0);
    names.stands_for(1, &[0, 1]);
    cluster.launch(2);
    eventually("a broker that has found another", || {
        cluster.log(1).contains("connected").then_some(())
    });
    for broker in 0..BROKERS {
        waits(&cluster, broker);
        let log = cluster.log(broker);
        assert!(!log.contains("joined the cluster"), "{log}");
    }
    names.all_stand_for_all();
    cluster.await_all_ready();
    let id = |broker| {
        let described = cluster.strand_at(broker, &["cluster", "describe", "--json"]);
        described.ok().json()["cluster_id"].to_string()
    };
    let ids: BTreeSet<String> = cluster.ids().into_iter().map(id).collect();
    assert_eq!(ids.len(), 1, "{ids:?}");
}

/// Like a StatefulSet's pod, the broker returns under its name with a new address.
#[test]
#[ignore = "long"]
fn a_broker_that_returns_under_its_name_and_another_address_is_found_by_all() {
    if !is_root() || !command_exists("unshare") {
        return skip("a new address", "it needs root and `unshare`");
    }
    let names = Names::of_nobody();
    let mut hosts: Vec<_> = (0..BROKERS).map(host).collect();
    names.each_is_at(&hosts);
    let location = |broker| Location {
        under: with_host_name(&names.file(broker), broker),
        ..names.location(broker)
    };
    let mut cluster = Cluster::plan_by_name((0..BROKERS).map(location).collect(), NAME);
    for id in cluster.ids() {
        for (flag, address) in [
            ("--advertise-peer", cluster.peer(id)),
            ("--advertise-grpc", cluster.grpc(id)),
        ] {
            let (_, port) = address.rsplit_once(':').unwrap();
            cluster.give_flag(id, format!("{flag}={{hostname}}.{DOMAIN}:{port}"));
        }
        cluster.launch(id);
    }
    cluster.await_all_ready();
    // Clients receive the brokers' names and must be able to resolve them.
    let strand = |cluster: &Cluster, arguments: &[&str], input: &[u8]| {
        let mut command = strand_under(&with_hosts(&names.file(0)), None);
        command
            .args(arguments)
            .args(["--server", &cluster.servers()]);
        run(command, input, TIMEOUT)
    };
    let create = ["topic", "create", "moving", "--partitions", "6"];
    strand(&cluster, &create, b"").ok();
    let produce = ["produce", "moving", "--partition", "0", "--timeout", "50s"];
    strand(&cluster, &produce, b"before\n").ok();

    cluster.kill(1);
    let logged = cluster.ids().into_iter().map(|id| cluster.log(id).len());
    let logged: Vec<_> = logged.collect();
    hosts[1] = "127.0.77.11".to_owned();
    cluster.move_to(1, &hosts[1]);
    names.each_is_at(&hosts);
    cluster.restart(1);
    for id in [0, 2] {
        eventually("a connection to the new address", || {
            let log = cluster.log(id);
            let mut lines = log[logged[id as usize]..].lines();
            lines
                .any(|line| line.contains("connected") && line.contains(&own_name(1)))
                .then_some(())
        });
    }
    // With another broker down, the quorum depends on reaching this one.
    cluster.kill(0);
    strand(&cluster, &produce, b"after\n").ok();
    let consume = words("consume moving --partition 0 --from-beginning --until-end");
    assert_eq!(
        strand(&cluster, &consume, b"").ok().text(),
        "before\nafter\n"
    );
}
