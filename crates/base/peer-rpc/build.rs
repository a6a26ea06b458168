//! Compiles the messages of `peer.proto` without protoc.

use std::path::Path;

const FILE: &str = "strandline/internal/v1/peer.proto";

fn main() -> Result<(), Box<dyn std::error::Error>> {
    // `cargo package` and `cargo vendor` copy the link's files. In a checkout without symbolic links it is a text file.
    let is_linked = Path::new("proto").is_dir();
    let root = if is_linked { "proto" } else { "../../../proto" };
    println!("cargo::rerun-if-changed={root}/{FILE}");
    tonic_prost_build::configure()
        .bytes(".")
        .build_client(false)
        .build_server(false)
        .emit_rerun_if_changed(false)
        .compile_fds(protox::compile([FILE], [root])?)?;
    Ok(())
}
