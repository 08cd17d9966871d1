//! Asks an operator what to do about a commit that keeps failing, and acts on the answer. The commit
//! is retried meanwhile. An answer is read only between two attempts, so no request of this
//! generation for the transaction is in flight when the answer takes effect.

use std::sync::Arc;
use std::time::Duration;

use weir_ledger::{LedgerError, QuestionChange};
use weir_protocol::notes::{Note, PartFact};
use weir_protocol::pieces::MAX_PIECES;
use weir_protocol::question::{GivenAnswer, Question, RETRY, SKIP};
use weir_protocol::{Code, PreparedHandle, rewrite};

use crate::base::stop::Stop;
use crate::base::{clock, questions};
use crate::effects::context::GenerationContext;
use crate::writing::dead_letters::late::refusal_note;

const REWRITE: &str = "rewrite";
const NEW_KEY: &str = "new-key";

/// The question about one transaction that waits for its commit.
pub(super) struct CommitQuestion {
    context: Arc<GenerationContext>,
    handle: PreparedHandle,
    /// The question that this generation has recorded in the ledger.
    asked: Option<Question>,
}

/// The question for a transaction that may be too large for its target.
pub(super) fn about_rewrite(handle: &PreparedHandle) -> Question {
    let effect = format!(
        "Choose this if {} records are too many for the target. Weir aborts the transaction, and \
         writes its records again in two, or in transactions of the size that `--records` gives. \
         Nothing is lost or duplicated.",
        handle.records()
    );
    Question::named(handle.transaction.label.as_str()).choice(REWRITE, effect)
}

/// The question for a part that its target does not accept.
pub(super) fn about_part(key: &str) -> Question {
    Question::named(key)
        .choice(
            NEW_KEY,
            "Choose this if the target only repeats a stored error for the part's idempotency \
             key. Weir sends the part under a new key. If the target holds its records, they are \
             duplicated.",
        )
        .choice(
            SKIP,
            "Weir continues with the next part. The records of this part stay missing, unless the \
             target already holds them.",
        )
}

impl CommitQuestion {
    pub(super) fn new(context: Arc<GenerationContext>, handle: PreparedHandle) -> Self {
        Self {
            context,
            handle,
            asked: None,
        }
    }

    /// Asks `question` about the error `cause`, and waits up to `pause` for the answer. Returns a
    /// stop if the answer needs a new generation. If the ledger fails, the next call repeats this.
    pub(super) async fn wait(
        &mut self,
        question: &Question,
        cause: (Code, &str),
        pause: Duration,
    ) -> Result<(), Stop> {
        let until = clock::now() + pause;
        loop {
            match self.poll(question, cause).await {
                Ok(Some(result)) => return result,
                Ok(None) => {}
                Err(error) => tracing::debug!(%error, "cannot look for an operator's answer"),
            }
            let left = until.saturating_duration_since(clock::now());
            if left.is_zero() {
                return Ok(());
            }
            clock::sleep(left.min(questions::POLL_INTERVAL)).await;
        }
    }

    /// Returns `None` while the question is open.
    async fn poll(
        &mut self,
        question: &Question,
        cause: (Code, &str),
    ) -> Result<Option<Result<(), Stop>>, LedgerError> {
        let context = self.context.clone();
        let GenerationContext {
            pipeline, ledger, ..
        } = &*context;
        let restart = Stop::answered_meanwhile(&self.handle.transaction.label);
        let all = ledger.questions(Some(pipeline)).await?;
        let stored = questions::find(&all, pipeline, &question.id);
        let answer = stored.and_then(|it| it.answer.as_ref());
        let is_asked = self.asked.as_ref() == Some(question);
        if let Some(answer) = answer.filter(|it| it.choice != RETRY && question.offers(&it.choice))
        {
            // If the response to this write is lost, the next poll finds no question, and restarts.
            self.asked = Some(question.clone());
            self.close(vec![self.effect(question, answer)]).await?;
            // Notes about parts are read only at the start of a generation.
            let is_rewrite = answer.choice == REWRITE;
            return Ok(Some(if is_rewrite { Ok(()) } else { Err(restart) }));
        }
        // `weir resolve` removes a question in the write that resolves its transaction.
        if is_asked && stored.is_none() {
            return Ok(Some(Err(restart)));
        }
        if !is_asked {
            self.close(Vec::new()).await?;
            questions::record(&**ledger, pipeline, question, cause).await?;
            self.asked = Some(question.clone());
        }
        Ok(None)
    }

    /// The note that carries out an answer.
    fn effect(&self, question: &Question, answer: &GivenAnswer) -> Note {
        let transaction = &self.handle.transaction;
        let records = self.handle.records();
        match answer.choice.as_str() {
            NEW_KEY => PartFact::Rekeyed.note(&question.id, transaction.epoch),
            SKIP => {
                let sink = self.context.sink(&transaction.sink).ok();
                let part = sink.and_then(|sink| sink.waiting_part(&transaction.label));
                let skipped = part.map_or(0, |(_, records)| records);
                let progress = &self.context.progress;
                progress.update(|progress| progress.refused_in_commit(transaction, skipped));
                refusal_note(transaction, &question.id, skipped)
            }
            _ => {
                let wanted = answer.records.unwrap_or(records.div_ceil(2));
                rewrite::request(transaction, wanted.max(records.div_ceil(MAX_PIECES)).max(1))
            }
        }
    }

    /// Removes the recorded question, if there is one, and adds `notes` in the same write.
    pub(super) async fn close(&mut self, notes: Vec<Note>) -> Result<(), LedgerError> {
        if let Some(question) = &self.asked {
            let context = &self.context;
            let change = QuestionChange::Close {
                id: question.id.clone(),
                generation: context.effects.generation,
                added: notes,
                removed: Vec::new(),
            };
            let written = context.ledger.write_question(&context.pipeline, &change);
            written.await?;
            self.asked = None;
        }
        Ok(())
    }
}
