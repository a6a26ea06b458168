//! Which log groups have files on this data directory, open or not.

use std::io;
use std::path::Path;

use model::{PartitionIndex, TopicId};

use crate::replication::{Replication, state_path};

const PARTITIONS: &str = "partitions";

impl Replication {
    /// Whether a state group has files, open or not. Blocks.
    pub fn has_state_group(&self, name: &str) -> io::Result<bool> {
        self.directory().disk().exists(&state_path(name))
    }

    /// Whether the append journal may hold batches of a removed group.
    pub fn has_removed_appends(&self) -> bool {
        self.directory().has_removed_appends()
    }

    /// Speeds up the deletion of the data that removed groups have left behind. Returns whether no file holds their
    /// records any more. Blocks.
    pub fn purge_removed(&self) -> io::Result<bool> {
        self.directory().purge_removed()
    }

    /// The partitions of one topic that have a directory. Blocks.
    pub fn stored_partitions(&self, topic: TopicId) -> io::Result<Vec<PartitionIndex>> {
        let path = Path::new(PARTITIONS).join(topic.to_string());
        let entries = match self.directory().disk().list(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            listed => listed?,
        };
        let numbers = entries.iter().filter_map(|it| it.name.parse().ok());
        Ok(numbers.map(PartitionIndex::new).collect())
    }

    /// Lists the groups with a directory `partitions/<topic id>/<partition>` in ascending order, skipping other names.
    /// Blocks.
    pub fn stored_log_groups(&self) -> io::Result<Vec<(TopicId, PartitionIndex)>> {
        let disk = self.directory().disk();
        let root = Path::new(PARTITIONS);
        let mut found = Vec::new();
        if !disk.exists(root)? {
            return Ok(found);
        }
        for topic in disk.list(root)? {
            let Ok(id) = topic.name.parse::<TopicId>() else {
                continue;
            };
            for partition in disk.list(&root.join(&topic.name))? {
                if let Ok(number) = partition.name.parse::<u32>() {
                    found.push((id, PartitionIndex::new(number)));
                }
            }
        }
        found.sort_unstable();
        Ok(found)
    }
}
