//! Blocking requests to a registry, by Confluent's "Schema Registry API Reference". No message
//! quotes an answer, which could repeat the login.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use data_encoding::BASE64;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use weir_formats::decode::frame::SchemaId;
use weir_formats::decode::{Bytes, Choices, MAX_SCHEMA_BYTES, avro, protobuf};
use weir_http::{Getter, NoAnswer};
use weir_kafka::Address;
use weir_kafka::http::Url;

use super::{RegistryConfig, Schema, Wanted};
use crate::kafka::codes;
use crate::kafka::decode::Problem;

/// A schema travels as a JSON string, so each of its quotes takes two bytes.
const MAX_ANSWER_BYTES: u64 = 2 * MAX_SCHEMA_BYTES as u64;
/// For one schema, with the references of its references.
const MAX_REFERENCES: usize = 256;
const CHECK_URL: &str =
    "Check that its `url` points to the producer's registry, with the right path";
const IN_PATH: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

pub(super) struct Client {
    http: Getter,
    /// The scheme, the host and the port of the URL.
    origin: String,
    address: Address,
    /// The path of the URL, without a slash at its end.
    base: String,
    /// Holds the login.
    headers: Vec<(&'static str, String)>,
    choices: Choices,
}

#[derive(Default, Deserialize)]
struct Registered {
    schema: String,
    /// Missing for Avro.
    #[serde(rename = "schemaType")]
    kind: Option<String>,
    references: Option<Vec<Reference>>,
    /// It begins with its context, such as `:.shop:`, unless that is the default one.
    subject: Option<String>,
    #[serde(default, rename = "ruleSet")]
    rules: serde_json::Value,
}

#[derive(Clone, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
struct Reference {
    /// In Protobuf, the path of the import.
    #[serde(default)]
    name: String,
    subject: String,
    version: i64,
}

/// The references of one schema.
struct References {
    of: SchemaId,
    seen: BTreeSet<Reference>,
    /// Each comes after those that it needs.
    texts: Vec<String>,
    names: Vec<String>,
}

impl Client {
    /// One for each server. They share the time.
    pub(super) fn all(
        config: &RegistryConfig,
        folder: &Path,
        timeout: Duration,
        bytes: Bytes,
    ) -> Result<Vec<Self>, Problem> {
        let urls = config
            .check()
            .map_err(|wrong| (codes::REGISTRY_REFUSED, wrong.message))?;
        let share = timeout / urls.len() as u32;
        urls.into_iter()
            .map(|url| Self::new(config, url, folder, share, bytes))
            .collect()
    }

    fn new(
        config: &RegistryConfig,
        url: Url<'_>,
        folder: &Path,
        timeout: Duration,
        bytes: Bytes,
    ) -> Result<Self, Problem> {
        let [ca, cert, key] = config
            .files()
            .map(|file| file.as_ref().map(|file| folder.join(file)));
        let tls = url
            .tls
            .then(|| weir_tls::client(ca.as_deref(), cert.as_deref(), key.as_deref()))
            .transpose();
        let tls = tls.map_err(|error| {
            (
                codes::REGISTRY_REFUSED,
                format!("under `registry`, {error}"),
            )
        })?;
        let login = config
            .user
            .as_ref()
            .zip(config.password.as_ref())
            .map(|(user, password)| format!("{user}:{password}"));
        let login = login.map(|login| format!("Basic {}", BASE64.encode(login.as_bytes())));
        let login = login.or_else(|| {
            config
                .token
                .as_ref()
                .map(|token| format!("Bearer {}", token.trim()))
        });
        let mut headers = vec![(
            "accept",
            "application/vnd.schemaregistry.v1+json, application/json".to_owned(),
        )];
        headers.extend(login.map(|login| ("authorization", login)));
        Ok(Self {
            http: Getter::new(tls, timeout, MAX_ANSWER_BYTES),
            origin: format!(
                "{}://{}",
                if url.tls { "https" } else { "http" },
                url.authority
            ),
            headers,
            base: format!("/{}", url.path).trim_end_matches('/').to_owned(),
            address: url.address,
            choices: config.choices(bytes),
        })
    }

