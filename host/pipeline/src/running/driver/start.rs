//! Builds a driver from the ledger's facts. `tables` makes the sinks of routed tables, `raise`
//! raises the generation, and `context` builds what its tasks share. `admit` adds further routed
//! tables to the running generation.

mod admit;
mod context;
mod raise;
mod tables;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use weir_ledger::Times;
use weir_protocol::notes::Note;
use weir_protocol::rewrite::RewriteNotes;
use weir_protocol::{Epoch, Label, Manifest, PipelineState, SinkId};
use weir_records::Profile;
use weir_records::schema::Wanted;
use weir_steps::{Intake, Stepped};

use crate::base::checkpoint::CheckpointRequests;
use crate::base::clock::Age;
use crate::base::stop::Stop;
use crate::base::{clock, codes};
use crate::effects::commit::{Committers, OpenedCommitters};
use crate::effects::spools::Spools;
use crate::recovery::filled::UnfilledTables;
use crate::recovery::sweep::Sweeper;
use crate::recovery::{reconfigured, routed};
use crate::status::budget::{self, Ages};
use crate::writing::dead_letters::late::LateLetterStore;
use crate::writing::deferred::{self, AdapterSetup, NoteCache};

use super::delivery::Deliveries;
use super::settle::Inherited;
use super::{
    COMMIT_GRACE, Commits, Decisions, Driver, DriverPhase, GenerationEnd, GenerationPurpose,
    GenerationSetup, Lanes, ScanStateSaver, SnapshotWaits, SourceFigures, migrate,
};
use context::{build_context, wanted_schemas};
use raise::{raise, try_new_addresses};

