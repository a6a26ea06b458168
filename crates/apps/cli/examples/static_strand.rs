//! `strand` once more, for `deploy/image/build-static test`. Cargo gives an example the features of the tests, so linking it
//! statically compiles nothing again. `PLANTED_BUG` names a bug for it to have.

fn main() -> std::process::ExitCode {
    model::planted::plant_by_name(&std::env::var("PLANTED_BUG").unwrap_or_default());
    strandline::run()
}
