//! Generates a message's encoder and decoder from its declaration.
//!
//! ```text
//! name: Type,                       every version has it
//! name: Type [3..],                 versions from 3 on have it
//! name: Type [..=2] = -1,           defaults to -1
//! name: Type [10.., tag 0],         a tagged field
//! ```
//! Tagged fields come last, only in flexible versions, and only if they differ from their default.

use crate::error::{ReadError, WriteError};
use crate::reader::WireReader;
use crate::wire::{Form, Wire};
use crate::writer::WireWriter;

macro_rules! messages {
    ($(struct $Name:ident { $($field:ident: $Type:ty $([$($when:tt)*])? $(= $default:expr)?,)* })*) => {$(
        #[derive(Clone, Debug, PartialEq)]
        pub struct $Name {
            $(pub $field: $Type,)*
        }

        impl Default for $Name {
            fn default() -> Self {
                Self { $($field: $crate::message::default_of!($($default)?),)* }
            }
        }

        impl $crate::wire::WireStruct for $Name {}

        impl $crate::Wire for $Name {
            fn read(reader: &mut $crate::WireReader, form: $crate::Form) -> Result<Self, $crate::ReadError> {
                let mut message = Self::default();
                $($crate::message::read_field!(message.$field, reader, form, [$($($when)*)?]);)*
                for tag in $crate::message::read_tags(reader, form)? {
                    let (number, mut value) = tag?;
                    match number {
                        $(number if $crate::message::has_tag!(number, form, [$($($when)*)?]) => {
                            message.$field = $crate::Wire::read(&mut value, form)?;
                            value.end()?;
                        })*
                        _ => {}
                    }
                }
                Ok(message)
            }

            fn write(&self, writer: &mut $crate::WireWriter, form: $crate::Form) -> Result<(), $crate::WriteError> {
                $($crate::message::write_field!(self.$field, writer, form, [$($($when)*)?]);)*
                if form.is_flexible {
                    let tags = $crate::message::Tags::default();
                    $(let tags = $crate::message::write_tag!(
                        (&self.$field, &Self::default().$field),
                        tags,
                        form,
                        [$($($when)*)?]
                    );)*
                    tags.write(writer);
                }
                Ok(())
            }

            #[cfg(test)]
            fn sample(chance: &mut rand::rngs::StdRng, form: $crate::Form) -> Self {
                let mut message = Self::default();
                $(if $crate::message::is_there!(form, [$($($when)*)?]) {
                    message.$field = $crate::Wire::sample(chance, form);
                })*
                message
            }
        }
    )*};
}

macro_rules! default_of {
    () => {
        Default::default()
    };
    ($default:expr) => {
        $default
    };
}

macro_rules! read_field {
    ($field:expr, $reader:ident, $form:ident, []) => {
        $field = $crate::Wire::read($reader, $form)?
    };
    ($field:expr, $reader:ident, $form:ident, [tag $tag:literal]) => {};
    ($field:expr, $reader:ident, $form:ident, [$when:expr, tag $tag:literal]) => {};
    ($field:expr, $reader:ident, $form:ident, [$when:expr]) => {
        if ($when).contains(&$form.version) {
            $field = $crate::Wire::read($reader, $form)?;
        }
    };
}

macro_rules! write_field {
    ($field:expr, $writer:ident, $form:ident, []) => {
        $crate::Wire::write(&$field, $writer, $form)?
    };
    ($field:expr, $writer:ident, $form:ident, [tag $tag:literal]) => {};
    ($field:expr, $writer:ident, $form:ident, [$when:expr, tag $tag:literal]) => {};
    ($field:expr, $writer:ident, $form:ident, [$when:expr]) => {
        if ($when).contains(&$form.version) {
            $crate::Wire::write(&$field, $writer, $form)?;
        }
    };
}

macro_rules! has_tag {
    ($number:ident, $form:ident, [tag $tag:literal]) => {
        $number == $tag
    };
    ($number:ident, $form:ident, [$when:expr, tag $tag:literal]) => {
        $number == $tag && ($when).contains(&$form.version)
    };
    ($number:ident, $form:ident, [$($when:tt)*]) => {{
        let _ = $number;
        false
    }};
}

macro_rules! write_tag {
    ($values:expr, $tags:ident, $form:ident, [tag $tag:literal]) => {
        $tags.put($tag, $values, $form)?
    };
    ($values:expr, $tags:ident, $form:ident, [$when:expr, tag $tag:literal]) => {
        if ($when).contains(&$form.version) {
            $tags.put($tag, $values, $form)?
        } else {
            $tags
        }
    };
    ($values:expr, $tags:ident, $form:ident, [$($when:tt)*]) => {
        $tags
    };
}

#[cfg(test)]
macro_rules! is_there {
    ($form:ident, []) => {
        true
    };
    ($form:ident, [tag $tag:literal]) => {
        $form.is_flexible
    };
    ($form:ident, [$when:expr, tag $tag:literal]) => {
        $form.is_flexible && ($when).contains(&$form.version)
    };
    ($form:ident, [$when:expr]) => {
        ($when).contains(&$form.version)
    };
}

#[cfg(test)]
pub(crate) use is_there;
pub(crate) use {default_of, has_tag, messages, read_field, write_field, write_tag};

/// A tagged field's number and value.
type Tag = Result<(u32, WireReader), ReadError>;

/// The tagged fields that follow; none where the version is not flexible.
pub(crate) fn read_tags(
    reader: &mut WireReader,
    form: Form,
) -> Result<impl Iterator<Item = Tag>, ReadError> {
    let count = if form.is_flexible {
        reader.varint()?
    } else {
        0
    };
    let mut read = move || {
        let number = reader.varint()?;
        let bytes = reader.varint()? as usize;
        Ok((number, WireReader::new(reader.take(bytes)?)))
    };
    Ok((0..count).map(move |_| read()))
}

/// The tagged fields to write, in tag order.
#[derive(Default)]
pub(crate) struct Tags {
    count: u32,
    written: WireWriter,
}

impl Tags {
    /// Adds a field unless it has its default value.
    pub(crate) fn put<T: Wire + PartialEq>(
        mut self,
        number: u32,
        (value, blank): (&T, &T),
        form: Form,
    ) -> Result<Self, WriteError> {
        if value == blank {
            return Ok(self);
        }
        let mut written = WireWriter::default();
        value.write(&mut written, form)?;
        let length = written.bytes();
        let bytes = u32::try_from(length).map_err(|_| WriteError {
            length,
            limit: u32::MAX as usize,
        })?;
        self.count += 1;
        self.written.put_varint(number);
        self.written.put_varint(bytes);
        self.written.append(written);
        Ok(self)
    }

    pub(crate) fn write(self, writer: &mut WireWriter) {
        writer.put_varint(self.count);
        writer.append(self.written);
    }
}
