//! The macro that turns the table of methods into the enum, its decoder and its encoder.

/// One row per method: `Variant = class id, method id, "name", [reserved] { fields } [reserved];`
///
/// Fields are in wire order. The brackets list the types of the reserved fields before and after them, which are
/// written as their defaults and dropped when read.
macro_rules! amqp_methods {
    ($(
        $(#[$doc:meta])*
        $variant:ident = $class:literal, $method:literal, $name:literal,
        [$($before:ty),*] $({ $($field:ident: $type:ty),* })? $([$($after:ty),*])?;
    )*) => {
        /// A method with its arguments, except the reserved ones. `Debug` leaves out the arguments of logins.
        // The fields are those of the specification; `kind` is its `type`.
        #[allow(missing_docs)]
        #[derive(Clone, PartialEq, Eq)]
        pub enum AmqpMethod {
            $($(#[$doc])* $variant $({ $($field: $type),* })?,)*
        }

        impl AmqpMethod {
            /// The class id and the method id.
            #[inline]
            pub fn ids(&self) -> (u16, u16) {
                match self {
                    $(Self::$variant { .. } => ($class, $method),)*
                }
            }

            /// The name in the specification, such as `queue.declare`.
            pub fn name(&self) -> &'static str {
                match self {
                    $(Self::$variant { .. } => $name,)*
                }
            }

            /// Decodes the arguments that follow `ids` in a method frame.
            pub(crate) fn decode(ids: (u16, u16), mut input: &[u8]) -> Result<Self, AmqpDecodeError> {
                let (input, bits) = (&mut input, &mut PackedBits::default());
                match ids {
                    $(($class, $method) => {
                        #[allow(unused_mut)] // A method without arguments reads nothing.
                        let mut take = || {
                            $(<$before>::take(input, bits)?;)*
                            let method = Self::$variant $({ $($field: <$type>::take(input, bits)?),* })?;
                            $($(<$after>::take(input, bits)?;)*)?
                            Ok(method)
                        };
                        take()
                            .and_then(|method| expect_end(input).map(|()| method))
                            .map_err(|cause| AmqpDecodeError::Method { ids, name: $name, cause })
                    })*
                    (class, method) => Err(AmqpDecodeError::UnknownMethod { class, method }),
                }
            }

            /// Appends the arguments.
            pub(crate) fn put_arguments(&self, out: &mut BytesMut) {
                let bits = &mut PackedBits::default();
                match self {
                    $(Self::$variant $({ $($field),* })? => {
                        $(<$before>::default().put(out, bits);)*
                        $($($field.put(out, bits);)*)?
                        $($(<$after>::default().put(out, bits);)*)?
                    })*
                }
            }
        }

        impl fmt::Debug for AmqpMethod {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                let mut shown = f.debug_struct(self.name());
                match self {
                    _ if self.has_secret() => shown.finish_non_exhaustive(),
                    $(Self::$variant $({ $($field),* })? => {
                        shown $($(.field(stringify!($field), $field))*)? .finish()
                    })*
                }
            }
        }
    };
}

pub(super) use amqp_methods;
