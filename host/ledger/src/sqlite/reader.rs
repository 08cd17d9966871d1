//! Read-only access to a ledger, with or without a running host.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use async_trait::async_trait;
use sqlx::sqlite::SqliteConnection;
use sqlx::{ConnectOptions, Connection, query};
use weir_protocol::notes::Note;
use weir_protocol::{LedgerId, PipelineFacts, PipelineId, Positions, SplitId};

use super::open::{NOT_A_DATABASE, cannot_open, check_path, contents, refusal};
use super::session::{SQLITE_CANTOPEN, SQLITE_NOTADB, before_commit, options, result_code};
use crate::contents::Contents;
use crate::letters::stored::count_open;
use crate::questions::{Questions, stored as questions};
use crate::rows::{self, Extent};
use crate::times::{self, Times};
use crate::{Holder, LedgerError, LedgerReader, Pauses, PipelineSummary, pause, write};

/// Most tries of a read that is interrupted by hosts starting or stopping.
const READ_TRIES: u32 = 10;

/// A ledger opened for reading only.
///
/// Every call reopens the file. If a write-ahead log exists, SQLite reads both. Otherwise no host
/// has the ledger open, and the file is complete. The reader then opens it as immutable, because
/// SQLite would create a log even for reading. It repeats the read if the file or the log changed
/// meanwhile. The only file that a read can create is the log's index (`-shm`), if the log was
/// copied without it.
#[derive(Debug)]
pub struct SqliteReader {
    path: PathBuf,
    id: LedgerId,
}

/// File properties that must be equal before and after a read without locks.
#[derive(Debug, PartialEq, Eq)]
struct Stamp {
    log: bool,
    size: u64,
    modified: Option<SystemTime>,
}

impl SqliteReader {
    pub(super) async fn open(path: &Path) -> Result<Self, LedgerError> {
        let path = check_path(path)?;
        let id = read(&path, &Id).await?;
        Ok(Self { path, id })
    }
}

#[async_trait]
impl LedgerReader for SqliteReader {
    fn id(&self) -> LedgerId {
        self.id
    }

    async fn peek(&self, pipeline: &PipelineId) -> Result<Option<PipelineFacts>, LedgerError> {
        read(
            &self.path,
            &Facts {
                ledger: self.id,
                pipeline,
                extent: Extent::Needed,
            },
        )
        .await
    }

    async fn history(&self, pipeline: &PipelineId) -> Result<Option<PipelineFacts>, LedgerError> {
        read(
            &self.path,
            &Facts {
                ledger: self.id,
                pipeline,
                extent: Extent::Kept,
            },
        )
        .await
    }

    async fn times(&self, pipeline: &PipelineId) -> Result<Times, LedgerError> {
        read(&self.path, &Written { pipeline }).await
    }

    async fn lease(&self) -> Result<Option<(Holder, i64)>, LedgerError> {
        read(&self.path, &Lease).await
    }

    async fn host_status(&self) -> Result<Option<Vec<u8>>, LedgerError> {
        read(&self.path, &HostStatusQuery).await
    }

    async fn finished(
        &self,
        pipeline: &PipelineId,
        after: Option<&SplitId>,
    ) -> Result<Positions, LedgerError> {
        read(&self.path, &Finished(pipeline, after)).await
    }

    async fn open_letters(&self) -> Result<BTreeMap<PipelineId, u64>, LedgerError> {
        read(&self.path, &OpenLetters).await
    }

    async fn schema_history(&self, pipeline: &PipelineId) -> Result<Option<Vec<u8>>, LedgerError> {
        read(&self.path, &SchemaHistoryQuery(pipeline)).await
    }

    async fn notes(&self, pipeline: &PipelineId) -> Result<Vec<Note>, LedgerError> {
        read(&self.path, &NotesQuery(pipeline)).await
    }

    async fn questions(&self) -> Result<Questions, LedgerError> {
        read(&self.path, &QuestionsQuery).await
    }

    async fn pauses(&self) -> Result<Pauses, LedgerError> {
        read(&self.path, &PausesQuery).await
    }

    async fn pipelines(&self) -> Result<Vec<PipelineSummary>, LedgerError> {
        read(&self.path, &Pipelines).await
    }
}

/// A query for [`read`].
pub(super) trait ReadQuery: Sync {
    type Answer: Send;
    /// Whether the query runs in a read transaction. `VACUUM INTO` opens one itself.
    const IN_TRANSACTION: bool = true;
    fn ask(
        &self,
        conn: &mut SqliteConnection,
    ) -> impl Future<Output = Result<Self::Answer, LedgerError>> + Send;
}

struct Id;

impl ReadQuery for Id {
    type Answer = LedgerId;
    async fn ask(&self, conn: &mut SqliteConnection) -> Result<LedgerId, LedgerError> {
        rows::ledger_id(conn).await
    }
}

struct Facts<'a> {
    ledger: LedgerId,
    pipeline: &'a PipelineId,
    extent: Extent,
}

impl ReadQuery for Facts<'_> {
    type Answer = Option<PipelineFacts>;
    async fn ask(&self, conn: &mut SqliteConnection) -> Result<Option<PipelineFacts>, LedgerError> {
        rows::facts(conn, self.ledger, self.pipeline, self.extent).await
    }
}

