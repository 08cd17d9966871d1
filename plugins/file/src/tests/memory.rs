//! A folder in memory. It tracks unsynced changes, and crashes or fails at a chosen step.

use std::collections::BTreeMap;
use std::sync::{Arc, Condvar, Mutex};

use crate::folder::{Cause, Fault, Folder, OutputFile};

/// A write takes no more than this at once, so that every file needs several.
const WRITE_BYTES: usize = 16;

/// The number of the sink's own folder.
const ROOT: usize = usize::MAX;

/// The number of a folder, and a name in it.
type Key = (usize, String);

/// The fault of a process. Steps count from 0.
#[derive(Debug, Clone, Copy)]
pub(super) enum Plan {
    /// Nothing.
    Live,
    /// It ends before this step.
    Crash(u32),
    /// This step fails; whether it was done all the same is `done`.
    Fail { step: u32, cause: Cause, done: bool },
}

/// One process that uses a disk.
#[derive(Clone)]
pub(super) struct Memory {
    disk: Arc<Mutex<Disk>>,
    process: Arc<Mutex<(Plan, u32)>>,
    turns: Option<(Arc<Turns>, usize)>,
    freeze: Option<(u32, Arc<dyn Fn() + Send + Sync>)>,
}

#[derive(Clone, Default)]
struct Disk {
    names: BTreeMap<Key, usize>,
    durable_names: BTreeMap<Key, usize>,
    /// Changes of names since the folder was synced. Any of them may be lost, also an earlier one
    /// without a later one.
    pending: Vec<Change>,
    files: Vec<Content>,
    /// The free bytes, or none for no limit.
    space: Option<usize>,
}

#[derive(Clone)]
enum Change {
    Add(Key, usize),
    Remove(Key),
    Rename(Key, Key, usize),
}

#[derive(Clone, Default)]
struct Content {
    is_folder: bool,
    bytes: Vec<u8>,
    synced: Vec<u8>,
    /// A reader has it, so it must never change.
    taken: bool,
}

impl Memory {
    pub(super) fn new() -> Self {
        Self {
            disk: Arc::default(),
            process: Arc::new(Mutex::new((Plan::Live, 0))),
            turns: None,
            freeze: None,
        }
    }

    /// Another process on the same disk.
    pub(super) fn process(&self, plan: Plan) -> Self {
        Self {
            disk: self.disk.clone(),
            process: Arc::new(Mutex::new((plan, 0))),
            turns: None,
            freeze: None,
        }
    }

    /// Another process on the same disk that takes its steps when it is its turn.
    pub(super) fn in_turns(&self, turns: &Arc<Turns>, actor: usize) -> Self {
        Self {
            turns: Some((turns.clone(), actor)),
            ..self.process(Plan::Live)
        }
    }

    /// A disk of its own with the same content.
    pub(super) fn copy(&self) -> Self {
        let disk = self.disk.lock().unwrap().clone();
        Self {
            disk: Arc::new(Mutex::new(disk)),
            ..Self::new()
        }
    }

    /// How many steps this process was asked for.
    pub(super) fn steps(&self) -> u32 {
        self.process.lock().unwrap().1
    }

    pub(super) fn limit_space(&self, bytes: Option<usize>) {
        self.disk.lock().unwrap().space = bytes;
    }

    /// Simulates a power loss. `keep` selects the unsynced names and bytes that survive.
    pub(super) fn lose_power(&self, mut keep: impl FnMut(usize) -> usize) {
        let mut disk = self.disk.lock().unwrap();
        let mut names = disk.durable_names.clone();
        for change in std::mem::take(&mut disk.pending) {
            if keep(1) == 1 {
                change.apply(&mut names);
            }
        }
        for file in &mut disk.files {
            // Overwritten bytes are all old or all new. A part of the appended bytes survives.
            if keep(1) == 1 {
                let written_over = file.synced.len();
                file.synced.copy_from_slice(&file.bytes[..written_over]);
            }
            let kept = file.synced.len() + keep(file.bytes.len() - file.synced.len());
            file.synced
                .extend_from_slice(&file.bytes[file.synced.len()..kept]);
            file.bytes = file.synced.clone();
        }
        disk.names = names.clone();
        disk.durable_names = names;
    }

