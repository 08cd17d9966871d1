//! Keeps the files of a window in a folder.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use bytes::Bytes;
use weir_ledger::private_file;
use weir_pipeline::window::StateStore;
use weir_protocol::{LedgerId, PipelineId};

/// The number of nested folders that Weir may have to create: `ROOT/LEDGER-ID/PIPELINE`.
const LEVELS: usize = 3;

/// The state folder of one pipeline. The folder is created with its first file.
#[derive(Clone)]
pub(crate) struct StateFolder {
    pub(crate) path: PathBuf,
    /// Whether this process has synced the folder's parents. That the folder exists is not enough:
    /// an earlier host may have crashed before it synced them.
    is_durable: Arc<AtomicBool>,
}

impl StateFolder {
    /// The folder `ROOT/LEDGER-ID/PIPELINE`. `root` must be absolute.
    pub(crate) fn new(root: &Path, ledger: LedgerId, pipeline: &PipelineId) -> Self {
        Self::at(root.join(ledger.to_string()).join(pipeline.as_str()))
    }

    pub(crate) fn at(path: PathBuf) -> Self {
        Self {
            path,
            is_durable: Arc::default(),
        }
    }

    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    /// Creates a file durably, and removes it again if writing fails. This function blocks.
    pub(crate) fn write(&self, name: &str, mut contents: impl Read) -> io::Result<()> {
        self.create_folder()?;
        let path = self.file(name);
        let mut file = private_file().create_new(true).open(&path)?;
        let written = io::copy(&mut contents, &mut file)
            .and_then(|_| file.sync_all())
            .and_then(|()| sync(&self.path));
        if written.is_err()
            && let Err(error) = fs::remove_file(&path)
        {
            tracing::debug!(%error, file = %path.display(), "cannot remove a partial file");
        }
        written
    }

    /// Creates the folder if needed, and syncs its parents so that it survives a power failure.
    pub(crate) fn create_folder(&self) -> io::Result<()> {
        if self.is_durable.load(Ordering::Acquire) && self.path.is_dir() {
            return Ok(());
        }
        fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&self.path)?;
        for (level, parent) in (1..=LEVELS).zip(self.path.ancestors().skip(1)) {
            match sync(parent) {
                // The root's parent cannot always be synced: the operator may have created the root
                // in a folder that Weir may only traverse.
                Err(error)
                    if level == LEVELS
                        && matches!(
                            error.kind(),
                            ErrorKind::PermissionDenied
                                | ErrorKind::ReadOnlyFilesystem
                                | ErrorKind::InvalidInput
                        ) => {}
                synced => synced?,
            }
        }
        self.is_durable.store(true, Ordering::Release);
        Ok(())
    }
}

#[async_trait]
impl StateStore for StateFolder {
    fn describe(&self) -> String {
        format!("the state folder {}", self.path.display())
    }

    async fn create(&self, name: &str, contents: Bytes) -> io::Result<()> {
        let folder = self.clone();
        let name = name.to_owned();
        tokio::task::spawn_blocking(move || folder.write(&name, contents.as_ref())).await?
    }

    async fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        if_found(tokio::fs::read(self.file(name)).await)
    }

    async fn list(&self) -> io::Result<Vec<String>> {
        let path = self.path.clone();
        let name =
            |entry: io::Result<fs::DirEntry>| Ok(entry?.file_name().to_string_lossy().into_owned());
        tokio::task::spawn_blocking(move || {
            if_found(fs::read_dir(path))?
                .into_iter()
                .flatten()
                .map(name)
                .collect()
        })
        .await?
    }

    async fn remove(&self, name: &str) -> io::Result<()> {
        if_found(tokio::fs::remove_file(self.file(name)).await).map(drop)
    }
}

/// Makes the names in a folder durable.
pub(crate) fn sync(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}

/// Turns the error `NotFound` into `None`.
pub(crate) fn if_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[tokio::test]
    async fn a_file_is_whole_or_absent_and_is_never_replaced() {
        let root = tempfile::tempdir().unwrap();
        let folder = StateFolder {
            path: root.path().join("state/ledger/orders"),
            is_durable: Arc::default(),
        };
        assert!(folder.list().await.unwrap().is_empty());
        folder.create("a", "first".into()).await.unwrap();
        assert_eq!(
            folder
                .create("a", "second".into())
                .await
                .unwrap_err()
                .kind(),
            ErrorKind::AlreadyExists
        );
        assert_eq!(folder.read("a").await.unwrap().unwrap(), b"first");

        let unreadable = File::open(root.path()).unwrap();
        folder.write("b", b"half".chain(unreadable)).unwrap_err();
        assert_eq!(folder.list().await.unwrap(), ["a"]);

        folder.remove("a").await.unwrap();
        folder.remove("a").await.unwrap();
        assert_eq!(folder.read("a").await.unwrap(), None);
    }
}
