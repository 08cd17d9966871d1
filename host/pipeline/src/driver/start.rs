//! Builds a driver from the ledger's facts.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{RwLock, mpsc};
use tokio::task::JoinSet;
use weir_ledger::LedgerError;
use weir_protocol::decide::Owed;
use weir_protocol::{Answer, Durable, Generation, Labels, Lane, Manifest, PipelineFacts, Positions, Resolution, SinkId};

use crate::budget::{self, Ages};
use crate::changes::{self, Changes};
use crate::clock;
use crate::codes;
use crate::commit::Committers;
use crate::effect::Effects;
use crate::lane::{EpochLimits, Filling, LaneSetup, LetterSink, Role};
use crate::repair::Repair;
use crate::replay::{Attempts, Replay};
use crate::restored;
use crate::stop::Stop;
use crate::sweep::Sweep;
use crate::watch::Watch;
use crate::window::{Files, OutputFiles, Watermark, WindowSetup};
use weir_records::Profile;
use weir_records::source::{BatchLimits, MAX_BATCH_BYTES, MAX_BATCH_RECORDS, MAX_LARGE_BATCH_BYTES, MAX_RECORD_BYTES};
use weir_steps::Stepped;

use super::delivery::Deliveries;
use super::fill::Lanes;
use super::phase::Phase;
use super::settle::Repairs;
use super::sight::Sight;
use super::{Driver, Ending, Generational, MAX_SLICES_PER_DECISION, Purpose, QUEUED_MESSAGES, Sweeping, Unwritten, Work, delivery, open};

