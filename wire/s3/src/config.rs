//! The keys that the sink and the state store share, and the bucket that they name.

use std::fmt::{self, Display};
use std::path::Path;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::credentials::Source;
use crate::http::{encode_path, is_word};
use crate::{Credentials, Error, Server};

/// The longest key that S3 takes.
const MAX_KEY_BYTES: usize = 1024;
/// Leaves half of a key to the names below the path.
const MAX_PATH_BYTES: usize = MAX_KEY_BYTES / 2;
/// Stores without regions expect this one.
const USUAL_REGION: &str = "us-east-1";

/// The shared keys. Each configuration takes them in with `#[serde(flatten)]`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[schemars(description = "")]
pub struct Config {
    /// The URL of the bucket, with an optional path inside the bucket.
    #[schemars(extend("examples" = ["s3://lake/weir"]))]
    pub url: String,
    /// The region of the bucket. It is required if `endpoint` is not set. If `endpoint` is set, the
    /// default is `us-east-1`.
    #[serde(default)]
    #[schemars(with = "String", extend("examples" = ["eu-west-1"]))]
    pub region: Option<String>,
    /// The URL of an S3-compatible store other than AWS, without the bucket's name.
    #[serde(default)]
    #[schemars(with = "String", extend("examples" = ["https://minio.example:9000"]))]
    pub endpoint: Option<String>,
    /// With `endpoint`: whether the store expects the bucket's name in the host name
    /// (virtual-hosted style) instead of in the path (path style). With `true`, Weir puts the
    /// bucket's name in front of the endpoint's host name, unless it is already there.
    #[serde(default)]
    #[schemars(with = "bool")]
    pub bucket_in_host: Option<bool>,
    /// Where Weir gets its AWS access keys. Weir uses only what you set here, and does not search
    /// the default locations of the AWS SDKs.
    #[schemars(extend("examples" = [{ "file": "/run/aws/credentials" }]))]
    pub credentials: Credentials,
    /// The server-side encryption to request for new objects. If this option is not set, the
    /// bucket's default applies.
    #[serde(default)]
    #[schemars(with = "Encryption")]
    pub encryption: Option<Encryption>,
    /// The id or ARN of a KMS key, for `encryption: aws:kms` or `aws:kms:dsse`.
    #[serde(default)]
    #[schemars(with = "String")]
    pub kms_key: Option<String>,
    /// A canned ACL for each new object, such as `bucket-owner-full-control`.
    #[serde(default)]
    #[schemars(with = "String")]
    pub acl: Option<String>,
    /// The id of the AWS account that must own the bucket. If another account owns it, S3 rejects
    /// the requests.
    #[serde(default)]
    #[schemars(with = "String")]
    pub expected_owner: Option<String>,
}

/// The values of the header `x-amz-server-side-encryption`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[schemars(inline)]
pub enum Encryption {
    /// Encryption with keys that the store manages (SSE-S3).
    #[serde(rename = "AES256")]
    Aes256,
    /// Encryption with a KMS key (SSE-KMS).
    #[serde(rename = "aws:kms")]
    Kms,
    /// Two layers of encryption with a KMS key (DSSE-KMS).
    #[serde(rename = "aws:kms:dsse")]
    DoubleKms,
}

/// A mistake in a configuration. It never quotes a value, which could be a misplaced secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{problem}; {remedy}")]
pub struct BadKey {
    /// The field of [`Config`] to point at.
    pub key: &'static str,
    /// What is wrong.
    pub problem: String,
    /// What to write instead.
    pub remedy: &'static str,
}

impl BadKey {
    pub(crate) fn new(key: &'static str, problem: impl Display, remedy: &'static str) -> Self {
        Self {
            key,
            problem: problem.to_string(),
            remedy,
        }
    }
}

