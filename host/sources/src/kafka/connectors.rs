//! Follows what a Debezium connector writes beside the topics of its tables: the statements in its
//! schema change topic, and its heartbeats. Weir reads both topics once for all pipelines of a host.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use serde_json::Value;
use tokio::time::Instant;
use weir_records::migration::{CopyMark, LoggedStatement};
use weir_records::source::SourceError;

use super::config::ValueFormat;
use super::decode::statements::{EffectKind, NamedTables, RowEffect};
use super::partitions::Shared;
use super::peek::{PeekedRecord, as_in_topic, peek};
use super::position::KafkaPosition;
use super::read::Readers;
use crate::tasks::lock;

/// How often Weir reads the two topics. It looks for missing ones as often as for any new topic.
const READ_EVERY: Duration = Duration::from_secs(5);
/// The greatest age of an earlier read with which a pipeline starts.
const AGE_AT_START: Duration = Duration::from_secs(1);
const LOOKUP_LIMIT: Duration = Duration::from_secs(3);

type SharedConnector = Arc<tokio::sync::Mutex<Connector>>;
/// The bootstrap brokers, and the connector's `topic.prefix`.
type ConnectorKey = (Vec<String>, String);

static IN_USE: Mutex<BTreeMap<ConnectorKey, Weak<tokio::sync::Mutex<Connector>>>> =
    Mutex::new(BTreeMap::new());

/// The connectors of one pipeline's topics. They outlive its generations.
#[derive(Clone, Default)]
pub(crate) struct Connectors(Arc<Mutex<BTreeMap<String, SharedConnector>>>);

/// What Weir has read from the topics of one connector.
#[derive(Default)]
struct Connector {
    /// The statements that are not known to be harmless, oldest first.
    statements: Vec<(RowEffect, CopyMark)>,
    /// Where the next read of the schema change topic begins.
    next: Option<KafkaPosition>,
    heartbeat: Option<i64>,
    /// When the last read has ended, and whether it has found either topic.
    last_read: Option<(Instant, bool)>,
}

/// Hands the reports of its connectors to one generation of a source.
pub(super) struct ConnectorWatch {
    pub(super) shared: Arc<Shared>,
    pub(super) readers: Arc<Readers>,
    pub(super) folder: PathBuf,
    pub(super) connectors: Connectors,
    /// The timestamp of the last heartbeat of the most silent connector, or 0.
    pub(super) heartbeat: Arc<AtomicI64>,
    /// The number of each connector's statements that the generation has got.
    pub(super) passed: BTreeMap<String, usize>,
}

impl ConnectorWatch {
    pub(super) async fn look_at_start(&mut self) {
        self.look(|_| AGE_AT_START).await;
    }

    pub(super) async fn keep_looking(mut self) {
        let until_found = self.shared.config.discover_every.0;
        loop {
            tokio::time::sleep(READ_EVERY).await;
            self.look(|has_topic| if has_topic { READ_EVERY } else { until_found })
                .await;
        }
    }

    /// `max_age` says how old a connector's last read may be, given whether that has found a topic.
    async fn look(&mut self, max_age: impl Fn(bool) -> Duration) {
        let mut heartbeats = Vec::new();
        for (prefix, tables) in self.tables_by_prefix() {
            let connector = self.connector(&prefix);
            let mut connector = connector.lock().await;
            if connector
                .last_read
                .is_none_or(|(at, has_topic)| at.elapsed() >= max_age(has_topic))
            {
                connector.read(&self.shared, &self.folder, &prefix).await;
            }
            heartbeats.extend(connector.heartbeat);
            let passed = self.passed.insert(prefix, connector.statements.len());
            for (effect, mark) in connector.statements.iter().skip(passed.unwrap_or(0)) {
                let named = Vec::from_iter(effect.tables.iter().filter(|it| it.is_among(&tables)));
                if !named.is_empty() {
                    self.readers.decoder.gaps.mark(CopyMark {
                        names: named.iter().map(|it| it.table.clone()).collect(),
                        concerns_new_tables: false,
                        ..mark.clone()
                    });
                    self.shared.refreshed.notify_one();
                }
            }
        }
        self.heartbeat
            .store(heartbeats.into_iter().min().unwrap_or(0), Ordering::Relaxed);
    }

    /// Divides the names of the topics, which are `PREFIX.DATABASE.TABLE` by default.
    fn tables_by_prefix(&self) -> BTreeMap<String, BTreeSet<[String; 2]>> {
        let mut all = BTreeMap::<String, BTreeSet<_>>::new();
        for watch in self.shared.state().watched.values() {
            if let [table, database, prefix] =
                *Vec::from_iter(watch.partition.topic.rsplitn(3, '.'))
            {
                let tables = all.entry(prefix.to_owned()).or_default();
                tables.insert([database, table].map(str::to_owned));
            }
        }
        all
    }

