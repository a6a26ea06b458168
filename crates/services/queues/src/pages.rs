//! A sorted collection in shared pages.
//!
//! A clone shares all pages, and a change copies only the page list and the page that it touches. Unlike `imbl`'s trees,
//! an empty set takes one word, a small one is as large as its entries, and appended entries fill their pages.
//! How entries are divided into pages is not observable.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use serde::ser::SerializeSeq;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

const PAGE_ENTRIES_MAX: usize = 128;

/// An entry of a [`PagedSet`].
pub(crate) trait PageEntry: Copy {
    type Key: Ord + Copy;

    fn key(&self) -> Self::Key;

    /// The entry's part of [`PagedSet::weight_between`].
    fn weight(&self) -> u64 {
        0
    }
}

impl<A: Ord + Copy, B: Ord + Copy> PageEntry for (A, B) {
    type Key = Self;

    fn key(&self) -> Self {
        *self
    }
}

/// Entries with unique keys, in ascending order.
#[derive(Clone)]
pub(crate) struct PagedSet<T> {
    /// Neither the list nor a page is ever empty.
    pages: Option<Arc<PageList<T>>>,
}

type PageList<T> = VecDeque<Arc<SharedPage<T>>>;

#[derive(Clone)]
struct SharedPage<T> {
    entries: VecDeque<T>,
    weight: u64,
}

impl<T: PageEntry> PagedSet<T> {
    pub(crate) fn is_empty(&self) -> bool {
        self.pages.is_none()
    }

    /// Takes one step per page.
    pub(crate) fn len(&self) -> usize {
        let pages = self.pages.iter().flat_map(|pages| pages.iter());
        pages.map(|page| page.entries.len()).sum()
    }

    /// The bytes of its pages. Takes one step per page.
    pub(crate) fn memory(&self) -> usize {
        let pages = self.pages.iter().flat_map(|pages| pages.iter());
        let of_page =
            |page: &SharedPage<T>| size_of_val(page) + page.entries.capacity() * size_of::<T>();
        pages.map(|page| of_page(page)).sum()
    }

    pub(crate) fn first(&self) -> Option<T> {
        self.pages.as_ref()?.front()?.entries.front().copied()
    }

    pub(crate) fn get(&self, key: T::Key) -> Option<T> {
        self.at_or_before(key).filter(|entry| entry.key() == key)
    }

    /// The last entry whose key is not above `key`.
    pub(crate) fn at_or_before(&self, key: T::Key) -> Option<T> {
        let pages = self.pages.as_ref()?;
        let entries = &pages.get(page_of(pages, key))?.entries;
        let after = entries.partition_point(|entry| entry.key() <= key);
        entries.get(after.checked_sub(1)?).copied()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = T> + '_ {
        let pages = self.pages.iter().flat_map(|pages| pages.iter());
        pages.flat_map(|page| page.entries.iter().copied())
    }