    pub(super) fn schema(&self, wanted: &Wanted) -> Result<Schema, Problem> {
        let id = wanted.id;
        let found = self.find(wanted)?;
        if found.rules.to_string().contains("\"ENCRYPT") {
            tracing::warn!(
                "schema {id} has a rule that encrypts fields, and Weir passes them on encrypted"
            );
        }
        let kind = found.kind.as_deref().unwrap_or("AVRO");
        let mut references = References {
            of: id,
            seen: BTreeSet::new(),
            texts: Vec::new(),
            names: Vec::new(),
        };
        if kind == "JSON" {
            return Ok(Schema::Json);
        }
        self.follow(&found, &mut references)?;
        let References { names, texts, .. } = references;
        let parsed = match kind {
            "AVRO" => avro::Schema::parse_with(&found.schema, &texts, self.choices.clone())
                .map(Schema::Avro),
            "PROTOBUF" => protobuf::Schema::parse(
                &found.schema,
                &Vec::from_iter(names.into_iter().zip(texts)),
                self.choices.clone(),
            )
            .map(Schema::Protobuf),
            _ => Err("it is not Avro, Protobuf or JSON Schema".to_owned()),
        };
        parsed.map_err(|why| unusable(id, &why))
    }

    fn follow(&self, schema: &Registered, all: &mut References) -> Result<(), Problem> {
        let context = schema
            .subject
            .as_deref()
            .and_then(|subject| subject.strip_prefix(":.")?.split_once(':'))
            .map(|(context, _)| context);
        for mut reference in schema.references.iter().flatten().cloned() {
            if let Some(context) = context.filter(|_| !reference.subject.starts_with(":.")) {
                reference.subject = format!(":.{context}:{}", reference.subject);
            }
            if !all.seen.insert(reference.clone()) {
                continue;
            }
            if all.seen.len() > MAX_REFERENCES
                || all.texts.iter().map(String::len).sum::<usize>() > MAX_SCHEMA_BYTES
            {
                return Err(unusable(
                    all.of,
                    "it has more than 256 references, or its references are larger than 4 MiB in \
                     total",
                ));
            }
            let subject = utf8_percent_encode(&reference.subject, IN_PATH);
            let version = reference.version;
            let name = format!(
                "version {version} of subject {subject}, which schema {} needs",
                all.of
            );
            let found = self.registered(&self.body(
                self.get(&format!(
                    "subjects/{subject}/versions/{version}?deleted=true"
                ))?,
                &name,
                CHECK_URL,
            )?)?;
            self.follow(&found, all)?;
            all.texts.push(found.schema);
            all.names.push(reference.name);
        }
        Ok(())
    }

    fn find(&self, Wanted { id, topic, is_key }: &Wanted) -> Result<Registered, Problem> {
        let name = format!("schema {id}");
        let part = if *is_key { "key" } else { "value" };
        let of_apicurio = |kind: &str, number: &u64| {
            let root = self.base.split("/apis/").next().unwrap_or_default();
            let answer = self.get_under(
                root,
                &format!("apis/registry/v2/ids/{kind}/{number}?dereference=true"),
            )?;
            let body = self.body(
                answer,
                &name,
                "Apicurio's serializer wrote the record, so `url` must point to the Apicurio \
                 registry",
            )?;
            if body.trim_ascii_start().starts_with(b"syntax") {
                let what = "is Protobuf from Apicurio's serializer, whose wire format Weir cannot \
                            read; use Confluent's serializer";
                return Err((codes::REGISTRY_PROTOBUF, format!("{name} {what}")));
            }
            let is_json = serde_json::from_slice::<serde_json::Value>(&body)
                .is_ok_and(|schema| schema.get("type").is_some_and(|kind| kind == "object"));
            Ok(Registered {
                schema: String::from_utf8_lossy(&body).into(),
                kind: is_json.then(|| "JSON".into()),
                ..Registered::default()
            })
        };
        let answer = match id {
            SchemaId::Global(number) => return of_apicurio("globalIds", number),
            SchemaId::Content(number) => return of_apicurio("contentIds", number),
            SchemaId::Guid(_) => self.get(&format!("schemas/guids/{id}"))?,
            SchemaId::Number(_) => {
                match topic
                    .as_ref()
                    .map(|topic| self.get(&format!("schemas/ids/{id}?subject={topic}-{part}")))
                    .transpose()?
                {
                    // The producer may name its subjects in another way, or the topic may be a
                    // mirror.
                    None | Some((400 | 403 | 404 | 422, _)) => {
                        self.get(&format!("schemas/ids/{id}"))?
                    }
                    Some(answer) => answer,
                }
            }
        };
        let advice = match (is_key, id) {
            (true, _) => format!(
                "This schema id seems to come from the record's key. If the keys have no schema, \
                 set the source's `key_format`. {CHECK_URL}"
            ),
            (false, SchemaId::Number(0)) => "Apicurio's eight-byte ids look like schema id 0; if \
                                             the producer writes those, set `apicurio_prefix: \
                                             true` under `registry`"
                .into(),
            (false, _) => CHECK_URL.into(),
        };
        self.registered(&self.body(answer, &name, &advice)?)
    }

