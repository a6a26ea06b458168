//! The commands of `strand queue` and `strand exchange` that move messages.

pub mod message;
pub mod publish;
pub mod receive;
pub mod send;
pub mod settle;
pub mod source;
pub mod work;
