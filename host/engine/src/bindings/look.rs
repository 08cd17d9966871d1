//! The optional export `weir:table/look`.

use wasmtime::component::{Instance, TypedFunc};
use weir_records::schema::Fit;

use super::generated::exports::weir::table::look::Fit as Looked;
use super::{Answer, function};
use crate::store::PluginStore;
use crate::version::LOOK;

#[derive(Clone, Copy)]
pub(crate) struct Look(TypedFunc<(), (Looked,)>);

impl Look {
    /// Finds the function in an instance that has the export, and checks its type.
    pub(super) fn find(
        store: &mut PluginStore,
        instance: &Instance,
    ) -> wasmtime::Result<Option<Self>> {
        if instance.get_export_index(&mut *store, None, LOOK).is_none() {
            return Ok(None);
        }
        Ok(Some(Self(
            function(store, instance, LOOK, "look")?.typed(&*store)?,
        )))
    }

    pub(crate) async fn call(self, store: &mut PluginStore) -> Answer<Fit> {
        Ok(Ok(match self.0.call_async(store, ()).await?.0 {
            Looked::Fits => Fit::Fits,
            Looked::Changes => Fit::Changes,
            Looked::Stops => Fit::Stops,
        }))
    }
}
