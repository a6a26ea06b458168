//! Names of consumer groups and their members: any text, as in Kafka, bounded in length.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// The longest name of a group or member, in bytes.
pub const GROUP_NAME_BYTES_MAX: usize = 512;

/// How a transform's name in rules, its group and its transactional ids begin.
pub const TRANSFORM_PREFIX: &str = "/transforms/";
/// Why a client cannot use such a group or transactional id.
pub const RESERVED_FOR_TRANSFORMS: &str =
    "this name is reserved for a transform; see `strand transform --help`, or choose another";

/// Why a group name or member id is invalid.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum GroupNameError {
    #[error("the {what} must not be empty; use 1 to {GROUP_NAME_BYTES_MAX} bytes")]
    Empty { what: &'static str },
    #[error(
        "the {what} has {bytes} bytes, the limit is {GROUP_NAME_BYTES_MAX}; choose a shorter one"
    )]
    TooLong { what: &'static str, bytes: usize },
}

macro_rules! text_id {
    ($(#[$doc:meta])* $name:ident, $what:literal) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(try_from = "String")]
        pub struct $name(Arc<str>);

        impl $name {
            /// Validates the name's length.
            pub fn new(name: &str) -> Result<Self, GroupNameError> {
                match name.len() {
                    0 => Err(GroupNameError::Empty { what: $what }),
                    1..=GROUP_NAME_BYTES_MAX => Ok(Self(name.into())),
                    bytes => Err(GroupNameError::TooLong { what: $what, bytes }),
                }
            }

            /// The name as text.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl TryFrom<String> for $name {
            type Error = GroupNameError;

            fn try_from(name: String) -> Result<Self, GroupNameError> {
                Self::new(&name)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{:?}", self.as_str())
            }
        }
    };
}

text_id! {
    /// A consumer group's name, which users choose.
    GroupName, "group's name"
}

impl GroupName {
    /// The transform and its generation, if this group holds a transform's offsets: `/transforms/NAME@GENERATION`.
    /// Such a group is not listed and does not expire, and clients may only describe it.
    pub fn of_transform(&self) -> Option<(&str, u64)> {
        let (name, generation) = self.0.strip_prefix(TRANSFORM_PREFIX)?.split_once('@')?;
        Some((name, generation.parse().ok()?))
    }
}

text_id! {
    /// Identifies one run of a consumer in a group. Generated randomly by the consumer or the coordinator.
    MemberId, "member's id"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_text_of_some_length_names_a_group() {
        for name in ["orders", "größe / 7", &"a".repeat(GROUP_NAME_BYTES_MAX)] {
            assert_eq!(GroupName::new(name).unwrap().as_str(), name);
        }
        let bytes = GROUP_NAME_BYTES_MAX + 1;
        let what = "group's name";
        assert_eq!(GroupName::new(""), Err(GroupNameError::Empty { what }));
        assert_eq!(
            GroupName::new(&"a".repeat(bytes)),
            Err(GroupNameError::TooLong { what, bytes })
        );
    }
}
