//! The plugin of the deferred sink.

use std::sync::Arc;

use async_trait::async_trait;
use weir_pipeline::deferred::DeferredSink;
use weir_protocol::Lane;
use weir_records::{
    Batch, Call, Cause, OpenRequest, PluginError, Profile, SendCall, Sender, SenderInstance,
};

use super::{HostSink, failed};
use crate::deferred::Body;
use crate::host::Host;
use crate::kinds::Kind;
use crate::target::Trouble;
use crate::{Sabotage, calls};

#[async_trait]
impl DeferredSink for HostSink {
    fn plugin_name(&self) -> &str {
        "simulated"
    }

    fn open_request(&self, lane: Lane) -> OpenRequest {
        self.request(lane)
    }

    async fn reach(&self) -> Result<(), PluginError> {
        Ok(())
    }

    async fn open_sender(&self) -> Result<Sender, PluginError> {
        calls::of_deferred(&self.host, "open".to_owned(), |_| Ok(()))
            .await
            .map_err(|trouble| failed(Call::Open, &trouble))?;
        let world = &self.host.world;
        let deferred = world.deferred.borrow();
        let records = deferred
            .part_records
            .unwrap_or_else(|| world.dice.one_of([1, 2, 3, 5, 8]));
        let profile = Profile {
            max_batch_records: Some(records),
            labels_kept: deferred.keys_kept,
            ..self.profile()
        };
        Ok(Sender::new(
            Box::new(Instance {
                host: self.host.clone(),
                number: world.steps(),
            }),
            profile,
        ))
    }
}

struct Instance {
    host: Arc<Host>,
    number: u64,
}

#[async_trait]
impl SenderInstance for Instance {
    async fn send(
        &mut self,
        SendCall {
            key,
            part,
            sent_before,
            ..
        }: SendCall<'_>,
        _profile: &Profile,
    ) -> Result<(), PluginError> {
        let (world, from) = (&self.host.world, self.host.name.clone());
        if world.sabotages(Sabotage::AcceptsAPartUnsent) && world.dice.percent(20) {
            return Ok(());
        }
        let key = if world.sabotages(Sabotage::RepeatsUnderANewKey) {
            format!("{key}-{}", self.number)
        } else {
            key.to_owned()
        };
        if world.deferred.borrow().holds_splits {
            let refusal = PluginError::new(
                "simulated",
                Call::Send,
                weir_records::codes::PLUGIN_BAD_DATA,
                "",
            );
            return Err(refusal.with_cause(Some(Cause::StoredNothing)));
        }
        let body = body_of(part);
        world
            .deferred
            .borrow_mut()
            .ages
            .push((key.clone(), sent_before));
        // A target may check a request before it looks at the key, and may fail after it has stored
        // records. The file of a refused part is known by its key, which that fault changes.
        let splits =
            world.deferred.borrow().splits && !world.sabotages(Sabotage::RepeatsUnderANewKey);
        let [fails_early, fails_late] = [15, 5].map(|share| splits && world.dice.percent(share));
        // These faults show only if the target changes its mind about a part.
        let is_repeat = world.deferred.borrow().bodies.contains_key(&key);
        let needs_refusal = world.sabotages(if is_repeat {
            Sabotage::SplitsAfterALostAnswer
        } else {
            Sabotage::NotesNoSplit
        });
        let fails_early =
            fails_early || splits && needs_refusal && body.len() > 1 && world.dice.percent(60);
        let is_lost = world.sabotages(Sabotage::SplitsAfterALostAnswer);
        let trouble = move || {
            if is_lost {
                Trouble::Unavailable
            } else {
                Trouble::BadData
            }
        };
        let (what, late) = (format!("send {key}"), move |()| {
            if fails_late { Err(trouble()) } else { Ok(()) }
        });
        let answer = calls::of_deferred(&self.host, what, move |world| {
            world
                .receives(&from, &key, &body, fails_early)
                .and_then(late)
        })
        .await;
        let stored_nothing = match answer {
            Err(Trouble::BadData) => {
                !fails_late || world.sabotages(Sabotage::SplitsWhatIsPartlyStored)
            }
            _ => world.sabotages(Sabotage::SplitsAfterALostAnswer),
        };
        let signed = |error: PluginError| match splits && stored_nothing {
            true => PluginError::new("simulated", Call::Send, error.code(), error.message())
                .with_cause(Some(Cause::StoredNothing)),
            false => error,
        };
        if world.sabotages(Sabotage::RepairsByOtherLimits)
            && !world.calm.get()
            && world.dice.percent(20)
        {
            world.resolve_parts_as_lost();
            world
                .deferred
                .borrow_mut()
                .spool_folders()
                .for_each(|files| files.clear());
            self.host.kill(Kind::Crash);
        }
        answer.map_err(|trouble| {
            signed(failed(Call::Send, &trouble))
                .with_target(String::new(), world.deferred.borrow().retry_after)
        })
    }

    fn is_usable(&self) -> bool {
        true
    }

    async fn finish(self: Box<Self>) -> Result<(), PluginError> {
        Ok(())
    }
}

fn body_of(part: &[Batch]) -> Body {
    let mut body = Body::new();
    for run in part {
        for (number, value) in (run.first..).zip(run.values()) {
            body.push((
                (run.split.clone(), number),
                String::from_utf8_lossy(value.unwrap()).into_owned(),
            ));
        }
    }
    body
}
