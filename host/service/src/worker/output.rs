//! Drives the writer instance of one of a worker's sinks. A transaction begins only with its first
//! record.

#![expect(
    clippy::disallowed_methods,
    reason = "a worker has no ledger, so its calls need no lease or fault points"
)]

use std::sync::Arc;

use weir_config::codes::CONFIG_NOT_ON_FLINK;
use weir_pipeline::codes::{PREPARED_WRONG, TRANSACTION_TOO_LARGE};
use weir_pipeline::schemas::needs_columns;
use weir_protocol::{SinkId, Transaction};
use weir_records::schema::Schema;
use weir_records::{Batch, Guarantee, OpenWriter, PluginError, Profile, Rejection, Size, Writer};

use super::WorkerError;
use super::answers::PreparedSinkTransaction;
use super::sink::WorkerSink;

/// The writer instance of one sink, and the size of its open transaction.
pub(super) struct SinkOutput {
    pub(super) sink: SinkId,
    pub(super) profile: Profile,
    /// A schema that the sink has asked to see in its next `begin`, besides the schema of the first
    /// batch.
    pub(super) awaited: Option<Arc<Schema>>,
    /// The format of the handles that the plugin writes.
    format: String,
    state: WriterState,
    /// How many records the open transaction has taken.
    records: u64,
    /// The size of all batches of the open transaction, including rejected records.
    given: Size,
}

enum WriterState {
    Idle(Writer),
    Open(OpenWriter),
    Closed,
}

impl SinkOutput {
    pub(super) async fn open(part: &WorkerSink) -> Result<Self, WorkerError> {
        let writer = part.open_writer().await?;
        let is_transactional = part.plugin.description().guarantee == Guarantee::ExactlyOnce;
        if is_transactional && writer.profile().table.reads_committed_rows {
            let closed = writer.close().await;
            closed.map_err(|error| WorkerError::of_plugin(&part.request.sink, error))?;
            let message = format!(
                "sink {} changes stored rows in its transactions, so each must be committed before \
                 the next begins, and Flink does not wait for that; use `weir run`, or a shipped \
                 sink with `mode: upsert`",
                part.request.sink
            );
            return Err(WorkerError::new(CONFIG_NOT_ON_FLINK, message));
        }
        let format = part.plugin.description().written_format().to_owned();
        Ok(Self {
            sink: part.request.sink.clone(),
            profile: writer.profile().clone(),
            awaited: None,
            format,
            state: WriterState::Idle(writer),
            records: 0,
            given: Size::default(),
        })
    }

    /// Writes a batch, and begins `transaction` first if needed. Returns the records that the sink
    /// rejected.
    pub(super) async fn write(
        &mut self,
        transaction: &Transaction,
        batch: &Batch,
    ) -> Result<Vec<Rejection>, WorkerError> {
        self.given = self.given + batch.size();
        // Only Flink can end an epoch. A failure now is better than a checkpoint that can never be
        // committed.
        if !self.profile.bounds.allow(self.given) {
            let Size { records, bytes } = self.given;
            let message = format!(
                "sink {} does not accept a transaction of {records} records and {bytes} bytes. {}",
                self.sink, TRANSACTION_TOO_LARGE.remedy
            );
            return Err(WorkerError::new(TRANSACTION_TOO_LARGE, message));
        }
        self.state = match std::mem::replace(&mut self.state, WriterState::Closed) {
            WriterState::Idle(mut writer) => {
                let first = self.awaited.clone().or_else(|| batch.schema.clone());
                let schemas = batch.schema.iter().cloned().chain(self.awaited.take());
                writer.announce(schemas.collect());
                WriterState::Open(
                    writer
                        .begin(transaction)
                        .await
                        .map_err(|error| self.failed_at(first, error))?,
                )
            }
            other => other,
        };
        let WriterState::Open(writer) = &mut self.state else {
            return Err(WorkerError::protocol("the writer is closed"));
        };
        let rejections = writer
            .invoke(batch)
            .await
            .map_err(|error| self.failed_at(batch.schema.clone(), error))?;
        self.records += u64::from(batch.count) - rejections.len() as u64;
        Ok(rejections)
    }

    /// Prepares the open transaction, and checks its record count. Returns `None` if no transaction
    /// has begun.
    pub(super) async fn precommit(
        &mut self,
        part: u8,
    ) -> Result<Option<PreparedSinkTransaction>, WorkerError> {
        let open = match std::mem::replace(&mut self.state, WriterState::Closed) {
            WriterState::Open(open) => open,
            other => {
                self.state = other;
                return Ok(None);
            }
        };
        let label = open.transaction().label.clone();
        let (writer, prepared) = open.precommit().await.map_err(|error| self.failed(error))?;
        self.state = WriterState::Idle(writer);
        self.given = Size::default();
        let records = std::mem::take(&mut self.records);
        if let Some(held) = prepared.records.filter(|held| *held != records) {
            let message = format!(
                "sink {}: the target holds {held} records in transaction {label}, but the sink \
                 accepted {records}",
                self.sink
            );
            return Err(WorkerError::new(PREPARED_WRONG, message));
        }
        Ok(Some(PreparedSinkTransaction {
            part,
            format: self.format.clone(),
            handle: prepared.handle,
            records,
        }))
    }

    /// Ends the instance and its pending operations, so that no late write can follow an abort.
    pub(super) async fn close(&mut self) {
        let closed = match std::mem::replace(&mut self.state, WriterState::Closed) {
            WriterState::Idle(writer) => writer.close().await,
            WriterState::Open(writer) => writer.close().await,
            WriterState::Closed => Ok(()),
        };
        if let Err(error) = closed {
            tracing::warn!(sink = %self.sink, %error, "a writer did not close in time");
        }
    }

    /// Converts a plugin's error. If the plugin needs new columns, the error carries `schema` for
    /// the next `begin`.
    fn failed_at(&self, schema: Option<Arc<Schema>>, error: PluginError) -> WorkerError {
        WorkerError {
            awaited: if needs_columns(&error) { schema } else { None },
            ..self.failed(error)
        }
    }

    fn failed(&self, error: PluginError) -> WorkerError {
        WorkerError::of_plugin(&self.sink, error)
    }
}
