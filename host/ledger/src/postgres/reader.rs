//! Read-only access to a ledger, with or without running hosts.

use std::sync::Arc;

use async_trait::async_trait;
use weir_protocol::LedgerId;

use super::open::{contents, refusal};
use super::session::{Connection, Purpose, Slot, connect};
use super::url::PostgresUrl;
use crate::LedgerError;
use crate::contents::Contents;
use crate::reader::stored::{Query, ReadOnlyDatabase};
use crate::rows;

/// A ledger opened for reading only. Its connection cannot write, and the server may be a standby.
#[derive(Debug)]
pub struct PostgresReader {
    id: LedgerId,
    pub(super) slot: Slot,
}

impl PostgresReader {
    pub(super) async fn open(url: &PostgresUrl) -> Result<Option<Self>, LedgerError> {
        let mut connection = connect(url, Purpose::Read).await?;
        match contents(&mut connection, url).await? {
            // The reader's queries work on every schema version.
            Contents::Ledger | Contents::OlderLedger => {}
            Contents::Nothing => return Ok(None),
            other => return Err(refusal(url, other)),
        }
        let id = rows::ledger_id(&mut connection).await?;
        Ok(Some(Self {
            id,
            slot: Slot::new(url, id, Purpose::Read, &Arc::default()),
        }))
    }
}

#[async_trait]
impl ReadOnlyDatabase for PostgresReader {
    type Connection = Connection;

    fn ledger_id(&self) -> LedgerId {
        self.id
    }

    async fn read<I: Sync, T: Send>(
        &self,
        input: &I,
        query: Query<Connection, I, T>,
    ) -> Result<T, LedgerError> {
        let mut session = self.slot.begin_reading().await?;
        let answer = query(session.conn(), input).await?;
        session.end_with(Ok(answer)).await
    }
}
