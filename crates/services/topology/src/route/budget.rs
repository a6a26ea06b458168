//! Bounds the work of routing one message, which never yields and holds the topology's lock.

use std::cell::{Cell, OnceCell};

use crate::{FieldTable, FieldValue, TopologyError, TopologyErrorKind};

/// A step is about one table entry scanned or one character compared.
const STEPS_MAX: usize = 20_000_000;

/// The steps of one search among an exchange's bindings.
pub(crate) const SEARCH_STEPS: usize = 16;

/// The steps taken for a message, and its headers, whose look-ups count. Past the limit, matchers return early with
/// any result, and the walk fails.
pub(crate) struct RouteBudget<'a> {
    headers: &'a FieldTable,
    header_count: OnceCell<usize>,
    steps: Cell<usize>,
}

impl<'a> RouteBudget<'a> {
    pub(super) fn new(headers: &'a FieldTable) -> Self {
        Self {
            headers,
            header_count: OnceCell::new(),
            steps: Cell::new(0),
        }
    }

    /// Counts steps, and returns whether they are within the limit.
    pub(crate) fn spend(&self, steps: usize) -> bool {
        self.steps.set(self.steps.get().saturating_add(steps));
        self.steps.get() <= STEPS_MAX
    }

    /// A header's value. Counts the scan, and one comparison of the value.
    pub(crate) fn header(&self, name: &[u8]) -> Option<FieldValue> {
        let scanned = self
            .header_count
            .get_or_init(|| self.headers.iter().count());
        if !self.spend(*scanned) {
            return None;
        }
        let value = self.headers.get_by_bytes(name)?;
        let steps = match &value {
            FieldValue::Text(bytes) | FieldValue::Bytes(bytes) => bytes.len() / 32,
            FieldValue::Array(_) | FieldValue::Table(_) => self.headers.as_bytes().len(),
            _ => 0,
        };
        self.spend(steps).then_some(value)
    }

    pub(super) fn check(&self) -> Result<(), TopologyError> {
        if self.spend(0) {
            return Ok(());
        }
        let text = format!(
            "routing this message takes more than {STEPS_MAX} steps; send fewer headers and keys, or simplify the bindings"
        );
        Err(TopologyError::new(TopologyErrorKind::OverLimit, text))
    }
}
