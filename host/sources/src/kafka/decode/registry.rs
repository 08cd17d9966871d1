//! Gets the writers' schemas from a schema registry. An id's schema never changes, so the process
//! keeps it, and the ledger holds nothing about it.

mod client;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;
use weir_formats::decode::changes::Rules;
use weir_formats::decode::frame::{self, SchemaId};
use weir_formats::decode::{Bytes, avro, protobuf};
use weir_kafka::batch::Record;
use weir_protocol::Retry;
use weir_records::source::SourceError;

use super::Problem;
use super::halt::ask_about_schema;
use crate::kafka::codes;
use crate::kafka::config::KafkaSourceConfig;
use crate::kafka::config::registry::RegistryConfig;
use client::Client;

/// Schemas that a pipeline keeps. With more, it begins again.
const SCHEMAS_KEPT: usize = 4000;
/// A replica of a registry may learn of a new schema after the producer has used it.
const UNKNOWN_AFTER: Duration = Duration::from_secs(3);
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(2);

/// Names a schema. Each context of a registry counts its own ids, and the subject tells the
/// context.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Wanted {
    pub(crate) id: SchemaId,
    /// `None` asks without a subject.
    pub(crate) topic: Option<String>,
    pub(crate) is_key: bool,
}

/// Where records have their schema ids.
#[derive(Clone, Copy, Default)]
pub(crate) struct Frames {
    has_apicurio_prefix: bool,
}

impl Frames {
    /// The schema id of a record's key or value, and the bytes behind it.
    #[inline]
    pub(crate) fn open<'a>(
        self,
        bytes: &'a [u8],
        record: &Record<'_>,
        is_key: bool,
        rules: Rules,
    ) -> Option<(SchemaId, &'a [u8])> {
        match frame::in_apicurio_header(is_key, |name| record.header(name)) {
            Some(id) if rules >= Rules::Second => Some((id, bytes)),
            _ if self.has_apicurio_prefix => frame::open_apicurio(bytes),
            _ => frame::open(
                bytes,
                record.header(if is_key {
                    frame::KEY_HEADER
                } else {
                    frame::VALUE_HEADER
                }),
            ),
        }
    }
}

/// What a record was written with.
#[derive(Debug)]
pub(crate) enum Schema {
    Avro(avro::Schema),
    Protobuf(protobuf::Schema),
    /// Weir needs nothing of a JSON Schema.
    Json,
}

/// The schemas that a pipeline has got, in any generation. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Schemas(Arc<Mutex<BTreeMap<Wanted, Arc<Schema>>>>);

pub(crate) struct Registry {
    clients: Arc<[Client]>,
    pub(crate) frames: Frames,
    schemas: Schemas,
    timeout: Duration,
    /// All readers that need a schema share one look-up. It ends when its entry is dropped.
    lookups: Mutex<BTreeMap<Wanted, (Instant, watch::Receiver<Progress>)>>,
}

#[derive(Clone, Default)]
struct Progress {
    is_over: bool,
    /// Of the last attempt.
    failure: Option<Problem>,
}

impl Registry {
    /// That of a source, if it has one.
    pub(crate) fn of(
        source: &KafkaSourceConfig,
        folder: &Path,
        schemas: Schemas,
    ) -> Result<Option<Self>, SourceError> {
        source
            .registry
            .as_ref()
            .map(|config| {
                Self::new(
                    config,
                    folder,
                    source.timeout.0,
                    source.bytes.into(),
                    schemas,
                )
            })
            .transpose()
    }

    pub(crate) fn new(
        config: &RegistryConfig,
        folder: &Path,
        timeout: Duration,
        bytes: Bytes,
        schemas: Schemas,
    ) -> Result<Self, SourceError> {
        Ok(Self {
            clients: Client::all(config, folder, timeout, bytes)
                .map_err(error)?
                .into(),
            frames: Frames {
                has_apicurio_prefix: config.apicurio_prefix,
            },
            schemas,
            timeout,
            lookups: Mutex::default(),
        })
    }

