//! The short strings of methods: names, consumer tags, reply texts.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

/// The longest short string: its length is one byte.
pub const SHORT_STRING_BYTES_MAX: usize = 255;

/// Fits a generated name or a UUID with a prefix, and makes [`ShortText`] 48 bytes large.
const INLINE_BYTES_MAX: usize = 46;

/// UTF-8 text of at most 255 bytes. Conversions from longer text cut it at a character boundary.
///
/// Cloning never allocates, nor does creating a text of up to 46 bytes. It keeps no read buffer alive.
#[derive(Clone, PartialEq, Eq)]
pub struct ShortText(ShortTextStorage);

/// A text has one form: inline, padded with zeros, if it fits.
#[derive(Clone, PartialEq, Eq)]
enum ShortTextStorage {
    Inline(u8, [u8; INLINE_BYTES_MAX]),
    Shared(Arc<str>),
}

impl ShortText {
    /// The text.
    #[inline]
    pub fn as_str(&self) -> &str {
        match &self.0 {
            // Always valid; only `unsafe` could skip the check.
            ShortTextStorage::Inline(..) => str::from_utf8(self.as_bytes()).unwrap_or_default(),
            ShortTextStorage::Shared(text) => text,
        }
    }

    /// The text's bytes; cheaper than [`Self::as_str`].
    #[inline]
    pub fn as_bytes(&self) -> &[u8] {
        match &self.0 {
            ShortTextStorage::Inline(length, bytes) => {
                bytes.get(..usize::from(*length)).unwrap_or_default()
            }
            ShortTextStorage::Shared(text) => text.as_bytes(),
        }
    }
}

impl From<&str> for ShortText {
    #[inline]
    fn from(text: &str) -> Self {
        let mut inline = [0; INLINE_BYTES_MAX];
        if let Some(used) = inline.get_mut(..text.len()) {
            used.copy_from_slice(text.as_bytes());
            return Self(ShortTextStorage::Inline(text.len() as u8, inline));
        }
        let (kept, _) = text.split_at(text.floor_char_boundary(SHORT_STRING_BYTES_MAX));
        Self(ShortTextStorage::Shared(kept.into()))
    }
}

impl From<String> for ShortText {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

impl Default for ShortText {
    fn default() -> Self {
        "".into()
    }
}

impl Deref for ShortText {
    type Target = str;

    #[inline]
    fn deref(&self) -> &str {
        self.as_str()
    }
}

impl PartialEq<str> for ShortText {
    #[inline]
    fn eq(&self, other: &str) -> bool {
        self.as_bytes() == other.as_bytes()
    }
}

impl PartialEq<&str> for ShortText {
    #[inline]
    fn eq(&self, other: &&str) -> bool {
        self.as_bytes() == other.as_bytes()
    }
}

impl fmt::Display for ShortText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self.as_str(), f)
    }
}

impl fmt::Debug for ShortText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}
