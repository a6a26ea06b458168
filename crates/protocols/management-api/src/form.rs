//! Finds the file in a form, as `curl -F file=@definitions.json` sends it. Source: RFC 7578.

use axum::http::HeaderMap;
use axum::http::header::CONTENT_TYPE;
use regex::bytes::Regex;

use crate::reply::{ApiResult, ManagementError};

/// As in RFC 2046.
const BOUNDARY_BYTES_MAX: usize = 70;

/// The field `file` of a form. Any other body is the file itself.
pub(crate) fn file_in<'a>(headers: &HeaderMap, body: &'a [u8]) -> ApiResult<&'a [u8]> {
    let content_type = headers.get(CONTENT_TYPE).and_then(|it| it.to_str().ok());
    let content_type = content_type.unwrap_or_default();
    let kind = content_type.split(';').next().unwrap_or_default();
    if !kind.trim().eq_ignore_ascii_case("multipart/form-data") {
        return Ok(body);
    }
    let boundary = parameter(content_type, "boundary").filter(|it| it.len() <= BOUNDARY_BYTES_MAX);
    let file = boundary.and_then(|boundary| field(body, boundary, "file"));
    file.ok_or_else(|| {
        ManagementError::invalid(
            "the form is incomplete or has no field `file`; send it as `curl -F file=@FILE` does",
        )
    })
}

fn field<'a>(body: &'a [u8], boundary: &str, name: &str) -> Option<&'a [u8]> {
    let delimiter = Regex::new(&format!(r"(?:\A|\r\n)--{}", regex::escape(boundary))).ok()?;
    let mut delimiters = delimiter.find_iter(body);
    let mut start = delimiters.next()?.end();
    delimiters.find_map(|next| {
        let part = body.get(std::mem::replace(&mut start, next.end())..next.start())?;
        let head_end = part.windows(4).position(|it| it == b"\r\n\r\n")?;
        let head = String::from_utf8_lossy(part.get(..head_end)?);
        let is_named = head.lines().any(|it| parameter(it, "name") == Some(name));
        part.get(head_end + 4..).filter(|_| is_named)
    })
}

/// A header's parameter, without its quotes.
fn parameter<'a>(header: &'a str, name: &str) -> Option<&'a str> {
    let mut pairs = header.split(';').filter_map(|it| it.trim().split_once('='));
    let (_, value) = pairs.find(|(key, _)| key.eq_ignore_ascii_case(name))?;
    Some(value.trim_matches('"'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_is_found_among_other_fields_unless_it_is_cut_short() {
        let form = "--b+\r\nContent-Disposition: form-data; name=\"redirect\"; filename=\"file\"\r\n\r\n#/\r\n\
            --b+\r\ncontent-disposition: form-data; name=file\r\nContent-Type: text/plain\r\n\r\n{\r\n\r\n--b}\r\n--b+--\r\n";
        let file = |content_type: &str, body: &'static str| {
            let headers = HeaderMap::from_iter([(CONTENT_TYPE, content_type.parse().unwrap())]);
            file_in(&headers, body.as_bytes()).ok()
        };
        let multipart = "Multipart/Form-Data; boundary=\"b+\"";
        assert_eq!(file(multipart, form), Some(&b"{\r\n\r\n--b}"[..]));
        assert_eq!(file(multipart, form.trim_end_matches("+--\r\n")), None);
        assert_eq!(file("multipart/form-data", form), None);
        assert_eq!(file("application/json", "{}"), Some(&b"{}"[..]));
    }
}
