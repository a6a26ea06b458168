//! Routing keys, the only short strings of methods that need not be UTF-8.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use crate::ShortText;
use crate::primitives::cut_to_short_string;

/// Up to 255 bytes, which are passed on as they came.
#[derive(Clone, PartialEq, Eq)]
pub struct RoutingKey(RoutingKeyStorage);

#[derive(Clone, PartialEq, Eq)]
enum RoutingKeyStorage {
    Utf8(ShortText),
    Other(Arc<[u8]>),
}

impl RoutingKey {
    /// Cuts longer input.
    #[inline]
    pub fn from_bytes(bytes: &[u8]) -> Self {
        let bytes = cut_to_short_string(bytes);
        Self(match str::from_utf8(bytes) {
            Ok(text) => RoutingKeyStorage::Utf8(text.into()),
            Err(_) => RoutingKeyStorage::Other(bytes.into()),
        })
    }

    /// The bytes on the wire.
    #[inline]
    pub fn as_bytes(&self) -> &[u8] {
        match &self.0 {
            RoutingKeyStorage::Utf8(text) => text.as_bytes(),
            RoutingKeyStorage::Other(bytes) => bytes,
        }
    }

    /// The text by which a key is matched and shown: its bytes as UTF-8, or else as Latin-1.
    #[inline]
    pub fn text_of(bytes: &[u8]) -> Cow<'_, str> {
        match str::from_utf8(bytes) {
            Ok(text) => text.into(),
            Err(_) => bytes.iter().copied().map(char::from).collect(),
        }
    }
}

impl<T: Into<ShortText>> From<T> for RoutingKey {
    #[inline]
    fn from(text: T) -> Self {
        Self(RoutingKeyStorage::Utf8(text.into()))
    }
}

impl fmt::Debug for RoutingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&Self::text_of(self.as_bytes()), f)
    }
}
