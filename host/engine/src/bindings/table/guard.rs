//! Puts a [`ChangeGuard`] in front of a sink of the pattern `changes`.

use weir_contract::error::broken;
use weir_contract::host;
use weir_protocol::Label;
use weir_records::migration::{Outcome, Request};
use weir_records::sink::checked_rejections;
use weir_records::source::BatchLimits;
use weir_records::{Batch, OpenRequest, Profile, Rejection, Role};
use weir_rows::ChangeGuard;

use super::facts::{facts, layer_setup, take_reports};
use crate::bindings::{Answer, Guest, RawError, migration};
use crate::store::{PluginStore, State};

pub(crate) struct Guard(ChangeGuard);

impl Guard {
    pub(crate) fn new(request: &OpenRequest, role: Role) -> Self {
        Self(ChangeGuard::new(layer_setup(request, role, 0)))
    }

    pub(crate) fn keeps_copy(&self) -> bool {
        self.0.keeps_copy()
    }

    /// Passes the records whose values fit their types on to the sink.
    pub(crate) async fn invoke(
        &mut self,
        store: &mut PluginStore,
        sink: &mut Guest,
        label: &Label,
        batch: &Batch,
        profile: &Profile,
    ) -> Answer<Vec<Rejection>> {
        let (checked, reports) =
            host::call(facts(store.data_mut()), || self.0.check(batch.borrowed()));
        take_reports(store.data_mut(), reports);
        let mut rejections = answered!(checked);
        if rejections.is_empty() {
            return sink.invoke(store, label, batch, profile).await;
        }
        let is_valid = |index: &u32| {
            rejections
                .binary_search_by_key(index, |it| it.index)
                .is_err()
        };
        let valid = Vec::from_iter((0..batch.count).filter(is_valid));
        let limits = BatchLimits {
            bytes: usize::MAX,
            record_bytes: usize::MAX,
            records: batch.count,
            ends: true,
        };
        let parts = Vec::from_iter(Batch::gather(
            valid.iter().map(|index| (batch, *index)),
            limits,
            profile.gaps,
        ));
        let mut rest = valid.as_slice();
        for part in parts {
            let (indexes, later) = rest.split_at(part.count as usize);
            rest = later;
            let own = answered!(sink.invoke(store, label, &part, profile).await?);
            for Rejection { index, reason } in
                answered!(checked_rejections(own, part.count).map_err(broken))
            {
                rejections.extend(
                    indexes
                        .get(index as usize)
                        .map(|&index| Rejection { index, reason }),
                );
            }
        }
        Ok(Ok(rejections))
    }

    pub(crate) fn migrate(
        &self,
        state: &mut State,
        request: &Request,
    ) -> Result<Outcome, RawError> {
        let (outcome, reports) = host::call(facts(state), || self.0.migrate(request));
        take_reports(state, reports);
        outcome.map(migration::checked)
    }
}
