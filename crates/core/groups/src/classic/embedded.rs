//! The consumer protocol embedded in a classic group: Kafka's `ConsumerProtocolSubscription` and
//! `ConsumerProtocolAssignment`.
//!
//! ```text
//! subscription  i16 version, list of topic, user data, from version 1 on: partitions that it owns
//! assignment    i16 version, partitions, user data
//!
//! list          i32 count, items           topic       i16 length, name
//! partitions    list of (topic, list of i32)    user data   i32 length or -1, bytes
//! ```
//!
//! Numbers are big-endian. Later versions add fields at the end, which are ignored.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{Buf, BufMut, Bytes};
use model::{PartitionIndex, TopicName};

use super::super::round::NamedPartition;

/// The protocol type of groups that use this format.
pub(crate) const CONSUMER_TYPE: &str = "consumer";

/// The metadata of a consumer's join request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ClassicSubscription {
    pub(crate) topics: BTreeSet<TopicName>,
    /// The partitions that it keeps reading while it joins; empty with an eager assignor.
    pub(crate) owned: BTreeSet<NamedPartition>,
}

impl ClassicSubscription {
    /// `None` if the bytes are malformed.
    pub(crate) fn decode(mut bytes: &[u8]) -> Option<Self> {
        let bytes = &mut bytes;
        let version = bytes.try_get_i16().ok()?;
        let topics = list(bytes, topic)?.into_iter().collect();
        if version < 1 {
            return Some(Self {
                topics,
                owned: BTreeSet::new(),
            });
        }
        let user_data = bytes.try_get_i32().ok()?;
        bytes.split_off(..usize::try_from(user_data).unwrap_or(0))?;
        Some(Self {
            topics,
            owned: partitions(bytes)?,
        })
    }
}

/// The partitions of an assignment; `None` if malformed. Empty input is an empty assignment.
pub(crate) fn decode_assignment(mut bytes: &[u8]) -> Option<BTreeSet<NamedPartition>> {
    if bytes.is_empty() {
        return Some(BTreeSet::new());
    }
    bytes.try_get_i16().ok()?;
    partitions(&mut bytes)
}

/// An assignment in version 0, which every client reads.
pub(crate) fn encode_assignment(partitions: impl IntoIterator<Item = NamedPartition>) -> Bytes {
    let mut topics: BTreeMap<TopicName, Vec<PartitionIndex>> = BTreeMap::new();
    for (topic, partition) in partitions {
        topics.entry(topic).or_default().push(partition);
    }
    let mut bytes = Vec::new();
    bytes.put_i16(0);
    bytes.put_u32(topics.len() as u32);
    for (topic, partitions) in topics {
        bytes.put_u16(topic.as_str().len() as u16);
        bytes.put_slice(topic.as_str().as_bytes());
        bytes.put_u32(partitions.len() as u32);
        partitions
            .iter()
            .for_each(|partition| bytes.put_u32(partition.get()));
    }
    bytes.put_i32(-1);
    bytes.into()
}

fn partitions(bytes: &mut &[u8]) -> Option<BTreeSet<NamedPartition>> {
    let of_topic = |bytes: &mut &[u8]| {
        let topic = topic(bytes)?;
        list(bytes, |bytes| {
            Some((
                topic.clone(),
                PartitionIndex::new(bytes.try_get_u32().ok()?),
            ))
        })
    };
    Some(list(bytes, of_topic)?.into_iter().flatten().collect())
}

/// Allocates per decoded item, never from the untrusted count.
fn list<T>(bytes: &mut &[u8], item: impl Fn(&mut &[u8]) -> Option<T>) -> Option<Vec<T>> {
    let count = bytes.try_get_i32().ok()?;
    (0..count).map(|_| item(bytes)).collect()
}

fn topic(bytes: &mut &[u8]) -> Option<TopicName> {
    let length = bytes.try_get_u16().ok()?;
    let name = bytes.split_off(..usize::from(length))?;
    TopicName::new(std::str::from_utf8(name).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn golden_bytes_and_no_cut_of_them_is_read() {
        let partition = (TopicName::new("t").unwrap(), PartitionIndex::new(2));
        let partitions = b"\0\0\0\x01\0\x01t\0\0\0\x01\0\0\0\x02";
        let assignment = [b"\0\0", &partitions[..], b"\xff\xff\xff\xff"].concat();
        assert_eq!(encode_assignment([partition.clone()]), assignment);
        assert_eq!(
            decode_assignment(&assignment),
            Some([partition.clone()].into())
        );
        let subscription = [b"\0\x01\0\0\0\x01\0\x01t\0\0\0\x01u", &partitions[..]].concat();
        let expected = ClassicSubscription {
            topics: [partition.0.clone()].into(),
            owned: [partition].into(),
        };
        assert_eq!(ClassicSubscription::decode(&subscription), Some(expected));
        for cut in 0..subscription.len() {
            assert_eq!(ClassicSubscription::decode(&subscription[..cut]), None);
        }
    }
}
