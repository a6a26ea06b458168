//! No code: this package's manifest enables every feature that any test of the workspace enables in another project's
//! crate. Every package has it as a dev-dependency, so `cargo test -p NAME` and `cargo test --workspace` share one build.
//!
//! `tests/layering/features.rs` names what is missing here after a change of dependencies.