struct Written<'a> {
    pipeline: &'a PipelineId,
}

impl ReadQuery for Written<'_> {
    type Answer = Times;
    async fn ask(&self, conn: &mut SqliteConnection) -> Result<Times, LedgerError> {
        times::read(conn, self.pipeline).await
    }
}

struct Lease;

impl ReadQuery for Lease {
    type Answer = Option<(Holder, i64)>;
    async fn ask(&self, conn: &mut SqliteConnection) -> Result<Self::Answer, LedgerError> {
        write::current_lease(conn).await
    }
}

struct HostStatusQuery;

impl ReadQuery for HostStatusQuery {
    type Answer = Option<Vec<u8>>;
    async fn ask(&self, conn: &mut SqliteConnection) -> Result<Option<Vec<u8>>, LedgerError> {
        rows::host_status(conn).await
    }
}

struct Finished<'a>(&'a PipelineId, Option<&'a SplitId>);

impl ReadQuery for Finished<'_> {
    type Answer = Positions;
    async fn ask(&self, conn: &mut SqliteConnection) -> Result<Self::Answer, LedgerError> {
        crate::finished::page(conn, self.0, self.1).await
    }
}

struct OpenLetters;

impl ReadQuery for OpenLetters {
    type Answer = BTreeMap<PipelineId, u64>;
    async fn ask(&self, conn: &mut SqliteConnection) -> Result<Self::Answer, LedgerError> {
        count_open(conn).await
    }
}

struct SchemaHistoryQuery<'a>(&'a PipelineId);

impl ReadQuery for SchemaHistoryQuery<'_> {
    type Answer = Option<Vec<u8>>;
    async fn ask(&self, conn: &mut SqliteConnection) -> Result<Option<Vec<u8>>, LedgerError> {
        crate::schema_history::read_if_migrated(conn, self.0).await
    }
}

struct NotesQuery<'a>(&'a PipelineId);

impl ReadQuery for NotesQuery<'_> {
    type Answer = Vec<Note>;
    async fn ask(&self, conn: &mut SqliteConnection) -> Result<Vec<Note>, LedgerError> {
        rows::notes_if_migrated(conn, self.0).await
    }
}

struct QuestionsQuery;

impl ReadQuery for QuestionsQuery {
    type Answer = Questions;
    async fn ask(&self, conn: &mut SqliteConnection) -> Result<Questions, LedgerError> {
        questions::read_if_migrated(conn).await
    }
}

struct PausesQuery;

impl ReadQuery for PausesQuery {
    type Answer = Pauses;
    async fn ask(&self, conn: &mut SqliteConnection) -> Result<Pauses, LedgerError> {
        pause::stored::all_if_migrated(conn).await
    }
}

struct Pipelines;

impl ReadQuery for Pipelines {
    type Answer = Vec<PipelineSummary>;
    async fn ask(&self, conn: &mut SqliteConnection) -> Result<Vec<PipelineSummary>, LedgerError> {
        rows::summaries(conn).await
    }
}

fn stamp(path: &Path) -> Result<Stamp, LedgerError> {
    let file = std::fs::metadata(path).map_err(|error| cannot_open(path, error.to_string()))?;
    let mut log = path.as_os_str().to_owned();
    log.push("-wal");
    Ok(Stamp {
        log: Path::new(&log).exists(),
        size: file.len(),
        modified: file.modified().ok(),
    })
}

/// Runs one query on a new connection.
pub(super) async fn read<Q: ReadQuery>(
    path: &Path,
    read_query: &Q,
) -> Result<Q::Answer, LedgerError> {
    let mut last = None;
    for _ in 0..READ_TRIES {
        let before = stamp(path)?;
        let result = read_once(path, !before.log, read_query).await;
        if before.log {
            match result {
                // The last host stopped between the check and the open, and removed the log.
                Err(LedgerError::CannotOpen { .. }) if !stamp(path)?.log => last = result.err(),
                result => return result,
            }
        } else if stamp(path)? == before {
            return result;
        } else {
            last = result.err();
        }
    }
    Err(last.unwrap_or_else(|| LedgerError::Unavailable {
        message: "it changed during every read, because hosts keep starting and stopping"
            .to_owned(),
    }))
}

async fn read_once<Q: ReadQuery>(
    path: &Path,
    immutable: bool,
    read_query: &Q,
) -> Result<Q::Answer, LedgerError> {
    let told = |error: sqlx::Error| match result_code(&error) {
        Some(SQLITE_NOTADB) => cannot_open(path, NOT_A_DATABASE.to_owned()),
        Some(SQLITE_CANTOPEN) => cannot_open(path, error.to_string()),
        _ => before_commit(&error),
    };
    let mut conn = options(path)
        .read_only(true)
        .immutable(immutable)
        .connect()
        .await
        .map_err(told)?;
    if Q::IN_TRANSACTION {
        query("BEGIN").execute(&mut conn).await.map_err(told)?;
    }
    let found = contents(&mut conn).await.map_err(told)?;
    // The reader's queries work on every schema version.
    if !matches!(found, Contents::Ledger | Contents::OlderLedger) {
        return Err(refusal(path, found));
    }
    let answer = read_query.ask(&mut conn).await?;
    conn.close().await.map_err(told)?;
    Ok(answer)
}
