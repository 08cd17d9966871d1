//! The optional export `weir:timer/timer`.

use std::time::Duration;

use wasmtime::component::{Instance, TypedFunc};

use super::{Answer, ErrorKind, RawError};
use crate::store::PluginStore;
use crate::version::TIMER as INTERFACE;

type Ticked = Result<Option<u32>, String>;

#[derive(Clone, Copy)]
pub(crate) struct Timer(TypedFunc<(bool,), (Ticked,)>);

impl Timer {
    /// Finds the timer of an instance that has one, and checks its type.
    pub(super) fn find(
        store: &mut PluginStore,
        instance: &Instance,
    ) -> wasmtime::Result<Option<Self>> {
        let Some(interface) = instance.get_export_index(&mut *store, None, INTERFACE) else {
            return Ok(None);
        };
        let tick = instance.get_export_index(&mut *store, Some(&interface), "tick");
        let tick = tick
            .ok_or_else(|| wasmtime::Error::msg(format!("`{INTERFACE}` has no function `tick`")))?;
        Ok(Some(Self(instance.get_typed_func(store, tick)?)))
    }

    pub(crate) async fn tick(
        self,
        store: &mut PluginStore,
        last: bool,
    ) -> Answer<Option<Duration>> {
        let (answer,) = self.0.call_async(store, (last,)).await?;
        Ok(match answer {
            Ok(delay_ms) => Ok(delay_ms.map(|delay_ms| Duration::from_millis(delay_ms.into()))),
            Err(message) => Err(RawError::new(ErrorKind::Unavailable, message)),
        })
    }
}
