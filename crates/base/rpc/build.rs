//! Compiles the public API without protoc: the descriptors by protox, the types by prost, the services by tonic.

use std::path::{Path, PathBuf};
use std::{env, fs};

use protox::prost::Message as _;

const FILES: [&str; 14] = [
    "strandline/v1/common.proto",
    "strandline/v1/producer.proto",
    "strandline/v1/consumer.proto",
    "strandline/v1/group.proto",
    "strandline/v1/transaction.proto",
    "strandline/v1/topic.proto",
    "strandline/v1/cluster.proto",
    "strandline/v1/security.proto",
    "strandline/v1/amqp.proto",
    "strandline/v1/queue.proto",
    "strandline/v1/exchange.proto",
    "strandline/v1/monitor.proto",
    "strandline/v1/schema.proto",
    "strandline/v1/transform.proto",
];

/// The unary calls in tonic's code, and their replacements. `src/unary.rs` says why.
const UNARY_CALLS: [(&str, &str); 2] = [
    (
        "self.inner.unary(req, path, codec)",
        "crate::unary::call(&mut self.inner, req, path, codec)",
    ),
    (
        "grpc.unary(method, req)",
        "crate::unary::serve(&mut grpc, method, req, max_decoding_message_size, max_encoding_message_size)",
    ),
];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    // `cargo package` and `cargo vendor` copy the link's files. In a checkout without symbolic links it is a text file.
    let is_linked = Path::new("proto").is_dir();
    let root = if is_linked { "proto" } else { "../../../proto" };
    println!("cargo::rerun-if-changed={root}/strandline/v1");
    let descriptors = protox::compile(FILES, [root])?;
    let out = PathBuf::from(env::var("OUT_DIR")?);
    fs::write(out.join("descriptors.bin"), descriptors.encode_to_vec())?;
    let mut config = tonic_prost_build::Config::new();
    // The codec finds a message's limits by its name.
    config.enable_type_names();
    tonic_prost_build::configure()
        // Payloads are zero-copy slices of the received message.
        .bytes(".")
        .codec_path("crate::codec::BoundedCodec")
        .emit_rerun_if_changed(false)
        .compile_fds_with_config(descriptors, config)?;

    let generated = out.join("strandline.v1.rs");
    let mut code = fs::read_to_string(&generated)?;
    for (call, replacement) in UNARY_CALLS {
        assert!(code.contains(call), "tonic no longer generates `{call}`");
        code = code.replace(call, replacement);
    }
    Ok(fs::write(generated, code)?)
}
