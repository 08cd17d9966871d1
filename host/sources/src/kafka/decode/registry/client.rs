//! Blocking requests to a registry, by Confluent's "Schema Registry API Reference". No message quotes
//! an answer, which could repeat the login.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use data_encoding::BASE64;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use weir_formats::decode::frame::SchemaId;
use weir_formats::decode::{MAX_SCHEMA_BYTES, avro};
use weir_kafka::Address;
use weir_kafka::http::{self, NoAnswer};

use super::{RegistryConfig, Schema};
use crate::kafka::codes;
use crate::kafka::decode::Problem;
use crate::kafka::decode::halt::entry_for_schema;
use crate::kafka::network::Sockets;

/// A schema travels as a JSON string, so each of its quotes takes two bytes.
const MAX_ANSWER_BYTES: usize = 2 * MAX_SCHEMA_BYTES;
/// For one schema, with the references of its references.
const MAX_REFERENCES: usize = 256;
const IN_PATH: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

pub(super) struct Client {
    sockets: Sockets,
    address: Address,
    /// The path of the URL, without a slash at its end.
    base: String,
    /// Holds the login.
    headers: String,
    timeout: Duration,
}

#[derive(Deserialize)]
struct Registered {
    schema: String,
    /// Missing for Avro.
    #[serde(rename = "schemaType")]
    kind: Option<String>,
    references: Option<Vec<Reference>>,
}

#[derive(Clone, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
struct Reference {
    subject: String,
    version: i64,
}

/// The references of one schema.
struct References {
    of: SchemaId,
    seen: BTreeSet<Reference>,
    /// Each comes after those that it needs.
    texts: Vec<String>,
}

impl Client {
    pub(super) fn new(config: &RegistryConfig, folder: &Path, timeout: Duration) -> Result<Self, Problem> {
        let url = config.check().map_err(|wrong| (codes::REGISTRY_REFUSED, wrong.message))?;
        let [ca, cert, key] = config.files().map(|file| file.as_ref().map(|file| folder.join(file)));
        let tls = url.tls.then(|| weir_tls::client(ca.as_deref(), cert.as_deref(), key.as_deref())).transpose();
        let tls = tls.map_err(|error| (codes::REGISTRY_REFUSED, format!("under `registry`, {error}")))?;
        let login = config.user.as_ref().zip(config.password.as_ref()).map(|(user, password)| format!("{user}:{password}"));
        let login = login.map(|login| format!("Authorization: Basic {}\r\n", BASE64.encode(login.as_bytes()))).unwrap_or_default();
        let accept = "application/vnd.schemaregistry.v1+json, application/json";
        Ok(Self {
            sockets: Sockets { tls, has_tls_brokers: false },
            headers: format!("Host: {}\r\nUser-Agent: weir\r\nAccept: {accept}\r\nConnection: close\r\n{login}", url.authority),
            base: format!("/{}", url.path).trim_end_matches('/').to_owned(),
            address: url.address,
            timeout,
        })
    }

    pub(super) fn schema(&self, id: SchemaId) -> Result<Schema, Problem> {
        let kind = if matches!(id, SchemaId::Guid(_)) { "guids" } else { "ids" };
        let found = self.registered(&format!("schemas/{kind}/{id}"), &format!("schema {id}"), id)?;
        match found.kind.as_deref().unwrap_or("AVRO") {
            "AVRO" => {
                let mut references = References { of: id, seen: BTreeSet::new(), texts: Vec::new() };
                self.follow(found.references, &mut references)?;
                avro::Schema::parse(&found.schema, &references.texts).map(Schema::Avro).map_err(|why| unusable(id, &why))
            }
            "JSON" => Ok(Schema::Json),
            "PROTOBUF" => {
                let what = "Weir reads only Avro and JSON Schema; `format: opaque` passes on any bytes";
                Err((codes::REGISTRY_PROTOBUF, format!("schema {id} is Protobuf. {what}. {}", way_on(id))))
            }
            _ => Err(unusable(id, "it is neither Avro nor JSON Schema")),
        }
    }

