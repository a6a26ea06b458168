//! Topics that belong to services, and that clients can neither read nor change.
//!
//! Their ids say what they are: 8 bytes of text, then a number. Other topics' ids are random. So a user's topic of the
//! same name is never taken over, and two brokers that create one propose the same command.

use crate::{TopicId, TopicName};

/// What such a topic holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServiceTopic {
    /// Schemas, and the definitions of transforms.
    Catalog,
    /// What transactions write for the list with this number, until the list has it.
    Intake(u64),
}

const CATALOG: u64 = u64::from_be_bytes(*b"SLcatlog");
const INTAKE: u64 = u64::from_be_bytes(*b"SLintake");
const CATALOG_NAME: &str = "__strandline_catalog";
const INTAKE_PREFIX: &str = "__strandline_intake_";

impl ServiceTopic {
    /// `None` for any other topic.
    #[inline]
    pub fn of(id: TopicId) -> Option<Self> {
        let id = u128::from_be_bytes(*id.as_bytes());
        match ((id >> 64) as u64, id as u64) {
            (CATALOG, 0) => Some(Self::Catalog),
            (INTAKE, queue) => Some(Self::Intake(queue)),
            _ => None,
        }
    }

    /// Whether a service may need this name.
    pub fn is_name(name: &str) -> bool {
        name == CATALOG_NAME || name.starts_with(INTAKE_PREFIX)
    }

    /// Its id.
    pub fn id(self) -> TopicId {
        let (kind, number) = match self {
            Self::Catalog => (CATALOG, 0),
            Self::Intake(queue) => (INTAKE, queue),
        };
        TopicId::from_bytes((u128::from(kind) << 64 | u128::from(number)).to_be_bytes())
    }

    /// Its name.
    pub fn name(self) -> TopicName {
        TopicName(match self {
            Self::Catalog => CATALOG_NAME.into(),
            Self::Intake(queue) => format!("{INTAKE_PREFIX}{queue}").into(),
        })
    }

    /// Its configs.
    pub fn configs(self) -> impl Iterator<Item = (String, String)> {
        let own = match self {
            Self::Catalog => ("cleanup.policy", "compact"),
            Self::Intake(_) => ("retention.ms", "-1"),
        };
        let all = [
            own,
            ("max.message.bytes", "16777216"),
            ("message.timestamp.type", "LogAppendTime"),
            ("segment.bytes", "16777216"),
        ];
        all.into_iter()
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_ids_never_change() {
        for (topic, id) in [
            (ServiceTopic::Catalog, b"SLcatlog\0\0\0\0\0\0\0\0"),
            (ServiceTopic::Intake(258), b"SLintake\0\0\0\0\0\0\x01\x02"),
        ] {
            assert_eq!(topic.id().as_bytes(), id);
            assert_eq!(ServiceTopic::of(topic.id()), Some(topic));
            assert_eq!(TopicName::new(topic.name().as_str()), Ok(topic.name()));
        }
        assert_eq!(ServiceTopic::of(TopicId::from_bytes([7; 16])), None);
    }
}
