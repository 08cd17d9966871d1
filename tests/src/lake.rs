//! A path in a test's bucket, as the target of the S3 sink.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use weir_engine::Grants;

use crate::compare::Comparison;
use crate::host::{Host, weir};
use crate::orders;
use crate::parquet::Place;
use crate::project::Project;
use crate::rig::Target;
use crate::s3::{ACCESS_KEY, Bucket, Proxy, SECRET_KEY};
use crate::script::script;
use crate::sql::with;

/// The default prefix in the text of a config. A test can replace it with YAML, which keeps the
/// order of columns.
pub const PREFIX: &str = r#""prefix":"part""#;

/// The sink's files and notes are below `orders/`.
#[derive(Clone, Debug)]
pub struct Lake {
    /// A test's own way to them.
    pub bucket: Bucket,
    /// The sink's config.
    pub config: Value,
    /// The sink's `grant`.
    pub grant: Value,
}

impl Lake {
    /// `keys` go into the sink's config.
    pub fn new(bucket: Bucket, keys: &Value) -> Self {
        let config = with(
            &with(&bucket.config("orders"), &json!({ "prefix": "part" })),
            keys,
        );
        Self {
            grant: json!({ "http": [bucket.address()] }),
            bucket,
            config,
        }
    }

    /// The same, and the sink's requests go through a proxy.
    pub fn behind_proxy(bucket: Bucket, keys: &Value) -> (Self, Proxy) {
        let proxy = Proxy::before(&bucket);
        let lake = Self::new(bucket, &with(&proxy.config("orders"), keys));
        (
            Self {
                grant: json!({ "http": [proxy.address()] }),
                ..lake
            },
            proxy,
        )
    }

    /// As the contents of a YAML flow mapping. Unless the keys say otherwise, a sweep ends after a
    /// second.
    pub fn sink(&self) -> String {
        format!(
            "plugin: s3, config: {}, grant: {}",
            with(&json!({ "settle": "1s" }), &self.config),
            self.grant
        )
    }

    /// The keys of the visible files, sorted.
    pub fn files(&self) -> Vec<String> {
        self.bucket
            .keys("orders/")
            .into_iter()
            .filter(|key| !key.starts_with("orders/_weir/"))
            .collect()
    }

    /// Where DuckDB and pyarrow find the files.
    pub fn place(&self) -> Place {
        Place::bucket(
            &self.bucket.endpoint,
            &format!("{}/orders", self.bucket.name),
            ACCESS_KEY,
            SECRET_KEY,
        )
    }

    /// A command that prints the lines of its files, for `weir verify`. It downloads each file
    /// once.
    pub fn read_command(&self) -> Vec<String> {
        let fetch = r#"mkdir -p out && env -i "$0" "$1" sync --include '*.jsonl' "$2" out && find out -type f -exec cat {} +"#;
        [
            "sh",
            "-c",
            fetch,
            &rclone(),
            NO_RCLONE_CONFIG,
            &self.remote(),
        ]
        .map(str::to_owned)
        .to_vec()
    }

    /// Its name for [`rclone`], with a last slash.
    pub fn remote(&self) -> String {
        let Bucket { endpoint, name, .. } = &self.bucket;
        format!(
            ":s3,provider=Other,endpoint='{endpoint}',access_key_id={ACCESS_KEY},\
             secret_access_key={SECRET_KEY}:{name}/orders/"
        )
    }

    /// Panics unless the files have each of the first generated orders once, and no upload has a
    /// part.
    pub async fn assert_exactly_once(&self, count: u64) {
        let written = orders::first(count).await;
        let mut shown = written.same_hashes();
        self.files()
            .iter()
            .for_each(|key| shown.add_lines(&self.bucket.get(key).unwrap()[..]));
        assert_eq!(
            written.compare(&shown),
            Comparison {
                found: count,
                missing: 0,
                duplicated: 0
            }
        );
        assert_eq!(self.leftovers(), [""; 0]);
    }

    /// Does what the manual asks for after `transaction-unknown`, which must be why the host of the
    /// pipeline `orders` has ended. MinIO can destroy an upload if it or its client dies during a
    /// completion.
    pub async fn resolve(&self, project: &Project, log: &str) {
        let label = log
            .rsplit_once("no longer remembers transaction ")
            .and_then(|(_, rest)| rest.split(' ').next());
        let label = label.unwrap_or_else(|| panic!("the host has failed:\n{log}"));
        assert!(
            self.has_lost_a_file(label),
            "the store has an upload or an object for each file of {label}:\n{log}"
        );
        self.files()
            .iter()
            .filter(|key| key.contains(&format!("-{label}.")))
            .for_each(|key| self.bucket.delete(key));
        let resolved = weir(
            &project.join("weir.yaml"),
            &["resolve", "orders", label, "--as", "lost", "--yes"],
        )
        .await;
        assert_eq!(resolved.code, Some(0), "{resolved:?}\n{log}");
    }

    fn has_lost_a_file(&self, label: &str) -> bool {
        let uploads = self.uploads_in(&format!("orders/_weir/labels/{label}"));
        uploads
            .iter()
            .any(|upload| !self.bucket.has_parts(upload) && self.bucket.get(&upload.0).is_none())
    }

    /// The key and the id of each upload that a note lists.
    fn uploads_in(&self, note: &str) -> Vec<(String, String)> {
        let note: Value = serde_json::from_slice(&self.bucket.get(note).unwrap()).unwrap();
        let files = note["files"].as_array().into_iter().flatten();
        files
            .map(|file| {
                (
                    format!("orders/{}", file["key"].as_str().unwrap()),
                    file["upload"].as_str().unwrap().to_owned(),
                )
            })
            .collect()
    }

    /// Runs the pipeline `orders` to its end. Returns how often it needed [`Lake::resolve`].
    pub async fn finish(&self, project: &Project) -> usize {
        let mut resolved = 0;
        loop {
            let end = Host::start(&project.join("weir.yaml"), &[]).wait().await;
            if end.code == Some(0) {
                return resolved;
            }
            self.resolve(project, &end.log).await;
            resolved += 1;
        }
    }
}

impl Target for Lake {
    const PLUGIN: &'static str = "s3";

    fn config(&self) -> Value {
        self.config.clone()
    }

    fn grants(&self) -> Grants {
        Grants {
            http: vec![self.grant["http"][0].as_str().unwrap().parse().unwrap()],
            ..Grants::default()
        }
    }

    fn visible(&self) -> Vec<String> {
        let texts = self
            .files()
            .into_iter()
            .map(|key| String::from_utf8(self.bucket.get(&key).unwrap()).unwrap());
        texts
            .collect::<String>()
            .lines()
            .map(str::to_owned)
            .collect()
    }

    /// The keys of the uploads that have parts. MinIO does not list an upload that is older than
    /// its process, so this also asks for those in the notes.
    fn leftovers(&self) -> Vec<String> {
        let mut uploads: BTreeSet<_> = self.bucket.uploads().into_iter().collect();
        uploads.extend(
            self.bucket
                .keys("orders/_weir/")
                .iter()
                .flat_map(|note| self.uploads_in(note)),
        );
        uploads.retain(|upload| self.bucket.has_parts(upload));
        uploads.into_iter().map(|(key, _)| key).collect()
    }
}

/// The path of rclone. Run it with an empty environment and [`NO_RCLONE_CONFIG`].
pub fn rclone() -> String {
    let output = script("s3.sh").arg("rclone").output().unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout)
        .unwrap()
        .trim_end()
        .to_owned()
}

/// Keeps the user's own remotes from rclone.
pub const NO_RCLONE_CONFIG: &str = "--config=/dev/null";
