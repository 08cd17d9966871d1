//! The folders of a deferred sink. A call can fail, and a spool or a mark can be gone or damaged
//! when a host opens it.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use weir_pipeline::deferred::{Folder, NewFile, OpenFile};

use crate::Sabotage;
use crate::host::Host;
use crate::kinds::Kind;

/// One host's way to a folder.
#[derive(Clone)]
pub(crate) struct HostDisk {
    host: Arc<Host>,
    folder: String,
}

impl HostDisk {
    pub(crate) fn of_spools(host: &Arc<Host>) -> Self {
        let is_shared = host.world.deferred.borrow().shares_spools;
        Self {
            host: host.clone(),
            folder: if is_shared {
                "spools".to_owned()
            } else {
                format!("spools of {}", host.holder.machine)
            },
        }
    }

    /// Comes before each effect. The host may be killed or frozen meanwhile.
    async fn wait(&self, call: &str, name: &str) -> io::Result<()> {
        let world = &self.host.world;
        world.clock.sleep(world.dice.between(1..=3)).await;
        self.host.crosses().await;
        world.note(&self.host.name, || format!("{} {call} {name}", self.folder));
        let deferred = world.deferred.borrow();
        let is_broken = deferred.disk_is_full && ["append", "overwrite"].contains(&call)
            || deferred.disk_is_unreadable && call == "open";
        if is_broken || world.goes_wrong(deferred.disk_fails) {
            world.count(Kind::SpoolFolderFails);
            return Err(io::Error::other("the disk is full or broken"));
        }
        Ok(())
    }

    fn with_files<T>(&self, act: impl FnOnce(&mut BTreeMap<String, Vec<u8>>) -> T) -> T {
        act(self
            .host
            .world
            .deferred
            .borrow_mut()
            .folders
            .entry(self.folder.clone())
            .or_default())
    }

    /// Deletes a file, cuts it off, changes a byte, or puts another one of its kind in its place.
    fn harm(&self, name: &str, files: &mut BTreeMap<String, Vec<u8>>) {
        let (world, is_mark) = (&self.host.world, name.ends_with(".mark"));
        let Some(mut bytes) = files.remove(name).filter(|bytes| !bytes.is_empty()) else {
            return;
        };
        world.count(if is_mark {
            Kind::MarkHarmed
        } else {
            Kind::SpoolHarmed
        });
        let at = world.dice.between(0..=bytes.len() as u64 - 1) as usize;
        match world.dice.between(0..=3) {
            0 => return,
            1 => bytes.truncate(at),
            2 => bytes[at] ^= 1,
            _ => {
                bytes = files
                    .iter()
                    .find(|(other, _)| other.ends_with(".mark") == is_mark)
                    .map(|(_, bytes)| bytes.clone())
                    .unwrap_or_default()
            }
        }
        files.insert(name.to_owned(), bytes);
    }
}

#[async_trait]
impl Folder for HostDisk {
    fn describe(&self) -> String {
        self.folder.clone()
    }

    async fn create(&self, name: &str) -> io::Result<Box<dyn NewFile>> {
        self.wait("create", name).await?;
        self.with_files(|files| files.insert(name.to_owned(), Vec::new()));
        Ok(Box::new(Writing {
            disk: self.clone(),
            name: name.to_owned(),
        }))
    }

    async fn open(&self, name: &str) -> io::Result<Option<Box<dyn OpenFile>>> {
        self.wait("open", name).await?;
        let rate = self.host.world.deferred.borrow().file_harmed;
        if self.host.world.goes_wrong(rate) {
            self.with_files(|files| self.harm(name, files));
        }
        let Some(bytes) = self.with_files(|files| files.get(name).cloned()) else {
            return Ok(None);
        };
        Ok(Some(Box::new(Reading {
            disk: self.clone(),
            bytes,
        })))
    }

    async fn overwrite(&self, name: &str, contents: Bytes) -> io::Result<()> {
        self.wait("overwrite", name).await?;
        self.with_files(|files| files.insert(name.to_owned(), contents.to_vec()));
        Ok(())
    }

    async fn publish(&self, name: &str, contents: Bytes) -> io::Result<()> {
        self.overwrite(name, contents).await
    }

    async fn list(&self) -> io::Result<Vec<String>> {
        self.wait("list", "").await?;
        Ok(self.with_files(|files| files.keys().cloned().collect()))
    }

    async fn remove(&self, name: &str) -> io::Result<()> {
        self.wait("remove", name).await?;
        self.with_files(|files| files.remove(name));
        Ok(())
    }
}

struct Writing {
    disk: HostDisk,
    name: String,
}

#[async_trait]
impl NewFile for Writing {
    async fn append(&mut self, pieces: Vec<Bytes>) -> io::Result<()> {
        self.disk.wait("append", &self.name).await?;
        // Another host may have removed it meanwhile.
        self.disk.with_files(|files| {
            files
                .get_mut(&self.name)
                .into_iter()
                .for_each(|file| file.extend(pieces.concat()))
        });
        Ok(())
    }

    async fn sync(&mut self) -> io::Result<()> {
        self.disk.wait("sync", &self.name).await?;
        let world = &self.disk.host.world;
        if !world.sabotages(Sabotage::SyncsNoSpool) {
            world.deferred.borrow_mut().synced.insert(self.name.clone());
        }
        Ok(())
    }
}

struct Reading {
    disk: HostDisk,
    bytes: Vec<u8>,
}

#[async_trait]
impl OpenFile for Reading {
    async fn read(&mut self, offset: u64, bytes: usize) -> io::Result<Bytes> {
        self.disk.wait("read", "").await?;
        Ok(self
            .bytes
            .iter()
            .skip(offset as usize)
            .take(bytes)
            .copied()
            .collect())
    }
}
