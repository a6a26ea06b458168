//! TLS handshakes and password checks cost processor time before a client is authenticated.

use std::io::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread::{self, JoinHandle};

use kafka_wire::ErrorCode;
use strandline_tests::harness::{Login, SecretFiles, eventually, kafka, new_cluster_key};

use super::beside_with;

const PASSWORD: &str = "the right password";

/// Clients of each kind that try at once.
const CLIENTS: usize = 8;

#[test]
#[ignore = "long"]
fn wrong_passwords_and_abandoned_handshakes() {
    let (files, key) = (SecretFiles::default(), new_cluster_key());
    let path = files.write("cluster.pem", &key);
    // An open cluster serves the anonymous client of the rounds, and checks passwords as a closed one does.
    beside_with(&["--cluster-key", &path, "--insecure"], |broker| {
        let add = ["security", "user", "add", "app", "--password-file", "-"];
        broker.admin_in(&add, PASSWORD.as_bytes()).ok();
        let tls = Login::default().trusting(&key);
        let mut flood = Attempts::default();
        for _ in 0..CLIENTS {
            let (address, login) = (broker.kafka().to_owned(), tls.clone());
            flood.repeat(move || {
                let mut connection = login.connect(&address).ok()?;
                let code = kafka::log_in(&mut connection, "app", "wrong").ok()?;
                (code == i16::from(ErrorCode::SaslAuthenticationFailed)).then_some(())
            });
            let (address, login) = (broker.grpc().to_owned(), tls.clone().basic("app", "wrong"));
            flood.repeat(move || {
                // Flushing completes the handshake.
                login.connect(&address).ok()?.flush().ok()?;
                let principal = login.principal_at(&address).ok()?;
                (principal == "User:ANONYMOUS").then_some(())
            });
        }
        eventually("a flood of wrong passwords", || {
            (flood.refused.load(Ordering::Relaxed) >= 100).then_some(())
        });
        let app = tls.clone().basic("app", PASSWORD);
        assert_eq!(app.principal_at(broker.grpc()).as_deref(), Ok("User:app"));
        let mut connection = tls.connect(broker.kafka()).unwrap();
        assert_eq!(kafka::log_in(&mut connection, "app", PASSWORD).unwrap(), 0);
        flood
    });
}

/// Threads that try to log in until this is dropped.
#[derive(Default)]
struct Attempts {
    refused: Arc<AtomicU32>,
    is_over: Arc<AtomicBool>,
    threads: Vec<JoinHandle<()>>,
}

impl Attempts {
    /// `attempt` returns `Some` if the broker has checked and refused its password.
    fn repeat(&mut self, attempt: impl Fn() -> Option<()> + Send + 'static) {
        let (refused, is_over) = (self.refused.clone(), self.is_over.clone());
        self.threads.push(thread::spawn(move || {
            while !is_over.load(Ordering::Relaxed) {
                refused.fetch_add(u32::from(attempt().is_some()), Ordering::Relaxed);
            }
        }));
    }
}

impl Drop for Attempts {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::Relaxed);
        for thread in self.threads.drain(..) {
            // A panic has been printed, and a second one here could abort the test run.
            let _ = thread.join();
        }
    }
}
