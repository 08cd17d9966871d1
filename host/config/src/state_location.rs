//! The places in which a pipeline can keep the state files of its window.

use std::fmt;
use std::path::PathBuf;
use std::sync::{Arc, Once};

use weir_http::S3Transport;
use weir_ledger::PostgresUrl;
use weir_s3::{Bucket, Client};

/// Where a pipeline stores the state files of its window.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StateLocation {
    /// The state files are below this folder, whose path is absolute.
    Folder(PathBuf),
    /// The state files are in a table of the PostgreSQL ledger.
    Ledger(PostgresUrl),
    /// The state files are below a path in an S3 bucket.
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
    /// Guards the warning that a lifecycle rule will delete the state files.
    pub expiry: Once,
    /// Guards the warning that the bucket keeps old versions of deleted state files.
    pub version: Once,
    /// Guards the S3 client's warning about the server; see [`Client::store_warning`].
    pub store: Once,
}

impl StateBucket {
    /// Prepares a client for the bucket, without sending a request.
    pub(crate) fn new(bucket: Bucket, transport: S3Transport) -> Self {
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
