//! The export `weir:sink/sink`.

use wasmtime::component::Instance;
use weir_protocol::{Label, Transaction, Verdict};
use weir_records::{Batch, OpenRequest, Prepared, Profile, Rejection, Role};

use self::generated::exports::weir::sink::sink;
pub(super) use self::generated::weir::sink::types as wit;
use super::convert::{columns_for, lift_verdict, lower, lower_batch, lower_setup};
use super::{Answer, RawDescription, RawError};
use crate::store::PluginStore;

/// Arguments are borrowed and results are owned. So a batch is copied only once, from its buffer
/// into the plugin's memory.
#[allow(unsafe_code, missing_docs, unreachable_pub, reason = "generated")]
mod generated {
    wasmtime::component::bindgen!({
        path: "../../wit/sink/since-v0.3.0",
        world: "plugin",
        exports: { default: async },
        ownership: Borrowing { duplicate_if_necessary: true },
    });
}

pub(crate) struct SinkExports(generated::Plugin);

impl SinkExports {
    /// Finds the functions in an instance, and checks their types.
    pub(crate) fn new(store: &mut PluginStore, instance: &Instance) -> wasmtime::Result<Self> {
        generated::Plugin::new(store, instance).map(Self)
    }

    fn sink(&self) -> &sink::Guest {
        self.0.weir_sink_sink()
    }

    pub(crate) async fn describe(&self, store: &mut PluginStore) -> Answer<RawDescription> {
        self.sink()
            .call_describe(store)
            .await
            .map(|description| Ok(description.into()))
    }

    pub(crate) async fn open(
        &self,
        store: &mut PluginStore,
        request: &OpenRequest,
        role: Role,
        limit_ms: u32,
    ) -> Answer<Profile> {
        let columns = columns_for(request, role);
        let setup = lower_setup(request, role, &columns, limit_ms);
        let answer = self.sink().call_open(store, setup).await?;
        Ok(answer.map(Profile::from).map_err(RawError::from))
    }

    pub(crate) async fn begin(
        &self,
        store: &mut PluginStore,
        transaction: &Transaction,
        repair: bool,
    ) -> Answer<()> {
        Ok(self
            .sink()
            .call_begin(store, lower(transaction), repair)
            .await?
            .map_err(RawError::from))
    }

    pub(crate) async fn invoke(
        &self,
        store: &mut PluginStore,
        label: &Label,
        batch: &Batch,
        profile: &Profile,
    ) -> Answer<Vec<Rejection>> {
        let answer = self
            .sink()
            .call_invoke(
                store,
                label.as_str(),
                lower_batch(batch, profile, &batch.numbers()),
            )
            .await?;
        Ok(answer
            .map(|rejections| rejections.into_iter().map(Rejection::from).collect())
            .map_err(RawError::from))
    }

    pub(crate) async fn precommit(
        &self,
        store: &mut PluginStore,
        label: &Label,
    ) -> Answer<Prepared> {
        let answer = self.sink().call_precommit(store, label.as_str()).await?;
        let lift = |prepared: wit::Prepared| Prepared {
            handle: prepared.handle,
            records: prepared.records.map(u64::from),
        };
        Ok(answer.map(lift).map_err(RawError::from))
    }

    pub(crate) async fn commit(
        &self,
        store: &mut PluginStore,
        transaction: &Transaction,
        handle: &[u8],
    ) -> Answer<Verdict> {
        let answer = self
            .sink()
            .call_commit(store, lower(transaction), handle)
            .await?;
        Ok(answer.map(lift_verdict).map_err(RawError::from))
    }

    pub(crate) async fn abort(
        &self,
        store: &mut PluginStore,
        transaction: &Transaction,
    ) -> Answer<()> {
        Ok(self
            .sink()
            .call_abort(store, lower(transaction))
            .await?
            .map_err(RawError::from))
    }
}
