//! MinIO and SeaweedFS for tests. `scripts/s3.sh` runs each store. All calls block.

mod mock;
mod proxy;

use std::path::Path;
use std::sync::{Arc, LazyLock};

use serde_json::{Value, json};
use weir_http::S3Transport;
use weir_s3::{Call, Client, Config, Method, Response, Upload};

use crate::script::{Served, script};
pub use mock::{Mock, Seen, answer, refusal};
pub use proxy::{Fault, Gate, Proxy};

/// As in `scripts/s3.sh`.
pub const ACCESS_KEY: &str = "KEYOFTHETESTS";
/// As in `scripts/s3.sh`.
pub const SECRET_KEY: &str = "SecretOfTheTests";
/// Both stores.
pub const STORES: [Store; 2] = [Store::MinIo, Store::SeaweedFs];

/// A kind of store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Store {
    /// It starts within a second.
    MinIo,
    /// It needs several seconds to start.
    SeaweedFs,
}

impl Store {
    /// As in `scripts/s3.sh`.
    pub fn name(self) -> &'static str {
        if self == Self::MinIo {
            "minio"
        } else {
            "seaweedfs"
        }
    }

    /// Starts a store, with options of `scripts/s3.sh serve`.
    pub fn start(self, options: &[&str]) -> Served {
        Served::start(script("s3.sh").args(["serve", self.name()]).args(options))
    }

    /// A new bucket on the store for tests that neither stop nor configure it.
    pub fn bucket(self) -> Bucket {
        static SHARED: [LazyLock<Served>; 2] = [
            LazyLock::new(|| Store::MinIo.start(&[])),
            LazyLock::new(|| Store::SeaweedFs.start(&[])),
        ];
        Bucket::on(&SHARED[self as usize])
    }
}

/// A bucket, and a client that may do anything in it. Its methods take whole keys.
#[derive(Clone)]
pub struct Bucket {
    /// Its name.
    pub name: String,
    /// The store's URL.
    pub endpoint: String,
    /// The authority of a store with `--secure`.
    pub ca_file: Option<String>,
    client: Arc<Client>,
    transport: S3Transport,
}

impl Bucket {
    /// Creates a bucket with a new name.
    pub fn on(store: &Served) -> Self {
        Self::named(
            store,
            &format!("bucket-{:x}", fastrand::u64(..)),
            "us-east-1",
        )
    }

    /// Creates a bucket on a store that has this region, or none.
    pub fn named(store: &Served, name: &str, region: &str) -> Self {
        let (bucket, (_, folder)) = (
            Self::existing(store, name, region),
            store.address.split_once(' ').unwrap(),
        );
        bucket.run(Call::other(Method::Put, None, &[], "".into()));
        // Only SeaweedFS has a filer.
        if Path::new(folder).join("filer").exists() {
            assert!(
                script("s3.sh")
                    .args(["keep-folders", folder, name])
                    .status()
                    .unwrap()
                    .success()
            );
        }
        bucket
    }

    /// A bucket that the store has already.
    pub fn existing(store: &Served, name: &str, region: &str) -> Self {
        let (port, folder) = store.address.split_once(' ').unwrap();
        let ca_file = Some(format!("{folder}/ca.pem")).filter(|file| Path::new(file).exists());
        let endpoint = if ca_file.is_some() {
            format!("https://localhost:{port}")
        } else {
            format!("http://127.0.0.1:{port}")
        };
        let config = json!({ "url": format!("s3://{name}"), "endpoint": endpoint, "region": region, "credentials": fixed_keys() });
        let client = Client::new(
            serde_json::from_value::<Config>(config)
                .unwrap()
                .check()
                .unwrap(),
        );
        let transport = S3Transport::new(ca_file.as_deref().map(Path::new)).unwrap();
        Self {
            name: name.to_owned(),
            endpoint,
            ca_file,
            client: Arc::new(client),
            transport,
        }
    }

    /// The shared keys of a configuration, for a path in this bucket. As text, they are YAML too.
    pub fn config(&self, path: &str) -> Value {
        json!({ "url": format!("s3://{}/{path}", self.name), "endpoint": self.endpoint, "credentials": fixed_keys() })
    }

    /// The store's `host:port`, for a grant.
    pub fn address(&self) -> String {
        self.client.bucket().server().address()
    }

