//! How the access state and the scalars of access control are stored. Its plain records and variants are in `structs`
//! and `variants`.

use std::net::IpAddr;
use std::sync::Arc;

use model::Timestamp;
use model::access::{
    AccessRule, Grantee, Operation, PatternType, Permission, QuotaKey, QuotaRate, ResourceType,
    RoleName, ScramMechanism, TokenId, UserName,
};

use super::decode_error::DecodeError;
use super::reader::ItemReader;
use super::stored::Encodable;
use super::writer::ItemWriter;
use super::{RABBITMQ_SINCE, SESSIONS_SINCE};
use crate::access::quotas::QuotaTable;
use crate::access::rules::RuleTable;
use crate::access::tokens::TokenTable;
use crate::access::{AccessState, NamePattern, TokenRecord, UserRecord, check_rule};

const ACCESS_FIELDS: usize = 6;

/// (is closed, version, users by name, tokens by id, rules in ascending order, quotas by entity, from version 10 on the
/// ids of the sessions by user); indexes are derived.
impl Encodable for AccessState {
    fn write(&self, writer: &mut ItemWriter) {
        writer.list(ACCESS_FIELDS + usize::from(self.sessions.is_some()));
        self.is_closed.write(writer);
        self.version.write(writer);
        self.users.write(writer);
        writer.list(self.tokens.len());
        self.tokens().for_each(|token| token.write(writer));
        writer.list(self.rules.len());
        self.rules_after(None).for_each(|rule| rule.write(writer));
        self.quotas.entities.write(writer);
        if let Some(sessions) = &self.sessions {
            sessions.write(writer);
        }
    }

    fn read(reader: &mut ItemReader<'_>) -> Result<Self, DecodeError> {
        let found = reader.list()?;
        // A later version may be needed for another reason.
        let has_sessions = reader.version() == SESSIONS_SINCE
            || (reader.version() > SESSIONS_SINCE && found > ACCESS_FIELDS as u64);
        reader.fields(found, ACCESS_FIELDS + usize::from(has_sessions))?;
        Ok(Self {
            is_closed: Encodable::read(reader)?,
            version: Encodable::read(reader)?,
            users: Arc::new(Encodable::read(reader)?),
            tokens: Arc::new(read_tokens(reader)?),
            rules: Arc::new(read_rules(reader)?),
            quotas: Arc::new(QuotaTable {
                entities: Encodable::read(reader)?,
            }),
            sessions: match has_sessions {
                true => Some(Arc::new(Encodable::read(reader)?)),
                false => None,
            },
        })
    }
}

const USER_FIELDS: usize = 4;

/// (serial, password serial, credentials, roles, from version 13 on the AMQP account unless it is empty).
impl Encodable for UserRecord {
    fn write(&self, writer: &mut ItemWriter) {
        writer.list(USER_FIELDS + usize::from(!self.amqp.is_empty()));
        self.serial.write(writer);
        self.password_serial.write(writer);
        self.scram.write(writer);
        self.roles.write(writer);
        if !self.amqp.is_empty() {
            self.amqp.write(writer);
        }
    }

    fn read(reader: &mut ItemReader<'_>) -> Result<Self, DecodeError> {
        let found = reader.list()?;
        let has_account = reader.version() >= RABBITMQ_SINCE && found > USER_FIELDS as u64;
        reader.fields(found, USER_FIELDS + usize::from(has_account))?;
        let user = Self {
            serial: Encodable::read(reader)?,
            password_serial: Encodable::read(reader)?,
            scram: Encodable::read(reader)?,
            roles: Encodable::read(reader)?,
            amqp: match has_account {
                true => Arc::new(Encodable::read(reader)?),
                false => Arc::default(),
            },
        };
        match has_account && user.amqp.is_empty() {
            true => Err(DecodeError::Inconsistent {
                invariant: "an empty account is left out",
            }),
            false => Ok(user),
        }
    }
}

impl Encodable for NamePattern {
    fn write(&self, writer: &mut ItemWriter) {
        writer.text(self.as_str());
    }

    fn read(reader: &mut ItemReader<'_>) -> Result<Self, DecodeError> {
        String::read(reader).map(Self::stored)
    }
}

fn read_tokens(reader: &mut ItemReader<'_>) -> Result<TokenTable, DecodeError> {
    let tokens: Vec<TokenRecord> = Encodable::read(reader)?;
    if !tokens.is_sorted_by(|left, right| left.id() < right.id()) {
        return Err(DecodeError::KeysNotAscending { at: reader.at() });
    }
    let mut table = TokenTable::default();
    tokens.into_iter().for_each(|token| table.insert(token));
    Ok(table)
}

