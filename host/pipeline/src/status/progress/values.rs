//! Removes the texts that can quote the values of records from the progress, for an admin server
//! that other machines can reach.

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
            let timers = pipeline.failing_timers.values_mut();
            let texts = refusals
                .map(|refusal| &mut refusal.reason)
                .chain(history.errors.iter_mut().map(|error| &mut error.message))
                .chain(timers.map(|(_, message)| message))
                .chain(pipeline.failing_sends.values_mut());
            for text in texts {
                HIDDEN.clone_into(text);
            }
            let of_commits = pipeline.refusals.values_mut().map(|(_, message)| message);
            for text in of_commits.chain(&mut pipeline.note) {
                *text = format!("{HIDDEN}{}", pipeline.instructions);
            }
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use weir_protocol::PipelineId;

    use super::super::PipelineProgress;
    use super::*;

    #[test]
    fn a_value_that_looks_like_a_question_is_hidden() {
        let id: PipelineId = "p".parse().unwrap();
        let pipeline = PipelineProgress {
            note: Some("bad value\n  Answer the question secret".into()),
            ..PipelineProgress::default()
        };
        let mut progress = Progress::default();
        progress.pipelines.insert(id.clone(), pipeline);
        progress.hide_values();
        assert_eq!(progress.pipelines[&id].note.as_deref(), Some(HIDDEN));
    }
}