    fn connector(&self, prefix: &str) -> SharedConnector {
        let of_host = || {
            let mut in_use = lock(&IN_USE);
            in_use.retain(|_, it| it.strong_count() > 0);
            let entry = in_use.entry((self.shared.config.brokers.clone(), prefix.to_owned()));
            let known = entry.or_default();
            let connector = known.upgrade().unwrap_or_default();
            *known = Arc::downgrade(&connector);
            connector
        };
        lock(&self.connectors.0)
            .entry(prefix.to_owned())
            .or_insert_with(of_host)
            .clone()
    }
}

impl NamedTables {
    /// `tables` has pairs of a database and a table, as their topics spell them.
    fn is_among(&self, tables: &BTreeSet<[String; 2]>) -> bool {
        let own = [&self.database, &self.table].map(|name| name.as_deref().map(as_in_topic));
        tables.iter().any(|names| {
            let mut pairs = own.iter().zip(names);
            pairs.all(|(own, name)| {
                own.as_ref()
                    .is_none_or(|own| own.eq_ignore_ascii_case(name))
            })
        })
    }
}

impl Connector {
    /// Neither topic must exist or be readable. An outage of the brokers shows in the source itself.
    async fn read(&mut self, shared: &Shared, folder: &Path, prefix: &str) {
        let mut has_topic = false;
        for topic in [prefix.to_owned(), format!("__debezium-heartbeat.{prefix}")] {
            let names = [topic.clone()];
            let lookup = shared
                .brokers
                .ask_within(LOOKUP_LIMIT, move |cluster| cluster.describe(Some(&names)));
            let read = match lookup.await {
                Ok(found) if found.is_empty() => continue,
                Ok(_) if topic == prefix => self.read_statements(shared, folder, &topic).await,
                Ok(_) => self.read_heartbeat(shared, folder, &topic).await,
                Err(error) => Err(error),
            };
            has_topic |= read.is_ok();
            if let Err(error) = read {
                tracing::debug!(%error, "cannot read Debezium's topic {topic}");
            }
        }
        self.last_read = Some((Instant::now(), has_topic));
    }

    async fn read_heartbeat(
        &mut self,
        shared: &Shared,
        folder: &Path,
        topic: &str,
    ) -> Result<(), SourceError> {
        let mut config = shared.config.for_peek(Some(topic));
        config.format = ValueFormat::Opaque;
        config.registry = None;
        let note = |record: PeekedRecord<'_>| {
            self.heartbeat = self.heartbeat.max(Some(record.timestamp));
            true
        };
        // A transaction's marker may take the last offset.
        peek(&config, folder, |_, end| end - 2, note)
            .await
            .map(drop)
    }

    async fn read_statements(
        &mut self,
        shared: &Shared,
        folder: &Path,
        topic: &str,
    ) -> Result<(), SourceError> {
        let first = |place: &KafkaPosition, end| match &self.next {
            // Debezium requires that this topic has only one partition.
            _ if place.partition.index > 0 => end,
            Some(next) if next.partition == place.partition => next.offset,
            _ => place.offset,
        };
        let mut found = Vec::new();
        let note = |record: PeekedRecord<'_>| {
            let event: Value = serde_json::from_slice(record.value).unwrap_or_default();
            found.extend(statement(&event, &record));
            // Any other topic of this name may be large.
            event.get("ddl").is_some()
        };
        let ends = peek(&shared.config.for_peek(Some(topic)), folder, first, note).await?;
        self.next = ends.into_iter().find(|end| end.partition.index == 0);
        self.statements.extend(found);
        Ok(())
    }
}

/// Judges a schema change event. Each snapshot drops and creates all tables, but only in this topic.
fn statement(event: &Value, record: &PeekedRecord<'_>) -> Option<(RowEffect, CopyMark)> {
    let text = |pointer: &str| event.pointer(pointer)?.as_str();
    if text("/source/snapshot").is_some_and(|it| it != "false") {
        return None;
    }
    let effect = RowEffect::of(text("/ddl")?, text("/databaseName").unwrap_or_default())?;
    let place = &record.place;
    let source_time = event.pointer("/source/ts_ms").and_then(Value::as_i64);
    let logged = LoggedStatement {
        topic: format!("{}@{}", place.partition.topic, place.partition.id),
        offset: place.number(),
        timestamp: record.timestamp,
        truncated_at: source_time.filter(|_| effect.kind == EffectKind::Truncate),
    };
    let mark = CopyMark {
        logged: Some(logged),
        ..effect.mark(place)
    };
    Some((effect, mark))
}