    /// A careful reader: syncs, reads and removes the visible files, then syncs again.
    pub(super) fn take_visible(&self) -> Vec<String> {
        let mut disk = self.disk.lock().unwrap();
        disk.sync();
        let mut taken = Vec::new();
        for path in disk
            .walk(ROOT)
            .iter()
            .filter(|path| crate::name::is_visible(path))
        {
            let key = disk.key(path).unwrap();
            let file = disk.names.remove(&key).unwrap();
            disk.files[file].taken = true;
            taken.push(String::from_utf8(disk.files[file].bytes.clone()).unwrap());
        }
        disk.sync();
        taken
    }

    /// The paths of all files, also in subfolders.
    pub(super) fn paths(&self) -> Vec<String> {
        self.disk.lock().unwrap().walk(ROOT)
    }

    /// Another process on the same disk. It freezes before `step`, while `meanwhile` runs.
    pub(super) fn frozen_at(
        &self,
        step: u32,
        meanwhile: impl Fn() + Send + Sync + 'static,
    ) -> Self {
        Self {
            freeze: Some((step, Arc::new(meanwhile))),
            ..self.process(Plan::Live)
        }
    }

    /// One step: counted, in its turn, and subject to the plan.
    fn step<T>(&self, action: impl FnOnce(&mut Disk) -> Result<T, Fault>) -> Result<T, Fault> {
        let _turn = self.turns.as_ref().map(|(turns, actor)| turns.take(*actor));
        let (plan, step) = {
            let mut process = self.process.lock().unwrap();
            process.1 += 1;
            (process.0, process.1 - 1)
        };
        if let Some((_, meanwhile)) = self.freeze.as_ref().filter(|(at, _)| *at == step) {
            meanwhile();
        }
        let mut disk = self.disk.lock().unwrap();
        match plan {
            Plan::Crash(at) if step >= at => Err(Fault::new(Cause::Failed, "crashed")),
            Plan::Fail {
                step: at,
                cause,
                done,
            } if step == at => {
                if done {
                    action(&mut disk)?;
                }
                Err(Fault::new(cause, "injected"))
            }
            _ => action(&mut disk),
        }
    }
}

impl Disk {
    fn sync(&mut self) {
        self.durable_names = self.names.clone();
        self.pending.clear();
    }

    fn change(&mut self, change: Change) {
        change.apply(&mut self.names);
        self.pending.push(change);
    }

    /// Makes the changes in one folder durable. A rename belongs to the folder that it leads into.
    /// It also makes the earlier names of its file durable, because a file is never in two places.
    fn sync_folder(&mut self, folder: usize) {
        let mut durable = Vec::new();
        let mut sources = Vec::new();
        for change in std::mem::take(&mut self.pending).into_iter().rev() {
            let (Change::Add(key, _) | Change::Remove(key) | Change::Rename(_, key, _)) = &change;
            if key.0 == folder || sources.contains(key) {
                if let Change::Rename(from, ..) = &change {
                    sources.push(from.clone());
                }
                durable.push(change);
            } else {
                self.pending.push(change);
            }
        }
        self.pending.reverse();
        durable
            .iter()
            .rev()
            .for_each(|change| change.apply(&mut self.durable_names));
    }

    fn key(&self, path: &str) -> Result<Key, Fault> {
        let (parent, name) = path.rsplit_once('/').unwrap_or((".", path));
        Ok((self.file(parent)?, name.to_owned()))
    }

    fn file(&self, name: &str) -> Result<usize, Fault> {
        if name == "." {
            return Ok(ROOT);
        }
        self.names
            .get(&self.key(name)?)
            .copied()
            .ok_or_else(|| Fault::new(Cause::Missing, "no-entry"))
    }

    fn entries(&self, folder: usize) -> Vec<String> {
        self.names
            .range((folder, String::new())..)
            .take_while(|(key, _)| key.0 == folder)
            .map(|(key, _)| key.1.clone())
            .collect()
    }

