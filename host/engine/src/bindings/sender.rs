//! The export `weir:deferred/sender`, which uses the types of `weir:sink`.

use std::time::Duration;

use wasmtime::component::{Func, Instance};
use weir_records::sink::PARTS_FORMAT;
use weir_records::{Guarantee, OpenRequest, Profile, Role, SendCall};

use super::convert::{columns_for, lower_batch, lower_input, lower_setup};
use super::sink::wit;
use super::{Answer, RawDescription, RawError, function};
use crate::store::PluginStore;
use crate::version::Contract;

type Opened = (Result<wit::Profile, wit::Error>,);
type Part<'a> = (
    &'a str,
    wit::Input<'a>,
    &'a [wit::RecordBatch<'a>],
    Option<u32>,
);
type Sent = (Result<(), wit::Error>,);

/// The functions have borrowed arguments, so each call gives them their types again.
pub(crate) struct SenderExports {
    describe: Func,
    open: Func,
    send: Func,
}

impl SenderExports {
    /// Finds the functions in an instance, and checks their types.
    pub(crate) fn new(store: &mut PluginStore, instance: &Instance) -> wasmtime::Result<Self> {
        let mut find = |name: &str| function(store, instance, Contract::Deferred.export(), name);
        let guest = Self {
            describe: find("describe")?,
            open: find("open")?,
            send: find("send")?,
        };
        guest.describe.typed::<(), (wit::Description,)>(&*store)?;
        guest.open.typed::<(wit::Setup<'_>,), Opened>(&*store)?;
        guest.send.typed::<Part<'_>, Sent>(&*store)?;
        Ok(guest)
    }

    pub(crate) async fn describe(&self, store: &mut PluginStore) -> Answer<RawDescription> {
        let describe = self.describe.typed::<(), (wit::Description,)>(&*store)?;
        let (description,) = describe.call_async(store, ()).await?;
        let handle_formats = vec![PARTS_FORMAT.to_owned()];
        Ok(Ok(RawDescription {
            guarantee: Guarantee::Deferred,
            handle_formats,
            ..RawDescription::from(description)
        }))
    }

    pub(crate) async fn open(
        &self,
        store: &mut PluginStore,
        request: &OpenRequest,
        role: Role,
        limit_ms: u32,
    ) -> Answer<Profile> {
        let columns = columns_for(request, role);
        let open = self.open.typed::<(wit::Setup<'_>,), Opened>(&*store)?;
        let (answer,) = open
            .call_async(store, (lower_setup(request, role, &columns, limit_ms),))
            .await?;
        // The target holds nothing before the checkpoint completes.
        let lift = |profile: wit::Profile| Profile {
            prepared_lifetime: None,
            settle_ms: 0,
            joint_commit: false,
            bounds: Default::default(),
            ..Profile::from(profile)
        };
        Ok(answer.map(lift).map_err(RawError::from))
    }

    pub(crate) async fn send(
        &self,
        store: &mut PluginStore,
        call: SendCall<'_>,
        profile: &Profile,
    ) -> Answer<()> {
        let SendCall {
            key,
            input,
            part,
            sent_before,
            ..
        } = call;
        let columns: Vec<&str> = input.columns.iter().map(String::as_str).collect();
        let batches: Vec<wit::RecordBatch<'_>> = part
            .iter()
            .map(|batch| lower_batch(batch, profile, &[]))
            .collect();
        let send = self.send.typed::<Part<'_>, Sent>(&*store)?;
        let (answer,) = send
            .call_async(
                store,
                (
                    key,
                    lower_input(input.format, &columns),
                    batches.as_slice(),
                    sent_before.map(whole_seconds),
                ),
            )
            .await?;
        Ok(answer.map_err(RawError::from))
    }
}

/// Rounds up, so that a part never seems younger than it is.
fn whole_seconds(time: Duration) -> u32 {
    u32::try_from(time.as_millis().div_ceil(1000)).unwrap_or(u32::MAX)
}
