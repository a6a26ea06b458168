//! The [`Disk`] implementation of the simulated disk.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::io::Errno;

use super::super::inner_path;
use super::super::traits::{CacheId, DirectoryEntry, Disk, DiskFile};
use super::SimulatedDisk;
use super::handle::SimulatedFile;
use super::names::{DirectoryNode, EntryLocation, FileNode, Inode, NodeId};
use super::state::SimulatedDiskState;

/// Free space reported without a capacity limit: 1 TiB.
const FREE_BYTES_UNLIMITED: u64 = 1 << 40;

impl SimulatedDisk {
    fn handle(&self, state: &SimulatedDiskState, node: NodeId) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(SimulatedFile {
            state: Arc::clone(&self.state),
            epoch: self.epoch(),
            node,
            _open: Arc::clone(&state.names.file(node)?.open),
        }))
    }
}

impl Disk for SimulatedDisk {
    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.state.lock().mutate(self.epoch(), |state| {
            state.take_handle()?;
            let location = state.names.locate(path)?;
            let file = FileNode {
                path: path.to_owned(),
                ..FileNode::default()
            };
            let node = state.names.link(location, Inode::File(file))?;
            self.handle(state, node)
        })
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let mut state = self.state.lock();
        state.check_alive(self.epoch())?;
        state.take_handle()?;
        let node = state.names.find(path)?;
        self.handle(&state, node)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        let state = self.state.lock();
        state.check_alive(self.epoch())?;
        match state.names.find(path) {
            Ok(_) => Ok(true),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
            Err(error) => Err(error),
        }
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<DirectoryEntry>> {
        let mut state = self.state.lock();
        state.check_alive(self.epoch())?;
        state.take_handle()?;
        let names = &state.names;
        let directory = names.directory(names.find(directory)?)?;
        let entry = |(name, node): (&String, &NodeId)| {
            let file = names.file(*node).ok();
            DirectoryEntry {
                name: name.clone(),
                is_directory: file.is_none(),
                length: file.map_or(0, |file| file.content.length()),
            }
        };
        Ok(directory.cached.iter().map(entry).collect())
    }

    fn create_directory(&self, path: &Path) -> io::Result<()> {
        let mut made = PathBuf::new();
        let mut state = self.state.lock();
        state.check_alive(self.epoch())?;
        for name in inner_path::components(path)? {
            let parent = state.names.find(&made)?;
            made.push(name);
            match state.names.find(&made) {
                Ok(node) => {
                    state.names.directory(node)?;
                }
                Err(error) if error.kind() == ErrorKind::NotFound => {
                    state.mutate(self.epoch(), |state| {
                        let location = state.names.locate(&made)?;
                        let node = Inode::Directory(DirectoryNode::default());
                        state.names.link(location, node)
                    })?;
                }
                Err(error) => return Err(error),
            }
            if state.names.is_unsynced(parent) {
                state.mutate(self.epoch(), |state| {
                    state.names.sync(parent);
                    Ok(())
                })?;
            }
        }
        Ok(())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.state.lock().mutate(self.epoch(), |state| {
            let from = state.names.locate(from)?;
            let there = state.names.locate(to)?;
            let node = state.names.at(&from).ok_or(ErrorKind::NotFound)?;
            state.names.rename(from, there)?;
            if let Ok(file) = state.names.file_mut(node) {
                file.path = to.to_owned();
            }
            Ok(())
        })
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.state.lock().mutate(self.epoch(), |state| {
            let location = state.names.locate(path)?;
            let node = state.names.at(&location).ok_or(ErrorKind::NotFound)?;
            state.names.file(node)?;
            state.names.unlink(location)
        })
    }

    fn remove_directory(&self, path: &Path) -> io::Result<()> {
        self.state.lock().mutate(self.epoch(), |state| {
            let location = state.names.locate(path)?;
            let node = state.names.at(&location).ok_or(ErrorKind::NotFound)?;
            state.names.directory(node)?;
            remove_below(state, node)?;
            state.names.unlink(location)
        })
    }

    fn sync_directory(&self, path: &Path) -> io::Result<()> {
        self.state.lock().mutate(self.epoch(), |state| {
            state.take_handle()?;
            let node = state.names.find(path)?;
            state.names.directory(node)?;
            if state.take_failing_sync(path) {
                return Err(Errno::IO.into());
            }
            state.names.sync(node);
            Ok(())
        })
    }

    fn free_bytes(&self) -> io::Result<u64> {
        let state = self.state.lock();
        state.check_alive(self.epoch())?;
        if state.hides_free_bytes {
            return Err(Errno::IO.into());
        }
        Ok(state.free_bytes().unwrap_or(FREE_BYTES_UNLIMITED))
    }

    fn cache_id(&self) -> io::Result<Option<CacheId>> {
        let state = self.state.lock();
        state.check_alive(self.epoch())?;
        Ok(Some(CacheId::new(state.boot.into(), 1)))
    }
}

/// Unlinks a directory's contents, deepest first. A power cut may interrupt this.
fn remove_below(state: &mut SimulatedDiskState, directory: NodeId) -> io::Result<()> {
    let entries = state.names.directory(directory)?.cached.clone();
    for (name, node) in entries {
        if matches!(state.names.node(node), Some(Inode::Directory(_))) {
            remove_below(state, node)?;
        }
        state.names.unlink(EntryLocation { directory, name })?;
    }
    Ok(())
}
