//! A page's path and query, and the fields of a form.

use std::fmt;
use std::str::FromStr;

use maud::{Markup, Render, html};

use crate::reply::PageError;

/// Marks a field whose value is encoded twice, because browsers rewrite line breaks and NULs in forms.
const ENCODED_SUFFIX: &str = ".encoded";

/// Names and values, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct FormFields(Vec<(String, String)>);

impl FormFields {
    /// Parses `application/x-www-form-urlencoded`.
    pub(crate) fn parse(encoded: &[u8]) -> Self {
        let field = |(name, value): (String, String)| match name.strip_suffix(ENCODED_SUFFIX) {
            // No name keeps the suffix, or a link with this field would give it another name.
            Some(name) => (
                name.trim_end_matches(ENCODED_SUFFIX).to_owned(),
                decode(&value),
            ),
            None => (name, value),
        };
        let fields = form_urlencoded::parse(encoded).into_owned();
        Self(fields.map(field).collect())
    }

    /// The first value of a field, even if it is empty.
    pub(crate) fn present(&self, name: &str) -> Option<&str> {
        self.all(name).next()
    }

    /// The first value of a field, unless it is empty.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.present(name).filter(|value| !value.is_empty())
    }

    /// The first value of a field, or the empty text.
    pub(crate) fn text(&self, name: &str) -> &str {
        self.present(name).unwrap_or_default()
    }

    /// Every value of a field.
    pub(crate) fn all<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a str> {
        let named = self.0.iter().filter(move |(one, _)| one == name);
        named.map(|(_, value)| value.as_str())
    }

    pub(crate) fn required(&self, name: &str) -> Result<&str, PageError> {
        self.get(name).ok_or_else(|| missing(name))
    }

    /// A whole number, which may have its digits in groups as the pages show them.
    pub(crate) fn number<T: FromStr>(&self, name: &str) -> Result<Option<T>, PageError> {
        let Some(text) = self
            .get(name)
            .map(str::trim)
            .filter(|text| !text.is_empty())
        else {
            return Ok(None);
        };
        let groups: Vec<_> = text.split([',', '_', ' ']).collect();
        let is_grouped = groups.iter().skip(1).all(|group| group.len() == 3);
        let number = groups.concat().parse::<T>().ok().filter(|_| is_grouped);
        number.map(Some).ok_or_else(|| {
            PageError::invalid(format!(
                "`{text}` is not a valid {name}: write a whole number"
            ))
        })
    }

    pub(crate) fn required_number<T: FromStr>(&self, name: &str) -> Result<T, PageError> {
        self.number(name)?.ok_or_else(|| missing(name))
    }

    /// Hidden inputs that send these fields again, except the named ones.
    pub(crate) fn hidden_except(&self, names: &[&str]) -> Markup {
        let kept = self.0.iter();
        let kept = kept.filter(|(name, _)| !names.contains(&name.as_str()));
        html! { @for (name, value) in kept { (hidden(name, value)) } }
    }
}

/// A hidden input whose value arrives unchanged.
pub(crate) fn hidden(name: &str, value: impl fmt::Display) -> Markup {
    let value = value.to_string();
    html! {
        @if value.contains(char::is_control) {
            input type="hidden" name={ (name) (ENCODED_SUFFIX) } value=(encode(&value));
        } @else {
            input type="hidden" name=(name) value=(value);
        }
    }
}

pub(crate) fn encode(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect()
}

/// The inverse of [`encode`].
pub(crate) fn decode(encoded: &str) -> String {
    let text = form_urlencoded::parse(encoded.as_bytes()).next();
    text.map(|(text, _)| text.into_owned()).unwrap_or_default()
}

fn missing(name: &str) -> PageError {
    PageError::invalid(format!("the request lacks `{name}`"))
}

/// An address on this server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PageAddress {
    /// Percent-encoded, and starts with exactly one slash.
    path: String,
    pub(crate) query: FormFields,
}