    fn walk(&self, folder: usize) -> Vec<String> {
        let paths = |name: String| match self.names[&(folder, name.clone())] {
            inner if self.files[inner].is_folder => self
                .walk(inner)
                .iter()
                .map(|path| format!("{name}/{path}"))
                .collect(),
            _ => vec![name],
        };
        self.entries(folder).into_iter().flat_map(paths).collect()
    }

    fn add(&mut self, name: &str, is_folder: bool) -> Result<usize, Fault> {
        self.check_free(name)?;
        let index = self.files.len();
        self.change(Change::Add(self.key(name)?, index));
        self.files.push(Content {
            is_folder,
            ..Content::default()
        });
        Ok(index)
    }

    fn check_free(&self, name: &str) -> Result<(), Fault> {
        if self.file(name).is_ok() {
            Err(Fault::new(Cause::Exists, "exist"))
        } else {
            Ok(())
        }
    }
}

impl Change {
    fn apply(&self, names: &mut BTreeMap<Key, usize>) {
        match self {
            Self::Add(name, file) => {
                names.insert(name.clone(), *file);
            }
            Self::Remove(name) => {
                names.remove(name);
            }
            Self::Rename(from, to, file) => {
                // A rename between folders survives only if the file had reached its old place.
                if names.remove(from).is_none() && from.0 != to.0 {
                    return;
                }
                names.insert(to.clone(), *file);
            }
        }
    }
}

impl Folder for Memory {
    type File = MemoryFile;

    fn create(&self, name: &str) -> Result<MemoryFile, Fault> {
        let index = self.step(|disk| disk.add(name, false))?;
        Ok(MemoryFile {
            folder: self.clone(),
            index,
            in_order: true,
        })
    }

    fn open(&self, name: &str) -> Result<MemoryFile, Fault> {
        let index = self.step(|disk| disk.file(name).or_else(|_| disk.add(name, false)))?;
        Ok(MemoryFile {
            folder: self.clone(),
            index,
            in_order: false,
        })
    }

    fn reopen(&self, name: &str) -> Result<MemoryFile, Fault> {
        let index = self.step(|disk| disk.file(name))?;
        Ok(MemoryFile {
            folder: self.clone(),
            index,
            in_order: true,
        })
    }

    fn size(&self, name: &str) -> Result<Option<u64>, Fault> {
        self.step(|disk| {
            Ok(disk
                .file(name)
                .ok()
                .map(|file| disk.files[file].bytes.len() as u64))
        })
    }

    fn read(&self, name: &str, offset: u64, limit: u64) -> Result<Option<Vec<u8>>, Fault> {
        self.step(|disk| {
            let bytes = disk
                .file(name)
                .ok()
                .map(|file| disk.files[file].bytes.clone());
            let limit = usize::try_from(limit).unwrap_or(usize::MAX);
            Ok(bytes.map(|bytes| {
                bytes
                    .into_iter()
                    .skip(offset as usize)
                    .take(limit)
                    .collect()
            }))
        })
    }

    /// Not counted as a step, because the sink ignores its errors.
    fn touch(&self, name: &str) -> Result<(), Fault> {
        self.disk.lock().unwrap().file(name).map(drop)
    }

    fn rename(&self, from: &str, to: &str) -> Result<(), Fault> {
        self.step(|disk| {
            let file = disk.file(from)?;
            disk.change(Change::Rename(disk.key(from)?, disk.key(to)?, file));
            Ok(())
        })
    }

    fn link(&self, from: &str, to: &str) -> Result<(), Fault> {
        self.step(|disk| {
            let file = disk.file(from)?;
            disk.check_free(to)?;
            disk.change(Change::Add(disk.key(to)?, file));
            Ok(())
        })
    }

    fn remove(&self, name: &str) -> Result<(), Fault> {
        self.step(|disk| {
            disk.file(name)?;
            disk.change(Change::Remove(disk.key(name)?));
            Ok(())
        })
    }