impl<'a> Driver<'a> {
    /// Raises the generation, and returns a driver that can commit. The source and the writers open
    /// in the background.
    pub(super) async fn start(
        mut setup: GenerationSetup<'a>,
        requests: &'a mut CheckpointRequests,
    ) -> Result<Self, Stop> {
        setup.lease.ready().await?;
        let known = setup.ledger.peek(setup.pipeline).await?;
        let tables = tables::add_sinks(&mut setup, known.as_ref()).await?;
        let notes = Arc::new(NoteCache::new(setup.ledger.clone(), setup.pipeline.clone()));
        let adapters = adapt_sinks(&mut setup, notes.clone())?;
        let spools = adapters.spools.clone();
        let memory = setup.settings.route.as_ref().map(|_| &*setup.route_memory);
        let mut opened = Committers::open(&setup.sinks, known.as_ref(), memory).await?;
        let mut manifest = reconfigured::manifest(
            setup.settings,
            setup.source.identity(),
            std::mem::take(&mut opened.manifests),
        );
        manifest.past.tables = tables;
        routed::refuse_shared_targets(setup.settings, &manifest)?;
        try_new_addresses(&setup, known.as_ref(), &manifest).await?;
        let facts = raise(&mut setup, known, manifest).await?;
        let times = read_times(&setup).await;
        let stored_notes = setup.ledger.notes(setup.pipeline).await?;
        setup.progress.update(|progress| {
            progress.set_manifest(&facts.get().manifest);
            progress.recall(facts.get(), &stored_notes, &times);
        });
        adapters.decided.get_or_init(|| decision_ages(&times));
        let (state, permits) = facts.recover()?;
        let inherited = Inherited {
            unheard_of: facts.unheard_of_repairs()?,
            noted: noted(&stored_notes, &state),
            quiet_at: setup.quiet_times.all_quiet_at(facts.get()),
        };
        let scan_state = setup.ledger.scan_state(setup.pipeline).await?;
        if state.head().epoch == Epoch::GENESIS {
            // Only `weir reset` stores an empty scan state.
            let was_reset = scan_state.as_ref().is_some_and(Vec::is_empty);
            setup.source.note_new_pipeline(was_reset);
        }
        let scan_state = scan_state.filter(|stored| !stored.is_empty());
        let copies = migrate::trackers(&setup, &opened, facts.get(), &state).await?;
        let (mut setup, intake) = add_steps(setup, &opened, &state);
        recall_finished(&mut setup).await?;
        setup
            .source
            .recall(state.positions(), scan_state.as_deref());
        let generation = facts.get().generation;
        let decided = state.head().epoch;
        tracing::info!(pipeline = %setup.pipeline, %generation, last_checkpoint = %decided, pending_commits = state.unconfirmed().count(), "generation raised");
        warn_of_short_lifetimes(&setup, &facts.get().manifest, &opened.profiles);
        if facts.get().manifest.sinks.iter().any(deferred::is_deferred) {
            notes.load(generation, decided).await?;
        }
        if let Some(spools) = &spools {
            spools.clean(&state, generation).await;
        }

        let purpose = setup.purpose;
        let quiet_times = setup.quiet_times.clone();
        let phase = first_phase(&setup, opened.failed.take());
        let bounded = setup.source.bounded() || !setup.settings.reads_source();
        let context = Arc::new(build_context(setup, facts.get(), opened, spools, copies));
        let mut commits = Commits::new(context.clone(), purpose, inherited);
        commits.add(permits.into_values().flatten());
        Ok(Self {
            unfilled: UnfilledTables::find(&context, facts.get()).await?,
            lanes: Lanes::new(
                context.clone(),
                phase.closing().is_none().then(|| state.clone()),
            ),
            window: None,
            decisions: Decisions::new(context.clone(), state),
            deliveries: Deliveries::new(context.clone(), facts.rights()),
            sweeper: Sweeper::start(context.clone(), facts, quiet_times),
            snapshots: SnapshotWaits::new(&context),
            ages: Ages::new(times),
            scan_state: ScanStateSaver::new(context.clone(), scan_state),
            figures: SourceFigures::new(intake, decided),
            timers: None,
            adapters,
            published_at: clock::now(),
            context,
            purpose,
            bounded,
            has_caught_up: false,
            awaits_truncate: false,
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
    opened: &OpenedCommitters,
    state: &PipelineState,
) -> (GenerationSetup<'a>, Option<Arc<Intake>>) {
    // A sink that only checks values needs no schemas from the source if a window stands
    // between them.
    let wanted = Some(wanted_schemas(opened))
        .filter(|wanted| *wanted != Wanted::Values || setup.settings.passes_records_on());
    setup.source.describe_records(wanted.unwrap_or_default());
    if setup.settings.route.is_some() {
        setup.source.mix_schemas();
    }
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
fn first_phase(setup: &GenerationSetup<'_>, failed: Option<Stop>) -> DriverPhase {
    let mut phase = DriverPhase::Recovering;
    if setup.purpose == GenerationPurpose::SettleOnly || failed.is_some() {
        // The grace period counts from an earlier stop request, if there was one.
        phase.close(
            GenerationEnd::ShutDown,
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
    setup
        .ledger
        .times(setup.pipeline)
        .await
        .unwrap_or_else(|error| {
            tracing::warn!(
            pipeline = %setup.pipeline,
            %error,
            "cannot read from the ledger when earlier checkpoints completed",
            );
            Times::default()
        })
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
            .await?;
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

/// What the ledger's notes say about each unconfirmed transaction that could be rewritten.
fn noted(notes: &[Note], state: &PipelineState) -> BTreeMap<Label, RewriteNotes> {
    let handles = state.unconfirmed().filter(|handle| !handle.is_spooled());
    let labels = handles.map(|handle| &handle.transaction.label);
    labels
        .map(|label| (label.clone(), RewriteNotes::of(notes, label)))
        .collect()
}

/// Replaces each deferred sink with its adapter.
fn adapt_sinks(
    setup: &mut GenerationSetup<'_>,
    notes: Arc<NoteCache>,
) -> Result<AdapterSetup, Stop> {
    let ledger = setup.ledger.id();
    let progress = setup.progress.clone();
    let spools = setup
        .endpoints
        .spool_folder(ledger)
        .map(|folder| Arc::new(Spools::new(folder, progress.clone())));
    let keeps_order = setup.settings.keeps_order(setup.source.order());
    let adapter_setup = AdapterSetup {
        ledger,
        lease: setup.lease.clone(),
        progress,
        spools,
        notes,
        decided: Arc::default(),
        keeps_order,
        letters: LateLetterStore {
            ledger: setup.ledger.clone(),
            lease: setup.lease.clone(),
            progress: setup.progress.clone(),
            owner: setup
                .endpoints
                .replayed_pipeline()
                .unwrap_or(setup.pipeline)
                .clone(),
            limits: setup.settings.dead_letters.clone(),
            has_steps: !setup.settings.steps.is_empty(),
        },
    };
    deferred::adapt(&mut setup.sinks, &adapter_setup)?;
    Ok(adapter_setup)
}

/// Whether the source may deliver CSV files with differing headers. Every sink must accept them,
/// and there must be no steps and no `route`, which know only the first header and would mix up the
/// columns of another.
fn takes_headers(setup: &GenerationSetup<'_>, opened: &OpenedCommitters) -> bool {
    setup.settings.steps.is_empty()
        && setup.settings.route.is_none()
        && setup.record_sinks().all(|id| {
            opened
                .profiles
                .get(id)
                .is_some_and(|profile| profile.table.headers)
        })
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
