//! The properties of a message.
//!
//! ```text
//! properties  u16 flags, then each property whose flag is set; bit 15 is `content_type`, bit 2 is `cluster_id`
//! ```

use bytes::{BufMut, Bytes, BytesMut};

use crate::primitives::{
    expect_end, put_long_string, put_short_string, take_long_string, take_short_string, take_u8,
    take_u16, take_u64,
};
use crate::{AmqpDecodeError, AmqpFieldError, FieldTable};

/// A fifteenth property, and a further word of flags. Passed on, either would break a consumer's decoder.
const UNKNOWN_FLAGS: u16 = 0b11;

macro_rules! basic_properties {
    ($($(#[$doc:meta])* $bit:literal $field:ident: $type:ty,)*) => {
        /// The properties of the class `basic`. Strings need not be UTF-8; encoding cuts them to 255 bytes.
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        pub struct BasicProperties {
            $($(#[$doc])* pub $field: Option<$type>,)*
        }

        impl BasicProperties {
            #[inline]
            fn take_list(flags: u16, input: &mut &[u8], whole: &Bytes) -> Result<Self, AmqpFieldError> {
                Ok(Self {
                    $($field: match flags & (1 << $bit) {
                        0 => None,
                        _ => Some(MessageProperty::take(input, whole)?),
                    },)*
                })
            }

            /// The flags and the property list.
            pub fn encode(&self) -> Bytes {
                let mut out = BytesMut::with_capacity(64);
                out.put_u16($((u16::from(self.$field.is_some()) << $bit))|*);
                $(if let Some(property) = &self.$field {
                    property.put(&mut out);
                })*
                out.freeze()
            }
        }
    };
}

basic_properties! {
    /// The body's MIME type.
    15 content_type: Bytes,
    /// The body's MIME encoding.
    14 content_encoding: Bytes,
    /// The application's headers, and the broker's, such as `x-death`.
    13 headers: FieldTable,
    /// 1 for transient, 2 for persistent.
    12 delivery_mode: u8,
    /// Higher priorities are delivered first.
    11 priority: u8,
    /// Relates a reply to its request.
    10 correlation_id: Bytes,
    /// The queue for the reply.
    9 reply_to: Bytes,
    /// The time to live in milliseconds, as decimal digits.
    8 expiration: Bytes,
    /// The application's id for the message.
    7 message_id: Bytes,
    /// Seconds since the Unix epoch.
    6 timestamp: u64,
    /// The property `type`: the application's name for the kind of message.
    5 kind: Bytes,
    /// The publisher's user name, which the broker checks.
    4 user_id: Bytes,
    /// The publishing application.
    3 app_id: Bytes,
    /// Deprecated, but passed on.
    2 cluster_id: Bytes,
}

impl BasicProperties {
    /// Decodes the flags and the property list of a header frame. Strings and headers are slices of `encoded`.
    pub fn decode(encoded: &Bytes) -> Result<Self, AmqpDecodeError> {
        Self::take_all(encoded).map_err(AmqpDecodeError::Properties)
    }

    #[inline]
    fn take_all(encoded: &Bytes) -> Result<Self, AmqpFieldError> {
        let mut input = &**encoded;
        let flags = take_u16(&mut input)?;
        if flags & UNKNOWN_FLAGS != 0 {
            return Err(AmqpFieldError::UnknownProperty(flags));
        }
        let properties = Self::take_list(flags, &mut input, encoded)?;
        expect_end(input)?;
        Ok(properties)
    }
}

/// The encoding of a property's type.
trait MessageProperty: Sized {
    /// `input` lies within `whole`.
    fn take(input: &mut &[u8], whole: &Bytes) -> Result<Self, AmqpFieldError>;
    fn put(&self, out: &mut BytesMut);
}

impl MessageProperty for Bytes {
    fn take(input: &mut &[u8], whole: &Bytes) -> Result<Self, AmqpFieldError> {
        Ok(whole.slice_ref(take_short_string(input)?))
    }

    fn put(&self, out: &mut BytesMut) {
        put_short_string(out, self);
    }
}

impl MessageProperty for FieldTable {
    fn take(input: &mut &[u8], whole: &Bytes) -> Result<Self, AmqpFieldError> {
        Self::validated(whole.slice_ref(take_long_string(input)?))
    }

    fn put(&self, out: &mut BytesMut) {
        put_long_string(out, self.as_bytes());
    }
}

impl MessageProperty for u8 {
    fn take(input: &mut &[u8], _: &Bytes) -> Result<Self, AmqpFieldError> {
        take_u8(input)
    }

    fn put(&self, out: &mut BytesMut) {
        out.put_u8(*self);
    }
}

impl MessageProperty for u64 {
    fn take(input: &mut &[u8], _: &Bytes) -> Result<Self, AmqpFieldError> {
        take_u64(input)
    }

    fn put(&self, out: &mut BytesMut) {
        out.put_u64(*self);
    }
}
