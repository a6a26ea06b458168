//! The pages of one topic.

pub(crate) mod heading;
pub(crate) mod live;
pub(crate) mod partitions;
pub(crate) mod readers;
pub(crate) mod record;
pub(crate) mod records;
pub(crate) mod settings;
pub(crate) mod write;
