//! The former name of [`strandline_client`]. Both crates export the same items.

pub use strandline_client::*;
