//! Searches for a history that the sink gets wrong.

use std::collections::BTreeSet;

use fastrand::Rng;
use weir_config::verify::Operation;
use weir_records::Guarantee;

use super::generator::generate;
use super::player::Player;
use super::probing::probe;
use super::shrinking::shrink;
use super::themes::{Dimension, OPTIONAL, Theme};
use crate::answer::{CaseExit, Checked};
use crate::cases::sweep;
use crate::trial::Trial;
use crate::unchecked::operation_name;

/// Plays one history of each theme for each of the run's seeds, and stops at the first that fails.
/// With `adds_dimensions`, a history also varies dimensions that its theme does not ask for.
pub(crate) async fn search(trial: &mut Trial, themes: &[Theme], adds_dimensions: bool) -> Checked {
    let bench = trial.bench.clone();
    let mut wanted = BTreeSet::from_iter(themes.iter().flat_map(|it| it.dimensions).copied());
    if adds_dimensions {
        wanted.extend(OPTIONAL);
    }
    let probed = probe(trial, &wanted).await;
    let variations = probed.map_err(|exit| exit.with_seed(bench.seeds.start))?;
    let can_play = |theme: &&Theme| {
        let needed = theme.dimensions.first();
        needed.is_none_or(|dimension| variations.dimensions.contains(dimension))
    };
    let themes: Vec<Theme> = themes.iter().filter(can_play).copied().collect();
    if themes.is_empty() {
        return CaseExit::not_applicable("the suite cannot vary this; see what it has not checked");
    }
    let mut player = Player::new(trial);
    let mut histories = 0;
    let mut records = 0;
    for seed in bench.seeds.clone() {
        let mut rng = Rng::with_seed(seed);
        for theme in &themes {
            let history = generate(rng.fork(), *theme, &variations, adds_dimensions);
            match player.play(&history).await {
                Err(CaseExit::Breach(breach)) => {
                    let shrunk = shrink(&mut player, history, breach).await;
                    return Err(CaseExit::Breach(shrunk).with_seed(seed));
                }
                other => other?,
            }
            histories += 1;
            records += history.changes().count();
        }
    }
    let Player {
        committer,
        aborted,
        provoked,
        ..
    } = player;
    if let Some(committer) = committer {
        committer.end().await?;
    }
    if trial.guarantee() == Guarantee::ExactlyOnce && !aborted.is_empty() {
        sweep(trial, &aborted).await?;
    }
    if variations.dimensions.contains(&Dimension::Failures) {
        let has_deletes = variations.dimensions.contains(&Dimension::Deletes);
        report_unnoticed_failures(trial, &provoked, has_deletes);
    }
    trial.note(format!(
        "played {histories} histories with {records} records"
    ));
    Ok(())
}

/// Lists the entries of the config's `failures` that may have had no effect.
fn report_unnoticed_failures(
    trial: &Trial,
    provoked: &BTreeSet<(usize, Operation)>,
    has_deletes: bool,
) {
    for (index, failure) in trial.bench.failures.iter().enumerate() {
        for operation in [Operation::Upserts, Operation::Deletes] {
            let is_described = failure.only.is_none_or(|only| only == operation);
            let is_possible = operation == Operation::Upserts || has_deletes;
            if is_described && is_possible && !provoked.contains(&(index, operation)) {
                let name = operation_name(&trial.bench, operation);
                trial.bench.skip(
                    format!("entry {} of `failures` for {name}", index + 1),
                    "the plugin reported no failure; either it has retried by itself, or the \
                     entry makes no item fail",
                );
            }
        }
    }
}
