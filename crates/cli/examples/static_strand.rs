//! `strand` once more, for `deploy/image/build-static test`. Cargo gives an example the features of the tests, so linking it
//! statically compiles nothing again.

fn main() -> std::process::ExitCode {
    strandline::run()
}
