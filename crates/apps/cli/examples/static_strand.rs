//! `strand` once more, for `deploy/image/build-static test`. Cargo gives an example the features of the tests, so linking it
//! statically compiles nothing again. `PLANTED_BUG` names a bug for it to have.

use segment_log::planted::{Bug, plant};

fn main() -> std::process::ExitCode {
    if let Some(bug) = std::env::var("PLANTED_BUG")
        .ok()
        .and_then(|name| Bug::named(&name))
    {
        plant(bug);
    }
    if std::env::var_os("PLANTED_BUG").is_some_and(|name| name == "IgnoreIntakeMark") {
        queues::planted::plant(queues::planted::QueueBug::IgnoreIntakeMark);
    }
    strandline::run()
}
