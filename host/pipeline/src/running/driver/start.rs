//! Builds a driver from the ledger's facts.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::RwLock;
use weir_ledger::LedgerError;
use weir_protocol::decide::Owed;
use weir_protocol::rewrite::RewriteNotes;
use weir_protocol::{
    Answer, Durable, Generation, Label, Labels, Manifest, PipelineFacts, PipelineState, Resolution,
    SinkId,
};
use weir_records::Profile;
use weir_records::schema::Wanted;
use weir_records::source::{
    BatchLimits, MAX_BATCH_BYTES, MAX_BATCH_RECORDS, MAX_LARGE_BATCH_BYTES, MAX_RECORD_BYTES,
};
use weir_steps::Stepped;

use crate::base::checkpoint::CheckpointRequests;
use crate::base::clock::Age;
use crate::base::settings::{CheckpointConfig, DEAD_LETTER_SINK, Settings};
use crate::base::spooled::is_spooled;
use crate::base::stop::Stop;
use crate::base::{clock, codes, target_names};
use crate::effects::attempts::Attempts;
use crate::effects::commit::{Committers, Opened};
use crate::effects::connections::Share;
use crate::effects::context::Context;
use crate::effects::effect::Effects;
use crate::effects::ids::Ids;
use crate::effects::monitor::SharedMonitor;
use crate::effects::reread::Replay;
use crate::effects::schemas::{Declared, Schemas};
use crate::effects::spools::Spools;
use crate::recovery::filled::Unfilled;
use crate::recovery::reconfigured::{self, Changes};
use crate::recovery::restored;

use crate::recovery::sweep::Sweeper;
use crate::status::budget::{self, Ages};
use crate::writing::deferred::{self, Notes, Surroundings};

use super::delivery::{self, Deliveries};
use super::settle::Inherited;
use super::{
    COMMIT_GRACE, Commits, Decisions, Driver, Ending, GenerationSetup, Lanes, Phase, Purpose,
    SightingSaver, SourceFigures,
};

impl<'a> Driver<'a> {
    /// Raises the generation, and returns a driver that can commit. The source and the writers open
    /// in the background.
    pub(super) async fn start(
        mut setup: GenerationSetup<'a>,
        requests: &'a mut CheckpointRequests,
    ) -> Result<Self, Stop> {
        setup.lease.ready().await.map_err(Stop::from_lease)?;
        let known = setup
            .ledger
            .peek(setup.pipeline)
            .await
            .map_err(Stop::from_ledger)?;
        let notes = Arc::new(Notes::new(setup.ledger.clone(), setup.pipeline.clone()));
        let Surroundings {
            spools,
            decided: ages,
            ..
        } = adapt_sinks(&mut setup, notes.clone())?;
        let mut opened = Committers::open(&setup.sinks, known.as_ref()).await?;
        let manifest = reconfigured::manifest(
            setup.settings,
            setup.source.identity(),
            std::mem::take(&mut opened.manifests),
        );
        try_new_addresses(&setup, known.as_ref(), &manifest).await?;
        let facts = raise(&setup, known, manifest).await?;
        setup
            .progress
            .update(|progress| progress.set_manifest(&facts.get().manifest));
        let times = read_times(&setup).await;
        ages.get_or_init(|| decision_ages(&times));
        let (state, permits) = facts.recover()?;
        let noted = noted(&setup, &state).await.map_err(Stop::from_ledger)?;
        let inherited = Inherited {
            unheard_of: facts.unheard_of_repairs()?,
            noted,
            quiet_at: setup.gone.all_quiet_at(facts.get()),
        };
        let sighting = setup
            .ledger
            .sighting(setup.pipeline)
            .await
            .map_err(Stop::from_ledger)?
            .filter(|stored| !stored.is_empty());
        let (mut setup, intake) = add_steps(setup, &opened, &state);
        recall_finished(&mut setup).await?;
        setup.source.recall(state.positions(), sighting.as_deref());
        let generation = facts.get().generation;
        let decided = state.head().epoch;
        tracing::info!(pipeline = %setup.pipeline, %generation, %decided, unconfirmed = state.unconfirmed().count(), "generation raised");
        warn_of_short_lifetimes(&setup, &facts.get().manifest, &opened.profiles);
        if facts.get().manifest.sinks.iter().any(deferred::is_deferred) {
            notes
                .load(generation, decided)
                .await
                .map_err(Stop::from_ledger)?;
        }
        if let Some(spools) = &spools {
            spools.clean(&state, generation).await;
        }

        let purpose = setup.purpose;
        let gone = setup.gone.clone();
        let phase = first_phase(&setup, opened.failed.take());
        let bounded = setup.source.bounded() || !setup.settings.reads_source();
        let context = Arc::new(context(setup, facts.get(), opened, spools));
        let mut commits = Commits::new(context.clone(), purpose, inherited);
        commits.add(permits.into_values().flatten());
        Ok(Self {
            unfilled: Unfilled::find(&context, facts.get()).await?,
            lanes: Lanes::new(
                context.clone(),
                phase.closing().is_none().then(|| state.clone()),
            ),
            window: None,
            decisions: Decisions::new(context.clone(), state),
            deliveries: Deliveries::new(context.clone(), facts.rights()),
            sweeper: Sweeper::start(context.clone(), facts, gone),
            ages: Ages::new(times),
            sighting: SightingSaver::new(context.clone(), sighting),
            figures: SourceFigures::new(intake, decided),
            timers: None,
            context,
            purpose,
            bounded,
            has_caught_up: false,
            phase,
            requests,
            commits,
        })
    }
}

