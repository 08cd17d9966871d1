//! Finds the servers, the secret files and the folder that a sink's config names, with the help of
//! the hint `x-weir-reach`.
//!
//! A built-in sink without a `grant` key is granted exactly these resources. For any other sink
//! they only improve error messages, because its schema could name anything.

use std::path::{Component, Path, PathBuf};

use serde::Deserialize;
use serde_json::{Value, json};
use url::Url;
use weir_engine::{Grants, HostPort};

use crate::example::flow;
use crate::hints::Hint;

/// The hint `x-weir-reach`, which says where a sink's config names the resources that the sink
/// needs. wit/README.md describes each field.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Reach {
    /// JSON Pointers to the URLs of HTTP servers in the config.
    http: Vec<String>,
    /// JSON Pointers to the addresses of TCP servers in the config.
    tcp: Vec<String>,
    /// JSON Pointers to the paths of secret files in the config.
    files: Vec<String>,
    /// The config key that holds the sink's folder.
    pub folder: Option<String>,
    /// The default port of a sink whose config names a database with `url`, `host` and `port`.
    database_port: Option<u16>,
    /// Whether the config names an S3 bucket.
    bucket: bool,
}

impl Hint for Reach {
    const KEYWORD: &str = "x-weir-reach";
}

/// The servers, secret files and folder that one sink's config names. An address that is not an
/// exact host and port is left out, and the sink itself refuses it.
#[derive(Default)]
pub struct NamedResources {
    http: Vec<HostPort>,
    tcp: Vec<HostPort>,
    /// The paths of the files from which the sink reads secrets.
    pub(crate) files: Vec<String>,
    /// The sink's folder: first its path inside the plugin, then its path as written in the config.
    pub folder: Option<(String, String)>,
}

impl Reach {
    /// The HTTP servers of the target itself, without those that only serve authentication.
    pub fn http_servers(&self, config: &Value) -> Vec<HostPort> {
        let NamedResources { mut http, tcp, .. } = self.named(config);
        // A sink that reaches its target over TCP uses HTTP only to authenticate.
        if !tcp.is_empty() {
            return Vec::new();
        }
        // A bucket's own server comes first, and the others provide credentials.
        if self.bucket {
            http.truncate(1);
        }
        http
    }

    /// The S3 bucket that a sink's config names, if the hint declares one and its keys are valid.
    pub(crate) fn bucket_of(&self, config: &Value) -> Option<weir_s3::Bucket> {
        if !self.bucket {
            return None;
        }
        let keys: Value = ["url", "region", "endpoint", "bucket_in_host", "credentials"]
            .into_iter()
            .filter_map(|key| Some((key, config.get(key)?.clone())))
            .collect();
        serde_json::from_value::<weir_s3::Config>(keys)
            .ok()?
            .check()
            .ok()
    }

    /// Collects the resources that a sink's config names at the keys of this hint.
    pub fn named(&self, config: &Value) -> NamedResources {
        let at = |pointers: &[String]| {
            pointers
                .iter()
                .filter_map(|pointer| config.pointer(pointer))
                .flat_map(texts)
                .collect::<Vec<_>>()
        };
        let bucket = self
            .bucket_of(config)
            .map(|bucket| format!("http://{}:{}", bucket.server().host, bucket.server().port));
        let http = bucket
            .as_deref()
            .into_iter()
            .chain(at(&self.http))
            .filter_map(server_of);
        let database = self
            .database_port
            .and_then(|port| database_address(config, port));
        let tcp = database
            .as_deref()
            .into_iter()
            .chain(at(&self.tcp))
            .filter_map(|address| server_of(address).or_else(|| address.trim().parse().ok()));
        let folder = self
            .folder
            .as_ref()
            .and_then(|key| config.get(key)?.as_str())
            .map(|path| (guest_path(path), path.to_owned()));
        NamedResources {
            http: http.collect(),
            tcp: tcp.collect(),
            files: at(&self.files).into_iter().map(str::to_owned).collect(),
            folder,
        }
    }
}

impl NamedResources {
    /// The grants for these servers and files. The caller adds the folder, once it has checked that
    /// the folder exists. Relative paths start at `base`.
    pub(crate) fn implied(&self, base: &Path) -> Grants {
        let files = self
            .files
            .iter()
            .map(|file| (file.clone(), base.join(file)))
            .collect();
        let tcp = self
            .tcp
            .iter()
            .filter_map(|address| address.to_string().parse().ok());
        Grants {
            http: self.http.clone(),
            tcp: tcp.collect(),
            files,
            are_implied: true,
            ..Grants::default()
        }
    }

