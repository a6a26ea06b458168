//! The simulated directory tree, in two versions: cached and durable.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::super::inner_path;
use super::content::Content;
use super::rng::DiskRng;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct NodeId(u64);

pub(super) const ROOT: NodeId = NodeId(0);

#[derive(Default)]
pub(super) struct FileNode {
    /// The path at creation or after the last rename.
    pub(super) path: PathBuf,
    pub(super) content: Content,
    /// Ranges that cannot be read.
    pub(super) bad_ranges: Vec<Range<u64>>,
    /// Cloned into every handle: an unlinked file lives while one is open.
    pub(super) open: Arc<()>,
}

impl FileNode {
    fn is_open(&self) -> bool {
        Arc::strong_count(&self.open) > 1
    }
}

#[derive(Default)]
pub(super) struct DirectoryNode {
    pub(super) cached: BTreeMap<String, NodeId>,
    durable: BTreeMap<String, NodeId>,
}

pub(super) enum Inode {
    File(FileNode),
    Directory(DirectoryNode),
}

/// A name in a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct EntryLocation {
    pub(super) directory: NodeId,
    pub(super) name: String,
}

/// A directory change that `sync_directory` has not made durable yet.
enum DirectoryChange {
    Link(EntryLocation, NodeId),
    Unlink(EntryLocation, NodeId),
    Move(EntryLocation, EntryLocation, NodeId),
}

impl DirectoryChange {
    fn touches(&self, directory: NodeId) -> bool {
        match self {
            Self::Link(location, _) | Self::Unlink(location, _) => location.directory == directory,
            Self::Move(from, to, _) => from.directory == directory || to.directory == directory,
        }
    }

    fn is_across_directories(&self) -> bool {
        matches!(self, Self::Move(from, to, _) if from.directory != to.directory)
    }

    fn node(&self) -> NodeId {
        match self {
            Self::Link(_, node) | Self::Unlink(_, node) | Self::Move(_, _, node) => *node,
        }
    }
}

pub(super) struct DirectoryTree {
    nodes: BTreeMap<NodeId, Inode>,
    next: u64,
    unsynced: Vec<DirectoryChange>,
    /// Number of names removed since the last garbage collection.
    removals: u32,
}

/// Removals between garbage collections; scanning all nodes costs more than keeping a few.
const REMOVALS_MAX: u32 = 64;

impl DirectoryTree {
    /// Clears all read faults.
    pub(super) fn heal_reads(&mut self) {
        for node in self.nodes.values_mut() {
            if let Inode::File(file) = node {
                file.bad_ranges.clear();
            }
        }
    }

    pub(super) fn new() -> Self {
        Self {
            nodes: BTreeMap::from([(ROOT, Inode::Directory(DirectoryNode::default()))]),
            next: 1,
            unsynced: Vec::new(),
            removals: 0,
        }
    }

    /// The node at a path. Fails with `NotFound`, with `NotADirectory` if an ancestor is a file, or with
    /// `InvalidInput`.
    pub(super) fn find(&self, path: &Path) -> io::Result<NodeId> {
        let mut node = ROOT;
        for name in inner_path::components(path)? {
            node = *self
                .directory(node)?
                .cached
                .get(name)
                .ok_or(ErrorKind::NotFound)?;
        }
        Ok(node)
    }

    /// The directory and name of a path that need not exist; its directory must.
    pub(super) fn locate(&self, path: &Path) -> io::Result<EntryLocation> {
        let names = inner_path::components(path)?;
        let (Some(name), Some(parent)) = (names.last(), path.parent()) else {
            return Err(ErrorKind::InvalidInput.into());
        };
        let directory = self.find(parent)?;
        self.directory(directory)?;
        Ok(EntryLocation {
            directory,
            name: (*name).to_owned(),
        })
    }