/// Tells the source which schemas the sinks want, and wraps it in the pipeline's steps. Also
/// returns the counter of the source's own records, if steps hide those from the lanes.
fn add_steps<'a>(
    mut setup: GenerationSetup<'a>,
    opened: &Opened,
    state: &PipelineState,
) -> (GenerationSetup<'a>, Option<Arc<Intake>>) {
    // A sink that only checks values needs no schemas from the source if a window stands
    // between them.
    let wanted = Some(wanted_schemas(opened))
        .filter(|wanted| *wanted != Wanted::Values || setup.settings.passes_records_on());
    setup.source.describe_records(wanted.unwrap_or_default());
    let intake;
    let takes_headers = takes_headers(&setup, opened);
    (setup.source, intake) = Stepped::around(
        setup.source,
        &setup.settings.steps,
        &setup.inputs,
        state.positions(),
    );
    if takes_headers {
        setup.source.allow_other_headers();
    }
    (setup, intake)
}

/// The phase in which a generation begins. It closes at once if it only settles, or if a sink has
/// failed to open.
fn first_phase(setup: &GenerationSetup<'_>, failed: Option<Stop>) -> Phase {
    let mut phase = Phase::Recovering;
    if setup.purpose == Purpose::SettleOnly || failed.is_some() {
        // The grace period counts from an earlier stop request, if there was one.
        phase.close(
            Ending::ShutDown,
            Some(setup.shutdown.asked_since().unwrap_or_else(clock::now) + COMMIT_GRACE),
        );
    }
    if let Some(stop) = failed {
        phase.fail(stop);
    }
    phase
}

/// Reads when the ledger's facts were written. If that fails, their ages count as unknown.
async fn read_times(setup: &GenerationSetup<'_>) -> Times {
    setup.ledger.times(setup.pipeline).await.unwrap_or_else(|error| { tracing::warn!(pipeline = %setup.pipeline, %error, "ages of earlier decisions are not known"); Times::default() })
}

fn decision_ages(times: &Times) -> BTreeMap<Epoch, Age> {
    times
        .decided
        .iter()
        .map(|(epoch, written)| (*epoch, Age::of(Some(written.age))))
        .collect()
}

/// Tells the source, page by page, which splits it has finished in earlier generations.
async fn recall_finished(setup: &mut GenerationSetup<'_>) -> Result<(), Stop> {
    let mut after = None;
    while setup.source.finishes_splits() {
        let mut page = setup
            .ledger
            .finished(setup.pipeline, after.as_ref())
            .await
            .map_err(Stop::from_ledger)?;
        setup
            .source
            .recall_finished(&page)
            .map_err(Stop::from_discovery)?;
        let Some((last, _)) = page.pop_last() else {
            break;
        };
        after = Some(last);
    }
    Ok(())
}

