//! The optional export `weir:sink/joint`.

use wasmtime::component::{ComponentType, Func, Instance, Lower};
use weir_protocol::Verdict;
use weir_records::CommitCall;

use super::convert::{lift_verdict, lower};
use super::sink::wit;
use super::{Answer, RawError, function};
use crate::store::PluginStore;
use crate::version::JOINT;

#[derive(ComponentType, Lower)]
#[component(record)]
struct Decided<'a> {
    transaction: wit::Transaction<'a>,
    handle: &'a [u8],
}

type Verdicts = (Result<Vec<wit::Verdict>, wit::Error>,);

pub(crate) struct Joint(Func);

impl Joint {
    /// Finds the function in an instance that has the export, and checks its type.
    pub(crate) fn find(
        store: &mut PluginStore,
        instance: &Instance,
    ) -> wasmtime::Result<Option<Self>> {
        if instance
            .get_export_index(&mut *store, None, JOINT)
            .is_none()
        {
            return Ok(None);
        }
        let commit_all = function(store, instance, JOINT, "commit-all")?;
        commit_all.typed::<(&[Decided<'_>],), Verdicts>(&*store)?;
        Ok(Some(Self(commit_all)))
    }

    pub(crate) async fn commit_all(
        &self,
        store: &mut PluginStore,
        rights: &[CommitCall<'_>],
    ) -> Answer<Vec<Verdict>> {
        let all: Vec<_> = rights
            .iter()
            .map(|right| Decided {
                transaction: lower(right.transaction()),
                handle: right.handle(),
            })
            .collect();
        let commit_all = self.0.typed::<(&[Decided<'_>],), Verdicts>(&*store)?;
        let (answer,) = commit_all.call_async(store, (&all,)).await?;
        Ok(answer
            .map(|verdicts| verdicts.into_iter().map(lift_verdict).collect())
            .map_err(RawError::from))
    }
}