    fn names(&self, wanted: &dyn Fn(&str) -> bool) -> Result<Vec<String>, Fault> {
        self.step(|disk| {
            Ok(disk
                .entries(ROOT)
                .into_iter()
                .filter(|name| wanted(name))
                .collect())
        })
    }

    fn sync(&self) -> Result<(), Fault> {
        self.step(|disk| {
            disk.sync_folder(ROOT);
            Ok(())
        })
    }

    fn make_folder(&self, name: &str) -> Result<(), Fault> {
        self.step(|disk| disk.add(name, true).map(drop))
    }

    fn remove_folder(&self, name: &str) -> Result<(), Fault> {
        self.step(|disk| {
            if !disk.entries(disk.file(name)?).is_empty() {
                return Err(Fault::new(Cause::Exists, "not-empty"));
            }
            disk.change(Change::Remove(disk.key(name)?));
            Ok(())
        })
    }

    fn names_in(&self, name: &str) -> Result<Vec<String>, Fault> {
        self.step(|disk| Ok(disk.entries(disk.file(name)?)))
    }

    fn sync_folder(&self, name: &str) -> Result<(), Fault> {
        self.step(|disk| {
            disk.sync_folder(disk.file(name)?);
            Ok(())
        })
    }

    fn check_changeable(&self, _absent: &str, _present: Option<&str>) -> Result<(), Fault> {
        self.step(|_| Ok(()))
    }
}

pub(super) struct MemoryFile {
    folder: Memory,
    index: usize,
    /// Whether it was made to be written from its beginning to its end.
    in_order: bool,
}

impl OutputFile for MemoryFile {
    fn write_at(&mut self, bytes: &[u8], offset: u64) -> Result<usize, Fault> {
        self.folder.step(|disk| {
            let fits = disk
                .space
                .unwrap_or(usize::MAX)
                .min(WRITE_BYTES)
                .min(bytes.len());
            if fits == 0 {
                return Err(Fault::new(Cause::Full, "insufficient-space"));
            }
            let file = &mut disk.files[self.index];
            assert!(!file.taken, "a visible file never changes");
            let offset = offset as usize;
            assert!(
                !self.in_order || offset == file.bytes.len(),
                "the sink writes in order and leaves no hole"
            );
            let end = file.bytes.len().max(offset + fits);
            file.bytes.resize(end, 0);
            file.bytes[offset..offset + fits].copy_from_slice(&bytes[..fits]);
            disk.space = disk.space.map(|space| space - fits);
            Ok(fits)
        })
    }

    fn sync(&mut self) -> Result<(), Fault> {
        self.folder.step(|disk| {
            let file = &mut disk.files[self.index];
            file.synced = file.bytes.clone();
            Ok(())
        })
    }
}

/// The order of the actors' steps. Finished actors are skipped. After the plan, all run freely.
pub(super) struct Turns {
    state: Mutex<TurnState>,
    changed: Condvar,
}

struct TurnState {
    planned: Vec<usize>,
    ended: Vec<usize>,
}

pub(super) struct Turn<'a>(&'a Turns);

impl Turns {
    /// `planned`: the actors in the order of their steps.
    pub(super) fn new(mut planned: Vec<usize>) -> Arc<Self> {
        planned.reverse();
        Arc::new(Self {
            state: Mutex::new(TurnState {
                planned,
                ended: Vec::new(),
            }),
            changed: Condvar::new(),
        })
    }

    /// Waits for the actor's turn. It lasts until the value is dropped.
    pub(super) fn take(&self, actor: usize) -> Turn<'_> {
        let mut state = self.state.lock().unwrap();
        loop {
            while state
                .planned
                .last()
                .is_some_and(|next| state.ended.contains(next))
            {
                state.planned.pop();
            }
            if state.planned.last().is_none_or(|&next| next == actor) {
                return Turn(self);
            }
            state = self.changed.wait(state).unwrap();
        }
    }

    pub(super) fn end(&self, actor: usize) {
        self.state.lock().unwrap().ended.push(actor);
        self.changed.notify_all();
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.0.state.lock().unwrap().planned.pop();
        self.0.changed.notify_all();
    }
}