fn read_rules(reader: &mut ItemReader<'_>) -> Result<RuleTable, DecodeError> {
    let rules: Vec<AccessRule> = Encodable::read(reader)?;
    if !rules.is_sorted_by(|left, right| left < right) {
        return Err(DecodeError::KeysNotAscending { at: reader.at() });
    }
    // The index relies on the bounds of the names.
    if rules.iter().any(|rule| check_rule(rule).is_err()) {
        return Err(DecodeError::Inconsistent {
            invariant: "each rule is valid",
        });
    }
    let mut table = RuleTable::default();
    rules.into_iter().for_each(|rule| table.insert(rule));
    Ok(table)
}

/// Enums that are stored as their code.
macro_rules! codes {
    ($($type:ident $what:literal),*) => {$(
        impl Encodable for $type {
            fn write(&self, writer: &mut ItemWriter) {
                writer.number(u64::from(self.code().cast_unsigned()));
            }

            fn read(reader: &mut ItemReader<'_>) -> Result<Self, DecodeError> {
                let number = reader.number()?;
                let known = i8::try_from(number).ok().and_then(Self::of_code);
                known.ok_or_else(|| reader.bad_number($what, number))
            }
        }
    )*};
}

codes! {
    Operation "code of an operation", PatternType "pattern type", Permission "permission",
    QuotaKey "quota key", ResourceType "resource type", ScramMechanism "SCRAM mechanism"
}

/// Names that are stored as they are displayed.
macro_rules! texts {
    ($($type:ident $what:literal),*) => {$(
        impl Encodable for $type {
            fn write(&self, writer: &mut ItemWriter) {
                writer.text(&self.to_string());
            }

            fn read(reader: &mut ItemReader<'_>) -> Result<Self, DecodeError> {
                let text = reader.text()?;
                text.parse::<Self>().map_err(|_| reader.bad_text($what))
            }
        }
    )*};
}

texts! { Grantee "a principal", RoleName "a role's name", UserName "a user's name" }

impl Encodable for TokenId {
    fn write(&self, writer: &mut ItemWriter) {
        writer.number(self.0);
    }

    fn read(reader: &mut ItemReader<'_>) -> Result<Self, DecodeError> {
        reader.number().map(Self)
    }
}

impl Encodable for Timestamp {
    fn write(&self, writer: &mut ItemWriter) {
        self.as_millis().write(writer);
    }

    fn read(reader: &mut ItemReader<'_>) -> Result<Self, DecodeError> {
        i64::read(reader).map(Self::from_millis)
    }
}

/// The bits of an IEEE 754 double.
impl Encodable for QuotaRate {
    fn write(&self, writer: &mut ItemWriter) {
        writer.number(self.get().to_bits());
    }

    fn read(reader: &mut ItemReader<'_>) -> Result<Self, DecodeError> {
        let bits = reader.number()?;
        Self::new(f64::from_bits(bits)).ok_or_else(|| reader.bad_number("positive rate", bits))
    }
}

/// 4 or 16 bytes, in network order.
impl Encodable for IpAddr {
    fn write(&self, writer: &mut ItemWriter) {
        match self {
            Self::V4(address) => writer.bytes(&address.octets()),
            Self::V6(address) => writer.bytes(&address.octets()),
        }
    }

    fn read(reader: &mut ItemReader<'_>) -> Result<Self, DecodeError> {
        let bytes = reader.bytes()?;
        match (<[u8; 4]>::try_from(bytes), <[u8; 16]>::try_from(bytes)) {
            (Ok(octets), _) => Ok(Self::from(octets)),
            (_, Ok(octets)) => Ok(Self::from(octets)),
            _ => Err(reader.bad_number("length of an IP address", bytes.len() as u64)),
        }
    }
}

/// A salt or key.
impl Encodable for Vec<u8> {
    fn write(&self, writer: &mut ItemWriter) {
        writer.bytes(self);
    }

    fn read(reader: &mut ItemReader<'_>) -> Result<Self, DecodeError> {
        reader.bytes().map(<[u8]>::to_vec)
    }
}

/// A digest.
impl Encodable for [u8; 32] {
    fn write(&self, writer: &mut ItemWriter) {
        writer.bytes(self);
    }

    fn read(reader: &mut ItemReader<'_>) -> Result<Self, DecodeError> {
        reader.exact_bytes()
    }
}
