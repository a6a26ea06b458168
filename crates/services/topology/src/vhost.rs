//! What is stored about a virtual host besides its content.

use serde::{Deserialize, Serialize};

use crate::TopologyError;

/// The limit for the description and the tags together.
const TEXT_BYTES_MAX: usize = 4096;

/// A virtual host's settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VhostSettings {
    /// For people.
    pub description: String,
    /// For people.
    pub tags: Vec<String>,
    /// Whether a new list without `x-queue-type` is a quorum queue, if its flags allow that.
    pub has_quorum_default: bool,
}

impl VhostSettings {
    pub(crate) fn validate(&self) -> Result<(), TopologyError> {
        let tags: usize = self.tags.iter().map(|tag| tag.len() + 1).sum();
        match self.description.len() + tags {
            ..=TEXT_BYTES_MAX => Ok(()),
            bytes => Err(TopologyError::invalid(format!(
                "the description and tags of a vhost have {bytes} bytes; use at most {TEXT_BYTES_MAX}"
            ))),
        }
    }
}
