//! Compares a state store with the ledger.

use weir_ledger::LedgerError;
use weir_protocol::question::AnsweredEvents;
use weir_protocol::window::WindowState;
use weir_protocol::{PipelineFacts, PipelineState};

use super::{FileName, StateStore};
use crate::base::stop::Stop;

/// The files that a start or a repair may read. Output files come first, because they are removed
/// soonest.
pub fn needed_files(decided: &PipelineState) -> Vec<String> {
    let splits = decided.unconfirmed().flat_map(|handle| {
        handle
            .slices
            .iter()
            .map(|slice| &slice.split)
            .chain(handle.dead_letters.iter().map(|letter| &letter.split))
    });
    let mut names: Vec<_> = splits
        .filter_map(FileName::of_split)
        .map(|file| file.to_string())
        .collect();
    names.sort();
    names.dedup();
    names.extend(
        decided
            .window()
            .into_iter()
            .flat_map(|state| &state.files)
            .map(|file| file.name.clone()),
    );
    names
}

/// Fails as a start would, if a store lacks the decided state. `peek` reads the pipeline's facts.
/// Another host may be running.
pub async fn check_store<F>(
    store: &dyn StateStore,
    answers: &AnsweredEvents,
    peek: impl Fn() -> F,
) -> Result<(), Stop>
where
    F: Future<Output = Result<Option<PipelineFacts>, LedgerError>>,
{
    let state_in = |facts: &PipelineFacts| -> WindowState {
        facts
            .decisions
            .last()
            .and_then(|decision| decision.state.as_deref().cloned())
            .unwrap_or_default()
    };
    let Some(facts) = peek().await? else {
        return Ok(());
    };
    let state = state_in(&facts);
    if state.files.is_empty() {
        return Ok(());
    }
    let listed = store
        .list()
        .await
        .map_err(|error| Stop::state_folder(store, "list the files", &error))?;
    let Some(missing) = state.files.iter().find(|file| !listed.contains(&file.name)) else {
        return Ok(());
    };
    // The running host may have removed the file since the first read. That host's store then has a
    // newer file.
    let now = peek().await?.as_ref().map_or_default(state_in);
    let is_behind = listed
        .iter()
        .filter_map(|name| FileName::parse(name))
        .all(|file| file.epoch <= facts.head.epoch);
    match is_behind || now.files.contains(missing) {
        true => Stop::state_gone(store, &facts.pipeline, &missing.name, "is missing")
            .unless_discarded(&now, answers),
        false => Ok(()),
    }
}
