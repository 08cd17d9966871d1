//! Opens the source, the state and the writers while owed commits run, so that a slow source or a
//! failing sink does not delay decided records.

use tokio::sync::mpsc;
use tokio::task::JoinSet;
use weir_protocol::{Lane, PipelineState, Positions, SplitId};

use crate::base::stop::Stop;
use crate::effects::context::GenerationContext;
use crate::recovery::ids;
use crate::writing::lane::{LaneCommand, LaneSetup, LaneWorker};
use crate::writing::window::RunningWindow;

/// Lanes that run, and have no command yet. Dropping them ends their tasks.
pub(super) struct OpenedLanes {
    pub(super) tasks: JoinSet<()>,
    /// The command channel of each lane that reads the source.
    pub(super) commands: Vec<(Lane, mpsc::Sender<LaneCommand>)>,
    pub(super) window: Option<RunningWindow>,
    pub(super) splits: Vec<SplitId>,
    pub(super) beginnings: Positions,
    pub(super) corrections: Positions,
}

/// Discovers the splits, opens every lane's writers and starts the lanes. `setup` belongs to the
/// first lane that reads the source.
pub(super) async fn open(setup: LaneSetup, decided: PipelineState) -> Result<OpenedLanes, Stop> {
    let context = &setup.context;
    let mut tasks = JoinSet::new();
    let (mut workers, commands): (Vec<_>, Vec<_>) = (setup.lane.0..context.manifest().lanes)
        .map(|lane| {
            LaneWorker::new(LaneSetup {
                lane: Lane(lane),
                ..setup.clone()
            })
        })
        .unzip();
    let window = RunningWindow::open(&setup, &decided, &mut workers, &mut tasks).await?;
    let (splits, beginnings) = if context.settings.reads_source() {
        discover(context, decided.positions()).await?
    } else {
        Default::default()
    };
    let source = context.source().await;
    let corrections = source.corrections(decided.positions());
    let finished = source.finished(&corrections);
    drop(source);
    let unfinished = corrections
        .clone()
        .into_iter()
        .filter(|(split, _)| !finished.contains(split))
        .collect();
    let positions = Positions::from_iter(
        [decided.positions(), &beginnings, &corrections]
            .into_iter()
            .flat_map(Positions::clone),
    );
    ids::conflicts::refuse(context, &splits).await?;
    ids::open(
        context,
        decided.head().epoch,
        &splits,
        &positions,
        &unfinished,
    )
    .await?;
    for worker in &mut workers {
        worker.open_writers().await?;
    }
    for worker in workers {
        tasks.spawn(worker.run(positions.clone()));
    }
    Ok(OpenedLanes {
        tasks,
        commands: (setup.lane.0..).map(Lane).zip(commands).collect(),
        window,
        splits,
        beginnings,
        corrections,
    })
}

/// Lists the splits that may have records, and the start positions that no decision lists yet.
pub(super) async fn discover(
    context: &GenerationContext,
    decided: &Positions,
) -> Result<(Vec<SplitId>, Positions), Stop> {
    let progress = &context.progress;
    let mut source = context.replay.source.write().await;
    progress.update(|progress| progress.source_contact.asked());
    let splits = source
        .discover(decided)
        .await
        .map_err(|error| progress.source_failed(error))?;
    let silence = source.silence();
    progress.update(|progress| progress.source_contact.measured(silence));
    Ok((
        splits,
        source
            .beginnings()
            .into_iter()
            .filter(|(split, _)| !decided.contains_key(split))
            .collect(),
    ))
}