    /// Whether `grants` certainly admit none of the named HTTP servers, or none of the named TCP
    /// servers. A TCP grant can be a pattern, so only its port is compared.
    pub fn is_outside(&self, grants: &Grants) -> bool {
        let has_port = |address: &HostPort| {
            grants
                .tcp
                .iter()
                .any(|grant| grant.covers_port(address.port))
        };
        let has_http_grant = |address: &HostPort| grants.allows_http(&address.host, address.port);
        let misses_http = !self.http.is_empty() && !self.http.iter().any(has_http_grant);
        let misses_tcp = !self.tcp.is_empty() && !self.tcp.iter().any(has_port);
        misses_http || misses_tcp
    }

    /// Describes the implied grants for the user: a `grant:` line, followed by a YAML comment for
    /// each secret file.
    pub(crate) fn shown(mut self) -> Option<String> {
        let files: String = std::mem::take(&mut self.files)
            .iter()
            .map(|file| format!(" # and it reads {file}"))
            .collect();
        Some(self.line()? + &files)
    }

    /// Builds the line `grant: { … }` that grants all these resources. `None` if there are none.
    pub fn line(&self) -> Option<String> {
        let list = |addresses: &[HostPort]| {
            addresses
                .iter()
                .map(|address| format!("\"{address}\""))
                .collect::<Vec<_>>()
                .join(", ")
        };
        let of_files = self
            .files
            .iter()
            .filter_map(|file| Path::new(file).parent()?.to_str());
        let of_files = of_files.map(|folder| {
            (
                guest_path(folder),
                json!({ "path": folder, "write": false }),
            )
        });
        let folders: serde_json::Map<_, _> = self
            .folder
            .iter()
            .map(|(guest, path)| (guest.clone(), json!(path)))
            .chain(of_files)
            .collect();
        let servers = [("http", &self.http), ("tcp", &self.tcp)]
            .into_iter()
            .filter(|(_, addresses)| !addresses.is_empty());
        let mut parts: Vec<_> = servers
            .map(|(key, addresses)| format!("{key}: [{}]", list(addresses)))
            .collect();
        if !folders.is_empty() {
            parts.push(format!("folders: {}", flow(&folders.into())));
        }
        (!parts.is_empty()).then(|| format!("grant: {{ {} }}", parts.join(", ")))
    }
}

/// Derives a folder's path inside the plugin from its path in the config: `./out` becomes `/out`.
/// The result is also the target's name, so it must not depend on where the project is stored.
fn guest_path(written: &str) -> String {
    let names = Path::new(written)
        .components()
        .filter(|part| matches!(part, Component::Normal(_)));
    format!("/{}", names.collect::<PathBuf>().display())
}

fn server_of(url: &str) -> Option<HostPort> {
    let url = Url::parse(url).ok()?;
    format!("{}:{}", url.host_str()?, url.port_or_known_default()?)
        .parse()
        .ok()
}

/// The strings in a value that is one string, or a list or a mapping of strings.
fn texts(value: &Value) -> Vec<&str> {
    match value {
        Value::Array(all) => all.iter().filter_map(Value::as_str).collect(),
        Value::Object(all) => all.values().filter_map(Value::as_str).collect(),
        one => one.as_str().into_iter().collect(),
    }
}

/// Finds a database's `host:port` in a sink's config. The keys `host` and `port` take precedence
/// over the query parameters of `url`, and those take precedence over the URL's own host and port.
fn database_address(config: &Value, usual_port: u16) -> Option<String> {
    let url = config
        .get("url")
        .and_then(Value::as_str)
        .and_then(|url| Url::parse(url.trim().trim_start_matches("jdbc:")).ok());
    let given = |key: &str| match config.get(key) {
        Some(Value::String(text)) => Some(text.clone()),
        Some(Value::Null) | None => {
            let parameters = url.as_ref()?.query_pairs();
            let (_, value) = parameters.filter(|(name, _)| name == key).last()?;
            Some(value.into_owned())
        }
        Some(other) => Some(other.to_string()),
    };
    let host = given("host").or_else(|| Some(url.as_ref()?.host_str()?.to_owned()))?;
    let port = given("port").unwrap_or_else(|| {
        url.as_ref()
            .and_then(Url::port)
            .unwrap_or(usual_port)
            .to_string()
    });
    Some(if host.contains(':') && !host.starts_with('[') {
        format!("[{host}]:{port}")
    } else {
        format!("{host}:{port}")
    })
}
