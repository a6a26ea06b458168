//! The [`Wire`] encoding trait.

use bytes::Bytes;

use crate::error::{ReadError, WriteError};
use crate::reader::WireReader;
use crate::writer::WireWriter;

/// The version and encoding of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Form {
    /// The version.
    pub version: i16,
    /// Whether the version uses compact lengths and tagged fields (KIP-482).
    pub is_flexible: bool,
}

/// A message, or a part of one.
pub trait Wire: Sized {
    /// Decodes a value.
    fn read(reader: &mut WireReader, form: Form) -> Result<Self, ReadError>;

    /// Encodes the value, omitting fields that the version lacks.
    fn write(&self, writer: &mut WireWriter, form: Form) -> Result<(), WriteError>;

    /// A random value that this version can represent.
    #[cfg(test)]
    fn sample(chance: &mut rand::rngs::StdRng, form: Form) -> Self;

    /// Decodes a message that must consume all the bytes.
    fn read_all(bytes: Bytes, form: Form) -> Result<Self, ReadError> {
        let mut reader = WireReader::new(bytes);
        let message = Self::read(&mut reader, form)?;
        reader.end()?;
        Ok(message)
    }
}

/// A struct, which may be nullable or a list element.
pub(crate) trait WireStruct: Wire {}
