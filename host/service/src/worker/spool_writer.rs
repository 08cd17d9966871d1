//! Writes a deferred sink's transactions into spools, for exactly-once delivery. The spool is in
//! the job's shared storage before `precommit` returns, so a completed checkpoint can rely on it.

use std::io;
use std::time::Duration;

use async_trait::async_trait;
use weir_pipeline::deferred::{NewSpool, PartLimits, PartRules, presented, spool_error};
use weir_protocol::{Code, Label, Transaction, Verdict};
use weir_records::{
    AbortCall, Batch, Call, CommitCall, Input, OpenRequest, PluginError, Prepared, Profile,
    Rejection, SinkInstance, Size, Writer, codes,
};

use super::files::CallerFiles;
use crate::clock;

/// The pause after each batch of a full spool. Only Flink can end an epoch, and it needs the task's
/// thread for that, so the writer slows down instead of blocking. Without the pause, a slow target
/// would get so much to do that the next checkpoint times out.
const FULL_SPOOL_PAUSE: Duration = Duration::from_millis(500);

pub(super) struct SpoolWriter {
    plugin_name: String,
    files: CallerFiles,
    input: Input,
    limits: PartLimits,
    /// The spool of the open transaction, and the size of its records.
    open: Option<(NewSpool, Size)>,
}

impl SpoolWriter {
    /// Opens a writer for a sink whose sender has the profile `sender`.
    pub(super) fn open(
        plugin_name: &str,
        request: &OpenRequest,
        sender: &Profile,
        files: CallerFiles,
    ) -> Writer {
        // The connector sends only the columns that the profile asks for.
        let profile = Profile {
            keys: sender.keys,
            timestamps: sender.timestamps,
            headers: sender.headers,
            ..presented(sender)
        };
        let instance = Self {
            plugin_name: plugin_name.to_owned(),
            files,
            input: request.input.clone(),
            limits: PartLimits::of(sender),
            open: None,
        };
        Writer::new(Box::new(instance), profile, request)
    }

    fn failed(&self, call: Call, what: &str, error: &io::Error) -> PluginError {
        spool_error(&self.plugin_name, &self.files, call, what, error)
    }

    fn out_of_order(&self, call: Call) -> PluginError {
        let message = "the call is not allowed in the writer's state".to_owned();
        self.misuse(call, codes::WRONG_INSTANCE, message)
    }
}

#[async_trait]
impl SinkInstance for SpoolWriter {
    async fn begin(&mut self, transaction: &Transaction) -> Result<(), PluginError> {
        let rules = PartRules {
            limits: self.limits,
            keeps_order: true,
            has_first_rules: false,
        };
        let created =
            NewSpool::create(&self.files, &transaction.label, self.input.clone(), rules).await;
        let spool = created.map_err(|error| self.failed(Call::Begin, "create", &error))?;
        self.open = Some((spool, Size::default()));
        Ok(())
    }

    async fn invoke(
        &mut self,
        _label: &Label,
        batch: &Batch,
        profile: &Profile,
    ) -> Result<Vec<Rejection>, PluginError> {
        let Some((spool, size)) = &mut self.open else {
            return Err(self.out_of_order(Call::Invoke));
        };
        *size = *size + batch.size();
        let full = self.limits.full_epoch();
        let is_full = size.records > full.records || size.bytes > full.bytes;
        let added = spool.add_for(batch, profile).await;
        added.map_err(|error| self.failed(Call::Invoke, "write", &error))?;
        if is_full {
            clock::sleep(FULL_SPOOL_PAUSE).await;
        }
        Ok(Vec::new())
    }

    async fn precommit(&mut self, _label: &Label) -> Result<Prepared, PluginError> {
        let Some((spool, _)) = self.open.take() else {
            return Err(self.out_of_order(Call::Precommit));
        };
        let prepared = spool.finish().await;
        prepared.map_err(|error| self.failed(Call::Precommit, "finish", &error))
    }

    async fn commit(&mut self, _: CommitCall<'_>) -> Result<Verdict, PluginError> {
        Err(self.out_of_order(Call::Commit))
    }

    async fn abort(&mut self, _: AbortCall<'_>) -> Result<(), PluginError> {
        Err(self.out_of_order(Call::Abort))
    }

    fn is_alive(&self) -> bool {
        true
    }

    fn broke(&mut self, call: Call, code: Code, message: String) -> PluginError {
        self.misuse(call, code, message)
    }

    fn misuse(&self, call: Call, code: Code, message: String) -> PluginError {
        PluginError::new(&self.plugin_name, call, code, message)
    }

    async fn close(self: Box<Self>) -> Result<(), PluginError> {
        Ok(())
    }
}
