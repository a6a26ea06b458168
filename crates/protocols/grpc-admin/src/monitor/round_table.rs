//! What a round of the monitor keeps of each queue for the next round.
//!
//! A round visits the queues in ascending order. It takes the old values from the front of a ring and adds the new ones at the
//! back, so it needs no second table.

use std::collections::VecDeque;

/// A queue's number and a partition.
pub(super) type QueuePart = (u64, u32);

pub(super) struct RoundTable<V>(VecDeque<(QueuePart, V)>);

/// Replaces the values of a table. The parts that it does not put are gone when it is dropped.
pub(super) struct TableRound<'a, V> {
    entries: &'a mut VecDeque<(QueuePart, V)>,
    /// How many entries of the previous round are left at the front.
    earlier: usize,
}

impl<V> Default for RoundTable<V> {
    fn default() -> Self {
        Self(VecDeque::new())
    }
}

impl<V> RoundTable<V> {
    pub(super) fn round(&mut self) -> TableRound<'_, V> {
        TableRound {
            earlier: self.0.len(),
            entries: &mut self.0,
        }
    }

    pub(super) fn get(&self, part: QueuePart) -> Option<&V> {
        let index = self.0.binary_search_by_key(&part, |(key, _)| *key).ok()?;
        Some(&self.0[index].1)
    }

    /// The values of a queue's partitions.
    pub(super) fn of_queue(&self, queue: u64) -> impl Iterator<Item = &V> + Clone {
        let first = self.0.partition_point(|(key, _)| key.0 < queue);
        let parts = self
            .0
            .range(first..)
            .take_while(move |(key, _)| key.0 == queue);
        parts.map(|(_, value)| value)
    }
}

impl<V> TableRound<'_, V> {
    /// Replaces a part's value of the previous round. The parts must ascend.
    pub(super) fn replace(&mut self, part: QueuePart, next: impl FnOnce(Option<V>) -> Option<V>) {
        let mut found = None;
        while self.earlier > 0 && self.entries.front().is_some_and(|(key, _)| *key <= part) {
            self.earlier -= 1;
            found = self.entries.pop_front().filter(|(key, _)| *key == part);
        }
        let value = next(found.map(|(_, value)| value));
        self.entries.extend(value.map(|value| (part, value)));
    }
}

impl<V> Drop for TableRound<'_, V> {
    fn drop(&mut self) {
        self.entries.drain(..self.earlier);
        if self.entries.len() < self.entries.capacity() / 4 {
            self.entries.shrink_to_fit();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Counts the rounds in a row that have visited each queue.
    fn visit(table: &mut RoundTable<u32>, queues: impl IntoIterator<Item = u64>) {
        let mut round = table.round();
        for queue in queues {
            round.replace((queue, 0), |count| Some(count.unwrap_or(0) + 1));
        }
    }

    #[test]
    fn a_round_replaces_the_values_in_place() {
        let mut table = RoundTable::default();
        visit(&mut table, 0..1_000);
        visit(&mut table, 0..1_000);
        assert!(table.0.capacity() <= 1_024);
        visit(&mut table, [3, 5]);
        visit(&mut table, [2, 3, 4]);
        let counts = [2, 3, 4, 5].map(|queue| table.get((queue, 0)).copied());
        assert_eq!(counts, [Some(1), Some(4), Some(1), None]);
        assert!(table.0.capacity() < 16);
    }
}