    fn follow(&self, references: Option<Vec<Reference>>, all: &mut References) -> Result<(), Problem> {
        for reference in references.into_iter().flatten() {
            if !all.seen.insert(reference.clone()) {
                continue;
            }
            if all.seen.len() > MAX_REFERENCES || all.texts.iter().map(String::len).sum::<usize>() > MAX_SCHEMA_BYTES {
                return Err(unusable(all.of, "it has more than 256 references, or more than 4 MiB of them"));
            }
            let (subject, version) = (utf8_percent_encode(&reference.subject, IN_PATH), reference.version);
            let name = format!("version {version} of subject {subject}, which schema {} needs", all.of);
            let found = self.registered(&format!("subjects/{subject}/versions/{version}?deleted=true"), &name, all.of)?;
            self.follow(found.references, all)?;
            all.texts.push(found.schema);
        }
        Ok(())
    }

    fn registered(&self, path: &str, name: &str, of: SchemaId) -> Result<Registered, Problem> {
        match self.get(path)? {
            (200, body) => serde_json::from_slice(&body).map_err(|_| self.refused("answers without a schema. Check its `url`")),
            (404, _) => {
                let check = "Check that its `url` names the producer's registry, with the right path";
                let message = format!("the schema registry {} does not know {name}. {check}. {}", self.address, way_on(of));
                Err((codes::REGISTRY_UNKNOWN_SCHEMA, message))
            }
            (status, _) => Err(self.failed(status)),
        }
    }

    /// A user who may read schemas may lack the right for this request.
    pub(super) fn probe(&self) -> Result<(), Problem> {
        match self.get("schemas/types")? {
            (200 | 403, _) => Ok(()),
            (status, _) => Err(self.failed(status)),
        }
    }

    fn get(&self, path: &str) -> Result<(u16, Vec<u8>), Problem> {
        let deadline = Instant::now() + self.timeout;
        let stream = self.sockets.open(&self.address, self.sockets.tls.is_some(), http::time_left(deadline)).map_err(|error| {
            let code = if error.is_lasting() { codes::REGISTRY_REFUSED } else { codes::REGISTRY_UNAVAILABLE };
            (code, format!("cannot reach the schema registry: {error}"))
        })?;
        let request = format!("GET {}/{path} HTTP/1.1\r\n{}\r\n", self.base, self.headers);
        http::exchange(stream, &request, MAX_ANSWER_BYTES, deadline).map_err(|failure| match failure {
            NoAnswer::Incomplete(why) => self.unavailable(&format!("gives no complete answer: {why}")),
            NoAnswer::Invalid => self.refused("does not answer with HTTP of at most 8 MiB. Check its `url`, and whether it needs `https`"),
        })
    }

    fn failed(&self, status: u16) -> Problem {
        match status {
            408 | 429 | 500.. => self.unavailable(&format!("answers HTTP {status}")),
            401 | 403 => self.refused(&format!("answers HTTP {status}. Check its `user` and `password`, and the right to read schemas")),
            _ => self.refused(&format!("answers HTTP {status}. Check its `url`; Weir follows no redirect")),
        }
    }

    pub(super) fn unavailable(&self, what: &str) -> Problem {
        (codes::REGISTRY_UNAVAILABLE, format!("the schema registry {} {what}", self.address))
    }

    fn refused(&self, what: &str) -> Problem {
        (codes::REGISTRY_REFUSED, format!("the schema registry {} {what}", self.address))
    }
}

fn unusable(id: SchemaId, why: &str) -> Problem {
    (codes::REGISTRY_BAD_SCHEMA, format!("schema {id} cannot be used: {why}. {}", way_on(id)))
}

fn way_on(id: SchemaId) -> String {
    format!("To make its records dead letters, add `abandon: [{:?}]` to the source", entry_for_schema(id))
}
