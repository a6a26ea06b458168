//! Three brokers with a cluster key: closing a cluster that is in use, and running one that formed closed.

mod closed;
mod closing;
mod errors;
mod load;
mod rotation;

use strandline_client::{AccessReport, Client, FindingKind};
use strandline_tests::harness::{Cluster, Login, SecretFiles, eventually, new_cluster_key, words};
use tokio::runtime::Runtime;

/// A new closed cluster whose commands run as an administrator over TLS. Broker N has its own copy `N.pem` of the key.
struct ClosedCluster {
    cluster: Cluster,
    files: SecretFiles,
    key: String,
}

impl ClosedCluster {
    fn start() -> Self {
        let (files, key) = (SecretFiles::default(), new_cluster_key());
        let mut cluster = Cluster::plan(3, &["--key-reload-interval=50ms"]);
        for id in cluster.ids() {
            let path = files.write(&format!("{id}.pem"), &key);
            cluster.give_flag(id, format!("--cluster-key={path}"));
            cluster.launch(id);
        }
        cluster.await_all_ready();
        let profile = files.path("operator.toml");
        let add = ["security", "user", "add", "operator", "--admin"];
        let add = [&add[..], &["--profile-to", profile.as_str()]].concat();
        // A broker may not have heard yet which format the others read.
        eventually("the first user", || {
            (cluster.admin_at(0, &add).code == 0).then_some(())
        });
        cluster.use_profile(profile);
        catch_up(&cluster);
        Self {
            cluster,
            files,
            key,
        }
    }

    /// An anonymous TLS client.
    fn tls(&self) -> Login {
        Login::default().trusting(&self.key)
    }
}

/// Runs `strand` over broker 0's admin socket and returns its output. The words of `line` are the arguments.
#[track_caller]
fn admin(cluster: &Cluster, line: &str) -> String {
    cluster.admin_at(0, &words(line)).ok().text()
}

/// Has the first three brokers apply every change so far, which each does before it lists the rules.
#[track_caller]
fn catch_up(cluster: &Cluster) {
    for id in 0..3 {
        cluster.admin_at(id, &["security", "rules"]).ok();
    }
}

/// Adds the user `app`, which may write and read `topic`, and returns a token of it.
#[track_caller]
fn add_app(cluster: &Cluster, topic: &str) -> String {
    admin(cluster, "security user add app --no-password");
    admin(
        cluster,
        &format!("security allow app read,write topic {topic}"),
    );
    let created = cluster.admin_at(0, &["security", "token", "create", "app", "--json"]);
    let token = created.ok().json()["token"].as_str().unwrap().to_owned();
    catch_up(cluster);
    token
}

/// The findings of all brokers.
#[track_caller]
fn report(cluster: &Cluster) -> AccessReport {
    let runtime = Runtime::new().unwrap();
    eventually("a report of all brokers", || {
        let report = runtime.block_on(async {
            let client = Client::connect(&cluster.admin_socket(0)).unwrap();
            client.admin().get_report().await.ok()
        });
        report.filter(|report| report.silent_brokers.is_empty())
    })
}

/// Since its last start, no broker has refused a login, or refused a request of `app` or would have.
#[track_caller]
fn assert_app_was_never_refused(cluster: &Cluster) {
    let mut findings = report(cluster).findings;
    findings.retain(|(_, finding)| {
        finding.kind == FindingKind::FailedLogin || finding.principal.to_string() == "User:app"
    });
    assert!(findings.is_empty(), "{findings:#?}");
}
