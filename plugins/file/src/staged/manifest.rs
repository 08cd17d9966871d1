//! The list of finished hidden files and their final names. Any process can publish from it.

use serde::{Deserialize, Serialize};

use crate::error::{During, Error};
use crate::folder::{Folder, OutputFile, steps, write_all};
use crate::name;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Manifest {
    #[serde(skip)]
    pub(crate) path: String,
    pub(crate) files: Vec<Entry>,
    /// In a roll: the segments whose records are in the files.
    pub(crate) segments: Vec<String>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Entry {
    /// The final path.
    pub(crate) name: String,
    pub(crate) bytes: u64,
}

/// The files of a manifest that are still hidden.
#[derive(Default)]
pub(crate) struct Pending<'a> {
    /// The hidden and final paths of the intact files.
    pub(crate) files: Vec<(String, &'a str)>,
    /// Names a file whose size has changed.
    pub(crate) resized: Option<Error>,
}

impl Pending<'_> {
    /// The folders that must exist before the files are published.
    pub(crate) fn folders(&self) -> impl Iterator<Item = &str> {
        self.files.iter().map(|(_, name)| steps::parent(name))
    }
}

/// The path of a transaction's manifest.
pub(crate) fn of_stage(stage: &str) -> String {
    format!("{stage}/.files")
}

/// The path of a manifest's file before it is published.
pub(crate) fn hidden(manifest: &str, index: usize) -> String {
    format!("{manifest}.{index}")
}

impl Manifest {
    /// Returns none if the manifest is missing or damaged.
    pub(crate) fn read(folder: &impl Folder, path: String) -> Result<Option<Self>, Error> {
        let bytes = folder
            .read(&path, 0, u64::MAX)
            .during(|| format!("read {path}"))?;
        let manifest = bytes.and_then(|bytes| serde_json::from_slice::<Self>(&bytes).ok());
        let sound = |found: &Self| {
            found
                .files
                .iter()
                .map(|file| &file.name)
                .chain(&found.segments)
                .all(|path| name::is_visible(path))
        };
        Ok(manifest.filter(sound).map(|found| Self { path, ..found }))
    }

    pub(super) fn write(&self, folder: &impl Folder) -> Result<u64, Error> {
        let bytes = serde_json::to_vec(self).map_err(Error::encode)?;
        let step = || format!("write {}", self.path);
        let mut file = folder.create(&self.path).during(step)?;
        write_all(&mut file, &bytes, 0)
            .and_then(|()| file.sync())
            .during(step)?;
        Ok(bytes.len() as u64)
    }

    /// Whether every file is still hidden and has its size.
    pub(crate) fn is_whole(&self, folder: &impl Folder) -> Result<bool, Error> {
        for (index, file) in self.files.iter().enumerate() {
            if steps::size(folder, &hidden(&self.path, index))? != Some(file.bytes) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(crate) fn pending(&self, folder: &impl Folder) -> Result<Pending<'_>, Error> {
        let mut pending = Pending::default();
        for (index, file) in self.files.iter().enumerate() {
            let path = hidden(&self.path, index);
            match steps::size(folder, &path)? {
                Some(found) if found != file.bytes => {
                    pending.resized = Some(Error::Resized {
                        name: path,
                        expected: file.bytes,
                        found,
                    })
                }
                Some(_) => pending.files.push((path, file.name.as_str())),
                None => {}
            }
        }
        Ok(pending)
    }

    /// Gives the pending files their final names, durably. Returns whether this call renamed one.
    pub(crate) fn publish(
        &self,
        folder: &impl Folder,
        pending: &Pending<'_>,
    ) -> Result<bool, Error> {
        let mut renamed = false;
        for (path, name) in &pending.files {
            if steps::size(folder, name)?.is_none() {
                renamed |= steps::rename(folder, path, name)?;
            } else if steps::size(folder, path)?.is_some() {
                return Err(Error::Both {
                    temporary: path.clone(),
                    published: (*name).to_owned(),
                });
            }
        }
        // This covers all files, because an earlier call may have crashed before its sync.
        steps::sync_parents(
            folder,
            self.files
                .iter()
                .map(|file| file.name.as_str())
                .chain([self.path.as_str()]),
        )?;
        Ok(renamed)
    }
}