/// A checked [`Config`]. It displays as `s3://BUCKET/PATH`. Calls name their objects below that path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bucket {
    name: String,
    /// Empty, or ends with a slash.
    path: String,
    pub(crate) region: String,
    pub(crate) server: Server,
    /// The encoded path of the bucket itself. It is empty if the server's name holds the bucket's.
    root: String,
    /// Without a last slash.
    endpoint: Option<String>,
    /// Whether the host looks as if it named the bucket, as the path does.
    may_repeat_name: bool,
    pub(crate) source: Source,
    /// The headers of each request that creates an object.
    pub(crate) encryption: Vec<(&'static str, String)>,
    pub(crate) acl: Option<String>,
    pub(crate) owner: Option<String>,
    /// The headers of each request that begins an upload.
    pub(crate) of_uploads: Vec<(&'static str, String)>,
}

impl Config {
    /// Checks the keys. It reads no file and sends nothing.
    pub fn check(&self) -> Result<Bucket, BadKey> {
        let (name, path) = split_url(&self.url)?;
        let region = self.region()?;
        let (server, root, endpoint) = match &self.endpoint {
            Some(url) => {
                let (mut server, prefix) = split_endpoint(url, name)?;
                if self.bucket_in_host == Some(true) {
                    // The same host with the name in the path has other keys, and so is another
                    // target.
                    server.host = server
                        .host
                        .strip_prefix(&format!("{name}."))
                        .unwrap_or(&server.host)
                        .to_owned();
                    (
                        Server {
                            host: format!("{name}.{}", server.host),
                            ..server
                        },
                        prefix.to_owned(),
                        Some(format!("{server}{prefix}")),
                    )
                } else {
                    (
                        server.clone(),
                        format!("{prefix}/{name}"),
                        Some(format!("{server}{prefix}")),
                    )
                }
            }
            None => {
                let (server, root) = on_aws(name, region);
                (server, root, None)
            }
        };
        let source = self.credentials.check(region)?;
        let encryption = self.encryption_headers()?;
        let may_repeat_name = endpoint.is_some()
            && self.bucket_in_host.is_none()
            && server.host.starts_with(&format!("{name}."));
        Ok(Bucket {
            may_repeat_name,
            name: name.to_owned(),
            path,
            region: region.to_owned(),
            server,
            root,
            endpoint,
            source,
            encryption,
            acl: word("acl", self.acl.as_deref())?,
            owner: word("expected_owner", self.expected_owner.as_deref())?,
            of_uploads: Vec::new(),
        })
    }

    fn region(&self) -> Result<&str, BadKey> {
        let remedy = "write the bucket's region, such as `region: eu-west-1`";
        match (&self.region, &self.endpoint) {
            (None, None) => Err(BadKey::new(
                "url",
                "a bucket needs `region` on AWS, and `endpoint` elsewhere",
                remedy,
            )),
            (None, Some(_)) => Ok(USUAL_REGION),
            (Some(region), Some(_)) if is_word(region, "-_.") => Ok(region),
            (Some(region), None)
                if is_word(region, "-")
                    && region.contains('-')
                    && *region == region.to_lowercase() =>
            {
                Ok(region)
            }
            (Some(region), None) if region == "auto" => Err(BadKey::new(
                "region",
                "AWS has no region `auto`",
                "add the `endpoint` of your store",
            )),
            (Some(_), _) => Err(BadKey::new(
                "region",
                "`region` is not the name of a region",
                remedy,
            )),
        }
    }

    fn encryption_headers(&self) -> Result<Vec<(&'static str, String)>, BadKey> {
        let kind = self.encryption.map(|kind| match kind {
            Encryption::Aes256 => "AES256",
            Encryption::Kms => "aws:kms",
            Encryption::DoubleKms => "aws:kms:dsse",
        });
        match self.kms_key.as_deref() {
            Some(_) if matches!(self.encryption, None | Some(Encryption::Aes256)) => {
                Err(BadKey::new(
                    "kms_key",
                    "`kms_key` needs encryption with KMS",
                    "write `encryption: aws:kms`",
                ))
            }
            Some(key) if !is_word(key, "-_:/.") => Err(BadKey::new(
                "kms_key",
                "`kms_key` is not a valid KMS key identifier",
                "write the KMS key's id or ARN",
            )),
            key => {
                let headers = [
                    ("x-amz-server-side-encryption", kind),
                    ("x-amz-server-side-encryption-aws-kms-key-id", key),
                ];
                Ok(headers
                    .into_iter()
                    .filter_map(|(name, value)| Some((name, value?.to_owned())))
                    .collect())
            }
        }
    }
}

/// The bucket's name, and its path with a last slash.
fn split_url(url: &str) -> Result<(&str, String), BadKey> {
    let bad = |problem: &str, remedy| BadKey::new("url", problem, remedy);
    let rest = url.strip_prefix("s3://");
    let rest = rest.ok_or_else(|| {
        bad(
            "`url` does not begin with `s3://`",
            "write `s3://BUCKET/PATH`, and put a server's address under `endpoint`",
        )
    })?;
    let (name, path) = rest.split_once('/').unwrap_or((rest, ""));
    if !is_word(name, "-._")
        || !(3..=255).contains(&name.len())
        || !name.starts_with(|first: char| first.is_ascii_alphanumeric())
    {
        return Err(bad(
            "`url` has no valid bucket name",
            "write `s3://BUCKET/PATH`, without credentials or a port",
        ));
    }
    if name.ends_with("--x-s3") {
        return Err(bad(
            "`url` points to a directory bucket, which does not support the `Content-MD5` header \
             that Weir sends",
            "use a general purpose bucket",
        ));
    }
    let Some(path) = Some(path).filter(|path| !path.is_empty()) else {
        return Ok((name, String::new()));
    };
    let path = path.strip_suffix('/').unwrap_or(path);
    if path
        .split('/')
        .any(|level| matches!(level, "" | "." | ".."))
        || path.contains(|letter: char| letter.is_control() || letter == '\\')
    {
        return Err(bad(
            "the path in `url` has parts that object stores interpret differently",
            "remove `//`, `.`, `..`, backslashes and control characters",
        ));
    }
    if path.len() > MAX_PATH_BYTES {
        return Err(bad(
            "the path in `url` is too long",
            "use at most 512 bytes",
        ));
    }
    Ok((name, format!("{path}/")))
}

/// The server, and the path at which it serves S3.
fn split_endpoint<'a>(url: &'a str, bucket: &str) -> Result<(Server, &'a str), BadKey> {
    let parsed = Server::parse(url).filter(|(_, prefix)| encode_path(prefix) == *prefix);
    let remedy = "write `https://HOST` or `http://HOST:PORT`, without credentials or a query";
    let (server, prefix) = parsed
        .ok_or_else(|| BadKey::new("endpoint", "`endpoint` is not the URL of a server", remedy))?;
    let prefix = prefix.trim_end_matches('/');
    // Consoles show such URLs. Each key would get the bucket's name as its first folder.
    let is_virtual =
        server.host.starts_with(&format!("{bucket}.s3")) && server.host.contains(".amazonaws.");
    if is_virtual || prefix.ends_with(&format!("/{bucket}")) {
        return Err(BadKey::new(
            "endpoint",
            "`endpoint` contains the bucket's name",
            "remove the name from `endpoint`, because `url` already specifies the bucket",
        ));
    }
    Ok((server, prefix))
}

