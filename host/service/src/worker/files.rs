//! Stores files through the caller. Only Flink's JVM can reach the job's shared storage, so the
//! worker sends a `FILE` frame for each operation, and waits for the caller's `FILE_RESULT`.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use tokio::sync::mpsc;
use tokio::time::Instant;
use weir_pipeline::deferred::{Folder, NewFile, OpenFile};

use crate::clock;

/// The most bytes that one frame writes or reads.
const CHUNK_BYTES: usize = 1 << 20;
/// The shortest time between two writes of a progress marker. A write to an object store can take
/// longer than the request for a part.
const MARKER_INTERVAL: Duration = Duration::from_secs(1);

/// An operation on a file in the folder that the caller has chosen for the current request.
#[derive(Debug)]
pub enum FileOperation {
    /// Creates or replaces a file, and opens it for writing.
    Create(String),
    /// Appends these pieces to an open file.
    Append(String, Vec<Bytes>),
    /// Closes an open file, and makes it durable.
    Close(String),
    /// Reads a number of bytes from an offset on, or fewer at the end of the file.
    Read(String, u64, u32),
    /// Lists the names of all files, each followed by a line feed.
    List,
    /// Removes a file, if it exists.
    Remove(String),
}

/// The caller's result of a [`FileOperation`].
#[derive(Debug)]
pub enum FileResult {
    /// The operation has succeeded, with these bytes for a read or a listing.
    Done(Bytes),
    /// The file to read does not exist.
    Missing,
    /// The operation has failed, with this message.
    Failed(String),
}

/// The folder of the caller's shared storage that holds the spools of the current request.
#[derive(Clone)]
pub struct CallerFiles(Arc<Connection>);

struct Connection {
    operations: mpsc::UnboundedSender<FileOperation>,
    /// The lock allows only one operation at a time, so that each result belongs to it.
    results: tokio::sync::Mutex<mpsc::UnboundedReceiver<FileResult>>,
    last_marker: Mutex<Option<Instant>>,
}

impl CallerFiles {
    /// The worker sends each of the `operations` to its caller, which returns one of the `results`.
    pub fn new(
        operations: mpsc::UnboundedSender<FileOperation>,
        results: mpsc::UnboundedReceiver<FileResult>,
    ) -> Self {
        Self(Arc::new(Connection {
            operations,
            results: tokio::sync::Mutex::new(results),
            last_marker: Mutex::default(),
        }))
    }

    /// Runs an operation. Returns `None` if its file is missing.
    async fn run(&self, operation: FileOperation) -> io::Result<Option<Bytes>> {
        let gone = || io::Error::other("the connector has ended");
        let mut results = self.0.results.lock().await;
        self.0.operations.send(operation).map_err(|_| gone())?;
        match results.recv().await.ok_or_else(gone)? {
            FileResult::Done(bytes) => Ok(Some(bytes)),
            FileResult::Missing => Ok(None),
            FileResult::Failed(message) => Err(io::Error::other(message)),
        }
    }

    async fn require(&self, operation: FileOperation) -> io::Result<Bytes> {
        let bytes = self.run(operation).await?;
        bytes.ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn file(&self, name: &str) -> CallerFile {
        CallerFile {
            files: self.clone(),
            name: name.to_owned(),
            unsent: Vec::new(),
            unsent_bytes: 0,
        }
    }
}

#[async_trait]
impl Folder for CallerFiles {
    fn describe(&self) -> String {
        "the job's register".to_owned()
    }

    async fn create(&self, name: &str) -> io::Result<Box<dyn NewFile>> {
        self.require(FileOperation::Create(name.to_owned())).await?;
        Ok(Box::new(self.file(name)))
    }

    async fn open(&self, name: &str) -> io::Result<Option<Box<dyn OpenFile>>> {
        let found = self.run(FileOperation::Read(name.to_owned(), 0, 0)).await?;
        Ok(found.map(|_| Box::new(self.file(name)) as Box<dyn OpenFile>))
    }

    /// Skips a write that follows the previous one too soon. A crash may undo such a write anyway.
    async fn overwrite(&self, name: &str, contents: Bytes) -> io::Result<()> {
        {
            let mut last = self
                .0
                .last_marker
                .lock()
                .unwrap_or_else(PoisonError::into_inner);
            let now = clock::now();
            if now < *last.get_or_insert(now) + MARKER_INTERVAL {
                return Ok(());
            }
            *last = Some(now);
        }
        self.publish(name, contents).await
    }

    /// This is atomic only for an empty file, which is all that the worker needs.
    async fn publish(&self, name: &str, contents: Bytes) -> io::Result<()> {
        let mut file = self.create(name).await?;
        file.append(vec![contents]).await?;
        file.sync().await
    }

    async fn list(&self) -> io::Result<Vec<String>> {
        let names = self.require(FileOperation::List).await?;
        let names = String::from_utf8_lossy(&names);
        Ok(names.lines().map(str::to_owned).collect())
    }

    async fn remove(&self, name: &str) -> io::Result<()> {
        let removal = FileOperation::Remove(name.to_owned());
        self.require(removal).await.map(drop)
    }
}

/// A file that is being written or read.
struct CallerFile {
    files: CallerFiles,
    name: String,
    /// Appended pieces that do not fill a frame yet. They are not copied on their way to the pipe.
    unsent: Vec<Bytes>,
    unsent_bytes: usize,
}

impl CallerFile {
    async fn send(&mut self) -> io::Result<()> {
        if self.unsent.is_empty() {
            return Ok(());
        }
        self.unsent_bytes = 0;
        let append = FileOperation::Append(self.name.clone(), std::mem::take(&mut self.unsent));
        self.files.require(append).await.map(drop)
    }
}

#[async_trait]
impl NewFile for CallerFile {
    async fn append(&mut self, pieces: Vec<Bytes>) -> io::Result<()> {
        for mut piece in pieces {
            while !piece.is_empty() {
                let room = CHUNK_BYTES - self.unsent_bytes;
                let fitting = piece.split_to(piece.len().min(room));
                self.unsent_bytes += fitting.len();
                self.unsent.push(fitting);
                if self.unsent_bytes == CHUNK_BYTES {
                    self.send().await?;
                }
            }
        }
        Ok(())
    }

    /// Also closes the file, because an object store makes a file durable only then.
    async fn sync(&mut self) -> io::Result<()> {
        self.send().await?;
        let close = FileOperation::Close(self.name.clone());
        self.files.require(close).await.map(drop)
    }
}

#[async_trait]
impl OpenFile for CallerFile {
    async fn read(&mut self, offset: u64, bytes: usize) -> io::Result<Bytes> {
        let mut all = Vec::new();
        loop {
            let wanted = (bytes - all.len()).min(CHUNK_BYTES);
            let from = offset + all.len() as u64;
            let read = FileOperation::Read(self.name.clone(), from, wanted as u32);
            let chunk = self.files.require(read).await?;
            if all.is_empty() && chunk.len() == bytes {
                return Ok(chunk);
            }
            all.extend_from_slice(&chunk);
            if chunk.len() < wanted || all.len() >= bytes {
                return Ok(all.into());
            }
        }
    }
}
