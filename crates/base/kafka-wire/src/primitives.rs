//! Numbers, strings, bytes and lists.
//!
//! ```text
//! lengths   of strings i16, of bytes and lists i32, -1: null; in flexible versions varint, 0: null, else length + 1
//! fields    that may be null: i8 -1, or i8 1 and the fields
//! ```

use std::fmt;

use bytes::{Buf, BufMut, Bytes};

use crate::error::{ReadError, WriteError};
use crate::reader::WireReader;
use crate::wire::{Form, Wire, WireStruct};
use crate::writer::WireWriter;

macro_rules! numbers {
    ($($Type:ty: $get:ident, $put:ident;)*) => {$(
        impl Wire for $Type {
            fn read(reader: &mut WireReader, _form: Form) -> Result<Self, ReadError> {
                reader.number(Buf::$get)
            }

            fn write(&self, writer: &mut WireWriter, _form: Form) -> Result<(), WriteError> {
                writer.put().$put(*self);
                Ok(())
            }

            #[cfg(test)]
            fn sample(chance: &mut rand::rngs::StdRng, _form: Form) -> Self {
                rand::Rng::random(chance)
            }
        }
    )*};
}

numbers! {
    i8: try_get_i8, put_i8;
    i16: try_get_i16, put_i16;
    i32: try_get_i32, put_i32;
    i64: try_get_i64, put_i64;
    f64: try_get_f64, put_f64;
}

impl Wire for bool {
    fn read(reader: &mut WireReader, form: Form) -> Result<Self, ReadError> {
        i8::read(reader, form).map(|value| value != 0)
    }

    fn write(&self, writer: &mut WireWriter, form: Form) -> Result<(), WriteError> {
        i8::from(*self).write(writer, form)
    }

    #[cfg(test)]
    fn sample(chance: &mut rand::rngs::StdRng, _form: Form) -> Self {
        rand::Rng::random(chance)
    }
}

/// A UUID.
impl Wire for [u8; 16] {
    fn read(reader: &mut WireReader, _form: Form) -> Result<Self, ReadError> {
        reader.number(Buf::try_get_u128).map(u128::to_be_bytes)
    }

    fn write(&self, writer: &mut WireWriter, _form: Form) -> Result<(), WriteError> {
        writer.put().put_slice(self);
        Ok(())
    }

    #[cfg(test)]
    fn sample(chance: &mut rand::rngs::StdRng, _form: Form) -> Self {
        rand::Rng::random(chance)
    }
}

/// The width of a length in non-flexible versions.
#[derive(Clone, Copy)]
enum Length {
    Short,
    Long,
}

impl Length {
    /// `None`: null.
    fn read(self, reader: &mut WireReader, form: Form) -> Result<Option<usize>, ReadError> {
        if form.is_flexible {
            let length = reader.varint()?.checked_sub(1);
            return Ok(length.map(|length| length as usize));
        }
        let length = match self {
            Self::Short => i16::read(reader, form)?.into(),
            Self::Long => i32::read(reader, form)?,
        };
        match length {
            -1 => Ok(None),
            length => {
                let known = usize::try_from(length);
                known
                    .map(Some)
                    .map_err(|_| ReadError::Length(length.into()))
            }
        }
    }

    fn write(
        self,
        length: Option<usize>,
        writer: &mut WireWriter,
        form: Form,
    ) -> Result<(), WriteError> {
        // Flexible versions could encode more, but clients reject it.
        let limit = match self {
            Self::Short => i16::MAX.into(),
            Self::Long => i32::MAX,
        };
        let said = length.map_or(Ok(-1), i32::try_from);
        let said = said.ok().filter(|said| *said <= limit);
        let said = said.ok_or_else(|| WriteError {
            length: length.unwrap_or_default(),
            limit: limit as usize,
        })?;
        match self {
            _ if form.is_flexible => writer.put_varint((said as u32).wrapping_add(1)),
            Self::Short => writer.put().put_i16(said as i16),
            Self::Long => writer.put().put_i32(said),
        }
        Ok(())
    }
}

/// A type that encodes null in its length.
trait Nullable: Sized {
    const LENGTH: Length;

    fn length(&self) -> usize;
    fn read_rest(length: usize, reader: &mut WireReader, form: Form) -> Result<Self, ReadError>;
    fn write_rest(&self, writer: &mut WireWriter, form: Form) -> Result<(), WriteError>;
    #[cfg(test)]
    fn sample_rest(chance: &mut rand::rngs::StdRng, form: Form) -> Self;
}

impl Nullable for String {
    const LENGTH: Length = Length::Short;

    fn length(&self) -> usize {
        self.len()
    }

    fn read_rest(length: usize, reader: &mut WireReader, _form: Form) -> Result<Self, ReadError> {
        let bytes = reader.take(length)?;
        let text = std::str::from_utf8(&bytes).map_err(|_| ReadError::Text)?;
        Ok(text.to_owned())
    }

    fn write_rest(&self, writer: &mut WireWriter, _form: Form) -> Result<(), WriteError> {
        writer.put().put_slice(self.as_bytes());
        Ok(())
    }

    #[cfg(test)]
    fn sample_rest(chance: &mut rand::rngs::StdRng, _form: Form) -> Self {
        let count = rand::Rng::random_range(chance, 0..200);
        (0..count)
            .map(|_| rand::Rng::random::<char>(chance))
            .collect()
    }
}

impl Nullable for Bytes {
    const LENGTH: Length = Length::Long;

