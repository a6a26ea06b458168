//! Logs to stderr through `tracing`, as text or JSON. Panics are logged too.

mod visible;

use std::io::IsTerminal;
use std::sync::Once;

use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::LevelFilter;

use self::visible::{VisibleFields, VisibleJsonLines};
use crate::settings::LogFormat;

/// The modules of openraft that log an error, some with the whole request, when a call or a response meets an instance that
/// has shut down. That happens in every stop and whenever a partition hibernates. Its core logs why an instance failed.
const QUIET_TARGETS: [&str; 4] = [
    "openraft::core::heartbeat::worker",
    "openraft::core::sm::handle",
    "openraft::raft",
    "openraft::storage::callback",
];

/// Starts logging. A second call in one process (a test) keeps the first configuration.
pub(crate) fn start(directives: &str, format: LogFormat) {
    let logging = tracing_subscriber::fmt()
        .with_env_filter(filter(directives))
        .with_writer(std::io::stderr);
    // An error means that a subscriber is already installed.
    let _ = match format {
        LogFormat::Text => logging
            .with_ansi(std::io::stderr().is_terminal())
            .fmt_fields(VisibleFields)
            .try_init(),
        LogFormat::Json => logging
            .json()
            .flatten_event(true)
            .with_writer(|| VisibleJsonLines(std::io::stderr()))
            .try_init(),
    };
    log_panics();
}

/// Builds the filter. [`QUIET_TARGETS`] are off unless a directive names them. The audit log does not follow the level,
/// except for `off`.
fn filter(directives: &str) -> EnvFilter {
    // Of two directives for one target the later wins.
    let mut all = Vec::from(QUIET_TARGETS.map(|target| format!("{target}=off")));
    let mut levels = directives
        .split(',')
        .filter_map(|directive| directive.parse::<LevelFilter>().ok());
    if levels.next_back() != Some(LevelFilter::OFF) {
        all.push("audit=info".to_owned());
    }
    all.push(directives.to_owned());
    // `settings` has validated the directives.
    EnvFilter::builder().parse_lossy(all.join(","))
}

/// Logs panics as events; they would otherwise be bare lines among structured ones.
fn log_panics() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let default = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            let thread = std::thread::current();
            let location = panic.location().map(ToString::to_string);
            tracing::error!(
                thread = thread.name().unwrap_or("unnamed"),
                location = location.as_deref().unwrap_or("unknown"),
                message = panic.payload_as_str().unwrap_or("non-string payload"),
                "a task has panicked; this is a bug"
            );
            // The default hook honours RUST_BACKTRACE.
            default(panic);
        }));
    });
}

#[cfg(test)]
mod tests {
    use tracing::Level;
    use tracing_subscriber::layer::SubscriberExt;

    use super::*;

    /// Whether errors of openraft's heartbeat workers and of its core are logged.
    fn logs_errors(directives: &str) -> (bool, bool) {
        let subscriber = tracing_subscriber::registry().with(filter(directives));
        tracing::subscriber::with_default(subscriber, || {
            (
                tracing::enabled!(target: "openraft::core::heartbeat::worker", Level::ERROR),
                tracing::enabled!(target: "openraft::core::raft_core", Level::ERROR),
            )
        })
    }

    #[test]
    fn a_late_answer_to_a_heartbeat_is_no_error_unless_asked_for() {
        assert_eq!(logs_errors("info,openraft=warn"), (false, true));
        let asked = "info,openraft::core::heartbeat::worker=error";
        assert_eq!(logs_errors(asked), (true, true));
    }

    #[test]
    fn a_call_to_a_stopped_raft_instance_is_no_error_unless_asked_for() {
        for (directives, expected) in [
            ("info,openraft=error", false),
            ("openraft::raft=error", true),
        ] {
            let subscriber = tracing_subscriber::registry().with(filter(directives));
            let enabled = tracing::subscriber::with_default(subscriber, || {
                [
                    tracing::enabled!(target: "openraft::raft::raft_inner", Level::ERROR),
                    tracing::enabled!(target: "openraft::raft::stream_append", Level::ERROR),
                ]
            });
            assert_eq!(enabled, [expected; 2], "{directives}");
        }
    }

    #[test]
    fn the_audit_log_is_hidden_only_by_name_or_by_off() {
        for (directives, expected) in [
            ("info,openraft=error", true),
            ("warn", true),
            ("error", true),
            ("info,audit=off", false),
            ("audit=warn,info", false),
            ("off", false),
            ("off,audit", true),
        ] {
            let subscriber = tracing_subscriber::registry().with(filter(directives));
            let is_enabled = || tracing::enabled!(target: "audit", Level::INFO);
            let enabled = tracing::subscriber::with_default(subscriber, is_enabled);
            assert_eq!(enabled, expected, "{directives}");
        }
    }
}