impl<'a> Driver<'a> {
    /// Returns a driver that can commit. The source and the writers open in the background.
    pub(super) async fn start(mut work: Generational<'a>) -> Result<Self, Stop> {
        work.lease.ready().await.map_err(Stop::from_lease)?;
        let known = work.ledger.peek(work.pipeline).await.map_err(Stop::from_ledger)?;
        let mut opened = Committers::open(&work.sinks, known.as_ref()).await?;
        let (profiles, sinks, hopeless) =
            (std::mem::take(&mut opened.profiles), std::mem::take(&mut opened.manifests), opened.failed.take());
        let facts = raise(&work, known, changes::manifest(work.settings, work.source.identity(), sinks)).await?;
        let manifest = facts.get().manifest.clone();
        work.progress.update(|progress| {
            progress.set_sinks(&manifest);
            progress.window.take_if(|_| manifest.window.is_none());
        });
        let times = work.ledger.times(work.pipeline).await.unwrap_or_else(|error| {
            tracing::warn!(pipeline = %work.pipeline, %error, "ages of earlier decisions are not known");
            weir_ledger::Times::default()
        });
        let (state, permits) = facts.recover()?;
        let sighting = work.ledger.sighting(work.pipeline).await.map_err(Stop::from_ledger)?;
        let intake;
        (work.source, intake) = Stepped::around(work.source, &work.settings.steps, &work.inputs, state.positions());
        work.source.recall(state.positions(), sighting.as_deref());
        let deliveries = Deliveries::new(facts.rights());
        let unheard_of_repairs = facts.unheard_of_repairs()?;
        let generation = facts.get().generation;
        let labels = Labels::new(work.ledger.id(), work.pipeline.clone());
        let watch = Watch::new(facts.get());
        let effects = Effects { lease: work.lease.clone(), watch: watch.clone(), generation };
        let committers = Committers::acting(opened, effects.clone());
        let debts = facts.get().debts.iter().map(|debt| debt.generation).collect();
        tracing::info!(pipeline = %work.pipeline, %generation, decided = %state.head().epoch, unconfirmed = state.unconfirmed().count(), "generation raised");

        let window = window_setup(&work, &effects);
        let limits = batch_limits(&work, &profiles);
        for (id, lifetime) in profiles.iter().filter_map(|(id, profile)| Some((id, profile.prepared_lifetime?))) {
            // `weir check` refuses this. A run only warns, because owed transactions are more
            // likely to expire if the host does not start.
            let call = Duration::from_millis(manifest.sink(id).map_or(0, |sink| sink.call_ms));
            if let Some(message) = budget::too_short(work.settings, id, lifetime, call) {
                tracing::warn!(pipeline = %work.pipeline, code = codes::CONFIG_EXPIRY_BUDGET.text, "{message}");
            }
        }
        let lifetimes = profiles.iter().filter_map(|(id, profile)| Some((id.clone(), profile.prepared_lifetime?))).collect();
        let bounded = work.source.bounded() || window.as_ref().is_some_and(|window| window.step.close_only);
        let source = Arc::new(RwLock::new(work.source));
        let sinks = Arc::new(work.sinks);
        let attempts = Attempts::new(work.pipeline.clone(), labels.clone(), work.ledger.clone(), effects.clone());
        let replay = Replay { source: source.clone(), limits, effects: effects.clone() };
        let dead_letters = work.settings.dead_letters.as_ref().and_then(|limits| {
            let (sink, _) = sinks.iter().find(|(_, sink)| sink.takes_dead_letters())?;
            Some(LetterSink { sink: sink.clone(), stop_after: limits.stop_after, narrow_at_most: limits.narrow_at_most })
        });
        let repair = Repair {
            pipeline: work.pipeline.clone(),
            sinks: sinks.clone(),
            ledger: work.ledger.clone(),
            attempts: attempts.clone(),
            replay: replay.clone(),
            output: window.as_ref().map(|window| {
                let files = OutputFiles { files: window.files.clone(), input: work.inputs.sinks.clone() };
                Replay { source: Arc::new(RwLock::new(Box::new(files))), ..replay.clone() }
            }),
        };
        let slices = MAX_SLICES_PER_DECISION / (sinks.len() as u64).max(1);
        let counts = Arc::new(Filling::new(EpochLimits {
            records: work.settings.checkpoint.records,
            bytes: work.settings.checkpoint.bytes,
            slices: Some(slices),
        }));
        let (reports, lane_reports) = mpsc::channel(QUEUED_MESSAGES);
        let mut opening = JoinSet::new();
        if work.purpose == Purpose::Run && hopeless.is_none() {
            let setup = LaneSetup {
                pipeline: work.pipeline.clone(),
                lane: Lane(0),
                role: window.map_or(Role::Copy, Role::Add),
                labels,
                source: source.clone(),
                sinks,
                limits,
                counts: counts.clone(),
                effects,
                dead_letters,
                attempts,
                replay,
                committers: committers.clone(),
            };
            opening.spawn(open::open(setup, manifest.clone(), state.clone(), reports));
        }

        let (to_driver, sweep_reports) = mpsc::channel(QUEUED_MESSAGES);
        let sweep = Sweep {
            facts,
            committers: committers.clone(),
            ledger: work.ledger.clone(),
            lease: work.lease.clone(),
            watch: watch.clone(),
            gone: work.gone,
        };
        let sweeper = tokio::spawn(sweep.run(to_driver));
        let mut phase = Phase::Waiting;
        if work.purpose == Purpose::SettleOnly || hopeless.is_some() {
            // The grace period counts from an earlier stop request, if there was one.
            phase.end(Ending::ShutDown, Some(work.shutdown.asked_since().unwrap_or_else(clock::now)));
        }
        hopeless.into_iter().for_each(|stop| phase.fail(stop));
        Ok(Self {
            desk: work.desk,
            source_knows: state.head().epoch,
            recovered_to: state.head().epoch,
            state,
            phase,
            lanes: Lanes {
                handles: Vec::new(),
                count: manifest.lanes as usize,
                window: None,
                opening,
                reports: lane_reports,
                have_filled: false,
                preparing: VecDeque::new(),
                counts,
                intake,
                published: (0, 0, 0),
                assigned: BTreeMap::new(),
                beginnings: Positions::new(),
            },
            permits,
            commits: JoinSet::new(),
            repairs: Repairs { repair, under_way: BTreeSet::new(), unheard_of: unheard_of_repairs, made: BTreeMap::new() },
            deliveries,
            unwritten: Unwritten { confirmations: Vec::new(), since: clock::now() },
            sweeping: Sweeping { debts, first_pass_done: false, task: sweeper, reports: sweep_reports },
            ages: Ages::new(times),
            sight: Sight::new(sighting),
            timers: None,
            unread_due: clock::now(),
            work: Work {
                pipeline: work.pipeline,
                settings: work.settings,
                purpose: work.purpose,
                ledger: work.ledger,
                lease: work.lease,
                shutdown: work.shutdown,
                progress: work.progress,
                source,
                bounded,
                committers,
                manifest,
                lifetimes,
                generation,
                watch,
            },
        })
    }
}

