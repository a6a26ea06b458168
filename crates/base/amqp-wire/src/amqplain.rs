//! The SASL mechanism AMQPLAIN: the entries `LOGIN` and `PASSWORD` of a field table, with no length before them.

use bytes::Bytes;

use crate::{AmqpDecodeError, FieldTable, FieldValue};

/// The user name and the password in the `response` of `connection.start-ok`.
pub fn parse_amqplain(response: &Bytes) -> Result<(Bytes, Bytes), AmqpDecodeError> {
    let table = FieldTable::parse(response.clone())?;
    let text = |key| match table.get(key) {
        Some(FieldValue::Text(text)) => Ok(text),
        _ => Err(AmqpDecodeError::MissingLoginField(key)),
    };
    Ok((text("LOGIN")?, text("PASSWORD")?))
}
