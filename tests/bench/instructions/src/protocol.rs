//! The protocol: sealing an epoch, and recovering from facts.

use std::collections::BTreeMap;

use anyhow::{Context as _, bail};
use weir_ledger::Rights;
use weir_protocol::decide::{AfterCommit, EpochDraft, LaneEpoch, after_commit};
use weir_protocol::{
    Confirmation, Durable, Epoch, Hash, Lane, LedgerId, Manifest, PipelineFacts, PipelineId,
    Position, PreparedHandle, SinkId, Slice, SplitId, Verdict,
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
    let mut world = World::new()?;
    let state = world.facts(2)?.recover()?.0;
    for _ in 0..times * SEALS {
        let draft = EpochDraft {
            pipeline: &world.pipeline,
            generation: Rights::GENERATION,
            manifest: &world.manifest,
            state: &state,
            lanes: world.lanes(state.head().epoch.next())?,
        };
        let decision = draft.seal()?.context("there was nothing to decide")?;
        if decision.to_bytes()?.is_empty() || decision.handles.len() != SINKS.len() * LANES as usize
        {
            bail!("the decision is not as expected");
        }
    }
    Ok(())
}

/// Recovers a pipeline.
pub(crate) fn recover(times: u32) -> anyhow::Result<()> {
    let mut world = World::new()?;
    let facts = world.facts(DECISIONS)?;
    for _ in 0..times {
        let (state, permits) = facts.recover()?;
        if state.head().epoch != Epoch(DECISIONS)
            || permits.values().map(Vec::len).sum::<usize>() != SINKS.len() * LANES as usize
        {
            bail!("the state is not as expected");
        }
    }
    Ok(())
}

/// A pipeline and its ledger.
struct World {
    pipeline: PipelineId,
    sinks: Vec<SinkId>,
    manifest: Manifest,
    rights: Rights,
}

impl World {
    fn new() -> anyhow::Result<Self> {
        let pipeline: PipelineId = "orders".parse()?;
        let sinks = SINKS
            .iter()
            .map(|name| name.parse())
            .collect::<Result<Vec<SinkId>, _>>()?;
        let manifest = Rights::manifest(LANES, &sinks, "test-1");
        let rights = Rights::new(
            LedgerId::from_random([7; 8]),
            pipeline.clone(),
            manifest.clone(),
        )?;
        Ok(Self {
            pipeline,
            sinks,
            manifest,
            rights,
        })
    }

    /// What every lane has read and prepared in an epoch.
    fn lanes(&self, epoch: Epoch) -> anyhow::Result<BTreeMap<Lane, LaneEpoch>> {
        (0..LANES)
            .map(|lane| Ok((Lane(lane), self.lane(epoch, Lane(lane))?)))
            .collect()
    }

    fn lane(&self, epoch: Epoch, lane: Lane) -> anyhow::Result<LaneEpoch> {
        let mut part = LaneEpoch::default();
        for number in 0..SPLITS_PER_LANE {
            let split =
                SplitId::try_from(format!("file:{:08}", lane.0 * SPLITS_PER_LANE + number))?;
            let to = position(epoch.0);
            part.positions.insert(split.clone(), to.clone());
            part.read.push(Slice {
                split,
                from: epoch
                    .0
                    .checked_sub(1)
                    .filter(|before| *before > 0)
                    .map(position),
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
                transaction: self.rights.transaction(sink, epoch, lane)?,
                format: "test-1".to_owned(),
                handle: vec![b'h'; 200],
                held: Some(1000 * u64::from(SPLITS_PER_LANE)),
                slices: part.read.clone(),
                rejected: Vec::new(),
                dead_letters: Vec::new(),
                piece: None,
                routed: None,
            };
            part.prepared.insert(sink.clone(), prepared);
        }
        Ok(part)
    }

    /// The facts after `decisions` decisions. All but the newest are visible.
    fn facts(&mut self, decisions: u64) -> anyhow::Result<Durable<PipelineFacts>> {
        let mut state = self.rights.next_facts()?.recover()?.0;
        let mut visible: Vec<Confirmation> = Vec::new();
        for _ in 0..decisions {
            let epoch = state.head().epoch.next();
            let lanes = self.lanes(epoch)?;
            let draft = EpochDraft {
                pipeline: &self.pipeline,
                generation: Rights::GENERATION,
                manifest: &self.manifest,
                state: &state,
                lanes,
            };
            let decision = draft.seal()?.context("there was nothing to decide")?;
            state.apply_decision(&self.rights.decide(&decision, &visible)?)?;
            visible = decision.handles.iter().filter_map(confirmation).collect();
            visible
                .iter()
                .try_for_each(|confirmation| state.apply_confirmation(confirmation))?;
        }
        Ok(self.rights.next_facts()?)
    }
}

fn confirmation(handle: &PreparedHandle) -> Option<Confirmation> {
    match after_commit(&handle.transaction, Verdict::Committed, 0) {
        AfterCommit::Confirm(confirmation) => Some(confirmation),
        AfterCommit::AskAgain | AfterCommit::AskOperator | AfterCommit::Repair => None,
    }
}

fn position(epoch: u64) -> Position {
    Position(
        format!(
            "{{\"offset\":{:012},\"line\":{:012},\"tail\":\"0123456789abcdef\"}}",
            epoch * 100_000,
            epoch * 1000
        )
        .into_bytes()
        .into(),
    )
}