/// The largest batches that every sink of records takes.
fn batch_limits(work: &Generational<'_>, profiles: &BTreeMap<SinkId, Profile>) -> BatchLimits {
    // An epoch ends at a batch boundary, so a batch is no larger than an epoch may become.
    let records = work.settings.checkpoint.records.map_or(MAX_BATCH_RECORDS, |most| most.min(MAX_BATCH_RECORDS.into()) as u32);
    let ends = work.settings.steps.window.is_some();
    let mut limits = BatchLimits { bytes: MAX_LARGE_BATCH_BYTES, record_bytes: MAX_RECORD_BYTES, records, ends };
    for profile in work.sinks.iter().filter(|(_, sink)| !sink.takes_dead_letters()).map(|(id, _)| profiles.get(id)) {
        let bytes = profile.map_or(MAX_BATCH_BYTES, Profile::batch_bytes);
        limits.bytes = limits.bytes.min(bytes);
        let Some(profile) = profile else { continue };
        limits.ends |= profile.ends;
        limits.record_bytes = limits.record_bytes.min(if profile.long_records { MAX_RECORD_BYTES } else { bytes });
        limits.records = limits.records.min(profile.max_batch_records.unwrap_or(MAX_BATCH_RECORDS));
    }
    limits
}

fn window_setup(work: &Generational<'_>, effects: &Effects) -> Option<Arc<WindowSetup>> {
    let (step, ledger) = (work.settings.steps.window.clone()?, work.ledger.id());
    let files = Files { store: work.endpoints.state_store(ledger), ledger, pipeline: work.pipeline.clone(), effects: effects.clone() };
    let (input, wall_clock) = (work.inputs.window.clone(), work.endpoints.wall_clock());
    Some(Arc::new(WindowSetup { step, input, bounded: work.source.bounded(), files, wall_clock, watermark: Watermark::default() }))
}

/// Records abandoned commits as resolved. The sweep skips abandoned aborts itself.
async fn abandon(work: &Generational<'_>, changes: &Changes) -> Result<(), Stop> {
    for sacrifice in changes.sacrifices() {
        tracing::warn!(pipeline = %work.pipeline, "given up, {sacrifice}");
    }
    for obligation in &changes.given_up {
        if let Owed::Commit { label, .. } = &obligation.owed {
            work.lease.ready().await.map_err(Stop::from_lease)?;
            let resolution = Resolution { label: label.clone(), answer: Answer::Committed };
            work.ledger.resolve(work.pipeline, &resolution).await.map_err(Stop::from_ledger)?;
        }
    }
    Ok(())
}

/// Logs each warning once per process. Runs before the generation is raised, because later
/// generations no longer see the change.
async fn tell(work: &Generational<'_>, changes: &Changes) {
    let times = work.ledger.times(work.pipeline).await.unwrap_or_default();
    for warning in changes.warnings(&times, work.source.as_ref()) {
        if let (true, Some(text)) = (work.progress.is_news(&warning.about), warning.text) {
            tracing::warn!(pipeline = %work.pipeline, "{text}");
        }
    }
}

/// Checks that the manifest can settle what is owed, and raises the generation.
async fn raise(work: &Generational<'_>, known: Option<PipelineFacts>, mut manifest: Manifest) -> Result<Durable<PipelineFacts>, Stop> {
    let changes = Changes::find(known.as_ref(), &mut manifest, work.settings)?;
    if let Some(stop) = changes.refusal(&manifest) {
        return Err(stop);
    }
    tell(work, &changes).await;
    abandon(work, &changes).await?;
    if let Some(facts) = &known {
        let unnoticed = work.unused_for.map(|unused| restored::unnoticed(facts.head.epoch, &facts.manifest, &manifest.sinks, unused));
        for text in unnoticed.into_iter().flatten().filter(|text| work.progress.is_news(text)) {
            tracing::warn!(pipeline = %work.pipeline, "{text}");
        }
        delivery::tell_change(work.pipeline, facts, &manifest);
        manifest.after_silence = work.gone.may_be_alive(facts);
    }
    let seen = known.map_or(Generation(0), |facts| facts.generation);
    work.lease.ready().await.map_err(Stop::from_lease)?;
    work.ledger.raise_generation(work.pipeline, seen, &manifest).await.map_err(|error| match error {
        // The lease detects whether another host runs the pipeline.
        LedgerError::Fenced { found, .. } => Stop::raised_unheard(found),
        error => Stop::from_ledger(error),
    })
}
