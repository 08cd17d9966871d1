//! Handles a part that its target refuses. The part waits, or goes into a file if the sink has
//! `set_aside`.

use weir_ledger::letters::{Refused, short_reason};
use weir_protocol::notes::PartFact;
use weir_protocol::{Epoch, Transaction};
use weir_records::{Batch, Call, Cause, Input, PluginError};

use super::{SetAside, SpoolCommitter};
use crate::base::codes;
use crate::effects::effect;
use crate::writing::dead_letters::{LetterDetails, lines_of};

const SUFFIX: &str = ".jsonl";

impl SpoolCommitter {
    /// Sets a refused part aside. An error says why the part has to wait instead.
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
            self.error(Call::Send, codes::PART_REFUSED, format!("{refusal}; {why}"))
                .with_target(code, answer.retry_after())
        };
        let aside = (self.setup.set_aside)().ok_or_else(|| {
            waits("the part waits, because the sink has no `set_aside`".to_owned())
        })?;
        let details = LetterDetails {
            stage: None,
            columns: &input.columns,
            stored_nothing: !is_doubtful,
        };
        let lines = lines_of(
            &self.setup.pipeline,
            &self.setup.sink,
            part,
            &reason,
            details,
        )
        .map_err(|stop| waits(stop.message))?;
        let file = self
            .write_aside(
                &aside,
                key,
                lines,
                (!is_doubtful).then_some(transaction.epoch),
            )
            .await
            .map_err(waits)?;
        let pipeline = &self.setup.pipeline;
        let sink = &transaction.sink;
        // The mark does not count the part yet, so a crash before this ledger write repeats the
        // write.
        let listed = self
            .setup
            .notes
            .list_letters(transaction.epoch, &self.refusals(part, &reason))
            .await;
        listed.map_err(|error| waits(error.message))?;
        tracing::warn!(%pipeline, %sink, code = codes::PART_REFUSED.text, "{refusal}; it is set aside in {file}");
        self.report(|progress| progress.part_set_aside(transaction, records));
        Ok(())
    }

    fn refusals(&self, part: &[Batch], reason: &str) -> Vec<Refused> {
        let sink = Some(self.setup.sink.clone());
        let reason = short_reason(reason);
        let refusal = |batch: &Batch, index| Refused {
            split: batch.split.clone(),
            record: batch.number(index),
            source_record: None,
            sink: sink.clone(),
            reason: reason.clone(),
            is_behind_steps: self.setup.has_steps,
        };
        part.iter()
            .flat_map(|batch| (0..batch.count).map(|index| refusal(batch, index)))
            .collect()
    }

    /// Writes a refused part to its file. Returns the file's path, or the reason why there is no
    /// file. `final_in` is the part's epoch if the target has stored nothing of it; the ledger then
    /// notes that the part is never sent again.
    async fn write_aside(
        &self,
        aside: &SetAside,
        key: &str,
        lines: Vec<u8>,
        final_in: Option<Epoch>,
    ) -> Result<String, String> {
        let _turn = self.setting_aside.lock().await;
        let name = format!("{key}{SUFFIX}");
        let folder = aside.folder.describe();
        let failed =
            |error: &dyn std::fmt::Display| format!("it cannot be set aside in {folder}: {error}");
        let names = aside.folder.list().await.map_err(|error| failed(&error))?;
        let files = names.iter().filter(|name| name.ends_with(SUFFIX)).count() as u64;
        // A retry after a crash finds its own file, which must not count against the limit.
        if files >= aside.at_most && !names.contains(&name) {
            return Err(format!(
                "the part waits, because {folder} has {files} files, and `at_most` is {}",
                aside.at_most
            ));
        }
        if self.setup.notes.has(PartFact::SetAside, key) && names.contains(&name) {
            return Ok(format!("{folder}/{name}"));
        }
        if let Some(epoch) = final_in {
            self.setup.notes.add(PartFact::SetAside, key, epoch);
            self.sync_notes().await.map_err(|error| failed(&error))?;
        }
        let written =
            effect::set_aside(self.lease(), aside.folder.as_ref(), &name, lines.into()).await;
        written
            .map_err(|stop| failed(&stop))?
            .map_err(|error| failed(&error))?;
        Ok(format!("{folder}/{name}"))
    }
}