/// Reads what the ledger's notes say about each unconfirmed transaction that could be rewritten.
async fn noted(
    setup: &GenerationSetup<'_>,
    state: &PipelineState,
) -> Result<BTreeMap<Label, RewriteNotes>, LedgerError> {
    let labels: Vec<&Label> = state
        .unconfirmed()
        .filter(|handle| !is_spooled(handle))
        .map(|handle| &handle.transaction.label)
        .collect();
    let notes = if labels.is_empty() {
        Vec::new()
    } else {
        setup.ledger.notes(setup.pipeline).await?
    };
    Ok(labels
        .into_iter()
        .map(|label| (label.clone(), RewriteNotes::of(&notes, label)))
        .collect())
}

/// Checks that something listens at the address of each new target. A raised generation owes its
/// targets a sweep, so a wrong address must be detected first. The check is skipped while older
/// obligations are open, because they have priority.
async fn try_new_addresses(
    setup: &GenerationSetup<'_>,
    known: Option<&PipelineFacts>,
    manifest: &Manifest,
) -> Result<(), Stop> {
    let owes = |facts| {
        !crate::status::owed::Owed::of(facts, &weir_ledger::Times::default())
            .is_ok_and(|owed| owed.is_nothing())
    };
    if setup.purpose != Purpose::Run {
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

/// Replaces each deferred sink with its adapter.
fn adapt_sinks(setup: &mut GenerationSetup<'_>, notes: Arc<Notes>) -> Result<Surroundings, Stop> {
    let ledger = setup.ledger.id();
    let progress = setup.progress.clone();
    let spools = setup
        .endpoints
        .spool_folder(ledger)
        .map(|folder| Arc::new(Spools::new(folder, progress.clone())));
    let keeps_order = setup.settings.keeps_order(setup.source.order());
    let has_steps = !setup.settings.steps.is_empty();
    let around = Surroundings {
        ledger,
        lease: setup.lease.clone(),
        progress,
        spools,
        notes,
        decided: Arc::default(),
        keeps_order,
        has_steps,
    };
    deferred::adapt(&mut setup.sinks, &around)?;
    Ok(around)
}

/// The limits of an epoch, with those that deferred sinks add. A window's input says nothing about
/// the size of its output, and dead letters have limits of their own.
fn checkpoint(setup: &GenerationSetup<'_>) -> CheckpointConfig {
    let sinks = setup
        .sinks
        .values()
        .filter(|sink| setup.settings.passes_records_on() && !sink.takes_dead_letters());
    sinks
        .filter_map(|sink| sink.part_limits())
        .fold(setup.settings.checkpoint, |checkpoint, limits| {
            limits.shorten(checkpoint)
        })
}

/// Whether the source may deliver CSV files with differing headers. Every sink must accept them,
/// and there must be no steps, because a step knows only the first header and would mix up the
/// columns of another.
fn takes_headers(setup: &GenerationSetup<'_>, opened: &Opened) -> bool {
    let mut sinks = setup
        .sinks
        .iter()
        .filter(|(_, sink)| !sink.takes_dead_letters());
    setup.settings.steps.is_empty()
        && sinks.all(|(id, _)| {
            opened
                .profiles
                .get(id)
                .is_some_and(|profile| profile.table.headers)
        })
}

/// Sets up the record ids for the idempotent sinks. The records of a replay queue never change, so
/// they are not tracked.
fn ids(setup: &GenerationSetup<'_>, facts: &PipelineFacts) -> Ids {
    let idempotent = || setup.sinks.values().filter(|sink| sink.is_idempotent());
    let may_change = setup.endpoints.replayed_pipeline().is_none();
    let of_records = idempotent()
        .find(|sink| may_change && !sink.takes_dead_letters())
        .map(|sink| sink.id().clone());
    let prefix = facts.manifest.past.own_ids.then(|| setup.pipeline.clone());
    Ids::new(
        idempotent().map(|sink| sink.id().clone()).collect(),
        prefix,
        of_records,
    )
}

fn schemas(setup: &GenerationSetup<'_>, generation: Generation, opened: &Opened) -> Schemas {
    let of_records = setup
        .sinks
        .iter()
        .filter(|(_, sink)| !sink.takes_dead_letters());
    Schemas {
        declared: of_records
            .filter_map(|(id, _)| {
                Some((
                    id.clone(),
                    Declared::new(&setup.settings.steps, &setup.inputs, id)?,
                ))
            })
            .collect(),
        fixed: setup
            .sinks
            .iter()
            .filter_map(|(id, sink)| Some((id.clone(), sink.fixed_schema()?)))
            .collect(),
        awaited: setup.awaited.clone(),
        generation,
        are_wanted: wanted_schemas(opened) >= Wanted::Columns,
    }
}

/// The most detailed schemas that any sink of records asks for.
fn wanted_schemas(opened: &Opened) -> Wanted {
    let of_records = opened
        .profiles
        .iter()
        .filter(|(id, _)| id.as_str() != DEAD_LETTER_SINK);
    of_records
        .map(|(_, profile)| profile.schemas)
        .max()
        .unwrap_or_default()
}

fn context(
    setup: GenerationSetup<'_>,
    facts: &PipelineFacts,
    opened: Opened,
    spools: Option<Arc<Spools>>,
) -> Context {
    let settings = Settings {
        checkpoint: checkpoint(&setup),
        ..setup.settings.clone()
    };
    let limits = batch_limits(&setup, settings.checkpoint, &opened.profiles);
    let labels = Labels::new(setup.ledger.id(), setup.pipeline.clone());
    let ids = Arc::new(ids(&setup, facts));
    let schemas = Arc::new(schemas(&setup, facts.generation, &opened));
    let servers = setup
        .sinks
        .iter()
        .filter_map(|(id, sink)| Some((id.clone(), sink.server()?)));
    let connections = Arc::new(Share::new(servers.collect(), facts.manifest.lanes));
    let effects = Effects {
        schemas,
        ids,
        connections,
        lease: setup.lease,
        monitor: SharedMonitor::new(facts),
        generation: facts.generation,
    };
    let GenerationSetup {
        endpoints,
        inputs,
        sinks,
        ledger,
        shutdown,
        progress,
        ..
    } = setup;
    Context {
        pipeline: setup.pipeline.clone(),
        manifest: facts.manifest.clone(),
        order: setup.source.order(),
        finishes_splits: setup.source.finishes_splits(),
        replay: Replay {
            source: Arc::new(RwLock::new(setup.source)),
            limits,
            effects: effects.clone(),
        },
        committers: Committers::acting(opened, effects.clone()),
        attempts: Attempts::default(),
        parked: Arc::default(),
        settings,
        shortening: setup.shortening,
        spools,
        labels,
        endpoints,
        inputs,
        sinks,
        effects,
        ledger,
        shutdown,
        progress,
    }
}

/// Warns of targets that expire prepared transactions too soon. `weir check` refuses such a
/// configuration. A run only warns, because owed transactions are more likely to expire if the host
/// does not start.
fn warn_of_short_lifetimes(
    setup: &GenerationSetup<'_>,
    manifest: &Manifest,
    profiles: &BTreeMap<SinkId, Profile>,
) {
    for (id, lifetime) in profiles
        .iter()
        .filter_map(|(id, profile)| Some((id, profile.prepared_lifetime?)))
    {
        let call = Duration::from_millis(manifest.sink(id).map_or(0, |sink| sink.call_ms));
        if let Some(message) = budget::too_short(setup.settings, id, lifetime, call) {
            tracing::warn!(pipeline = %setup.pipeline, code = codes::CONFIG_EXPIRY_BUDGET.text, "{message}");
        }
    }
}

/// The largest batches that every sink of records takes.
fn batch_limits(
    setup: &GenerationSetup<'_>,
    checkpoint: CheckpointConfig,
    profiles: &BTreeMap<SinkId, Profile>,
) -> BatchLimits {
    // An epoch ends at a batch boundary, so a batch is no larger than an epoch may become.
    let records = setup
        .shortening
        .records(checkpoint.records)
        .map_or(MAX_BATCH_RECORDS, |most| {
            most.min(MAX_BATCH_RECORDS.into()) as u32
        });
    let ends = setup.settings.needs_record_ends();
    let mut limits = BatchLimits {
        bytes: MAX_LARGE_BATCH_BYTES,
        record_bytes: MAX_RECORD_BYTES,
        records,
        ends,
    };
    for profile in setup
        .sinks
        .iter()
        .filter(|(_, sink)| !sink.takes_dead_letters())
        .map(|(id, _)| profiles.get(id))
    {
        let bytes = profile.map_or(MAX_BATCH_BYTES, Profile::batch_bytes);
        limits.bytes = limits.bytes.min(bytes);
        let Some(profile) = profile else { continue };
        limits.ends |= profile.ends;
        limits.record_bytes = limits.record_bytes.min(if profile.long_records {
            MAX_RECORD_BYTES
        } else {
            bytes
        });
        limits.records = limits
            .records
            .min(profile.max_batch_records.unwrap_or(MAX_BATCH_RECORDS));
    }
    limits
}

/// Records abandoned commits as resolved. The sweep skips abandoned aborts itself.
async fn abandon(setup: &GenerationSetup<'_>, changes: &Changes) -> Result<(), Stop> {
    for sacrifice in changes.sacrifices() {
        tracing::warn!(pipeline = %setup.pipeline, "given up, {sacrifice}");
    }
    for obligation in &changes.given_up {
        if let Owed::Commit { label, .. } = &obligation.owed {
            setup.lease.ready().await.map_err(Stop::from_lease)?;
            let resolution = Resolution {
                label: label.clone(),
                answer: Answer::Committed,
            };
            setup
                .ledger
                .resolve(setup.pipeline, &resolution)
                .await
                .map_err(Stop::from_ledger)?;
        }
    }
    Ok(())
}

/// Logs each warning about a changed configuration once per process. Runs before the generation is
/// raised, because later generations no longer see the change.
async fn tell(setup: &GenerationSetup<'_>, changes: &Changes) {
    let times = setup.ledger.times(setup.pipeline).await.unwrap_or_default();
    for warning in changes.warnings(&times, setup.source.as_ref()) {
        if setup.progress.is_news(&warning.about)
            && let Some(text) = warning.text
        {
            tracing::warn!(pipeline = %setup.pipeline, "{text}");
        }
    }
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
    setup.lease.ready().await.map_err(Stop::from_lease)?;
    setup
        .ledger
        .replace_names(setup.pipeline, facts.generation, &names)
        .await
        .map_err(Stop::from_ledger)?;
    tracing::warn!(
        pipeline = %setup.pipeline,
        "removed a password from the ledger, where it stood in the target's name {name}. Earlier backups still hold it, so change it"
    );
    Ok(())
}

/// Checks that the manifest can settle what is owed, and raises the generation.
async fn raise(
    setup: &GenerationSetup<'_>,
    mut known: Option<PipelineFacts>,
    mut manifest: Manifest,
) -> Result<Durable<PipelineFacts>, Stop> {
    if let Some(facts) = &mut known {
        remove_passwords(setup, facts, &manifest).await?;
    }
    let changes = Changes::find(known.as_ref(), &mut manifest, setup.settings)?;
    if let Some(stop) = changes.refusal(&manifest) {
        return Err(stop);
    }
    tell(setup, &changes).await;
    abandon(setup, &changes).await?;
    if let Some(facts) = &known {
        let unnoticed = setup.unused_for.map(|unused| {
            restored::unnoticed(facts.head.epoch, &facts.manifest, &manifest.sinks, unused)
        });
        for text in unnoticed
            .into_iter()
            .flatten()
            .filter(|text| setup.progress.is_news(text))
        {
            tracing::warn!(pipeline = %setup.pipeline, "{text}");
        }
        delivery::tell_change(setup.pipeline, facts, &manifest);
        manifest.after_silence = setup.gone.may_be_alive(facts);
    }
    let seen = known.map_or(Generation(0), |facts| facts.generation);
    setup.lease.ready().await.map_err(Stop::from_lease)?;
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
