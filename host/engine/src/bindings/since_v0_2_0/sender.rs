//! The export `weir:deferred/sender`. It uses the types of this version, and so their conversions.

use wasmtime::Store;
use wasmtime::component::{Func, Instance};
use weir_records::sink::PARTS_FORMAT;
use weir_records::{Batch, Guarantee, Input, OpenRequest, Profile, Role};

use super::{columns_for, lower_batch, lower_input, lower_setup, wit};
use crate::bindings::{Answer, RawDescription, RawError};
use crate::store::State;
use crate::version::SENDER_EXPORT;

type Opened = (Result<wit::Profile, wit::Error>,);
type Part<'a> = (&'a str, wit::Input<'a>, &'a [wit::RecordBatch<'a>]);
type Sent = (Result<(), wit::Error>,);

/// The functions have borrowed arguments, so each call gives them their types again.
pub(crate) struct Guest {
    describe: Func,
    open: Func,
    send: Func,
}

impl Guest {
    /// Finds the functions in an instance, and checks their types.
    pub(crate) fn new(store: &mut Store<State>, instance: &Instance) -> wasmtime::Result<Self> {
        let interface = instance.get_export_index(&mut *store, None, SENDER_EXPORT);
        let mut find = |name: &str| {
            let index = instance.get_export_index(&mut *store, interface.as_ref(), name);
            let function = index.and_then(|index| instance.get_func(&mut *store, index));
            function.ok_or_else(|| wasmtime::Error::msg(format!("`{SENDER_EXPORT}` has no function `{name}`")))
        };
        let guest = Self { describe: find("describe")?, open: find("open")?, send: find("send")? };
        guest.describe.typed::<(), (wit::Description,)>(&*store)?;
        guest.open.typed::<(wit::Setup<'_>,), Opened>(&*store)?;
        guest.send.typed::<Part<'_>, Sent>(&*store)?;
        Ok(guest)
    }

    pub(crate) async fn describe(&self, store: &mut Store<State>) -> Answer<RawDescription> {
        let describe = self.describe.typed::<(), (wit::Description,)>(&*store)?;
        let (description,) = describe.call_async(store, ()).await?;
        let handle_formats = vec![PARTS_FORMAT.to_owned()];
        Ok(Ok(RawDescription { guarantee: Guarantee::Deferred, handle_formats, ..RawDescription::from(description) }))
    }

    pub(crate) async fn open(&self, store: &mut Store<State>, request: &OpenRequest, role: Role, limit_ms: u32) -> Answer<Profile> {
        let columns = columns_for(request, role);
        let open = self.open.typed::<(wit::Setup<'_>,), Opened>(&*store)?;
        let (answer,) = open.call_async(store, (lower_setup(request, role, &columns, limit_ms),)).await?;
        // The target holds nothing before the decision.
        let lift = |profile: wit::Profile| Profile { prepared_lifetime: None, settle_ms: 0, ..Profile::from(profile) };
        Ok(answer.map(lift).map_err(RawError::from))
    }

    pub(crate) async fn send(&self, store: &mut Store<State>, key: &str, input: &Input, part: &[Batch], profile: &Profile) -> Answer<()> {
        let columns: Vec<&str> = input.columns.iter().map(String::as_str).collect();
        let batches: Vec<wit::RecordBatch<'_>> = part.iter().map(|batch| lower_batch(batch, profile)).collect();
        let send = self.send.typed::<Part<'_>, Sent>(&*store)?;
        let (answer,) = send.call_async(store, (key, lower_input(input.format, &columns), batches.as_slice())).await?;
        Ok(answer.map_err(RawError::from))
    }
}
