//! Searches, sorts and pages lists of named entries.
//!
//! A page token holds the order and the last entry's sort value and name, so it survives creations and deletions.

use std::cmp::Ordering;

use grpc_api::page;
use rpc::{InvalidField, v1};

/// Validates a field whose type is an enum.
pub(super) fn choice<T: TryFrom<i32>>(
    field: &str,
    value: i32,
    expected: &str,
) -> Result<T, InvalidField> {
    T::try_from(value).map_err(|_| InvalidField::new(field, value, expected))
}

/// Finds a text in names, ignoring case.
pub(super) struct NameSearch(String);

impl NameSearch {
    pub(super) fn new(contains: &str) -> Self {
        Self(contains.chars().flat_map(char::to_lowercase).collect())
    }

    /// Allocates only for names that are not ASCII.
    pub(super) fn matches(&self, name: &str) -> bool {
        let wanted = self.0.as_bytes();
        if wanted.is_empty() {
            return true;
        }
        if !name.is_ascii() {
            return Self::new(name).0.contains(&self.0);
        }
        let mut parts = name.as_bytes().windows(wanted.len());
        parts.any(|part| part.eq_ignore_ascii_case(wanted))
    }
}

/// An entry's sort value and name. The value is `None` if it is unknown; the order by name ignores it.
pub(super) type ListKey<'a> = (Option<i64>, &'a str);

/// A sort value with the same order as a rate or a duration.
pub(super) fn sort_value(amount: f64) -> i64 {
    // The bits of positive floats ascend with their values.
    match amount > 0.0 {
        true => amount.to_bits().cast_signed(),
        false => 0,
    }
}

/// The requested page of a sorted list.
pub(super) struct SortedPage {
    /// A `TopicOrder`, `GroupOrder` or `QueueOrder`; 0 is by name in each.
    order: i32,
    reverse: bool,
    size: usize,
    after: Option<(Option<i64>, String)>,
}

impl SortedPage {
    /// Validates a request's size and token. A token of another order is refused.
    pub(super) fn new(
        order: i32,
        reverse: bool,
        page_size: i32,
        page_token: &str,
    ) -> Result<Self, InvalidField> {
        let after = page::position(page_token, |position| {
            let position = position.strip_prefix(&order_tag(order, reverse))?;
            let (value, name) = position.split_once(':')?;
            let value = (!value.is_empty()).then(|| value.parse::<i64>());
            Some((value.transpose().ok()?, name.to_owned()))
        })?;
        Ok(Self {
            order,
            reverse,
            size: page::size(page_size)?,
            after,
        })
    }

    /// Picks the page from all matching entries, in linear time. Sorts only the page.
    pub(super) fn select<'a, T>(
        &self,
        entries: impl IntoIterator<Item = (ListKey<'a>, T)>,
    ) -> (Vec<T>, v1::PagePosition) {
        let mut position = v1::PagePosition::default();
        let mut rest = Vec::new();
        for (key, entry) in entries {
            position.total += 1;
            match &self.after {
                Some((value, name)) if self.compare(key, (*value, name.as_str())).is_le() => {
                    position.skipped += 1;
                }
                _ => rest.push((key, entry)),
            }
        }
        let has_more = rest.len() > self.size;
        if has_more {
            rest.select_nth_unstable_by(self.size, |left, right| self.compare(left.0, right.0));
            rest.truncate(self.size);
        }
        rest.sort_unstable_by(|left, right| self.compare(left.0, right.0));
        if let Some(((value, name), _)) = rest.last().filter(|_| has_more) {
            let value = value.map(|value| value.to_string()).unwrap_or_default();
            let order = order_tag(self.order, self.reverse);
            position.next_page_token = page::token(&format!("{order}{value}:{name}"));
        }
        (rest.into_iter().map(|(_, entry)| entry).collect(), position)
    }

    fn compare(&self, left: ListKey<'_>, right: ListKey<'_>) -> Ordering {
        let directed = |order: Ordering| if self.reverse { order.reverse() } else { order };
        if self.order == 0 {
            return directed(left.1.cmp(right.1));
        }
        let by_value = match (left.0, right.0) {
            (Some(left), Some(right)) => directed(right.cmp(&left)),
            (left, right) => left.is_none().cmp(&right.is_none()),
        };
        by_value.then_with(|| left.1.cmp(right.1))
    }
}

fn order_tag(order: i32, reverse: bool) -> String {
    format!("{order}{}:", if reverse { "r" } else { "" })
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENTRIES: [ListKey<'static>; 5] = [
        (None, "e"),
        (Some(5), "c:1"),
        (Some(-1), "a"),
        (None, "b"),
        (Some(5), "d"),
    ];

    /// The names on all pages.
    fn paged(order: i32, reverse: bool, size: i32) -> Vec<&'static str> {
        let (mut names, mut token) = (Vec::new(), String::new());
        loop {
            let page = SortedPage::new(order, reverse, size, &token).unwrap();
            let (found, position) = page.select(ENTRIES.map(|key| (key, key.1)));
            assert_eq!((position.total, position.skipped), (5, names.len() as i64));
            assert!(!found.is_empty());
            names.extend(found);
            token = position.next_page_token;
            if token.is_empty() {
                return names;
            }
        }
    }

    #[test]
    fn pages_of_any_size_keep_the_order_with_unknown_values_last() {
        for size in 0..=6 {
            assert_eq!(paged(0, false, size), ["a", "b", "c:1", "d", "e"]);
            assert_eq!(paged(0, true, size), ["e", "d", "c:1", "b", "a"]);
            assert_eq!(paged(1, false, size), ["c:1", "d", "a", "b", "e"]);
            assert_eq!(paged(1, true, size), ["a", "c:1", "d", "b", "e"]);
        }
    }

    #[test]
    fn a_token_of_another_order_is_refused() {
        let page = SortedPage::new(1, false, 1, "").unwrap();
        let token = page.select(ENTRIES.map(|key| (key, ()))).1.next_page_token;
        assert!(SortedPage::new(1, true, 1, &token).is_err());
        assert!(SortedPage::new(2, false, 1, &token).is_err());
        assert!(SortedPage::new(1, false, 1, "after:1:x:a").is_err());
    }

    #[test]
    fn a_search_ignores_case_in_any_script() {
        assert!(NameSearch::new("DER").matches("Orders"));
        assert!(NameSearch::new("üb").matches("PRÜBE"));
        assert!(NameSearch::new("").matches("x"));
        assert!(!NameSearch::new("orders.eu").matches("orders"));
    }
}
