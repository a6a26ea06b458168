//! Empty. With a build script, the `[build-dependencies]` set the features of macros and build scripts.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
}
