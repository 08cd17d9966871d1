//! The protocol: sealing an epoch, and recovering from facts.

use std::collections::BTreeMap;

use anyhow::{Context as _, bail};
use weir_ledger::{Decided, Ledger as _, MemoryLedger};
use weir_protocol::decide::{AfterCommit, EpochDraft, LaneEpoch, after_commit};
use weir_protocol::{
    Attempt, Confirmation, Delivery, Durable, Epoch, Generation, Hash, Labels, Lane, LedgerId, Manifest, PipelineFacts, PipelineId,
    PipelineState, Position, PreparedHandle, SinkId, SinkManifest, Slice, SplitId, Verdict,
};

const LANES: u32 = 4;
const SPLITS_PER_LANE: u32 = 4;
const SINKS: &[&str] = &["doris", "archive"];
/// Decisions that a recovery reads: fewer than a snapshot is apart from the next.
const DECISIONS: u64 = 50;
/// Sealing is quick, so it is done more often.
const SEALS: u32 = 20;

/// Seals epochs.
pub(crate) fn seal(times: u32) -> anyhow::Result<()> {
    let world = World::new()?;
    let state = world.facts(2)?.recover()?.0;
    let generation = Generation(1);
    for _ in 0..times * SEALS {
        let draft = EpochDraft {
            pipeline: &world.pipeline,
            generation,
            manifest: &world.manifest,
            state: &state,
            lanes: world.lanes(generation, state.head().epoch.next())?,
        };
        let decision = draft.seal()?.context("there was nothing to decide")?;
        if decision.to_bytes()?.is_empty() || decision.handles.len() != SINKS.len() * LANES as usize {
            bail!("the decision is not as expected");
        }
    }
    Ok(())
}

/// Recovers a pipeline.
pub(crate) fn recover(times: u32) -> anyhow::Result<()> {
    let world = World::new()?;
    let facts = world.facts(DECISIONS)?;
    for _ in 0..times {
        let (state, permits) = facts.recover()?;
        if state.head().epoch != Epoch(DECISIONS) || permits.values().map(Vec::len).sum::<usize>() != SINKS.len() * LANES as usize {
            bail!("the state is not as expected");
        }
    }
    Ok(())
}

/// A pipeline and its ledger.
struct World {
    pipeline: PipelineId,
    sinks: Vec<SinkId>,
    labels: Labels,
    manifest: Manifest,
    ledger: MemoryLedger,
}

impl World {
    fn new() -> anyhow::Result<Self> {
        let pipeline: PipelineId = "orders".parse()?;
        let sinks = SINKS.iter().map(|name| name.parse()).collect::<Result<Vec<SinkId>, _>>()?;
        let id = LedgerId::from_random([7; 8]);
        let manifest = Manifest {
            lanes: LANES,
            source: "file orders-*.jsonl".to_owned(),
            delivery: Delivery::ExactlyOnce,
            sinks: sinks.iter().map(sink).collect(),
            after_silence: false,
            window: None,
            past: Default::default(),
        };
        Ok(Self { labels: Labels::new(id, pipeline.clone()), ledger: MemoryLedger::new(id), pipeline, sinks, manifest })
    }

    /// What every lane has read and prepared in an epoch.
    fn lanes(&self, generation: Generation, epoch: Epoch) -> anyhow::Result<BTreeMap<Lane, LaneEpoch>> {
        (0..LANES).map(|lane| Ok((Lane(lane), self.lane(generation, epoch, Lane(lane))?))).collect()
    }

    fn lane(&self, generation: Generation, epoch: Epoch, lane: Lane) -> anyhow::Result<LaneEpoch> {
        let mut part = LaneEpoch::default();
        for number in 0..SPLITS_PER_LANE {
            let split = SplitId::try_from(format!("file:{:08}", lane.0 * SPLITS_PER_LANE + number))?;
            let to = position(epoch.0);
            part.positions.insert(split.clone(), to.clone());
            part.read.push(Slice {
                split,
                from: epoch.0.checked_sub(1).filter(|before| *before > 0).map(position),
                to,
                first: (epoch.0 - 1) * 1000,
                skipped: 0,
                records: 1000,
                gaps: 0,
                bytes: 100_000,
                tail: Hash::of(b"the last bytes"),
                content: Some(0x0123_4567_89ab_cdef),
            });
        }
        for sink in &self.sinks {
            let prepared = PreparedHandle {
                transaction: self.labels.transaction(sink, generation, epoch, lane, Attempt::FIRST)?,
                format: "test-1".to_owned(),
                handle: vec![b'h'; 200],
                held: Some(1000 * u64::from(SPLITS_PER_LANE)),
                slices: part.read.clone(),
                rejected: Vec::new(),
                dead_letters: Vec::new(),
            };
            part.prepared.insert(sink.clone(), prepared);
        }
        Ok(part)
    }

    /// The facts after `decisions` decisions. All but the newest are visible.
    fn facts(&self, decisions: u64) -> anyhow::Result<Durable<PipelineFacts>> {
        let runtime = tokio::runtime::Builder::new_current_thread().build()?;
        runtime.block_on(self.decide(decisions))
    }

    async fn decide(&self, decisions: u64) -> anyhow::Result<Durable<PipelineFacts>> {
        let first = self.ledger.raise_generation(&self.pipeline, Generation(0), &self.manifest).await?;
        let generation = first.get().generation;
        let mut state: PipelineState = first.recover()?.0;
        let mut visible: Vec<Confirmation> = Vec::new();
        for _ in 0..decisions {
            let epoch = state.head().epoch.next();
            let lanes = self.lanes(generation, epoch)?;
            let draft = EpochDraft { pipeline: &self.pipeline, generation, manifest: &self.manifest, state: &state, lanes };
            let decision = draft.seal()?.context("there was nothing to decide")?;
            let Decided::Made(made) = self.ledger.decide(&decision, &visible).await? else { bail!("a decision was refused") };
            state.apply_decision(&made)?;
            visible = decision.handles.iter().filter_map(confirmation).collect();
            visible.iter().try_for_each(|confirmation| state.apply_confirmation(confirmation))?;
        }
        Ok(self.ledger.raise_generation(&self.pipeline, generation, &self.manifest).await?)
    }
}

fn confirmation(handle: &PreparedHandle) -> Option<Confirmation> {
    match after_commit(&handle.transaction, Verdict::Committed, 0) {
        AfterCommit::Confirm(confirmation) => Some(confirmation),
        AfterCommit::AskAgain | AfterCommit::AskOperator | AfterCommit::Repair => None,
    }
}

fn position(epoch: u64) -> Position {
    Position(format!("{{\"offset\":{:012},\"line\":{:012},\"tail\":\"0123456789abcdef\"}}", epoch * 100_000, epoch * 1000).into_bytes())
}

fn sink(id: &SinkId) -> SinkManifest {
    SinkManifest {
        sink: id.clone(),
        plugin: "test".to_owned(),
        version: "1".to_owned(),
        digest: Hash::of(b"test"),
        target: "somewhere".to_owned(),
        handle_formats: vec!["test-1".to_owned()],
        settle_ms: 0,
        call_ms: 60_000,
        prepared_lifetime_s: None,
        also_known_as: vec![],
        labels_kept_s: None,
        dead_letters: false,
    }
}