    pub(super) fn at(&self, location: &EntryLocation) -> Option<NodeId> {
        let directory = self.directory(location.directory).ok()?;
        directory.cached.get(&location.name).copied()
    }

    pub(super) fn node(&self, node: NodeId) -> Option<&Inode> {
        self.nodes.get(&node)
    }

    pub(super) fn directory(&self, node: NodeId) -> io::Result<&DirectoryNode> {
        match self.nodes.get(&node) {
            Some(Inode::Directory(directory)) => Ok(directory),
            Some(Inode::File(_)) => Err(ErrorKind::NotADirectory.into()),
            None => Err(ErrorKind::NotFound.into()),
        }
    }

    pub(super) fn file(&self, node: NodeId) -> io::Result<&FileNode> {
        match self.nodes.get(&node) {
            Some(Inode::File(file)) => Ok(file),
            Some(Inode::Directory(_)) => Err(ErrorKind::IsADirectory.into()),
            None => Err(ErrorKind::NotFound.into()),
        }
    }

    pub(super) fn file_mut(&mut self, node: NodeId) -> io::Result<&mut FileNode> {
        match self.nodes.get_mut(&node) {
            Some(Inode::File(file)) => Ok(file),
            Some(Inode::Directory(_)) => Err(ErrorKind::IsADirectory.into()),
            None => Err(ErrorKind::NotFound.into()),
        }
    }

    /// Adds a new node under a name. Fails with `AlreadyExists` if the name is taken.
    pub(super) fn link(&mut self, location: EntryLocation, node: Inode) -> io::Result<NodeId> {
        if self.at(&location).is_some() {
            return Err(ErrorKind::AlreadyExists.into());
        }
        let id = NodeId(self.next);
        self.next += 1;
        self.nodes.insert(id, node);
        self.cached_mut(location.directory, |names| {
            names.insert(location.name.clone(), id);
        });
        self.unsynced.push(DirectoryChange::Link(location, id));
        Ok(id)
    }

    pub(super) fn unlink(&mut self, location: EntryLocation) -> io::Result<()> {
        let node = self.at(&location).ok_or(ErrorKind::NotFound)?;
        self.cached_mut(location.directory, |names| {
            names.remove(&location.name);
        });
        self.unsynced.push(DirectoryChange::Unlink(location, node));
        Ok(())
    }

    /// Moves a directory entry, replacing any file at `to`.
    pub(super) fn rename(&mut self, from: EntryLocation, to: EntryLocation) -> io::Result<()> {
        let node = self.at(&from).ok_or(ErrorKind::NotFound)?;
        if from == to {
            return Ok(());
        }
        if let Some(target) = self.at(&to) {
            self.file(target)?;
            if self.file(node).is_err() {
                return Err(ErrorKind::NotADirectory.into());
            }
        }
        self.cached_mut(from.directory, |names| {
            names.remove(&from.name);
        });
        self.cached_mut(to.directory, |names| {
            names.insert(to.name.clone(), node);
        });
        self.unsynced.push(DirectoryChange::Move(from, to, node));
        Ok(())
    }

    /// Makes a directory's changes durable. A move between directories is one transaction in the filesystem's journal,
    /// so all earlier changes become durable with it.
    pub(super) fn sync(&mut self, directory: NodeId) {
        let whole = self
            .unsynced
            .iter()
            .rposition(|change| change.touches(directory) && change.is_across_directories());
        let mut kept = Vec::new();
        for (at, change) in std::mem::take(&mut self.unsynced).into_iter().enumerate() {
            if change.touches(directory) || whole.is_some_and(|whole| at <= whole) {
                self.removals += u32::from(!matches!(change, DirectoryChange::Link(..)));
                self.make_durable(change);
            } else {
                kept.push(change);
            }
        }
        self.unsynced = kept;
        if self.removals >= REMOVALS_MAX {
            self.forget_unreachable();
        }
    }

