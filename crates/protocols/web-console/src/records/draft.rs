//! A record as the fields of a form, and back.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use readable::is_deceptive;
use rpc::v1;

use crate::address::FormFields;
use crate::reply::PageError;

/// The fields of a record to write. Line breaks are LF.
#[derive(Debug, Default)]
pub(crate) struct RecordFormFields {
    pub(crate) key: String,
    pub(crate) value: String,
    pub(crate) headers: String,
    /// Whether the key, the value, and the names and values of the headers are in Base64.
    pub(crate) is_base64: bool,
    pub(crate) is_tombstone: bool,
    /// Whether an empty `key` is an empty key rather than null.
    pub(crate) keeps_empty_key: bool,
}

impl RecordFormFields {
    pub(crate) fn of_form(form: &FormFields) -> Self {
        Self {
            key: form.text("key").to_owned(),
            value: form.text("value").replace("\r\n", "\n"),
            headers: form.text("headers").replace("\r\n", "\n"),
            is_base64: form.text("encoding") == "base64",
            is_tombstone: form.get("tombstone").is_some(),
            keeps_empty_key: form.get("empty_key").is_some(),
        }
    }

    /// Fields that give exactly this key, value and headers after a trip through a browser: as text if possible.
    pub(crate) fn copy_of(record: &v1::Record) -> Option<Self> {
        let is_exact = |draft: &Self| {
            let is_changed = |letter: char| is_deceptive(letter) && !matches!(letter, '\n' | '\t');
            let is_changed = draft.key.contains(is_deceptive)
                || draft.value.contains(is_changed)
                || draft.headers.contains(is_changed);
            !is_changed
                && draft.record().is_ok_and(|copy| {
                    copy.key == record.key
                        && copy.value == record.value
                        && copy.headers == record.headers
                })
        };
        let mut drafts = [false, true]
            .into_iter()
            .map(|is_base64| Self::encoded(record, is_base64));
        drafts.find(is_exact)
    }

    fn encoded(record: &v1::Record, is_base64: bool) -> Self {
        let encode = |bytes: &[u8]| match is_base64 {
            true => STANDARD.encode(bytes),
            false => String::from_utf8_lossy(bytes).into_owned(),
        };
        let line = |header: &v1::Header| match header.value.as_deref() {
            Some(value) => format!("{}: {}\n", encode(&header.key), encode(value)),
            None => format!("{}\n", encode(&header.key)),
        };
        Self {
            key: encode(record.key.as_deref().unwrap_or_default()),
            value: encode(record.value.as_deref().unwrap_or_default()),
            headers: record.headers.iter().map(line).collect(),
            is_base64,
            is_tombstone: record.value.is_none(),
            keeps_empty_key: record.key.as_ref().is_some_and(Bytes::is_empty),
        }
    }

    pub(crate) fn record(&self) -> Result<v1::Record, PageError> {
        if self.is_tombstone && !self.value.is_empty() {
            return Err(PageError::invalid(
                "a tombstone has no value: clear the value, or the box `Tombstone`",
            ));
        }
        let decode = |what: &str, text: &str| match self.is_base64 {
            true => from_base64(what, text),
            false => Ok(Bytes::copy_from_slice(text.as_bytes())),
        };
        let has_key = self.keeps_empty_key || !self.key.is_empty();
        Ok(v1::Record {
            key: has_key.then_some(decode("the key", &self.key)?),
            value: (!self.is_tombstone).then_some(decode("the value", &self.value)?),
            headers: match self.is_base64 {
                true => parse_base64_headers(&self.headers)?,
                false => parse_headers(&self.headers)?,
            },
            ..v1::Record::default()
        })
    }
}

/// Parses `name: value`, one per line.
pub(crate) fn parse_headers(text: &str) -> Result<Vec<v1::Header>, PageError> {
    let mut headers = Vec::new();
    for (index, line) in text
        .lines()
        .enumerate()
        .filter(|(_, line)| !line.trim().is_empty())
    {
        // A name may contain a colon, as long as no space follows it.
        let parts = line.split_once(": ").or_else(|| line.split_once(':'));
        let Some((name, value)) = parts.filter(|(name, _)| !name.trim().is_empty()) else {
            let number = index + 1;
            return Err(PageError::invalid(format!(
                "line {number} of the headers is not `name: value`"
            )));
        };
        headers.push(v1::Header {
            key: Bytes::copy_from_slice(name.trim().as_bytes()),
            value: Some(Bytes::copy_from_slice(value.trim().as_bytes())),
        });
    }
    Ok(headers)
}

/// A line without a colon is a header whose value is null.
fn parse_base64_headers(text: &str) -> Result<Vec<v1::Header>, PageError> {
    let header = |line: &str| -> Result<v1::Header, PageError> {
        let mut parts = line
            .splitn(2, ':')
            .map(|part| from_base64("a header", part));
        Ok(v1::Header {
            key: parts.next().transpose()?.unwrap_or_default(),
            value: parts.next().transpose()?,
        })
    };
    text.lines()
        .filter(|line| !line.trim().is_empty())
        .map(header)
        .collect()
}

fn from_base64(what: &str, text: &str) -> Result<Bytes, PageError> {
    let digits: String = text.split_whitespace().collect();
    STANDARD.decode(digits).map(Bytes::from).map_err(|_| {
        PageError::invalid(format!(
            "{what} is not valid Base64: correct it, or choose the encoding `Text`"
        ))
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::address::encode;

    /// Browsers drop line breaks in an `input`, send those of a `textarea` as CRLF, and replace NUL.
    fn submitted(draft: &RecordFormFields) -> RecordFormFields {
        let area = |text: &str| {
            let text = text.replace("\r\n", "\n").replace('\r', "\n");
            encode(&text.replace('\n', "\r\n").replace('\0', "\u{fffd}"))
        };
        let flag = |is_set: bool| if is_set { "base64" } else { "" };
        let body = format!(
            "key={}&value={}&headers={}&encoding={}&tombstone={}&empty_key={}",
            area(&draft.key.replace(['\r', '\n'], "")),
            area(&draft.value),
            area(&draft.headers),
            flag(draft.is_base64),
            flag(draft.is_tombstone),
            flag(draft.keeps_empty_key),
        );
        RecordFormFields::of_form(&FormFields::parse(body.as_bytes()))
    }

    fn any_field() -> impl Strategy<Value = Option<Bytes>> {
        let bytes = prop::collection::vec(any::<u8>(), 0..8).prop_map(Bytes::from);
        prop::option::of(prop_oneof![bytes, "[abé: \r\n]{0,4}".prop_map(Bytes::from)])
    }

    #[test]
    fn plain_text_is_copied_as_text() {
        let record = v1::Record {
            value: Some(Bytes::from_static(b"{\n\t\"a\": 1\n}")),
            headers: parse_headers("urn:schema: order/7\r\n\r\ntrace:4b").unwrap(),
            ..v1::Record::default()
        };
        let draft = RecordFormFields::copy_of(&record).unwrap();
        assert_eq!(draft.headers, "urn:schema: order/7\ntrace: 4b\n");
    }

    proptest! {
        #[test]
        fn a_copy_is_exact(
            key in any_field(),
            value in any_field(),
            headers in prop::collection::vec(("[a: \n]{1,3}", any_field()), 0..3),
        ) {
            let headers = headers.into_iter().map(|(name, value)| v1::Header { key: name.into(), value });
            let record = v1::Record { key, value, headers: headers.collect(), ..v1::Record::default() };
            let draft = RecordFormFields::copy_of(&record).unwrap();
            prop_assert_eq!(submitted(&draft).record().unwrap(), record);
        }
    }
}
