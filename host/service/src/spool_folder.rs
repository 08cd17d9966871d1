//! Keeps the spools and the refused parts of deferred sinks in local folders, with the layout of a
//! window's state folder.

use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use tokio::task::spawn_blocking;
use weir_ledger::private_file;
use weir_pipeline::deferred::{Folder, NewFile, OpenFile};
use weir_pipeline::window::StateStore;
use weir_protocol::{LedgerId, PipelineId};

use crate::state_store::folder::{StateFolder, if_found, sync};

/// A folder for spools or for refused parts.
pub(crate) struct SpoolFolder(StateFolder);

impl SpoolFolder {
    /// A pipeline's spool folder below the absolute path `root`. The folder is created with its
    /// first spool.
    pub(crate) fn of_pipeline(root: &Path, ledger: LedgerId, pipeline: &PipelineId) -> Self {
        Self(StateFolder::new(root, ledger, pipeline))
    }

    /// A folder that the user has created, such as the one for refused parts.
    pub(crate) fn at(path: &Path) -> Self {
        Self(StateFolder::at(path.to_owned()))
    }
}

#[async_trait]
impl Folder for SpoolFolder {
    fn describe(&self) -> String {
        self.0.path.display().to_string()
    }

    async fn create(&self, name: &str) -> io::Result<Box<dyn NewFile>> {
        let folder = self.0.clone();
        let path = self.0.file(name);
        let file =
            spawn_blocking(move || folder.create_folder().and_then(|()| create(&path))).await??;
        Ok(Box::new(SpoolFileWriter {
            file: Arc::new(file),
            folder: self.0.path.clone(),
        }))
    }

    async fn open(&self, name: &str) -> io::Result<Option<Box<dyn OpenFile>>> {
        let path = self.0.file(name);
        let Some(file) = spawn_blocking(move || if_found(File::open(path))).await?? else {
            return Ok(None);
        };
        Ok(Some(Box::new(SpoolFileReader(Arc::new(file)))))
    }

    async fn overwrite(&self, name: &str, contents: Bytes) -> io::Result<()> {
        let path = self.0.file(name);
        // The file is not truncated, because ext4 would then flush it to the disk at once.
        spawn_blocking(move || {
            private_file()
                .create(true)
                .truncate(false)
                .open(path)?
                .write_all(&contents)
        })
        .await?
    }

    async fn publish(&self, name: &str, contents: Bytes) -> io::Result<()> {
        let hidden = self.0.file(&format!(".{name}.tmp"));
        let path = self.0.file(name);
        let folder = self.0.clone();
        spawn_blocking(move || {
            folder.create_folder()?;
            write_and_rename(&hidden, &path, &contents).and_then(|()| sync(&folder.path))
        })
        .await?
    }

    async fn list(&self) -> io::Result<Vec<String>> {
        StateStore::list(&self.0).await
    }

    async fn remove(&self, name: &str) -> io::Result<()> {
        StateStore::remove(&self.0, name).await
    }
}

fn create(path: &Path) -> io::Result<File> {
    private_file().create(true).truncate(true).open(path)
}

fn write_and_rename(hidden: &Path, path: &Path, contents: &[u8]) -> io::Result<()> {
    let mut file = create(hidden)?;
    file.write_all(contents)?;
    file.sync_all()?;
    fs::rename(hidden, path)
}

struct SpoolFileWriter {
    file: Arc<File>,
    folder: PathBuf,
}

#[async_trait]
impl NewFile for SpoolFileWriter {
    async fn append(&mut self, pieces: Vec<Bytes>) -> io::Result<()> {
        let mut file = self.file.clone();
        spawn_blocking(move || pieces.iter().try_for_each(|piece| file.write_all(piece))).await?
    }

    async fn sync(&mut self) -> io::Result<()> {
        let file = self.file.clone();
        let folder = self.folder.clone();
        spawn_blocking(move || file.sync_all().and_then(|()| sync(&folder))).await?
    }
}

struct SpoolFileReader(Arc<File>);

#[async_trait]
impl OpenFile for SpoolFileReader {
    async fn read(&mut self, offset: u64, bytes: usize) -> io::Result<Bytes> {
        let file = self.0.clone();
        spawn_blocking(move || read_at(&file, offset, bytes)).await?
    }
}

fn read_at(mut file: &File, offset: u64, bytes: usize) -> io::Result<Bytes> {
    let mut contents = Vec::with_capacity(bytes);
    file.seek(SeekFrom::Start(offset))?;
    file.take(bytes as u64).read_to_end(&mut contents)?;
    Ok(contents.into())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[tokio::test]
    async fn a_spool_replaces_a_leftover_and_stays_readable_without_its_name() {
        let root = tempfile::tempdir().unwrap();
        let folder = SpoolFolder::of_pipeline(
            &root.path().join("spool"),
            LedgerId::from_random([0; 8]),
            &"orders".parse().unwrap(),
        );
        assert!(
            folder.list().await.unwrap().is_empty() && folder.open("a").await.unwrap().is_none()
        );
        for pieces in [["a longer", " leftover"], ["abc", "de"]] {
            let mut file = folder.create("a").await.unwrap();
            file.append(pieces.map(Bytes::from).into()).await.unwrap();
            file.sync().await.unwrap();
        }
        let mut file = folder.open("a").await.unwrap().unwrap();
        folder.remove("a").await.unwrap();
        assert_eq!(
            [
                file.read(2, 9).await.unwrap(),
                file.read(0, 2).await.unwrap(),
                file.read(9, 1).await.unwrap()
            ],
            ["cde", "ab", ""]
        );
    }

    #[tokio::test]
    async fn a_repeated_part_leaves_one_file_in_a_new_or_an_existing_folder() {
        let root = tempfile::tempdir().unwrap();
        let folder = SpoolFolder::at(root.path());
        fs::write(root.path().join(".k.jsonl.tmp"), "what a crash has left").unwrap();
        for _ in 0..2 {
            folder.publish("k.jsonl", "line".into()).await.unwrap();
        }
        assert_eq!(folder.list().await.unwrap(), ["k.jsonl"]);
        assert_eq!(fs::read(root.path().join("k.jsonl")).unwrap(), b"line");
        let new = SpoolFolder::at(&root.path().join("refused-parts"));
        new.publish("k.jsonl", "line".into()).await.unwrap();
        assert_eq!(new.list().await.unwrap(), ["k.jsonl"]);
    }
}
