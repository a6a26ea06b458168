//! Logs to stderr through `tracing`, as text or JSON. Panics are logged too.

mod visible;

use std::io::IsTerminal;
use std::sync::Once;

use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::LevelFilter;

use self::visible::{VisibleFields, VisibleJsonLines};
use crate::settings::LogFormat;

/// Log targets of earlier releases and their current paths. The first match applies.
const MOVED_TARGETS: &[(&str, &str)] = &[
    (
        "broker::groups::coordinator",
        "broker::coordinators::coordinator",
    ),
    ("broker::groups", "groups"),
    ("broker::queues", "queue_service"),
    ("broker::share_groups", "queue_service::share_groups"),
    ("grpc_api::monitor", "grpc_admin::monitor"),
    (
        "broker::leadership::even",
        "broker::leadership::apply_balance_plan",
    ),
    (
        "broker::movement::departures",
        "broker::movement::decommission",
    ),
    ("segment_log::log::round", "segment_log::log::flush"),
    (
        "replication::raft::forgotten",
        "replication::raft::evictions",
    ),
    ("replication::peer::strangers", "peers::admission"),
    ("replication::peer", "peers"),
    ("replication::repair", "replication::recovery::repair"),
    ("replication::doubt", "replication::recovery::doubt"),
    (
        "replication::stand_in",
        "replication::recovery::recovery_task",
    ),
];

/// Log targets of earlier releases, and targets that hold a part of them now. For one new target, the narrower comes last.
const SPLIT_TARGETS: &[(&str, &str)] = &[
    ("replication", "peers"),
    ("broker", "groups"),
    ("broker", "queue_service"),
    ("broker::groups", "broker::coordinators"),
    ("grpc_api", "grpc_admin"),
];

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
    // Of two directives for one target the later wins, so `peers` overrides what it inherits.
    let mut all = Vec::from(QUIET_TARGETS.map(|target| format!("{target}=off")));
    let mut levels = directives
        .split(',')
        .filter_map(|directive| directive.parse::<LevelFilter>().ok());
    if levels.next_back() != Some(LevelFilter::OFF) {
        all.push("audit=info".to_owned());
    }
    for (old, new) in SPLIT_TARGETS {
        all.extend(
            directives
                .split(',')
                .filter_map(|directive| inherited(directive, old, new)),
        );
    }
    all.extend(directives.split(',').map(with_current_target));
    // `settings` has validated the directives.
    EnvFilter::builder().parse_lossy(all.join(","))
}

/// Copies a directive for all of `old` to `new`.
fn inherited(directive: &str, old: &str, new: &str) -> Option<String> {
    let rest = strip_target(directive, old)?;
    (!rest.starts_with(':')).then(|| format!("{new}{rest}"))
}

/// Rewrites a directive whose target is in [`MOVED_TARGETS`].
fn with_current_target(directive: &str) -> String {
    for (old, new) in MOVED_TARGETS {
        if let Some(rest) = strip_target(directive, old) {
            return format!("{new}{rest}");
        }
    }
    directive.to_owned()
}

/// The text after `module`, if the directive targets that module or one inside it.
fn strip_target<'a>(directive: &'a str, module: &str) -> Option<&'a str> {
    let rest = directive.strip_prefix(module)?;
    (rest.is_empty() || rest.starts_with([':', '=', '['])).then_some(rest)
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

    #[test]
    fn directives_of_earlier_releases_apply_to_moved_modules() {
        // Whether `peers::link`, `peers::dial`, repair and doubt log at debug level.
        let cases = [
            ("info", [false; 4]),
            ("info,replication", [true; 4]),
            ("info,replication=debug", [true; 4]),
            ("peers=info,replication=debug", [false, false, true, true]),
            ("replication=debug,peers=info", [false, false, true, true]),
            (
                "replication::peer=debug,replication=info",
                [true, true, false, false],
            ),
            ("replication::peer::link=debug", [true, false, false, false]),
            ("replication::repair=debug", [false, false, true, false]),
            (
                "replication::doubt::task=debug",
                [false, false, false, true],
            ),
            (
                "replication::link=debug,replication::peers=debug",
                [false; 4],
            ),
        ];
        for (directives, expected) in cases {
            let subscriber = tracing_subscriber::registry().with(filter(directives));
            let enabled = tracing::subscriber::with_default(subscriber, || {
                [
                    tracing::enabled!(target: "peers::link", Level::DEBUG),
                    tracing::enabled!(target: "peers::dial", Level::DEBUG),
                    tracing::enabled!(target: "replication::recovery::repair", Level::DEBUG),
                    tracing::enabled!(target: "replication::recovery::doubt::task", Level::DEBUG),
                ]
            });
            assert_eq!(enabled, expected, "{directives}");
        }
    }

    #[test]
    fn directives_of_earlier_releases_apply_to_the_services_crates() {
        // Whether the coordinators' loop, their sessions, the queues and the monitor log at debug level.
        for (directives, expected) in [
            ("info", [false; 4]),
            ("broker=debug", [true, true, true, false]),
            ("broker::groups=debug", [true, true, false, false]),
            (
                "broker::groups=info,broker=debug",
                [false, false, true, false],
            ),
            (
                "broker::groups::coordinator=debug",
                [true, false, false, false],
            ),
            ("broker::queues::logs=debug", [false, false, true, false]),
            ("broker::fetch=debug", [false; 4]),
            ("grpc_api=debug", [false, false, false, true]),
            ("grpc_api::monitor=debug", [false, false, false, true]),
        ] {
            let subscriber = tracing_subscriber::registry().with(filter(directives));
            let enabled = tracing::subscriber::with_default(subscriber, || {
                [
                    tracing::enabled!(target: "broker::coordinators::coordinator", Level::DEBUG),
                    tracing::enabled!(target: "groups::sessions", Level::DEBUG),
                    tracing::enabled!(target: "queue_service::logs::driver", Level::DEBUG),
                    tracing::enabled!(target: "grpc_admin::monitor", Level::DEBUG),
                ]
            });
            assert_eq!(enabled, expected, "{directives}");
        }
    }

    #[test]
    fn directives_of_the_first_release_apply_to_the_brokers_renamed_modules() {
        let old = "broker::leadership::even=debug,broker::movement::departures=debug";
        let subscriber = tracing_subscriber::registry().with(filter(old));
        tracing::subscriber::with_default(subscriber, || {
            assert!(
                tracing::enabled!(target: "broker::leadership::apply_balance_plan", Level::DEBUG)
            );
            assert!(tracing::enabled!(target: "broker::movement::decommission", Level::DEBUG));
        });
    }
}
