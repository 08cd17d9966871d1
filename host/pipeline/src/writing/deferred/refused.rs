//! Handles a part that its target refuses. A host makes dead letters of its records. A Flink worker
//! has no ledger, and writes them to a file. If neither is allowed, the part waits.

use std::sync::Arc;

use weir_protocol::notes::PartFact;
use weir_protocol::{Epoch, Transaction};
use weir_records::{Batch, Call, Cause, Input, PluginError};

use super::{Folder, SpoolCommitter};
use crate::base::codes;
use crate::base::stop::Stop;
use crate::effects::effect;
use crate::writing::dead_letters::LetterDetails;
use crate::writing::dead_letters::late::{LateLetter, LateLetterStore, LateRefusal};

const SUFFIX: &str = ".jsonl";

/// Where a Flink worker puts the dead letters of refused parts.
#[derive(Clone)]
pub struct SetAside {
    /// The folder that gets one file for each refused part, named after the part's key.
    pub folder: Arc<dyn Folder>,
    /// The most such files in the folder. Once it has that many, a refused part waits.
    pub at_most: u64,
}

impl SpoolCommitter {
    /// Makes dead letters of a refused part. An error says why the part has to wait instead.
    pub(super) async fn refused(
        &self,
        transaction: &Transaction,
        key: &str,
        (part, input): (&[Batch], &Input),
        answer: &PluginError,
        is_doubtful: bool,
    ) -> Result<(), PluginError> {
        let records: u64 = part.iter().map(|run| u64::from(run.count)).sum();
        let said = answer.message();
        let reason = match answer.known_cause() {
            Some(Cause::StoredNothing) if is_doubtful => {
                format!(
                    "the response to an earlier attempt was lost, so the target may already hold \
                     these records. The latest response: {said}"
                )
            }
            Some(Cause::StoredNothing) | None => said.to_owned(),
            Some(cause) => format!("{cause}: {said}"),
        };
        let refusal =
            format!("the target rejects part {key}, a request with {records} records: {reason}");
        let waits = |why: String| {
            let code = answer.target_code().unwrap_or_default().to_owned();
            let message = format!("{refusal}; the part waits, because {why}");
            self.error(Call::Send, codes::PART_REFUSED, message)
                .with_target(code, answer.retry_after())
        };
        let failed = |stop: Stop| self.error(Call::Commit, stop.code, stop.message);
        let refusal_of_all = LateRefusal {
            pipeline: &self.setup.pipeline,
            sink: &self.setup.sink,
            details: LetterDetails {
                stage: None,
                columns: &input.columns,
                stored_nothing: !is_doubtful,
            },
        };
        let letters = || -> Result<Vec<LateLetter>, Stop> {
            let records = part
                .iter()
                .flat_map(|it| (0..it.count).map(move |at| (it, at)));
            let letters = records
                .map(|record| refusal_of_all.letter(record, record.0.split.as_str(), &reason));
            letters.collect()
        };
        let Some(host) = &self.host else {
            let final_in = (!is_doubtful).then_some(transaction.epoch);
            let written = self.set_aside(key, letters().map_err(failed)?, final_in);
            let file = written.await.map_err(waits)?;
            let Transaction { sink, .. } = transaction;
            tracing::warn!(%sink, code = codes::PART_REFUSED.text, "{refusal}; its dead letters are in {file}");
            return Ok(());
        };
        host.letters
            .admit(&self.setup.sink, records)
            .map_err(waits)?;
        let letters = letters().map_err(failed)?;
        LateLetterStore::admit_lines(&letters).map_err(waits)?;
        let stored = host
            .letters
            .store(host.notes.generation(), (transaction, key), letters);
        host.notes.add_stored(stored.await.map_err(failed)?);
        self.report(|progress| progress.part_done(transaction));
        Ok(())
    }

    /// Writes the dead letters of a part to its file. Returns the file's path, or the reason why
    /// there is no file. `final_in` is the part's epoch if the target has stored nothing of it; a
    /// note then says that the part is never sent again.
    async fn set_aside(
        &self,
        key: &str,
        letters: Vec<LateLetter>,
        final_in: Option<Epoch>,
    ) -> Result<String, String> {
        let aside = self.setup.set_aside.as_ref();
        let aside = aside.ok_or("the job has no folder for its dead letters")?;
        let name = format!("{key}{SUFFIX}");
        let folder = aside.folder.describe();
        let failed =
            |error: &dyn std::fmt::Display| format!("it cannot be written to {folder}: {error}");
        let names = aside.folder.list().await.map_err(|error| failed(&error))?;
        let files = names.iter().filter(|name| name.ends_with(SUFFIX)).count() as u64;
        // A retry after a crash finds its own file, which must not count against the limit.
        if files >= aside.at_most && !names.contains(&name) {
            return Err(format!(
                "{folder} has {files} files, and `at_most` is {}",
                aside.at_most
            ));
        }
        let records = letters.len() as u64;
        if !(self.setup.notes.has(PartFact::SetAside, key) && names.contains(&name)) {
            if let Some(epoch) = final_in {
                self.setup.notes.add(PartFact::SetAside, key, epoch);
                self.sync_notes().await.map_err(|error| failed(&error))?;
            }
            let lines = Vec::from_iter(letters.into_iter().flat_map(|it| it.line));
            let written = effect::set_aside(aside.folder.as_ref(), &name, lines.into());
            written.await.map_err(|error| failed(&error))?;
        }
        self.setup.notes.count_set_aside(records);
        Ok(format!("{folder}/{name}"))
    }
}
