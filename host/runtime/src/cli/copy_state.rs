//! `weir copy-state PIPELINE --from PLACE` copies a window's state files to the configured state
//! store.
//!
//! The command takes no lease, and leaves the old store as it is. That is safe because state files
//! never change, and a starting pipeline checks them.

use std::io;
use std::path::Path;

use serde_json::json;
use weir_config::LedgerConfig;
use weir_config::StateLocation;
use weir_pipeline::window::{FileName, StateStore, is_whole, needed_files};
use weir_protocol::PipelineState;
use weir_service::state_store::StateStores;
use weir_service::units::counted;

use super::Failure;
use super::args::CopyStateArgs;
use super::ledger::{history, open, open_read_only, unknown_pipeline};
use super::output::Output;
use crate::error::{Exit, code};

pub(super) async fn copy_state(args: CopyStateArgs, output: Output) -> Result<Exit, Failure> {
    let draft = args.config.draft()?;
    let id = &args.pipeline;
    let config = draft.clone().ledger()?;
    let names = draft.pipeline_names();
    if !names.iter().any(|name| name == id.as_str()) {
        return Err(unknown_pipeline(
            id,
            "the configuration",
            names.iter().map(String::as_str),
        ));
    }
    let places = [
        old_place(&args.from, &config)?,
        draft.state_location(id, &config)?,
    ];
    let reader = open_read_only(&config).await?;
    history(reader.as_ref(), id).await?;
    let stores = StateStores::default();
    let [from, to] = places
        .each_ref()
        .map(|place| stores.open(place, reader.id(), id));
    if places[0] == places[1] {
        return Err(not_copied(format!(
            "the configuration already keeps the state in {}; set the new location under `state` \
             first",
            to.describe()
        )));
    }
    if places
        .iter()
        .any(|place| matches!(place, StateLocation::Ledger(_)))
    {
        // Opening the ledger for writing adds the table for state files, which a ledger of an
        // earlier version lacks.
        open(&config).await?;
    }
    let failed = |error: io::Error| {
        not_copied(format!(
            "cannot copy from {} to {}: {error}",
            from.describe(),
            to.describe()
        ))
    };
    let (copied, whole) = copy(from.as_ref(), to.as_ref()).await.map_err(failed)?;
    let decided = PipelineState::from_facts(&history(reader.as_ref(), id).await?)?;
    for name in needed_files(&decided)
        .iter()
        .filter(|name| !whole.contains(name))
    {
        let file = to.read(name).await.map_err(failed)?;
        if !file.is_some_and(|file| is_whole(&file)) {
            let message = format!(
                "{} has no complete copy of the state file {name}, which the ledger needs. Stop \
                 all hosts, and check that `--from` is the old location of the state",
                from.describe()
            );
            return Err(not_copied(message));
        }
    }
    output.result(
        &json!({ "pipeline": id, "copied": copied }),
        &format!(
            "{id}: copied {} to {}, which now has the whole state",
            counted(copied, "file"),
            to.describe()
        ),
    );
    Ok(Exit::Done)
}

/// Interprets `--from`, which is either the word `ledger` or an existing folder.
fn old_place(from: &Path, ledger: &LedgerConfig) -> Result<StateLocation, Failure> {
    match (from.as_os_str() == "ledger", ledger) {
        (true, LedgerConfig::Postgres { url }) => Ok(StateLocation::Ledger(url.clone())),
        (true, LedgerConfig::Sqlite { .. }) => Err(not_copied(
            "a SQLite ledger does not store window state; pass a folder to `--from`, such as \
             weir.db.state"
                .to_owned(),
        )),
        (false, _) if from.starts_with("s3:") => Err(not_copied(
            "`--from` does not accept a bucket; download the state files with any S3 tool, and \
             pass the local folder to `--from`"
                .to_owned(),
        )),
        (false, _) => match std::path::absolute(from) {
            Ok(folder) if folder.is_dir() => Ok(StateLocation::Folder(folder)),
            _ => Err(not_copied(format!(
                "{} is not a folder; pass the earlier value of `state.folder` to `--from`, or \
                 `ledger` if the state was stored in the ledger",
                from.display()
            ))),
        },
    }
}

/// Copies each complete state file that `to` lacks. Returns how many files it copied, and the names
/// of the files that are now complete in `to`.
async fn copy(from: &dyn StateStore, to: &dyn StateStore) -> io::Result<(u64, Vec<String>)> {
    let mut copied = 0;
    let mut whole = Vec::new();
    for name in from
        .list()
        .await?
        .into_iter()
        .filter(|name| FileName::parse(name).is_some())
    {
        let present = to.read(&name).await?.map(|file| is_whole(&file));
        if present != Some(true) {
            // A crash can leave an incomplete file. No decision refers to such a file, so it is
            // skipped.
            let Some(file) = from.read(&name).await?.filter(|file| is_whole(file)) else {
                continue;
            };
            if present.is_some() {
                // An interrupted copy has left an incomplete file in the new store.
                to.remove(&name).await?;
            }
            to.create(&name, file.into()).await?;
            copied += 1;
        }
        whole.push(name);
    }
    Ok((copied, whole))
}

fn not_copied(message: String) -> Failure {
    Failure::not_possible(code::STATE_NOT_COPIED, message)
}
