//! The state folder that all hosts share. A call can be slow or fail. A write that fails, or whose
//! host dies, can leave a part of its file.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use weir_pipeline::window::{FileKind, FileName, StateStore};
use weir_protocol::Decision;
use weir_protocol::invariants::Event;

use crate::Sabotage;
use crate::host::Host;
use crate::kinds::Kind;

#[derive(Debug, Default)]
pub(crate) struct Folder {
    pub(crate) files: BTreeMap<String, Vec<u8>>,
    /// The files whose write has not succeeded.
    partial: BTreeSet<String>,
    /// The files that a script has destroyed after they were durable.
    pub(crate) lost: BTreeSet<String>,
}

impl Folder {
    pub(crate) fn has_whole(&self, name: &str) -> bool {
        self.files.contains_key(name) && !self.partial.contains(name)
    }

    /// A file that the decision needs and that is missing or partial.
    pub(crate) fn lacks(&self, decision: &Decision) -> Option<String> {
        let states = decision
            .state
            .iter()
            .flat_map(|state| &state.files)
            .map(|file| file.name.clone());
        let output = decision
            .prepared()
            .flat_map(|handle| &handle.slices)
            .filter_map(|slice| FileName::of_split(&slice.split));
        states
            .chain(output.map(|file| file.to_string()))
            .find(|name| !self.has_whole(name) && !self.lost.contains(name))
    }

    pub(crate) fn all(&self, kind: FileKind) -> Vec<FileName> {
        self.files
            .keys()
            .filter_map(|name| FileName::parse(name))
            .filter(|file| file.kind == kind)
            .collect()
    }
}

/// One host's way to the folder.
pub(crate) struct HostFolder {
    pub(crate) host: Arc<Host>,
}

impl HostFolder {
    /// Comes before each effect. The host may be killed or frozen meanwhile.
    async fn wait(&self, call: &str, name: &str) -> io::Result<()> {
        let (world, flow) = (&self.host.world, &self.host.world.plan.flow);
        let is_slow = world.goes_wrong(flow.folder_slow);
        if is_slow {
            world.count(Kind::FolderSlow);
        }
        world
            .clock
            .sleep(world.dice.between(2..=if is_slow { 20_000 } else { 10 }))
            .await;
        self.host.crosses().await;
        world.note(&self.host.name, || format!("folder {call} {name}"));
        if world.goes_wrong(flow.folder_fails) {
            world.count(Kind::FolderFails);
            return Err(io::Error::other("the disk does not answer"));
        }
        Ok(())
    }

    fn delete(&self, file: FileName) {
        let (world, name) = (&self.host.world, file.to_string());
        world.observe(&Event::RemoveFile {
            name: &name,
            epoch: file.epoch,
        });
        let mut folder = world.folder.borrow_mut();
        folder.files.remove(&name);
        world.count(if folder.partial.remove(&name) {
            Kind::PartialFileRemoved
        } else {
            Kind::FileRemoved
        });
    }

    fn delete_all_if(&self, sabotage: Sabotage, kind: FileKind) {
        if self.host.world.sabotages(sabotage) {
            let files = self.host.world.folder.borrow().all(kind);
            files.into_iter().for_each(|file| self.delete(file));
        }
    }
}

#[async_trait]
impl StateStore for HostFolder {
    fn describe(&self) -> String {
        "the state folder".to_owned()
    }

    async fn create(&self, name: &str, contents: Bytes) -> io::Result<()> {
        let folder = &self.host.world.folder;
        self.wait("create", name).await?;
        self.delete_all_if(Sabotage::RemovesTheStateTooEarly, FileKind::State);
        let (first, rest) = contents.split_at(contents.len() / 2);
        assert!(
            folder
                .borrow_mut()
                .files
                .insert(name.to_owned(), first.to_vec())
                .is_none(),
            "{name} is created twice"
        );
        folder.borrow_mut().partial.insert(name.to_owned());
        self.wait("sync", name).await?;
        // Another host may have removed it meanwhile.
        folder
            .borrow_mut()
            .files
            .entry(name.to_owned())
            .and_modify(|file| file.extend(rest));
        folder.borrow_mut().partial.remove(name);
        Ok(())
    }

    async fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        self.wait("read", name).await?;
        let (world, mut file) = (&self.host.world, FileName::parse(name).unwrap());
        let folder = world.folder.borrow();
        if file.kind == FileKind::State {
            world.count(Kind::StateLoaded);
            if world.sabotages(Sabotage::LoadsAnUndecidedFile) {
                let is_newer = |other: &FileName| {
                    other.epoch > file.epoch && folder.has_whole(&other.to_string())
                };
                file = folder
                    .all(FileKind::State)
                    .into_iter()
                    .find(is_newer)
                    .unwrap_or(file);
            }
        }
        Ok(folder.files.get(&file.to_string()).cloned())
    }

    async fn list(&self) -> io::Result<Vec<String>> {
        self.host.world.count(Kind::FolderListed);
        self.wait("list", "").await?;
        self.delete_all_if(Sabotage::RemovesRowsTooEarly, FileKind::Rows);
        if self.host.world.sabotages(Sabotage::RemovesTheBase) {
            let states = self.host.world.folder.borrow().all(FileKind::State);
            let is_built_on = |base: &&FileName| {
                base.builds_on.is_none()
                    && states.iter().any(|file| file.builds_on == Some(base.epoch))
            };
            states
                .iter()
                .filter(is_built_on)
                .for_each(|base| self.delete(*base));
        }
        Ok(self
            .host
            .world
            .folder
            .borrow()
            .files
            .keys()
            .cloned()
            .collect())
    }

    async fn remove(&self, name: &str) -> io::Result<()> {
        self.wait("remove", name).await?;
        self.delete(FileName::parse(name).unwrap());
        Ok(())
    }
}
