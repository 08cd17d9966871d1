//! Compares the configuration with the ledger, and raises the next generation if the two agree.

use weir_ledger::{LedgerError, Times};
use weir_protocol::decide::Owed;
use weir_protocol::question::AnsweredEvents;
use weir_protocol::{
    Answer, Durable, Generation, Labels, Manifest, PipelineFacts, Resolution, SinkId,
};

use crate::base::stop::Stop;
use crate::base::target_names;
use crate::ports::endpoints::Endpoints;
use crate::recovery::earlier_run::NewPipeline;
use crate::recovery::reconfigured::Changes;
use crate::recovery::restored;
use crate::recovery::unsettled::describe_obligation;
use crate::running::driver::{GenerationPurpose, GenerationSetup, delivery};

/// Checks that the manifest can settle what is owed, and raises the generation.
pub(super) async fn raise(
    setup: &mut GenerationSetup<'_>,
    mut known: Option<PipelineFacts>,
    mut manifest: Manifest,
) -> Result<Durable<PipelineFacts>, Stop> {
    if let Some(facts) = &mut known {
        remove_passwords(setup, facts, &manifest).await?;
    }
    let changes = compare(setup, known.as_ref(), &mut manifest).await?;
    refuse_earlier_run(setup, known.as_ref(), &manifest).await?;
    if let Some(facts) = known
        .as_ref()
        .filter(|_| setup.ledger.lacks_witness(setup.pipeline))
    {
        let times = setup.ledger.times(setup.pipeline).await?;
        restored::check_without_witness(facts, &manifest.sinks, &times, &setup.answers)?;
    }
    give_up(setup, &changes).await?;
    if let Some(facts) = &known {
        let unnoticed = setup.unused_for.map(|unused| {
            restored::unnoticed(facts.head.epoch, &facts.manifest, &manifest.sinks, unused)
        });
        for text in unnoticed
            .into_iter()
            .flatten()
            .filter(|text| setup.progress.is_new_warning(text))
        {
            tracing::warn!(pipeline = %setup.pipeline, "{text}");
        }
        delivery::log_change(setup.pipeline, facts, &manifest);
        manifest.after_silence = setup.quiet_times.may_be_alive(facts);
    }
    let seen = known.map_or(Generation(0), |facts| facts.generation);
    setup.lease.ready().await?;
    setup
        .ledger
        .raise_generation(setup.pipeline, seen, &manifest)
        .await
        .map_err(|error| match error {
            // Restart instead of ending the host. If another host really runs the pipeline, the
            // lease detects that.
            LedgerError::Fenced { found, .. } => Stop::raised_unheard(found),
            error => Stop::from_ledger(error),
        })
}

/// Checks that something listens at the address of each new target. A raised generation owes its
/// targets a sweep, so a wrong address must be detected first. The check is skipped while older
/// obligations are open, because they have priority.
pub(super) async fn try_new_addresses(
    setup: &GenerationSetup<'_>,
    known: Option<&PipelineFacts>,
    manifest: &Manifest,
) -> Result<(), Stop> {
    let owes = |facts| {
        !crate::status::owed::Owed::of(facts, &Times::default()).is_ok_and(|owed| owed.is_nothing())
    };
    if setup.purpose != GenerationPurpose::Run {
        return Ok(());
    }
    for (id, sink) in &setup.sinks {
        let before = known
            .and_then(|facts| facts.manifest.sink(id))
            .map(|sink| &sink.target);
        let now = manifest.sink(id).map(|sink| &sink.target);
        let is_new = before != now
            || known.is_some_and(|facts| facts.head.epoch == weir_protocol::Epoch::GENESIS);
        if is_new && !known.is_some_and(owes) {
            sink.try_address(now.map_or("", String::as_str))
                .await
                .map_err(|error| Stop::from_plugin(id, error))?;
        }
    }
    Ok(())
}

