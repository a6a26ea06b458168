//! Enums whose variants have a name and a stable code.

use thiserror::Error;

/// A text that names no variant.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("`{text}` is no {what}; use one of {known}")]
pub struct UnknownName {
    pub text: String,
    pub what: &'static str,
    pub known: String,
}

macro_rules! named_enum {
    ($(#[$doc:meta])* $name:ident, $what:literal: $($(#[$each:meta])* $variant:ident = $code:literal $text:literal,)+) => {
        $(#[$doc])*
        #[allow(missing_docs)]
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $name {
            $($(#[$each])* $variant,)+
        }

        impl $name {
            /// Every variant.
            pub const ALL: &[Self] = &[$(Self::$variant,)+];

            /// The number in the metadata and in gRPC, and in Kafka's protocol if that has one.
            pub const fn code(self) -> i8 {
                match self {
                    $(Self::$variant => $code,)+
                }
            }

            /// The variant with this number.
            pub const fn of_code(code: i8) -> Option<Self> {
                match code {
                    $($code => Some(Self::$variant),)+
                    _ => None,
                }
            }

            /// The name that users read and write.
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $text,)+
                }
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.pad(self.as_str())
            }
        }

        /// Ignores case, `-` and `_`.
        impl std::str::FromStr for $name {
            type Err = $crate::access::UnknownName;

            fn from_str(text: &str) -> Result<Self, Self::Err> {
                let is_named = |one: &&Self| $crate::vocabulary::names_choice(text, one.as_str());
                Self::ALL.iter().find(is_named).copied().ok_or_else(|| $crate::access::UnknownName {
                    text: text.to_owned(),
                    what: $what,
                    known: [$($text,)+].join(", "),
                })
            }
        }
    };
}

pub(super) use named_enum;
