//! Caches a session's access verdicts for one state of the rules, within a size limit.

use std::collections::HashMap;
use std::sync::Arc;

use super::AccessDenied;
use super::question::{AccessQuestion, AccessQuestionKind};
use super::report::FindingCounter;

/// Enough for several hundred topics. A full cache is cleared.
const BYTES_MAX: usize = 64 << 10;

/// The approximate size of an entry without its texts.
const ENTRY_BYTES: usize = 128;

#[derive(Clone)]
pub(super) enum CachedVerdict {
    Allowed,
    /// Not allowed, and not reported yet.
    NotAllowed,
    /// Not allowed, and already reported. Keeps the error and the finding, so that a repeated refusal neither formats
    /// text nor locks the report.
    Refused(AccessDenied, Arc<FindingCounter>),
}

#[derive(Default)]
pub(super) struct VerdictCache {
    by_name: HashMap<Box<str>, Vec<(AccessQuestionKind, CachedVerdict)>>,
    bytes: usize,
}

impl VerdictCache {
    pub(super) fn get(&self, question: AccessQuestion<'_>) -> Option<&CachedVerdict> {
        let mut verdicts = self.by_name.get(question.name)?.iter();
        verdicts.find_map(|(kind, verdict)| (*kind == question.kind).then_some(verdict))
    }

    pub(super) fn insert(&mut self, question: AccessQuestion<'_>, verdict: CachedVerdict) {
        let texts = match &verdict {
            // The finding repeats the texts, and may outlive its entry in the report.
            CachedVerdict::Refused(denied, _) => 2 * denied.bytes(),
            CachedVerdict::Allowed | CachedVerdict::NotAllowed => 0,
        };
        let bytes = ENTRY_BYTES + question.name.len() + texts;
        if bytes > BYTES_MAX / 4 {
            return;
        }
        if self.bytes + bytes > BYTES_MAX {
            *self = Self::default();
        }
        self.bytes += bytes;
        let verdicts = self.by_name.entry(question.name.into()).or_default();
        verdicts.retain(|(kind, _)| *kind != question.kind);
        verdicts.reserve_exact(1);
        verdicts.push((question.kind, verdict));
    }
}

#[cfg(test)]
mod tests {
    use model::access::{Operation, Resource};

    use super::*;

    #[test]
    fn the_cache_stays_bounded_and_tells_operations_and_resource_types_apart() {
        let mut cache = VerdictCache::default();
        for number in 0..5000 {
            let name = number.to_string();
            let read = AccessQuestion::of(Operation::Read, Resource::topic(&name));
            cache.insert(read, CachedVerdict::Allowed);
            assert!(cache.get(read).is_some());
            let write = AccessQuestion::of(Operation::Write, Resource::topic(&name));
            let join = AccessQuestion::of(Operation::Read, Resource::group(&name));
            assert!(cache.get(write).is_none() && cache.get(join).is_none());
            assert!(cache.by_name.len() <= BYTES_MAX / ENTRY_BYTES);
        }
    }
}