    /// The entries whose keys are not below `key`.
    pub(crate) fn iter_from(&self, key: T::Key) -> impl Iterator<Item = T> + '_ {
        self.pages_from(key)
            .flat_map(move |page| page.entries.range(page.slot_of(key)..).copied())
    }

    /// The total weight of the entries with keys in `start..end`. Takes one step per page.
    pub(crate) fn weight_between(&self, start: T::Key, end: T::Key) -> u64 {
        let is_inside = |entry: &T| (start..end).contains(&entry.key());
        self.pages_from(start)
            .take_while(|page| page.entries.front().is_some_and(|first| first.key() < end))
            .map(|page| match (page.entries.front(), page.entries.back()) {
                (Some(first), Some(last)) if is_inside(first) && is_inside(last) => page.weight,
                _ => total_weight(page.entries.iter().filter(|entry| is_inside(entry))),
            })
            .fold(0, u64::saturating_add)
    }

    /// Adds the entry, or replaces the one with its key.
    pub(crate) fn insert(&mut self, entry: T) {
        let pages = Arc::make_mut(self.pages.get_or_insert_default());
        let index = page_of(pages, entry.key());
        let Some(page) = pages.get_mut(index).map(Arc::make_mut) else {
            pages.reserve_exact(1);
            pages.push_back(SharedPage::new(VecDeque::from([entry])));
            return;
        };
        let slot = page.slot_of(entry.key());
        page.weight = page.weight.wrapping_add(entry.weight());
        if let Some(old) = page.entries.get_mut(slot)
            && old.key() == entry.key()
        {
            page.weight = page.weight.wrapping_sub(old.weight());
            *old = entry;
            return;
        }
        let length = page.entries.len();
        if length == page.entries.capacity() {
            // Doubling would waste a quarter of the memory of short queues.
            page.entries.reserve_exact(length / 4 + 1);
        }
        page.entries.insert(slot, entry);
        if length == PAGE_ENTRIES_MAX {
            let kept = if slot == length { length } else { length / 2 };
            let upper = SharedPage::new(page.entries.split_off(kept));
            page.entries.shrink_to_fit();
            page.weight = page.weight.wrapping_sub(upper.weight);
            pages.insert(index + 1, upper);
        }
    }

    pub(crate) fn remove(&mut self, key: T::Key) -> Option<T> {
        let pages = Arc::make_mut(self.pages.as_mut()?);
        let index = page_of(pages, key);
        let page = Arc::make_mut(pages.get_mut(index)?);
        let slot = page.entries.binary_search_by_key(&key, T::key).ok()?;
        let entry = page.entries.remove(slot)?;
        page.weight = page.weight.wrapping_sub(entry.weight());
        if page.entries.is_empty() {
            pages.remove(index);
        } else if page.entries.len() < page.entries.capacity() / 4 {
            page.entries.shrink_to_fit();
        }
        if pages.is_empty() {
            self.pages = None;
        }
        Some(entry)
    }

    fn pages_from(&self, key: T::Key) -> impl Iterator<Item = &Arc<SharedPage<T>>> {
        let lists = self.pages.iter();
        lists.flat_map(move |pages| pages.range(page_of(pages, key)..))
    }
}

impl<T: PageEntry> SharedPage<T> {
    fn new(entries: VecDeque<T>) -> Arc<Self> {
        let weight = total_weight(entries.iter());
        Arc::new(Self { entries, weight })
    }

    fn slot_of(&self, key: T::Key) -> usize {
        self.entries.partition_point(|entry| entry.key() < key)
    }
}

/// The index of the last page that starts at or before `key`, or 0.
fn page_of<T: PageEntry>(pages: &PageList<T>, key: T::Key) -> usize {
    pages
        .partition_point(|page| page.entries.front().is_some_and(|first| first.key() <= key))
        .saturating_sub(1)
}

fn total_weight<'a, T: PageEntry + 'a>(entries: impl Iterator<Item = &'a T>) -> u64 {
    entries.map(T::weight).fold(0, u64::wrapping_add)
}

impl<T> Default for PagedSet<T> {
    fn default() -> Self {
        Self { pages: None }
    }
}

impl<T: PageEntry> FromIterator<T> for PagedSet<T> {
    fn from_iter<I: IntoIterator<Item = T>>(entries: I) -> Self {
        let mut set = Self::default();
        entries.into_iter().for_each(|entry| set.insert(entry));
        set
    }
}

impl<T: PageEntry + fmt::Debug> fmt::Debug for PagedSet<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl<T: PageEntry + Serialize> Serialize for PagedSet<T> {
    fn serialize<W: Serializer>(&self, serializer: W) -> Result<W::Ok, W::Error> {
        let mut list = serializer.serialize_seq(Some(self.len()))?;
        self.iter()
            .try_for_each(|entry| list.serialize_element(&entry))?;
        list.end()
    }
}

impl<'de, T: PageEntry + Deserialize<'de>> Deserialize<'de> for PagedSet<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Vec::deserialize(deserializer)?.into_iter().collect())
    }
}
