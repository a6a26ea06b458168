//! Converts Avro's decimals, and texts to its dates and times. Nothing is ever rounded.

use apache_avro::schema::DecimalSchema;
use apache_avro::{BigDecimal, Decimal, Schema};
use chrono::{DateTime, NaiveTime, Timelike, Utc};
use jaq_json::{Num, Val};

use crate::times::{self, NANOS_PER_SECOND};
use crate::{Misfit, ValueMarks, scalar};

const SECONDS_PER_DAY: i64 = 24 * 60 * 60;
/// More than PostgreSQL's longest number takes. The time to print a number grows with the square of its length.
const DECIMAL_BYTES_MAX: usize = 64 << 10;

/// The number that a decimal's bytes stand for.
pub(super) fn scaled(schema: &DecimalSchema, bytes: &[u8]) -> Result<BigDecimal, Misfit> {
    if bytes.len() > DECIMAL_BYTES_MAX {
        return Err(Misfit::new(format!(
            "a decimal has {} bytes; the limit is {DECIMAL_BYTES_MAX}",
            bytes.len()
        )));
    }
    let unscaled = Decimal::new(if bytes.is_empty() { &[0] } else { bytes });
    let unscaled = unscaled.map_err(Misfit::new)?;
    Ok(BigDecimal::new(unscaled.into(), schema.scale as i64))
}

/// A decimal's digits without the point, in two's complement.
pub(super) fn unscaled(
    schema: &DecimalSchema,
    value: &Val,
    marks: Option<&ValueMarks>,
) -> Result<Vec<u8>, Misfit> {
    let (precision, scale) = (schema.precision.get(), schema.scale);
    let number = scalar::as_decimal(value)?;
    let scaled = number.with_scale(scale as i64);
    let exceeded = marks.and_then(|it| it.of(value)?.exceeded_precision);
    let is_as_read = exceeded.is_some_and(|it| it <= precision);
    if scaled != number || (scaled.digits() > precision as u64 && !is_as_read) {
        let wanted = format!("at most {precision} digits, {scale} of them after the point");
        return Err(scalar::expected(&wanted, value));
    }
    if let Val::Num(Num::Float(float)) = value
        && scalar::is_doubtful(*float)
    {
        return Err(Misfit::new(format!(
            "{value} was computed as a double, which holds only {} digits exactly; compute an amount from decimals and integers",
            f64::DIGITS
        )));
    }
    Ok(scaled.into_bigint_and_exponent().0.to_signed_bytes_be())
}

/// The same number in exactly `size` bytes, or in at least one. `None` if it has more.
pub(super) fn sign_extended(mut bytes: Vec<u8>, size: Option<usize>) -> Option<Vec<u8>> {
    let missing = size
        .unwrap_or(bytes.len().max(1))
        .checked_sub(bytes.len())?;
    let is_negative = bytes.first().is_some_and(|it| *it >= 0x80);
    let sign = if is_negative { 0xff } else { 0 };
    bytes.splice(..0, std::iter::repeat_n(sign, missing));
    Some(bytes)
}

/// The number that a date or a time has in this type. `None` if the type is neither.
pub(super) fn time(schema: &Schema, text: &str) -> Result<Option<i64>, Misfit> {
    let of_day = || times::time_of_day(text).map(|it| DateTime::UNIX_EPOCH + (it - NaiveTime::MIN));
    let local = || times::local(text).map(|it| it.and_utc());
    let (time, digits): (DateTime<Utc>, u32) = match schema {
        Schema::Date => {
            let midnight = times::date(text)?.and_time(NaiveTime::MIN).and_utc();
            return Ok(Some(midnight.timestamp() / SECONDS_PER_DAY));
        }
        Schema::TimeMillis => (of_day()?, 3),
        Schema::TimeMicros => (of_day()?, 6),
        Schema::TimestampMillis => (times::instant(text)?, 3),
        Schema::TimestampMicros => (times::instant(text)?, 6),
        Schema::TimestampNanos => (times::instant(text)?, 9),
        Schema::LocalTimestampMillis => (local()?, 3),
        Schema::LocalTimestampMicros => (local()?, 6),
        Schema::LocalTimestampNanos => (local()?, 9),
        _ => return Ok(None),
    };
    let per_second = 10_u32.pow(digits);
    let unit = NANOS_PER_SECOND / per_second;
    if !time.nanosecond().is_multiple_of(unit) {
        return Err(Misfit::new(format!(
            "`{text}` is finer than its type, which holds {digits} digits of a second"
        )));
    }
    let units = i128::from(time.timestamp()) * i128::from(per_second)
        + i128::from(time.nanosecond() / unit);
    let units = units.try_into().map_err(|_| {
        Misfit::new(format!(
            "`{text}` is beyond the years 1677 to 2262, which its type holds"
        ))
    });
    units.map(Some)
}