    fn body(&self, answer: (u16, Vec<u8>), name: &str, advice: &str) -> Result<Vec<u8>, Problem> {
        match answer {
            (200, body) => Ok(body),
            (404, _) => {
                let message = format!(
                    "the schema registry {} does not know {name}. {advice}",
                    self.address
                );
                Err((codes::REGISTRY_UNKNOWN_SCHEMA, message))
            }
            (status, _) => Err(self.failed(status)),
        }
    }

    fn registered(&self, body: &[u8]) -> Result<Registered, Problem> {
        serde_json::from_slice(body)
            .map_err(|_| self.refused("responds without a schema. Check its `url`"))
    }

    /// A user who may read schemas may lack the right for this request.
    pub(super) fn probe(&self) -> Result<(), Problem> {
        match self.get("schemas/types")? {
            (200 | 403, _) => Ok(()),
            // Apicurio's own interface has no such request.
            (404, _) if self.base.contains("/apis/registry/") => Ok(()),
            (status, _) => Err(self.failed(status)),
        }
    }

    fn get(&self, path: &str) -> Result<(u16, Vec<u8>), Problem> {
        self.get_under(&self.base, path)
    }

    fn get_under(&self, base: &str, path: &str) -> Result<(u16, Vec<u8>), Problem> {
        self.http
            .get(&format!("{}{base}/{path}", self.origin), &self.headers)
            .map_err(|failure| match failure {
                NoAnswer::Unavailable(why) => self.unavailable(&format!("does not respond: {why}")),
                NoAnswer::Tls(why) => self.refused(&format!(
                    "cannot be reached with TLS: {why}. Check `ca_file`, `cert_file` and \
                     `key_file`"
                )),
                NoAnswer::Invalid => self.refused(
                    "does not send a valid HTTP response of at most 8 MiB. Check its `url`, and \
                     whether it needs `https`",
                ),
            })
    }

    fn failed(&self, status: u16) -> Problem {
        match status {
            408 | 429 | 500.. => self.unavailable(&format!("responds with HTTP {status}")),
            401 | 403 => self.refused(&format!(
                "responds with HTTP {status}. Check its `user` and `password` or its `token`, and \
                 the permission to read schemas"
            )),
            _ => self.refused(&format!(
                "responds with HTTP {status}. Check its `url`; Weir does not follow redirects"
            )),
        }
    }

    fn unavailable(&self, what: &str) -> Problem {
        (
            codes::REGISTRY_UNAVAILABLE,
            format!("the schema registry {} {what}", self.address),
        )
    }

    fn refused(&self, what: &str) -> Problem {
        (
            codes::REGISTRY_REFUSED,
            format!("the schema registry {} {what}", self.address),
        )
    }
}

fn unusable(id: SchemaId, why: &str) -> Problem {
    (
        codes::REGISTRY_BAD_SCHEMA,
        format!("schema {id} cannot be used: {why}"),
    )
}
