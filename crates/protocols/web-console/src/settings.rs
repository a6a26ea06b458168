//! The console's settings.

/// Who gets the console while the cluster is open. Once it is closed, anyone may sign in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConsoleAudience {
    /// Only clients on this machine.
    Local,
    /// Every client that reaches the port.
    Everyone,
}

/// What the console knows besides the API.
#[derive(Clone, Debug)]
pub struct ConsoleSettings {
    /// Who gets the console of an open cluster.
    pub audience: ConsoleAudience,
    /// The host names that browsers may use, besides `localhost` and IP addresses.
    pub host_names: Vec<String>,
    /// The cluster's name, shown on every page.
    pub cluster_name: String,
    /// This broker's id.
    pub broker: u32,
    /// Whether the port accepts TLS, which a sign-in needs.
    pub has_tls: bool,
    /// Whether a sign-in may do without TLS.
    pub allows_plaintext_passwords: bool,
}