    pub(crate) fn known(&self, wanted: &Wanted) -> Option<Arc<Schema>> {
        lock(&self.schemas.0).get(wanted).cloned()
    }

    /// Makes a schema known, and retries for the source's `timeout`. `patience` counts from the
    /// first call for this id. After it, the look-up goes on without the caller. Cancel-safe.
    pub(crate) async fn load(
        &self,
        wanted: &Wanted,
        patience: Option<Duration>,
    ) -> Result<(), SourceError> {
        let (since, mut progress) = lock(&self.lookups)
            .entry(wanted.clone())
            .or_insert_with(|| self.look_up(wanted.clone()))
            .clone();
        let over = async { drop(progress.wait_for(|progress| progress.is_over).await) };
        match patience {
            Some(patience) => drop(tokio::time::timeout_at(since + patience, over).await),
            None => over.await,
        }
        let Progress { is_over, failure } = progress.borrow().clone();
        if is_over {
            lock(&self.lookups).remove(wanted);
            return failure.map_or(Ok(()), |failure| {
                Err(ask_about_schema(error(failure), wanted.id))
            });
        }
        let outage = failure.filter(|(code, _)| code.retry == Retry::Later);
        Err(error(outage.unwrap_or_else(|| {
            unavailable(&format!("has not sent schema {} yet", wanted.id))
        })))
    }

    fn look_up(&self, wanted: Wanted) -> (Instant, watch::Receiver<Progress>) {
        let (sender, receiver) = watch::channel(Progress::default());
        let since = Instant::now();
        let clients = self.clients.clone();
        let schemas = self.schemas.clone();
        let timeout = self.timeout;
        tokio::spawn(async move {
            for pause in std::iter::successors(Some(FIRST_PAUSE), |pause| {
                Some(LONGEST_PAUSE.min(*pause * 2))
            }) {
                let asked = wanted.clone();
                let failure = ask(&clients, move |client| client.schema(&asked))
                    .await
                    .map(|schema| schemas.keep(wanted.clone(), schema))
                    .err();
                let retries_for = match &failure {
                    Some((code, _)) if code.retry == Retry::Later => timeout,
                    Some((code, _)) if *code == codes::REGISTRY_UNKNOWN_SCHEMA => {
                        timeout.min(UNKNOWN_AFTER)
                    }
                    _ => Duration::ZERO,
                };
                let is_over = since.elapsed() >= retries_for;
                if sender.send(Progress { is_over, failure }).is_err() || is_over {
                    break;
                }
                tokio::time::sleep(pause).await;
            }
        });
        (since, receiver)
    }

    /// Tries the address and the login, for a topic that has no record yet.
    pub(crate) async fn probe(&self) -> Result<(), SourceError> {
        ask(&self.clients, Client::probe).await.map_err(error)
    }
}

impl Schemas {
    fn keep(&self, wanted: Wanted, schema: Schema) {
        let mut all = lock(&self.0);
        if all.len() >= SCHEMAS_KEPT {
            all.clear();
        }
        all.insert(wanted, schema.into());
    }
}

/// Runs requests on a thread that may block, with the first server that is available.
async fn ask<T: Send + 'static>(
    clients: &Arc<[Client]>,
    work: impl Fn(&Client) -> Result<T, Problem> + Send + 'static,
) -> Result<T, Problem> {
    let own = clients.clone();
    let in_turn = move || {
        let mut answer = Err(unavailable("has no address"));
        for client in own.iter() {
            answer = answer.or_else(|failure| {
                if failure.0.retry == Retry::Later {
                    work(client)
                } else {
                    Err(failure)
                }
            });
        }
        answer
    };
    tokio::task::spawn_blocking(in_turn)
        .await
        .unwrap_or_else(|error| Err(unavailable(&format!("could not be queried: {error}"))))
}

fn unavailable(what: &str) -> Problem {
    (
        codes::REGISTRY_UNAVAILABLE,
        format!("the schema registry {what}"),
    )
}

fn error((code, message): Problem) -> SourceError {
    SourceError::new(code, message, code.retry == Retry::Later)
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
