//! `strand`: the broker and its command-line tools in one program.

fn main() -> std::process::ExitCode {
    strandline::run()
}