    fn length(&self) -> usize {
        self.len()
    }

    fn read_rest(length: usize, reader: &mut WireReader, _form: Form) -> Result<Self, ReadError> {
        reader.take(length)
    }

    fn write_rest(&self, writer: &mut WireWriter, _form: Form) -> Result<(), WriteError> {
        writer.put_bytes(self);
        Ok(())
    }

    #[cfg(test)]
    fn sample_rest(chance: &mut rand::rngs::StdRng, _form: Form) -> Self {
        let count = rand::Rng::random_range(chance, 0..2_000);
        (0..count)
            .map(|_| rand::Rng::random::<u8>(chance))
            .collect()
    }
}

/// A bytes field made of several buffers, written consecutively. Decoding yields one buffer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChunkedBytes(pub Vec<Bytes>);

impl Nullable for ChunkedBytes {
    const LENGTH: Length = Length::Long;

    fn length(&self) -> usize {
        self.0.iter().map(Bytes::len).sum()
    }

    fn read_rest(length: usize, reader: &mut WireReader, _form: Form) -> Result<Self, ReadError> {
        Ok(Self(vec![reader.take(length)?]))
    }

    fn write_rest(&self, writer: &mut WireWriter, _form: Form) -> Result<(), WriteError> {
        self.0.iter().for_each(|piece| writer.put_bytes(piece));
        Ok(())
    }

    #[cfg(test)]
    fn sample_rest(chance: &mut rand::rngs::StdRng, form: Form) -> Self {
        Self(vec![Bytes::sample_rest(chance, form)])
    }
}

/// A bytes field that holds a password, a token or a key. `Debug` hides it.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct SecretBytes(pub Bytes);

impl fmt::Debug for SecretBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretBytes(..)")
    }
}

impl Wire for SecretBytes {
    fn read(reader: &mut WireReader, form: Form) -> Result<Self, ReadError> {
        Bytes::read(reader, form).map(Self)
    }

    fn write(&self, writer: &mut WireWriter, form: Form) -> Result<(), WriteError> {
        self.0.write(writer, form)
    }

    #[cfg(test)]
    fn sample(chance: &mut rand::rngs::StdRng, form: Form) -> Self {
        Self(Bytes::sample(chance, form))
    }
}

impl<T: Wire> Nullable for Vec<T> {
    const LENGTH: Length = Length::Long;

    fn length(&self) -> usize {
        self.len()
    }

    fn read_rest(count: usize, reader: &mut WireReader, form: Form) -> Result<Self, ReadError> {
        // The list grows as elements are decoded.
        reader.begin_list::<T>(count)?;
        (0..count).map(|_| T::read(reader, form)).collect()
    }

    fn write_rest(&self, writer: &mut WireWriter, form: Form) -> Result<(), WriteError> {
        self.iter().try_for_each(|one| one.write(writer, form))
    }

    #[cfg(test)]
    fn sample_rest(chance: &mut rand::rngs::StdRng, form: Form) -> Self {
        let count = rand::Rng::random_range(chance, 0..4);
        (0..count).map(|_| T::sample(chance, form)).collect()
    }
}

macro_rules! nullable {
    ($($Type:ty $(, of $T:ident)?;)*) => {$(
        impl$(<$T: Wire>)? Wire for $Type {
            fn read(reader: &mut WireReader, form: Form) -> Result<Self, ReadError> {
                Option::<Self>::read(reader, form)?.ok_or(ReadError::Null)
            }

            fn write(&self, writer: &mut WireWriter, form: Form) -> Result<(), WriteError> {
                Self::LENGTH.write(Some(self.length()), writer, form)?;
                self.write_rest(writer, form)
            }

            #[cfg(test)]
            fn sample(chance: &mut rand::rngs::StdRng, form: Form) -> Self {
                Self::sample_rest(chance, form)
            }
        }

        impl$(<$T: Wire>)? Wire for Option<$Type> {
            fn read(reader: &mut WireReader, form: Form) -> Result<Self, ReadError> {
                let length = <$Type>::LENGTH.read(reader, form)?;
                length.map(|length| <$Type>::read_rest(length, reader, form)).transpose()
            }

            fn write(&self, writer: &mut WireWriter, form: Form) -> Result<(), WriteError> {
                match self {
                    Some(value) => value.write(writer, form),
                    None => <$Type>::LENGTH.write(None, writer, form),
                }
            }

            #[cfg(test)]
            fn sample(chance: &mut rand::rngs::StdRng, form: Form) -> Self {
                rand::Rng::random_bool(chance, 0.8).then(|| <$Type>::sample(chance, form))
            }
        }
    )*};
}

nullable! {
    String;
    Bytes;
    ChunkedBytes;
    Vec<T>, of T;
}

impl<T: WireStruct> Wire for Option<T> {
    fn read(reader: &mut WireReader, form: Form) -> Result<Self, ReadError> {
        let is_there = i8::read(reader, form)? >= 0;
        is_there.then(|| T::read(reader, form)).transpose()
    }

    fn write(&self, writer: &mut WireWriter, form: Form) -> Result<(), WriteError> {
        match self {
            Some(fields) => {
                1_i8.write(writer, form)?;
                fields.write(writer, form)
            }
            None => (-1_i8).write(writer, form),
        }
    }

    #[cfg(test)]
    fn sample(chance: &mut rand::rngs::StdRng, form: Form) -> Self {
        rand::Rng::random_bool(chance, 0.8).then(|| T::sample(chance, form))
    }
}
