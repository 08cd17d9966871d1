//! Records a pipeline's questions in the ledger, and reads their answers. It also words the
//! questions about transactions and parts, which `weir resolve` shares.
//! docs/internals/design/questions.md has the reasons and the sequences.

use weir_ledger::{Ledger, LedgerError, QuestionChange, Questions};
use weir_protocol::question::{AnsweredEvents, AskedQuestion, Question, RETRY};
use weir_protocol::{Code, PipelineId, PreparedHandle};

use crate::base::settings::Settings;
use crate::base::stop::Stop;

/// How often a host looks for the answer to an open question.
pub(crate) const POLL_INTERVAL: std::time::Duration = std::time::Duration::from_millis(500);
/// The choice that says that the target has the records.
pub const COMMITTED: &str = "committed";
/// The choice that says that the target lacks the records.
pub const LOST: &str = "lost";
/// The id of the question about changed record ids.
pub const ABOUT_IDS: &str = "ids";
/// The event that a routed pipeline continues without a table is this text and the table's name.
pub const LEFT_OUT_TABLE: &str = "continue without table ";

/// The answers that hold for a pipeline: its own, and those of the pattern that has made it.
pub fn answers(all: &Questions, id: &PipelineId, settings: &Settings) -> AnsweredEvents {
    let owners = [id].into_iter().chain(&settings.template);
    AnsweredEvents::of(owners.filter_map(|owner| all.get(owner)).flatten())
}

/// The pipeline under whose name the ledger stores a question.
pub(crate) fn owner<'a>(
    question: &Question,
    id: &'a PipelineId,
    settings: &'a Settings,
) -> &'a PipelineId {
    let template = settings.template.as_ref();
    template
        .filter(|_| question.is_shared_by_pattern())
        .unwrap_or(id)
}

/// Finds a question by its id.
pub fn find<'a>(all: &'a Questions, owner: &PipelineId, id: &str) -> Option<&'a AskedQuestion> {
    all.get(owner)?.iter().find(|it| it.question.id == id)
}

/// The questions of a pipeline that have no answer.
pub fn open<'a>(all: &'a Questions, id: &PipelineId) -> Vec<&'a AskedQuestion> {
    let questions = all.get(id).into_iter().flatten();
    questions.filter(|it| it.answer.is_none()).collect()
}

/// Reads the answers for a generation that is about to start. If `withdraws` is set, the
/// pipeline's open questions are removed first, so that nobody answers an outdated one. The
/// generation asks again if the reason remains.
pub(crate) async fn at_start(
    ledger: &dyn Ledger,
    id: &PipelineId,
    settings: &Settings,
    withdraws: bool,
) -> Result<AnsweredEvents, LedgerError> {
    let mut all = ledger.questions(Some(id)).await?;
    if withdraws && withdraw_open(ledger, &all, id).await? {
        // An answer may have arrived just before the withdrawal.
        all = ledger.questions(Some(id)).await?;
    }
    if let Some(template) = &settings.template {
        all.extend(ledger.questions(Some(template)).await?);
    }
    Ok(answers(&all, id, settings))
}

/// Removes the open questions that `all` lists for a pipeline, and returns whether there were any.
pub async fn withdraw_open(
    ledger: &dyn Ledger,
    all: &Questions,
    id: &PipelineId,
) -> Result<bool, LedgerError> {
    let questions = open(all, id);
    for asked in &questions {
        let change = QuestionChange::Withdraw(asked.question.id.clone());
        ledger.write_question(id, &change).await?;
    }
    Ok(!questions.is_empty())
}

/// Opens a question in the ledger. `message` and `code` describe the error that has led to it.
pub async fn record(
    ledger: &dyn Ledger,
    owner: &PipelineId,
    question: &Question,
    (code, message): (Code, &str),
) -> Result<(), LedgerError> {
    let asked = AskedQuestion {
        question: question.clone(),
        code: code.text.to_owned(),
        message: message.to_owned(),
        answer: None,
    };
    let change = QuestionChange::Ask(asked);
    ledger.write_question(owner, &change).await.map(drop)
}

/// Records the question of a stop, if it has a new one, and adds the commands that answer it to
/// the stop's message. Each such question also gets the choice [`RETRY`].
pub(crate) async fn ask(
    ledger: &dyn Ledger,
    id: &PipelineId,
    settings: &Settings,
    stop: &mut Stop,
) -> Result<(), LedgerError> {
    let Some(question) = stop.question.as_deref_mut().filter(|it| !it.offers(RETRY)) else {
        return Ok(());
    };
    let effect = "Weir tries again, and accepts no loss or duplicate. Choose this after you have \
                  removed the cause.";
    *question = question.clone().choice(RETRY, effect);
    let owner = owner(question, id, settings);
    // Another pipeline of the same pattern may have got the answer meanwhile.
    let is_answered = owner != id
        && AnsweredEvents::of(ledger.questions(Some(owner)).await?.values().flatten())
            .allows_new_start();
    if !is_answered {
        record(ledger, owner, question, (stop.code, &stop.message)).await?;
    }
    stop.message += &question.instructions(owner);
    Ok(())
}

/// The question whether the target has the records of a decided transaction.
pub fn about_transaction(handle: &PreparedHandle) -> Question {
    let records = handle.records();
    let sink = &handle.transaction.sink;
    let (committed, lost) = if handle.is_spooled() {
        (
            format!(
                "Sink {sink} sends no more parts of the transaction. Those of its {records} \
                 records that the target has not accepted stay missing."
            ),
            format!(
                "Sink {sink} tries to send the remaining parts once more. If that fails, Weir \
                 reads the transaction's {records} records again, and divides them into parts by \
                 the sink's current limits. If the limits have changed, the parts get new \
                 idempotency keys, so the records that the target has already accepted are \
                 duplicated."
            ),
        )
    } else {
        (
            format!(
                "The transaction counts as committed. If its {records} records are not visible \
                 in the target of sink {sink}, they stay missing."
            ),
            format!(
                "Weir tries the commit once more, and then writes the {records} records in a new \
                 transaction. If the old transaction is in fact visible, they are duplicated."
            ),
        )
    };
    Question::named(handle.transaction.label.as_str())
        .choice(COMMITTED, committed)
        .choice(LOST, lost)
}

/// The question whether the target has a part whose idempotency key it may have forgotten.
pub fn about_part(key: &str) -> Question {
    Question::named(key)
        .choice(
            COMMITTED,
            "Weir does not send the part again. If the target lacks its records, they stay \
             missing.",
        )
        .choice(
            LOST,
            "Weir sends the part, and the later parts of its transaction. If the target holds any \
             of them, they are duplicated.",
        )
}

/// The question how to continue if an idempotent sink may hold other records under the next ids.
pub fn about_ids() -> Question {
    Question::named(ABOUT_IDS)
        .choice(
            LOST,
            "Choose this after you have deleted the listed records from the sink's target. \
             Otherwise some of them stay duplicated.",
        )
        .choice(
            COMMITTED,
            "Choose this if each record has kept its number. The sink then gets the new values. A \
             record whose number has changed overwrites a different one, and some records are \
             duplicated.",
        )
}
