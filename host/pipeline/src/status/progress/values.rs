//! Removes the texts that can quote the values of records from the progress, for an admin server
//! that other machines can reach.

use weir_protocol::question::INSTRUCTIONS_BEGIN;

use super::Progress;

/// What stands in place of a hidden message.
pub const HIDDEN: &str = "the message is hidden, because it may quote a record; see the host's \
                          log, or set `show_values: true` under `admin`";

impl Progress {
    /// Hides the messages of errors and the reasons of dead letters. The choices of a question
    /// stay, because they quote no record.
    pub fn hide_values(&mut self) {
        for pipeline in self.pipelines.values_mut() {
            let history = &mut pipeline.history;
            let letters = history.dead_letters.iter_mut();
            let refusals = letters.flat_map(|(_, letter)| &mut letter.refusals);
            let timed = pipeline
                .failing_timers
                .values_mut()
                .chain(pipeline.refusals.values_mut());
            let texts = refusals
                .map(|refusal| &mut refusal.reason)
                .chain(history.errors.iter_mut().map(|error| &mut error.message))
                .chain(timed.map(|(_, message)| message))
                .chain(pipeline.failing_sends.values_mut())
                .chain(&mut pipeline.note);
            for text in texts {
                // Only Weir's own text follows the last such line of a message that has a question.
                let question = text.rfind(INSTRUCTIONS_BEGIN).unwrap_or(text.len());
                text.replace_range(..question, HIDDEN);
            }
        }
    }
}