impl PageAddress {
    /// The address of these path segments.
    pub(crate) fn of(segments: &[&str]) -> Self {
        let segments = segments.iter().filter(|segment| !segment.is_empty());
        let segments: Vec<_> = segments.map(|segment| encode(segment)).collect();
        Self {
            path: format!("/{}", segments.join("/")),
            query: FormFields::default(),
        }
    }

    /// Parses `/path?query`. Whatever the text, the result never leads to another site.
    pub(crate) fn parse(text: &str) -> Self {
        let (path, query) = text.split_once('?').unwrap_or((text, ""));
        let segments = decoded_segments(path);
        let segments = segments.iter().map(String::as_str);
        let segments: Vec<_> = segments.filter(|one| !matches!(*one, "." | "..")).collect();
        Self {
            query: FormFields::parse(query.as_bytes()),
            ..Self::of(&segments)
        }
    }

    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    pub(crate) fn segments(&self) -> Vec<String> {
        decoded_segments(&self.path)
    }

    /// Sets a field of the query.
    pub(crate) fn with(self, name: &str, value: impl fmt::Display) -> Self {
        let mut address = self.without(&[name]);
        address.query.0.push((name.to_owned(), value.to_string()));
        address
    }

    /// Sets a field, or removes it for `None`.
    pub(crate) fn with_optional(self, name: &str, value: Option<impl fmt::Display>) -> Self {
        match value {
            Some(value) => self.with(name, value),
            None => self.without(&[name]),
        }
    }

    pub(crate) fn without(mut self, names: &[&str]) -> Self {
        let fields = &mut self.query.0;
        fields.retain(|(name, _)| !names.contains(&name.as_str()));
        self
    }
}

fn decoded_segments(path: &str) -> Vec<String> {
    let segments = path.split('/').filter(|segment| !segment.is_empty());
    segments.map(decode).collect()
}

impl fmt::Display for PageAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.path)?;
        for (index, (name, value)) in self.query.0.iter().enumerate() {
            let separator = if index == 0 { '?' } else { '&' };
            write!(f, "{separator}{}={}", encode(name), encode(value))?;
        }
        Ok(())
    }
}

impl Render for PageAddress {
    fn render_to(&self, buffer: &mut String) {
        self.to_string().render_to(buffer);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_parsed_address_stays_on_this_server() {
        for (text, parsed) in [
            ("//example.org/a", "/example.org/a"),
            ("/\\example.org", "/%5Cexample.org"),
            ("/.//example.org", "/example.org"),
            ("https://example.org", "/https%3A/example.org"),
            ("/%2Fexample.org?a=b c", "/%2Fexample.org?a=b+c"),
        ] {
            assert_eq!(PageAddress::parse(text).to_string(), parsed);
        }
    }

    #[test]
    fn a_number_may_be_copied_from_a_page() {
        let fields = FormFields::parse(b"offset=9%2C007%2C199%2C254%2C740%2C993&empty=&bad=1.5");
        assert_eq!(fields.number("offset").ok(), Some(Some((1_i64 << 53) + 1)));
        assert_eq!(fields.number::<i64>("empty").ok(), Some(None));
        assert!(fields.number::<i64>("bad").is_err());
        assert!(
            FormFields::parse(b"list=1,2")
                .number::<i32>("list")
                .is_err()
        );
    }

    proptest! {
        #[test]
        fn any_value_survives_a_link_and_a_hidden_input(value in "(?s).*") {
            let link = PageAddress::of(&["group"]).with("name", &value);
            prop_assert_eq!(PageAddress::parse(&link.to_string()), link);
            let sent = format!("name{ENCODED_SUFFIX}={}", encode(&encode(&value)));
            let fields = FormFields::parse(sent.as_bytes());
            prop_assert_eq!(fields.text("name"), value.as_str());
        }
    }
}
