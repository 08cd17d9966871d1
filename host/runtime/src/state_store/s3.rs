//! Keeps the files of a window in a bucket, as `PATH/LEDGER-ID/PIPELINE/NAME`.

use std::sync::{Arc, Once};
use std::{fmt, io};

use async_trait::async_trait;
use bytes::Bytes;
use weir_http::{MAX_FILE_BYTES, S3Transport};
use weir_pipeline::window::StateStore;
use weir_protocol::{LedgerId, PipelineId};
use weir_s3::{Bucket, Call, Client, Error, Stored};

/// No ledger has this id.
const UNUSED_FOLDER: &str = "weir-check/";

/// A bucket for state. Its clones share their keys and connections.
#[derive(Clone)]
pub struct StateBucket(Arc<Shared>);

struct Shared {
    client: Client,
    transport: S3Transport,
    expiry_warning: Once,
    version_warning: Once,
    store_warning: Once,
}

impl StateBucket {
    /// Nothing is sent yet.
    pub(crate) fn new(bucket: Bucket, transport: S3Transport) -> Self {
        Self(Arc::new(Shared {
            client: Client::terse(bucket),
            transport,
            expiry_warning: Once::new(),
            version_warning: Once::new(),
            store_warning: Once::new(),
        }))
    }

    pub(crate) fn bucket(&self) -> &Bucket {
        self.0.client.bucket()
    }

    /// Tries the address, the credentials, and the rights to list and to read. It writes nothing.
    pub(crate) async fn probe(&self) -> io::Result<()> {
        self.run(Call::list(UNUSED_FOLDER, None)).await?;
        self.run(Call::get(&format!("{UNUSED_FOLDER}nothing")))
            .await
            .map(drop)
    }

    async fn run<T: Send + 'static>(&self, call: Call<T>) -> io::Result<T> {
        self.blocking(|client, transport| client.run(transport, call))
            .await
    }

    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Client, &S3Transport) -> Result<T, Error> + Send + 'static,
    ) -> io::Result<T> {
        let shared = self.0.clone();
        let outcome =
            tokio::task::spawn_blocking(move || work(&shared.client, &shared.transport)).await?;
        if let Some(warning) = self.0.client.store_warning() {
            self.0
                .store_warning
                .call_once(|| tracing::warn!(state = %self.bucket(), "{warning}"));
        }
        outcome.map_err(io::Error::other)
    }
}

impl fmt::Debug for StateBucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("StateBucket").field(self.bucket()).finish()
    }
}

impl PartialEq for StateBucket {
    fn eq(&self, other: &Self) -> bool {
        self.bucket() == other.bucket()
    }
}

impl Eq for StateBucket {}

pub(super) struct BucketStore {
    place: StateBucket,
    pipeline: PipelineId,
    /// Ends with a slash, so that `orders` does not list the files of `orders-2`.
    folder: String,
}

impl BucketStore {
    pub(super) fn new(place: &StateBucket, ledger: LedgerId, pipeline: &PipelineId) -> Self {
        Self {
            place: place.clone(),
            pipeline: pipeline.clone(),
            folder: format!("{ledger}/{pipeline}/"),
        }
    }

    fn file(&self, name: &str) -> String {
        format!("{}{name}", self.folder)
    }

    fn warn_about_rules(&self, stored: &Stored) {
        let (shared, bucket) = (&self.place.0, self.place.bucket());
        if let Some(expiration) = &stored.expiration {
            shared.expiry_warning.call_once(|| {
                tracing::warn!(
                    pipeline = %self.pipeline,
                    %expiration,
                    "a lifecycle rule will delete the window's files in {bucket}. An idle pipeline does not write them again, so it would \
                     lose its open windows. Exclude this path from the rule"
                );
            });
        }
        if stored.is_versioned {
            shared.version_warning.call_once(|| {
                tracing::warn!(
                    pipeline = %self.pipeline,
                    "the window's files in {bucket} get a version id. If the bucket has versioning, it keeps every file that Weir \
                     deletes. Turn it off, or let a lifecycle rule remove old versions and delete markers"
                );
            });
        }
    }
}

#[async_trait]
impl StateStore for BucketStore {
    fn describe(&self) -> String {
        format!("{}/{}", self.place.bucket(), self.folder)
    }

    /// Names never repeat, so the write needs no condition.
    async fn create(&self, name: &str, contents: Bytes) -> io::Result<()> {
        if contents.len() as u64 > MAX_FILE_BYTES {
            return Err(io::Error::other(
                "the file is larger than the 5 GiB that S3 takes at once; use fewer keys, or \
                 `state.folder`",
            ));
        }
        let file = self.file(name);
        // The checksum of a large file takes time, too.
        let stored = self
            .place
            .blocking(move |client, transport| client.run(transport, Call::put(&file, contents)))
            .await?;
        self.warn_about_rules(&stored);
        Ok(())
    }

    async fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        Ok(self
            .place
            .run(Call::get(&self.file(name)))
            .await?
            .map(|object| object.body))
    }

    /// A missing bucket is an error. An empty list would hide that the ledger is older than its
    /// state.
    async fn list(&self) -> io::Result<Vec<String>> {
        let folder = self.folder.clone();
        let files = self
            .place
            .blocking(move |client, transport| client.list(transport, &folder))
            .await?;
        Ok(files
            .iter()
            .filter_map(|file| file.strip_prefix(&self.folder))
            .map(str::to_owned)
            .collect())
    }

    async fn remove(&self, name: &str) -> io::Result<()> {
        self.place.run(Call::delete(&self.file(name))).await
    }
}