/// The server, and the bucket's path on it.
fn on_aws(bucket: &str, region: &str) -> (Server, String) {
    let domain = match region.split('-').next() {
        Some("cn") => "amazonaws.com.cn",
        Some("eusc") => "amazonaws.eu",
        _ => "amazonaws.com",
    };
    // The certificate covers one level of names. Old buckets may have names that no host can have.
    let (host, root) =
        match is_word(bucket, "-") && bucket.len() <= 63 && bucket == bucket.to_lowercase() {
            true => (format!("{bucket}.s3.{region}.{domain}"), String::new()),
            false => (format!("s3.{region}.{domain}"), format!("/{bucket}")),
        };
    (
        Server {
            https: true,
            host,
            port: 443,
        },
        root,
    )
}

fn word(key: &'static str, value: Option<&str>) -> Result<Option<String>, BadKey> {
    if value.is_some_and(|value| !is_word(value, "-_")) {
        return Err(BadKey::new(
            key,
            format!("`{key}` is not valid"),
            "write only letters, digits, `-` and `_`",
        ));
    }
    Ok(value.map(str::to_owned))
}

impl Bucket {
    /// Sets the storage class and the tags of objects that are uploaded in parts.
    pub fn with_uploads(
        mut self,
        class: Option<&str>,
        tags: &[(&str, String)],
    ) -> Result<Self, BadKey> {
        if matches!(class, Some("GLACIER" | "DEEP_ARCHIVE")) {
            return Err(BadKey::new(
                "storage_class",
                "the sink must read its files when it commits, which this storage class does not \
                 allow",
                "use a lifecycle rule to move the files to this `storage_class` later",
            ));
        }
        self.of_uploads
            .extend(word("storage_class", class)?.map(|class| ("x-amz-storage-class", class)));
        self.of_uploads
            .extend((!tags.is_empty()).then(|| ("x-amz-tagging", crate::http::encode_pairs(tags))));
        Ok(self)
    }

