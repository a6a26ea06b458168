//! Keeps equal settings once. They take 136 bytes, in the topology and in the engine, and most queues have the same.

use std::cell::RefCell;
use std::ops::Deref;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::QueueSettings;

/// How many different settings a thread remembers. Forgetting one costs only another copy.
const RECENT_MAX: usize = 32;

thread_local! {
    /// The latest comes first. No outcome depends on them, so they are not part of any state.
    static RECENT: RefCell<Vec<Arc<QueueSettings>>> = const { RefCell::new(Vec::new()) };
}

/// [`QueueSettings`] that share their memory with equal ones. The stored form is that of the settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedQueueSettings(Arc<QueueSettings>);

impl From<QueueSettings> for SharedQueueSettings {
    fn from(settings: QueueSettings) -> Self {
        RECENT.with_borrow_mut(|recent| {
            let shared = match recent.iter().position(|known| **known == settings) {
                Some(index) => recent.remove(index),
                None => Arc::new(settings),
            };
            recent.truncate(RECENT_MAX - 1);
            recent.insert(0, shared.clone());
            Self(shared)
        })
    }
}

impl Default for SharedQueueSettings {
    fn default() -> Self {
        QueueSettings::default().into()
    }
}

impl Deref for SharedQueueSettings {
    type Target = QueueSettings;

    #[inline]
    fn deref(&self) -> &QueueSettings {
        &self.0
    }
}

impl Serialize for SharedQueueSettings {
    fn serialize<W: Serializer>(&self, serializer: W) -> Result<W::Ok, W::Error> {
        QueueSettings::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for SharedQueueSettings {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        QueueSettings::deserialize(deserializer).map(Self::from)
    }
}
