//! An instance for conformance suites, which make calls in any order and after errors.
//!
//! Commits and aborts still need a permit from a ledger.

use std::sync::Arc;

use weir_protocol::{AbortPermit, CommitPermit, Transaction, Verdict};
use weir_records::schema::Schema;
use weir_records::{
    AbortCall, Batch, CommitCall, PluginError, Prepared, Profile, Rejection, SendCall,
    SenderInstance, SinkInstance,
};

use weir_rows::TableDefinition;

use crate::TextRow;
use crate::imports::faults::{Activity, Fault, Faults};
use crate::instance::Instance;
use weir_records::sink::{check_batch, check_prepared, check_rejections, with_wanted_columns};

/// An opened instance of any role.
pub struct Unordered {
    instance: Box<Instance>,
    profile: Profile,
    faults: Faults,
}

impl std::fmt::Debug for Unordered {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Unordered").finish_non_exhaustive()
    }
}

impl Unordered {
    pub(crate) fn new(instance: Instance, profile: Profile) -> Self {
        Self {
            faults: instance.faults(),
            instance: Box::new(instance),
            profile,
        }
    }

    /// The plugin's requirements and guarantees.
    pub fn profile(&self) -> &Profile {
        &self.profile
    }

    /// Counts writes and answers from zero again, and plans a fault for the following calls.
    pub fn plan(&mut self, fault: Option<Fault>) {
        self.faults.plan(fault);
    }

    /// What it has done since the last [`Unordered::plan`], even if it has ended.
    pub fn activity(&self) -> Activity {
        self.faults.activity()
    }

    /// See [`SinkInstance::announce_repairs`].
    pub fn announce_repairs(&mut self) {
        self.instance.announce_repairs();
    }

    /// See [`SinkInstance::announce`].
    pub fn announce(&mut self, schemas: Vec<Arc<Schema>>) {
        self.instance.announce(schemas);
    }

    /// `begin`, whatever is open.
    pub async fn begin(&mut self, transaction: &Transaction) -> Result<(), PluginError> {
        self.instance.begin(transaction).await
    }

    /// `invoke`, whether the transaction is open or not.
    pub async fn invoke(
        &mut self,
        transaction: &Transaction,
        batch: &Batch,
    ) -> Result<Vec<Rejection>, PluginError> {
        check_batch(self.instance.as_ref(), batch, &self.profile)?;
        let rejections = self
            .instance
            .invoke(&transaction.label, batch, &self.profile)
            .await?;
        check_rejections(self.instance.as_mut(), rejections, batch)
    }

    /// `precommit`, whether the transaction is open or not.
    pub async fn precommit(&mut self, transaction: &Transaction) -> Result<Prepared, PluginError> {
        let prepared = self.instance.precommit(&transaction.label).await?;
        check_prepared(self.instance.as_mut(), prepared)
    }

    /// `commit`, in an instance of any role. The permit is used up whatever the answer: a suite
    /// draws another one.
    pub async fn commit(&mut self, permit: CommitPermit) -> Result<Verdict, PluginError> {
        self.instance.commit(CommitCall::by(&permit)).await
    }

    /// The joint commit, in an instance of any role.
    pub async fn commit_all(
        &mut self,
        permits: &[CommitPermit],
    ) -> Result<Vec<Verdict>, PluginError> {
        let rights: Vec<_> = permits.iter().map(CommitCall::by).collect();
        self.instance.commit_all(&rights).await
    }

    /// `abort`, in an instance of any role.
    pub async fn abort(&mut self, permit: &AbortPermit) -> Result<(), PluginError> {
        self.instance.abort(AbortCall::by(permit)).await
    }

    /// `send` of a deferred sink, under any key. The batches have `ends`.
    pub async fn send(&mut self, call: SendCall<'_>) -> Result<(), PluginError> {
        self.instance
            .send(
                SendCall {
                    part: &with_wanted_columns(call.part, &self.profile),
                    ..call
                },
                &self.profile,
            )
            .await
    }

    /// `read-table` of a table sink.
    pub async fn read_table(&mut self) -> Result<TableDefinition, PluginError> {
        self.instance.read_table().await
    }

    /// `read-rows` of a table sink. Page 0 starts anew, and a page without rows is the end.
    pub async fn read_rows(
        &mut self,
        columns: Vec<String>,
        page: u32,
    ) -> Result<Vec<TextRow>, PluginError> {
        self.instance.read_rows(columns, page).await
    }

    /// How much memory it has, in bytes, all its memories together. WebAssembly never gives memory
    /// back, so this is also the most it has had. 0 for an instance that was ended.
    pub fn memory_bytes(&self) -> usize {
        self.instance.memory_bytes()
    }

    /// The last lines that the plugin wrote, oldest first.
    pub fn log(&self) -> Vec<String> {
        self.instance.log_tail()
    }

    /// Whether it can be called.
    pub fn usable(&self) -> bool {
        self.instance.is_alive()
    }

    /// Ends the instance, and waits for its local operations.
    pub async fn close(self) -> Result<(), PluginError> {
        self.instance.close().await
    }
}