async fn remove_passwords(
    setup: &GenerationSetup<'_>,
    facts: &mut PipelineFacts,
    manifest: &Manifest,
) -> Result<(), Stop> {
    let names = target_names::clean_facts(facts, &manifest.sinks);
    let Some(name) = names.values().next() else {
        return Ok(());
    };
    setup.lease.ready().await?;
    setup
        .ledger
        .replace_names(setup.pipeline, facts.generation, &names)
        .await?;
    tracing::warn!(
        pipeline = %setup.pipeline,
        "removed a password from the ledger, where it was part of the target's name {name}. \
         Earlier backups of the ledger still contain the password, so change it"
    );
    Ok(())
}

/// Compares the manifest with the ledger, and fails if a change needs an operator's answer. Later
/// generations no longer see a change that a manifest has recorded. So a generation that reads
/// nothing starts without those changes, and leaves the question to the next one that reads.
async fn compare(
    setup: &mut GenerationSetup<'_>,
    known: Option<&PipelineFacts>,
    manifest: &mut Manifest,
) -> Result<Changes, Stop> {
    let configured = manifest.clone();
    let changes = Changes::find(known, manifest, setup.settings, &setup.answers)?;
    if let Some(stop) = changes.refusal() {
        return Err(stop);
    }
    let Some(facts) = known.filter(|_| {
        changes
            .question(&Times::default(), &*setup.source)
            .is_some()
    }) else {
        return Ok(changes);
    };
    let with_gaps = Vec::from_iter(changes.sinks_with_gaps());
    let writes_nothing_new = setup.purpose == GenerationPurpose::SettleOnly
        || (!setup.settings.reads_source() && with_gaps.is_empty());
    if !writes_nothing_new {
        let times = setup.ledger.times(setup.pipeline).await.unwrap_or_default();
        return changes
            .question(&times, &*setup.source)
            .map_or(Ok(changes), Err);
    }
    *manifest = configured;
    manifest.sinks.retain(|it| !with_gaps.contains(&&it.sink));
    setup.sinks.retain(|id, _| !with_gaps.contains(&id));
    if let (Some(window), Some(before)) = (&mut manifest.window, &facts.manifest.window) {
        window.steps.clone_from(&before.steps);
    }
    Ok(Changes::find(
        known,
        manifest,
        setup.settings,
        &setup.answers,
    )?)
}

/// Fails if a pipeline or a routed table that is new to the ledger may have run before, unless an
/// operator has allowed it to start.
async fn refuse_earlier_run(
    setup: &GenerationSetup<'_>,
    known: Option<&PipelineFacts>,
    manifest: &Manifest,
) -> Result<(), Stop> {
    if may_repeat_earlier_run(&*setup.endpoints, &setup.answers) {
        return Ok(());
    }
    let new = NewPipeline {
        manifest,
        source: &*setup.source,
    };
    let siblings = setup.endpoints.siblings();
    if known.is_none() {
        new.check(&*setup.ledger, setup.pipeline, siblings).await?;
    }
    let labels = Labels::new(setup.ledger.id(), setup.pipeline.clone());
    let is_new = |id: &SinkId| match known {
        None => true,
        Some(facts) => {
            manifest.past.tables.contains_key(id) && !facts.manifest.past.tables.contains_key(id)
        }
    };
    for (id, sink) in setup.sinks.iter().filter(|(id, _)| is_new(id)) {
        new.check_target(&*setup.ledger, &**sink, &labels.mark(id), siblings)
            .await?;
    }
    Ok(())
}

/// Whether the signs of an earlier run do not matter.
pub(super) fn may_repeat_earlier_run(endpoints: &dyn Endpoints, answers: &AnsweredEvents) -> bool {
    answers.allows_new_start() || endpoints.is_trial() || endpoints.replayed_pipeline().is_some()
}

/// Records the commits that an operator has given up as resolved. The sweep skips such aborts
/// itself.
async fn give_up(setup: &GenerationSetup<'_>, changes: &Changes) -> Result<(), Stop> {
    for obligation in &changes.given_up {
        let text = describe_obligation(obligation);
        tracing::info!(pipeline = %setup.pipeline, "given up, as an operator has answered: {text}");
        if let Owed::Commit { label, .. } = &obligation.owed {
            setup.lease.ready().await?;
            let resolution = Resolution {
                label: label.clone(),
                answer: Answer::Committed,
            };
            setup.ledger.resolve(setup.pipeline, &resolution).await?;
        }
    }
    Ok(())
}