    /// Turns on versioning, and a lifecycle rule for all objects.
    pub fn keep_versions_and_expire_objects(&self) {
        let versioning =
            "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
        let lifecycle = "<LifecycleConfiguration><Rule><ID>all</ID><Status>Enabled</\
                         Status><Filter><Prefix></Prefix></Filter><Expiration><Days>30</Days></\
                         Expiration></Rule></LifecycleConfiguration>";
        for (name, xml) in [("versioning", versioning), ("lifecycle", lifecycle)] {
            self.run(Call::other(Method::Put, None, &[(name, "")], xml.into()));
        }
    }

    /// The signed request of a call, which it does not send.
    pub fn sign<T>(&self, mut call: Call<T>) -> weir_s3::Request {
        self.client.sign(&self.transport, &mut call).unwrap()
    }

    /// Makes any call, which must succeed.
    pub fn run<T>(&self, call: Call<T>) -> T {
        self.client.run(&self.transport, call).unwrap()
    }

    /// The keys that begin with `prefix`, sorted.
    pub fn keys(&self, prefix: &str) -> Vec<String> {
        let mut keys = self.client.list(&self.transport, prefix).unwrap();
        keys.sort();
        keys
    }

    /// An object's bytes, if it exists.
    pub fn get(&self, key: &str) -> Option<Vec<u8>> {
        self.run(Call::get(key)).map(|object| object.body)
    }

    /// Creates or replaces an object.
    pub fn put(&self, key: &str, body: impl Into<Vec<u8>>) {
        self.run(Call::put(key, body.into().into()));
    }

    /// Deletes an object.
    pub fn delete(&self, key: &str) {
        self.run(Call::delete(key));
    }

    /// Copies the objects that begin with `prefix` into a folder, by the rest of their keys.
    pub fn download(&self, prefix: &str, folder: &Path) {
        for key in self.keys(prefix) {
            let file = folder.join(key[prefix.len()..].trim_start_matches('/'));
            std::fs::create_dir_all(file.parent().unwrap()).unwrap();
            std::fs::write(file, self.get(&key).unwrap()).unwrap();
        }
    }

    /// The key and the id of each upload that is neither complete nor aborted, sorted.
    pub fn uploads(&self) -> Vec<(String, String)> {
        let Response { body, .. } = self.run(Call::other(
            Method::Get,
            None,
            &[("uploads", ""), ("max-uploads", "10000")],
            "".into(),
        ));
        let document = roxmltree::Document::parse(str::from_utf8(&body).unwrap()).unwrap();
        let text = |node: roxmltree::Node<'_, '_>, name: &str| {
            node.children()
                .find(|child| child.tag_name().name() == name)
                .and_then(|child| child.text())
                .unwrap_or_default()
                .to_owned()
        };
        assert_ne!(
            text(document.root_element(), "IsTruncated"),
            "true",
            "the uploads do not fit one page"
        );
        let uploads = document
            .descendants()
            .filter(|node| node.tag_name().name() == "Upload");
        let mut uploads: Vec<_> = uploads
            .map(|upload| (text(upload, "Key"), text(upload, "UploadId")))
            .collect();
        // MinIO also lists the uploads of other buckets.
        uploads.retain(|(name, id)| self.run(Call::list_parts(Upload { name, id })).is_some());
        uploads.sort();
        uploads
    }

    /// Those of [`Bucket::uploads`] that have a part, and so take space.
    pub fn uploads_with_parts(&self) -> Vec<(String, String)> {
        self.uploads()
            .into_iter()
            .filter(|upload| self.has_parts(upload))
            .collect()
    }

    /// Whether an upload exists, and has a part.
    pub fn has_parts(&self, (name, id): &(String, String)) -> bool {
        self.run(Call::list_parts(Upload { name, id }))
            .is_some_and(|parts| !parts.is_empty())
    }

    /// Aborts an upload, as a lifecycle rule would.
    pub fn abort(&self, (name, id): &(String, String)) {
        self.run(Call::abort_upload(Upload { name, id }));
    }
}

impl std::fmt::Debug for Bucket {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.client.bucket().target())
    }
}

/// The value of `credentials` that every store admits.
pub fn fixed_keys() -> Value {
    json!({ "access_key": ACCESS_KEY, "secret_key": SECRET_KEY })
}

/// The text of a credentials file.
pub fn credentials_file(access_key: &str, secret_key: &str) -> String {
    format!("[default]\naws_access_key_id = {access_key}\naws_secret_access_key = {secret_key}\n")
}
