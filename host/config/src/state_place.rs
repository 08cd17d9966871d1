//! The places in which a pipeline can keep the state files of its window.

use std::fmt;
use std::path::PathBuf;
use std::sync::{Arc, Once};

use weir_http::S3Transport;
use weir_ledger::PostgresUrl;
use weir_s3::{Bucket, Client};

/// Where a pipeline keeps the files of its window.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StatePlace {
    /// Below this folder, which is absolute.
    Folder(PathBuf),
    /// In the PostgreSQL ledger.
    Ledger(PostgresUrl),
    /// Below the path of this bucket.
    Bucket(StateBucket),
}

/// A bucket for state files. Clones share their credentials and connections.
#[derive(Clone)]
pub struct StateBucket(Arc<BucketAccess>);

struct BucketAccess {
    client: Client,
    transport: S3Transport,
    warnings: BucketWarnings,
}

/// Lets a host log each warning about a bucket only once.
pub struct BucketWarnings {
    /// A lifecycle rule will delete the state files.
    pub expiry: Once,
    /// The bucket keeps old versions of deleted state files.
    pub version: Once,
    /// The S3 client has a warning about the server; see [`Client::store_warning`].
    pub store: Once,
}

impl StateBucket {
    /// Prepares a client for the bucket, without sending a request.
    pub fn new(bucket: Bucket, transport: S3Transport) -> Self {
        Self(Arc::new(BucketAccess {
            client: Client::terse(bucket),
            transport,
            warnings: BucketWarnings {
                expiry: Once::new(),
                version: Once::new(),
                store: Once::new(),
            },
        }))
    }

    /// The bucket's address, and the path in it.
    pub fn bucket(&self) -> &Bucket {
        self.0.client.bucket()
    }

    /// The client that signs and retries the requests to this bucket.
    pub fn client(&self) -> &Client {
        &self.0.client
    }

    /// The HTTP connections that carry the client's requests.
    pub fn transport(&self) -> &S3Transport {
        &self.0.transport
    }

    /// Records which warnings about this bucket have been logged.
    pub fn warnings(&self) -> &BucketWarnings {
        &self.0.warnings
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
