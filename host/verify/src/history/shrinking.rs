//! Reduces a failing history to a few records. It removes or simplifies something, plays the
//! history again, and keeps the change if the sink still fails.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use tokio::time::Instant;
use weir_pipeline::clock;

use super::player::Player;
use super::{Action, Change, Epoch, History, PlannedBatch, VersionOrder};
use crate::answer::{Breach, CaseExit, Checked};

/// After this time, the suite reports the shortest history that it has found.
const TIME_LIMIT: Duration = Duration::from_secs(30);
/// How long the target may take to show the records of the shortest history, in addition to the
/// delays that it has had so far.
const LAST_PATIENCE: Duration = Duration::from_secs(1);

/// Each of these makes an epoch more ordinary.
const EPOCH_SIMPLIFICATIONS: [fn(&mut Epoch); 4] = [
    |epoch| epoch.event = None,
    |epoch| epoch.writer = 0,
    |epoch| epoch.is_new_instance = false,
    |epoch| epoch.batches.iter_mut().for_each(|it| it.is_bare = false),
];

/// Each of these makes a change more ordinary.
const CHANGE_SIMPLIFICATIONS: [fn(&mut Change); 5] = [
    |change| {
        if change.action != Action::Refused {
            change.edits.clear();
        }
    },
    |change| change.is_reversed = false,
    |change| change.version = VersionOrder::Newer,
    |change| change.key.similar = None,
    |change| {
        if matches!(change.action, Action::Refused | Action::Null) {
            change.action = Action::Upsert;
            change.edits.clear();
        }
    },
];

/// Returns the breach of the shortest failing history, with that history's transcript. `history` is
/// the one that `player` has just played, and `breach` is its result. That breach is returned if
/// the sink does not fail again, or if the target stops working meanwhile.
pub(super) async fn shrink(
    player: &mut Player<'_>,
    history: History,
    mut breach: Box<Breach>,
) -> Box<Breach> {
    breach.history = player.transcript.lines();
    match shortest_breach(player, history).await {
        Ok(Some(shrunk)) => shrunk,
        Ok(None) | Err(_) => breach,
    }
}

async fn shortest_breach(
    player: &mut Player<'_>,
    history: History,
) -> Checked<Option<Box<Breach>>> {
    // A wrong target would make each play wait for as long as a slow target may take.
    let delay = player.trial.bench.target.longest_delay();
    player.trial.set_patience(delay * 3);
    let mut shrinker = Shrinker {
        player,
        best: history,
        deadline: clock::now() + TIME_LIMIT,
    };
    shrinker.run().await?;
    let Shrinker { player, best, .. } = shrinker;
    player.trial.set_patience(delay * 3 + LAST_PATIENCE);
    let Err(CaseExit::Breach(mut shrunk)) = player.play(&best).await else {
        return Ok(None);
    };
    shrunk.history = player.transcript.lines();
    // While the target is down, every history fails, so the shortest one says nothing.
    player.play(&one_ordinary_record()).await?;
    Ok(Some(shrunk))
}

fn one_ordinary_record() -> History {
    let batch = PlannedBatch {
        changes: vec![Change::default()],
        ..PlannedBatch::default()
    };
    let epoch = Epoch {
        batches: vec![batch],
        ..Epoch::default()
    };
    History {
        epochs: vec![epoch],
    }
}

struct Shrinker<'p, 't> {
    player: &'p mut Player<'t>,
    /// The shortest history that has failed so far.
    best: History,
    deadline: Instant,
}

impl Shrinker<'_, '_> {
    async fn run(&mut self) -> Checked {
        loop {
            let before = self.best.clone();
            self.halve().await?;
            self.remove_epochs().await?;
            self.simplify().await?;
            self.remove_changes().await?;
            if self.best == before || clock::now() >= self.deadline {
                return Ok(());
            }
        }
    }

    /// Keeps one half of the changes, for as long as either half fails. This comes first, because
    /// it makes all further plays cheaper.
    async fn halve(&mut self) -> Checked {
        loop {
            let count = self.best.changes().count();
            let first_half = without_changes(&self.best, count / 2..count);
            let second_half = without_changes(&self.best, 0..count / 2);
            if !self.keep_if_it_fails(first_half).await?
                && !self.keep_if_it_fails(second_half).await?
            {
                return Ok(());
            }
        }
    }

    async fn remove_epochs(&mut self) -> Checked {
        for index in (0..self.best.epochs.len()).rev() {
            let mut candidate = self.best.clone();
            candidate.epochs.remove(index);
            self.keep_if_it_fails(candidate).await?;
        }
        Ok(())
    }

    async fn simplify(&mut self) -> Checked {
        let mut candidate = self.best.clone();
        for epoch in &mut candidate.epochs {
            epoch.has_new_column = false;
        }
        self.keep_if_it_fails(candidate).await?;
        for simplify in EPOCH_SIMPLIFICATIONS {
            for index in 0..self.best.epochs.len() {
                let mut candidate = self.best.clone();
                candidate.epochs.get_mut(index).map(simplify);
                self.keep_if_it_fails(candidate).await?;
            }
        }
        for simplify in CHANGE_SIMPLIFICATIONS {
            let mut candidate = self.best.clone();
            candidate.changes_mut().for_each(simplify);
            self.keep_if_it_fails(candidate).await?;
        }
        Ok(())
    }

    /// Removes halves of the changes, then quarters, and finally single changes.
    async fn remove_changes(&mut self) -> Checked {
        let mut size = self.best.changes().count() / 2;
        while size > 0 {
            let mut start = 0;
            while start < self.best.changes().count() && clock::now() < self.deadline {
                let candidate = without_changes(&self.best, start..start + size);
                if !self.keep_if_it_fails(candidate).await? {
                    start += size;
                }
            }
            size = size.min(self.best.changes().count()) / 2;
        }
        Ok(())
    }

    async fn keep_if_it_fails(&mut self, candidate: History) -> Checked<bool> {
        if candidate == self.best || candidate.epochs.is_empty() || clock::now() >= self.deadline {
            return Ok(false);
        }
        match self.player.play(&candidate).await {
            Ok(()) => Ok(false),
            Err(CaseExit::Breach(_)) => {
                self.best = candidate;
                Ok(true)
            }
            Err(other) => Err(other),
        }
    }
}

/// The history without a range of its changes, and without the batches and epochs that become
/// empty. The range counts the changes in the order of their rows, because most mistakes need
/// several changes of one row.
fn without_changes(history: &History, range: Range<usize>) -> History {
    let mut order: Vec<(u32, usize)> = history.changes().map(|it| it.key.row).zip(0..).collect();
    order.sort_unstable();
    let removed = order.iter().take(range.end).skip(range.start);
    let removed: BTreeSet<usize> = removed.map(|(_, position)| *position).collect();
    let mut positions = 0..;
    let mut history = history.clone();
    for epoch in &mut history.epochs {
        for batch in &mut epoch.batches {
            let is_kept = |_: &Change| positions.next().is_some_and(|it| !removed.contains(&it));
            batch.changes.retain(is_kept);
        }
        epoch.batches.retain(|batch| !batch.changes.is_empty());
    }
    history.epochs.retain(|epoch| !epoch.batches.is_empty());
    history
}
