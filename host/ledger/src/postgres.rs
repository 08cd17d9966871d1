//! The ledger that hosts on several machines can share: a schema in a PostgreSQL database.
//!
//! It uses three connections. One decides and syncs every commit, one sends heartbeats without
//! syncing, and one reads. Every transaction that writes to a pipeline first locks its head row.
//! This serializes the pipeline's transactions across all hosts. The files of windows have a
//! connection of their own, so that no heartbeat waits for them.
//!
//! Every wait has a limit, even if the server hangs or another host is frozen. `session.rs`
//! explains the limits. A call without an answer fails with [`LedgerError::Unavailable`], and a
//! retry finds out the outcome.

mod credentials;
mod dump;
mod files;
mod open;
mod reader;
mod session;
mod tls;
mod url;

use std::sync::Arc;

use async_trait::async_trait;
use weir_protocol::{LedgerId, PipelineId};

pub use self::url::PostgresUrl;
pub use files::PostgresFiles;
pub use reader::PostgresReader;
use session::{Connection, Purpose, Slot};

use crate::LedgerError;
use crate::database::{Database, Work};
use crate::lease::Doubts;
use crate::reached::{Memory, ProgressMark};
use crate::session::Session;
use crate::sql::Sql;

/// A ledger in a PostgreSQL database.
#[derive(Debug)]
pub struct PostgresLedger {
    id: LedgerId,
    decides: Slot,
    beats: Slot,
    reads: Slot,
    /// The newest state that this host has seen. After a failover, the new server can be behind it.
    memory: Arc<Memory>,
    doubts: Doubts,
}

impl PostgresLedger {
    /// Opens the ledger at a URL, and creates a missing one if `create` is set. Also returns
    /// whether it was created. The caller reports that, because a new ledger in the wrong database
    /// duplicates data.
    ///
    /// [`LedgerError::CannotOpen`] describes a problem with the URL, the permissions, the server or
    /// the schema. A schema with other tables is never changed. [`LedgerError::Unavailable`] means
    /// that no server answers now.
    pub async fn open(url: &PostgresUrl, create: bool) -> Result<(Self, bool), LedgerError> {
        let (id, created) = open::prepare(url, create).await?;
        let memory = Arc::new(Memory::default());
        let slot = |purpose| Slot::new(url, id, purpose, &memory);
        let decides = slot(Purpose::Decide);
        let beats = slot(Purpose::Beat);
        let reads = slot(Purpose::Read);
        decides.begin().await?.rollback().await?;
        Ok((
            Self {
                id,
                decides,
                beats,
                reads,
                memory,
                doubts: Doubts::default(),
            },
            created,
        ))
    }

    /// Opens an existing ledger for reading. Works while a host uses it, and on a standby server.
    /// `None` if the schema has no ledger.
    pub async fn open_read_only(url: &PostgresUrl) -> Result<Option<PostgresReader>, LedgerError> {
        PostgresReader::open(url).await
    }

    /// Fails if the server has lost writes of this pipeline.
    fn check(&self, pipeline: &PipelineId) -> Result<(), LedgerError> {
        self.memory.check(pipeline, || {
            "The database is an older copy, such as a standby server that lags. Switch back to the \
             server with the newest data. If the targets were restored together with the ledger, \
             or duplicate records are acceptable, start Weir again"
                .to_owned()
        })
    }
}

#[async_trait]
impl Database for PostgresLedger {
    type Connection = Connection;

    fn ledger_id(&self) -> LedgerId {
        self.id
    }

    fn doubts(&self) -> &Doubts {
        &self.doubts
    }

    async fn begin<'a>(&'a self, work: Work<'_>) -> Result<Session<'a, Connection>, LedgerError> {
        match work {
            Work::Read | Work::Peek(_) => self.reads.begin_reading().await,
            Work::ReadBack => self.decides.begin_reading().await,
            Work::Heartbeat => self.beats.begin().await,
            Work::HostWrite => self.decides.begin().await,
            Work::TakeLease => {
                let mut session = self.decides.begin().await?;
                // A free lease has no row to lock, so candidates lock the `ledger` row. The lock on
                // the `lease` row blocks the holder's heartbeat.
                session
                    .conn()
                    .rows("SELECT one FROM ledger FOR UPDATE", &[])
                    .await?;
                session
                    .conn()
                    .rows("SELECT one FROM lease FOR UPDATE", &[])
                    .await?;
                Ok(session)
            }
            Work::Raise(pipeline)
            | Work::Resolve(pipeline)
            | Work::Write(pipeline)
            | Work::UnsyncedWrite(pipeline) => {
                // A new connection may lead to another server, so the check follows the start.
                let mut session = self.decides.begin().await?;
                if let Err(error) = self.check(pipeline) {
                    return session.end_with(Err(error)).await;
                }
                if matches!(work, Work::UnsyncedWrite(_)) {
                    session
                        .conn()
                        .execute("SET LOCAL synchronous_commit = off")
                        .await?;
                }
                Ok(session)
            }
        }
    }

    async fn note(&self, pipeline: &PipelineId, mark: ProgressMark) {
        self.memory.note(pipeline, mark);
    }
}
