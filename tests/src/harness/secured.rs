//! A single broker with a cluster key, and its users.

use std::process::Command;

use super::broker::Broker;
use super::login::Login;
use super::ran::{Ran, run, strand, words};
use super::running::TIMEOUT;
use super::secret_files::SecretFiles;

/// A broker that has formed a closed cluster.
#[derive(Debug)]
pub struct SecuredBroker {
    /// The process.
    pub broker: Broker,
    /// The key `cluster.pem`, and a profile `NAME.toml` for each user.
    pub files: SecretFiles,
}

impl SecuredBroker {
    /// Starts it with these flags beyond the key.
    #[track_caller]
    pub fn with(flags: &[&str]) -> Self {
        Self::start_in(SecretFiles::default(), flags)
    }

    /// The same, for flags that name some of these files.
    #[track_caller]
    pub fn start_in(files: SecretFiles, flags: &[&str]) -> Self {
        let key = files.path("cluster.pem");
        strand(&["security", "key", "--to", &key], b"").ok();
        let broker = Broker::with(&[&["--cluster-key", key.as_str()], flags].concat());
        Self { broker, files }
    }

    /// Runs `strand` as admin; it must succeed. The words of `line` are the arguments.
    #[track_caller]
    pub fn admin(&self, line: &str) -> Ran {
        self.broker.admin(&words(line)).ok()
    }

    /// Like [`Self::admin`], for a command that writes the profile `name`.
    #[track_caller]
    pub fn write_profile(&self, name: &str, line: &str) -> Ran {
        let profile = self.profile(name);
        let mut arguments = words(line);
        arguments.extend(["--profile-to", &profile]);
        self.broker.admin(&arguments).ok()
    }

    /// Adds a user without rights, writes the profile of its name, and returns its password.
    #[track_caller]
    pub fn add_user(&self, name: &str) -> String {
        let password = format!("the password of {name}");
        let profile = self.profile(name);
        let add = ["security", "user", "add", name, "--password-file", "-"];
        let add = [&add[..], &["--profile-to", profile.as_str()]].concat();
        self.broker.admin_in(&add, password.as_bytes()).ok();
        password
    }

    /// The path of a profile.
    pub fn profile(&self, name: &str) -> String {
        self.files.path(&format!("{name}.toml"))
    }

    /// Runs `strand` with a profile and this input.
    #[track_caller]
    pub fn strand_as(&self, profile: &str, line: &str, stdin: &[u8]) -> Ran {
        run(self.command_as(profile, line), stdin, TIMEOUT)
    }

    /// `strand` with a profile, yet to be run.
    pub fn command_as(&self, profile: &str, line: &str) -> Command {
        let mut command = self.broker.command(&words(line));
        command.args(["--profile", &self.profile(profile)]);
        command
    }

    /// An anonymous TLS client.
    pub fn tls(&self) -> Login {
        Login::default().trusting(&self.files.read("cluster.pem"))
    }
}
