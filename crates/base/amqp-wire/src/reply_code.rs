//! The codes that the broker sends in `connection.close`, `channel.close` and `basic.return`.

use std::fmt;

macro_rules! reply_codes {
    ($($(#[$doc:meta])* $variant:ident = $number:literal $name:literal,)*) => {
        /// Why a connection or channel closes, or a message returns. Displays as its name.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[repr(u16)]
        pub enum ReplyCode {
            $($(#[$doc])* $variant = $number,)*
        }

        impl ReplyCode {
            /// The name that starts a reply text, such as `NOT_FOUND`.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }
        }
    };
}

reply_codes! {
    /// A mandatory message reached no queue.
    NoRoute = 312 "NO_ROUTE",
    /// An operator or a shutdown closes the connection.
    ConnectionForced = 320 "CONNECTION_FORCED",
    /// The login failed, or the user lacks a right.
    AccessRefused = 403 "ACCESS_REFUSED",
    /// The queue or exchange does not exist.
    NotFound = 404 "NOT_FOUND",
    /// The queue is exclusive to another connection.
    ResourceLocked = 405 "RESOURCE_LOCKED",
    /// The arguments are invalid or conflict with the current state.
    PreconditionFailed = 406 "PRECONDITION_FAILED",
    /// A frame cannot be decoded.
    FrameError = 501 "FRAME_ERROR",
    /// A field has an illegal value.
    SyntaxError = 502 "SYNTAX_ERROR",
    /// The method is invalid at this point.
    CommandInvalid = 503 "COMMAND_INVALID",
    /// The channel is not open, or is opened twice.
    ChannelError = 504 "CHANNEL_ERROR",
    /// Method, header and body frames are out of order.
    UnexpectedFrame = 505 "UNEXPECTED_FRAME",
    /// The broker lacks the resources.
    ResourceError = 506 "RESOURCE_ERROR",
    /// The broker forbids the request.
    NotAllowed = 530 "NOT_ALLOWED",
    /// The broker lacks the feature.
    NotImplemented = 540 "NOT_IMPLEMENTED",
    /// The broker failed.
    InternalError = 541 "INTERNAL_ERROR",
}

impl ReplyCode {
    /// The number on the wire.
    pub fn number(self) -> u16 {
        self as u16
    }

    /// Whether this is a hard error. Soft errors close only the channel.
    pub fn closes_connection(self) -> bool {
        matches!(self.number(), 320 | 500..)
    }
}

impl fmt::Display for ReplyCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
