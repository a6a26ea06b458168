//! Pagination. A token holds the previous page's last name, so it survives creations and deletions.

use std::fmt::Display;

use model::TopicName;
use rpc::{InvalidField, v1};

const PAGE_SIZE_MAX: usize = 1_000;
/// Distinguishes our tokens from arbitrary strings.
const TOKEN_PREFIX: &str = "after:";

/// A checked request for a page of topics.
pub struct Page {
    /// The name that the page follows.
    pub after: Option<TopicName>,
    /// The most topics to return.
    pub size: usize,
}

/// Checks size and token.
pub fn read(request: &v1::ListTopicsRequest) -> Result<Page, InvalidField> {
    Ok(Page {
        size: size(request.page_size)?,
        after: position(&request.page_token, |name| TopicName::new(name).ok())?,
    })
}

/// Checks a page size; 0 means the largest.
pub fn size(asked: i32) -> Result<usize, InvalidField> {
    match usize::try_from(asked) {
        Ok(0) => Ok(PAGE_SIZE_MAX),
        Ok(asked) => Ok(asked.min(PAGE_SIZE_MAX)),
        Err(_) => Err(InvalidField::new("page_size", asked, "0 to 1000")),
    }
}

/// What [`token`] was given; `None` for the first page.
pub fn position<T>(
    token: &str,
    parse: impl FnOnce(&str) -> Option<T>,
) -> Result<Option<T>, InvalidField> {
    if token.is_empty() {
        return Ok(None);
    }
    let expected = "the `next_page_token` of the page before, or nothing";
    let position = token.strip_prefix(TOKEN_PREFIX).and_then(parse).map(Some);
    position.ok_or_else(|| InvalidField::new("page_token", token.escape_debug(), expected))
}

/// The token of the page that follows this name.
pub fn token(last: &impl Display) -> String {
    format!("{TOKEN_PREFIX}{last}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn asked(page_size: i32, page_token: &str) -> v1::ListTopicsRequest {
        v1::ListTopicsRequest {
            page_size,
            page_token: page_token.to_owned(),
            prefix: String::new(),
        }
    }

    #[test]
    fn a_token_reads_back_and_a_foreign_one_is_refused() {
        let name = TopicName::new("a.b").unwrap();
        let page = read(&asked(7, &token(&name))).unwrap();
        assert_eq!((page.after, page.size), (Some(name), 7));
        for foreign in ["a.b", "after:", "after:../x", "after:a\0"] {
            assert_eq!(
                read(&asked(0, foreign)).err().map(|e| e.field),
                Some("page_token".to_owned())
            );
        }
    }

    #[test]
    fn a_page_has_at_most_a_thousand_topics_and_no_negative_number() {
        assert_eq!(read(&asked(0, "")).map(|page| page.size).ok(), Some(1_000));
        assert_eq!(
            read(&asked(i32::MAX, "")).map(|page| page.size).ok(),
            Some(1_000)
        );
        assert!(read(&asked(-1, "")).is_err());
    }
}
