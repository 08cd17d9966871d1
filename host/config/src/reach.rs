//! The servers and the folder that a sink's config names. A built-in sink without `grant` gets
//! exactly those. For any other sink they only improve messages, because its schema could name
//! anything.

use std::path::{Component, Path, PathBuf};

use serde::Deserialize;
use serde_json::{Value, json};
use url::Url;
use weir_engine::{Grants, HostPort};

use super::example::flow;
use super::hints::Hint;

/// The lists hold JSON pointers into the config. wit/README.md describes each field.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Reach {
    http: Vec<String>,
    tcp: Vec<String>,
    files: Vec<String>,
    pub folder: Option<String>,
    database_port: Option<u16>,
    bucket: bool,
}

impl Hint for Reach {
    const KEYWORD: &str = "x-weir-reach";
}

/// An address that is no exact host and port is left out. The sink refuses it.
#[derive(Default)]
pub struct Named {
    http: Vec<HostPort>,
    tcp: Vec<HostPort>,
    /// Files with secrets.
    pub(super) files: Vec<String>,
    /// The plugin's path, and the written one.
    pub folder: Option<(String, String)>,
}

impl Reach {
    /// The HTTP servers of the target itself, without those of a login.
    pub fn http_servers(&self, config: &Value) -> Vec<HostPort> {
        let Named { http, tcp, .. } = self.named(config);
        http.into_iter()
            .filter(|_| tcp.is_empty())
            .take(if self.bucket { 1 } else { usize::MAX })
            .collect()
    }

    pub(super) fn bucket_of(&self, config: &Value) -> Option<weir_s3::Bucket> {
        let keys = ["url", "region", "endpoint", "bucket_in_host", "credentials"]
            .into_iter()
            .filter(|_| self.bucket);
        let keys: Value = keys
            .filter_map(|key| Some((key, config.get(key)?.clone())))
            .collect();
        serde_json::from_value::<weir_s3::Config>(keys)
            .ok()?
            .check()
            .ok()
    }

    pub fn named(&self, config: &Value) -> Named {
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
        Named {
            http: http.collect(),
            tcp: tcp.collect(),
            files: at(&self.files).into_iter().map(str::to_owned).collect(),
            folder,
        }
    }
}

impl Named {
    /// Without the folder. Relative paths start at `base`.
    pub(super) fn implied(&self, base: &Path) -> Grants {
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

    /// Whether the grants surely admit none of its servers. A grant for TCP can be a pattern, so
    /// only its port counts.
    pub fn is_outside(&self, grants: &Grants) -> bool {
        let has_port = |address: &HostPort| {
            grants
                .tcp
                .iter()
                .any(|grant| grant.covers_port(address.port))
        };
        !(self.http.is_empty()
            || self
                .http
                .iter()
                .any(|address| grants.http.contains(address)))
            || !(self.tcp.is_empty() || self.tcp.iter().any(has_port))
    }

    /// What [`Named::implied`] gives, for people.
    pub(super) fn shown(mut self) -> Option<String> {
        let files: String = std::mem::take(&mut self.files)
            .iter()
            .map(|file| format!(" # and it reads {file}"))
            .collect();
        Some(self.line()? + &files)
    }

    /// The line that grants all of it.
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
        parts.extend((!folders.is_empty()).then(|| format!("folders: {}", flow(&folders.into()))));
        (!parts.is_empty()).then(|| format!("grant: {{ {} }}", parts.join(", ")))
    }
}

/// `./out` becomes `/out`. That is the target's name, so it must not depend on where the project
/// lies.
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

fn texts(value: &Value) -> Vec<&str> {
    match value {
        Value::Array(all) => all.iter().filter_map(Value::as_str).collect(),
        Value::Object(all) => all.values().filter_map(Value::as_str).collect(),
        one => one.as_str().into_iter().collect(),
    }
}

/// A key wins over a parameter of `url`, and that over its authority.
fn database_address(config: &Value, usual_port: u16) -> Option<String> {
    let url = config
        .get("url")
        .and_then(Value::as_str)
        .and_then(|url| Url::parse(url.trim().trim_start_matches("jdbc:")).ok());
    let given = |key: &str| {
        let own = config
            .get(key)
            .filter(|value| !value.is_null())
            .map(|value| {
                value
                    .as_str()
                    .map_or_else(|| value.to_string(), str::to_owned)
            });
        own.or_else(|| {
            Some(
                url.as_ref()?
                    .query_pairs()
                    .filter(|(name, _)| name == key)
                    .last()?
                    .1
                    .into_owned(),
            )
        })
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