    /// Whether this directory has unsynced changes.
    pub(super) fn is_unsynced(&self, directory: NodeId) -> bool {
        self.unsynced.iter().any(|change| change.touches(directory))
    }

    /// Simulates a power cut: each unsynced directory change and each unsynced write independently survives or not.
    pub(super) fn lose_power(&mut self, chance: &mut DiskRng) {
        for change in std::mem::take(&mut self.unsynced) {
            if chance.coin() {
                self.make_durable(change);
            }
        }
        for node in self.nodes.values_mut() {
            match node {
                Inode::Directory(directory) => directory.cached.clone_from(&directory.durable),
                Inode::File(file) => {
                    file.content.lose_power(chance);
                    file.open = Arc::new(());
                }
            }
        }
        self.forget_unreachable();
    }

    /// Closes all files, as when the process dies.
    pub(super) fn close_all(&mut self) {
        for node in self.nodes.values_mut() {
            if let Inode::File(file) = node {
                file.open = Arc::new(());
            }
        }
        self.forget_unreachable();
    }

    /// The sum of the lengths of all files that have a name or are open.
    pub(super) fn used_bytes(&self) -> u64 {
        let mut used = Vec::new();
        for (id, node) in &self.nodes {
            match node {
                Inode::Directory(directory) => used.extend(directory.cached.values()),
                Inode::File(file) => used.extend(file.is_open().then_some(id)),
            }
        }
        used.sort_unstable();
        used.dedup();
        let files = used.into_iter().filter_map(|id: NodeId| self.file(id).ok());
        files.map(|file| file.content.length()).sum()
    }

    /// The node that a power cut now would certainly leave at a path.
    pub(super) fn find_durable(&self, path: &Path) -> io::Result<NodeId> {
        let mut node = ROOT;
        for name in inner_path::components(path)? {
            let names = &self.directory(node)?.durable;
            node = *names.get(name).ok_or(ErrorKind::NotFound)?;
        }
        Ok(node)
    }

    fn make_durable(&mut self, change: DirectoryChange) {
        match change {
            DirectoryChange::Link(location, node) => {
                self.durable_mut(location.directory, |names| {
                    names.insert(location.name, node);
                })
            }
            DirectoryChange::Unlink(location, node) => {
                self.durable_mut(location.directory, |names| {
                    if names.get(&location.name) == Some(&node) {
                        names.remove(&location.name);
                    }
                })
            }
            DirectoryChange::Move(from, to, node) => {
                self.durable_mut(from.directory, |names| {
                    if names.get(&from.name) == Some(&node) {
                        names.remove(&from.name);
                    }
                });
                self.durable_mut(to.directory, |names| {
                    names.insert(to.name, node);
                });
            }
        }
    }

    fn cached_mut(&mut self, id: NodeId, act: impl FnOnce(&mut BTreeMap<String, NodeId>)) {
        if let Some(Inode::Directory(directory)) = self.nodes.get_mut(&id) {
            act(&mut directory.cached);
        }
    }

    fn durable_mut(&mut self, id: NodeId, act: impl FnOnce(&mut BTreeMap<String, NodeId>)) {
        if let Some(Inode::Directory(directory)) = self.nodes.get_mut(&id) {
            act(&mut directory.durable);
        }
    }

    /// Drops nodes that have no name in either tree, none in a pending change, and no open handle.
    fn forget_unreachable(&mut self) {
        self.removals = 0;
        let mut reached = BTreeSet::new();
        let mut next = vec![ROOT];
        next.extend(self.unsynced.iter().map(DirectoryChange::node));
        while let Some(id) = next.pop() {
            if !reached.insert(id) {
                continue;
            }
            if let Ok(directory) = self.directory(id) {
                next.extend(directory.cached.values().chain(directory.durable.values()));
            }
        }
        self.nodes.retain(|id, node| {
            let is_open = matches!(node, Inode::File(file) if file.is_open());
            is_open || reached.contains(id)
        });
    }
}
