//! The topology through its public interface.

#![allow(clippy::unwrap_used, clippy::expect_used)]

mod admission;
mod arguments;
mod dead_letters;
mod declarations;
mod fixture;
mod formats;
mod hashing;
mod limits;
#[cfg(target_os = "linux")]
mod memory;
mod policies;
mod records;
mod routing;
mod selectors;
mod share_groups;
