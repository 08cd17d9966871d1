//! The writers and committers of a deferred sink's adapter. A writer only fills spools, so it needs
//! no plugin.

use std::sync::Arc;

use async_trait::async_trait;
use weir_protocol::{Code, Label, Transaction, Verdict};
use weir_records::{
    AbortCall, Batch, Call, CommitCall, Input, PluginError, Prepared, Profile, Rejection, Sender,
    SinkInstance, codes,
};

use super::adapter::AdapterState;
use super::spool::{NewSpool, PartRules};

pub(super) struct AdapterInstance {
    adapted: Arc<AdapterState>,
    role: InstanceRole,
}

enum InstanceRole {
    Writer {
        input: Input,
        cut: PartRules,
        open: Option<Box<NewSpool>>,
    },
    Committer(Box<Sender>),
}

impl AdapterInstance {
    pub(super) fn writer(adapted: Arc<AdapterState>, input: Input, cut: PartRules) -> Self {
        Self {
            adapted,
            role: InstanceRole::Writer {
                input,
                cut,
                open: None,
            },
        }
    }

    pub(super) fn committer(adapted: Arc<AdapterState>, sender: Sender) -> Self {
        Self {
            adapted,
            role: InstanceRole::Committer(Box::new(sender)),
        }
    }

    fn out_of_order(&self, call: Call) -> PluginError {
        self.misuse(
            call,
            codes::WRONG_INSTANCE,
            "the call is not allowed in the instance's role or state".to_owned(),
        )
    }
}

#[async_trait]
impl SinkInstance for AdapterInstance {
    async fn begin(&mut self, transaction: &Transaction) -> Result<(), PluginError> {
        let InstanceRole::Writer { input, cut, open } = &mut self.role else {
            return Err(self.out_of_order(Call::Begin));
        };
        let adapted = &self.adapted;
        let label = &transaction.label;
        adapted.spools.add(label);
        let created =
            NewSpool::create(adapted.spools.folder.as_ref(), label, input.clone(), *cut).await;
        *open = Some(Box::new(created.map_err(|error| {
            adapted.committer.spool_error(Call::Begin, "create", &error)
        })?));
        Ok(())
    }

    async fn invoke(
        &mut self,
        _label: &Label,
        batch: &Batch,
        profile: &Profile,
    ) -> Result<Vec<Rejection>, PluginError> {
        let InstanceRole::Writer {
            open: Some(spool), ..
        } = &mut self.role
        else {
            return Err(self.out_of_order(Call::Invoke));
        };
        let added = spool.add_for(batch, profile).await;
        added.map(|()| Vec::new()).map_err(|error| {
            self.adapted
                .committer
                .spool_error(Call::Invoke, "write", &error)
        })
    }

    async fn precommit(&mut self, _label: &Label) -> Result<Prepared, PluginError> {
        let InstanceRole::Writer { open, .. } = &mut self.role else {
            return Err(self.out_of_order(Call::Precommit));
        };
        let Some(spool) = open.take() else {
            return Err(self.out_of_order(Call::Precommit));
        };
        let prepared = NewSpool::finish(*spool).await;
        prepared.map_err(|error| {
            self.adapted
                .committer
                .spool_error(Call::Precommit, "finish", &error)
        })
    }

    async fn commit(&mut self, right: CommitCall<'_>) -> Result<Verdict, PluginError> {
        let InstanceRole::Committer(sender) = &mut self.role else {
            return Err(self.out_of_order(Call::Commit));
        };
        self.adapted
            .committer
            .commit(sender, right.transaction(), right.handle())
            .await
    }

    async fn abort(&mut self, right: AbortCall<'_>) -> Result<(), PluginError> {
        let label = &right.transaction().label;
        self.adapted.committer.forget(label);
        self.adapted.spools.remove(label).await;
        Ok(())
    }

    fn is_alive(&self) -> bool {
        match &self.role {
            InstanceRole::Writer { .. } => true,
            InstanceRole::Committer(sender) => sender.usable(),
        }
    }

    fn broke(&mut self, call: Call, code: Code, message: String) -> PluginError {
        self.misuse(call, code, message)
    }

    fn misuse(&self, call: Call, code: Code, message: String) -> PluginError {
        self.adapted.committer.error(call, code, message)
    }

    async fn close(self: Box<Self>) -> Result<(), PluginError> {
        let AdapterInstance { role, .. } = *self;
        match role {
            InstanceRole::Writer { .. } => Ok(()),
            InstanceRole::Committer(sender) => Sender::close(*sender).await,
        }
    }
}