    /// The bucket's own name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The server of all requests but logins.
    pub fn server(&self) -> &Server {
        &self.server
    }

    /// The endpoint, the bucket and the path. On AWS, the name of a bucket is unique without a region.
    pub fn target(&self) -> String {
        self.endpoint.as_ref().map_or_else(
            || self.to_string(),
            |endpoint| format!("{self} at {endpoint}"),
        )
    }

    /// The bucket without its path, and the path as a name in it.
    pub fn split_path(&self) -> Option<(Self, &str)> {
        Some((
            Self {
                path: String::new(),
                ..self.clone()
            },
            self.path.strip_suffix('/')?,
        ))
    }

    /// Lets a relative file of credentials start at a folder.
    pub fn in_folder(self, folder: &Path) -> Self {
        Self {
            source: self.source.in_folder(folder),
            ..self
        }
    }

    /// Warnings about secrets that travel unencrypted, and about a doubtful `endpoint`.
    pub fn warnings(&self) -> Vec<String> {
        let is_open = matches!(&self.source, Source::WebIdentity { sts, .. } | Source::Assumed { sts, .. } if !sts.server.https && !sts.server.is_loopback());
        let repeated = "`endpoint` begins with the bucket's name, so the store may put every file \
                        into an extra folder of that name. Set `bucket_in_host: true`, or \
                        `bucket_in_host: false` if the names match only by coincidence";
        let warnings = [
            (
                is_open,
                "Weir sends the token to `sts` and receives the access keys unencrypted; use \
                 `https`",
            ),
            (self.may_repeat_name, repeated),
        ];
        warnings
            .into_iter()
            .filter(|(applies, _)| *applies)
            .map(|(_, warning)| warning.to_owned())
            .collect()
    }

    /// The whole key of an object below the path. It fails if stores would refuse or change that key.
    pub fn key(&self, name: &str) -> Result<String, Error> {
        let key = format!("{}{name}", self.path);
        if key.len() > MAX_KEY_BYTES {
            return Err(Error::refused(format!(
                "the object key has {} bytes, and S3 allows at most {MAX_KEY_BYTES}; use shorter \
                 names",
                key.len()
            )));
        }
        if name
            .split('/')
            .any(|level| matches!(level, "" | "." | ".."))
        {
            return Err(Error::refused(
                "the object key has an empty path segment, `.` or `..`, which some stores would \
                 remove",
            ));
        }
        Ok(key)
    }

    /// What precedes each name in its key.
    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    /// The path of a request for the object with this key.
    pub(crate) fn locate_key(&self, key: &str) -> String {
        format!("{}/{}", self.root, encode_path(key))
    }

    /// The path of a request for an object, or for the bucket itself.
    pub(crate) fn locate(&self, name: Option<&str>) -> Result<String, Error> {
        Ok(match name {
            Some(name) => self.locate_key(&self.key(name)?),
            None if self.root.is_empty() => "/".to_owned(),
            None => self.root.clone(),
        })
    }
}

impl Display for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(format!("s3://{}/{}", self.name, self.path).trim_end_matches('/'))
    }
}
