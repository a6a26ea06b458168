//! Typed calls between brokers. Each call is a struct that names its reply, so the compiler checks both the caller
//! ([`Replication::call_peer`]) and the server ([`ServiceReply::to`]).
//!
//! ```text
//! call    head: u8 format | the variant's position, if the format has several calls | the call's fields in postcard
//! reply   head: u8 format | the reply in postcard
//! ```
//! Postcard encodes fields and variants by position, and brokers of two releases call each other during an upgrade.
//! So never reorder fields, and add new calls at the end.

use std::marker::PhantomData;
use std::time::Duration;

use model::ReplicaId;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::{Replication, ServiceCallError, ServiceMessage, ServiceReply};

/// A request to a [`PeerService`](crate::PeerService), with the type of its reply. A service that has several calls
/// declares them with [`peer_calls!`](crate::peer_calls).
pub trait PeerCall {
    /// The first byte of the call and of its reply. It selects the service.
    const FORMAT: u8;

    /// What the called broker answers.
    type Reply: Serialize + DeserializeOwned;

    /// Encodes the call.
    fn into_message(self) -> ServiceMessage;

    /// Encodes a reply. Override this and [`Self::decode_reply`] to send large payloads as bodies.
    fn encode_reply(reply: Self::Reply) -> ServiceMessage {
        ServiceMessage::encode(Self::FORMAT, &reply)
    }

    /// Decodes a reply; `None` if it is malformed.
    fn decode_reply(message: ServiceMessage) -> Option<Self::Reply> {
        message.decode(Self::FORMAT)
    }
}

/// Declares the calls that share one format: the enum that the server decodes, and a [`PeerCall`] implementation for
/// the struct in each variant. Each variant reads `Name(Call) -> Reply`.
#[macro_export]
macro_rules! peer_calls {
    (format = $format:expr; $vis:vis enum $name:ident { $($variant:ident($call:ty) -> $reply:ty,)+ }) => {
        #[derive(serde::Serialize, serde::Deserialize)]
        $vis enum $name {
            $($variant($call),)+
        }

        $(impl $crate::PeerCall for $call {
            const FORMAT: u8 = $format;
            type Reply = $reply;

            fn into_message(self) -> $crate::ServiceMessage {
                $crate::ServiceMessage::encode($format, &$name::$variant(self))
            }
        })+
    };
}

impl Replication {
    /// Sends a call as [`Self::call_service`] does. The future resolves to the reply, or to `None` if the reply is
    /// malformed.
    pub fn call_peer<C: PeerCall>(
        &self,
        to: ReplicaId,
        call: C,
        timeout: Duration,
    ) -> impl Future<Output = Result<Option<C::Reply>, ServiceCallError>> + use<C> {
        let queued = self.call_service(to, call.into_message(), timeout);
        async move { Ok(C::decode_reply(queued.await?.await?)) }
    }
}

/// A [`ServiceReply`] that accepts only the reply type of the call `C`.
#[derive(Debug)]
pub struct ReplyTo<C>(ServiceReply, PhantomData<fn(C)>);

impl ServiceReply {
    /// Fixes the reply's type to that of `call`.
    pub fn to<C: PeerCall>(self, _call: &C) -> ReplyTo<C> {
        ReplyTo(self, PhantomData)
    }

    /// Refuses a call that cannot be decoded, which usually comes from a newer broker.
    pub fn refuse_unreadable(self) {
        self.refuse("this broker cannot read the call; upgrade it");
    }
}

impl<C: PeerCall> ReplyTo<C> {
    /// Sends the reply.
    pub fn send(self, reply: C::Reply) {
        self.0.send(C::encode_reply(reply));
    }
}
