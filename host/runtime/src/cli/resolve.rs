//! `weir resolve PIPELINE` lists a pipeline's open questions, and `weir resolve PIPELINE ID --as
//! CHOICE` answers one.
//!
//! Most answers are only recorded, and the host acts on them. The choices `committed` and `lost`
//! state what an operator has found in a target. This command writes their effect itself, so they
//! also work without a question, as for a pipeline that no host runs any more.

use std::num::NonZeroU64;
use std::sync::Arc;

use serde_json::json;
use weir_config::list;
use weir_ledger::{Ledger, LedgerError, QuestionChange, Questions};
use weir_pipeline::deferred::is_deferred;
use weir_pipeline::ids;
use weir_pipeline::questions::{self, ABOUT_IDS, COMMITTED, LEFT_OUT_TABLE, LOST};
use weir_protocol::notes::PartFact;
use weir_protocol::question::{AskedQuestion, GivenAnswer, Question, RETRY};
use weir_protocol::{
    Answer, PipelineFacts, PipelineId, PipelineState, PreparedHandle, ProtocolError, Resolution,
};

use super::Failure;
use super::access::{PipelineAccess, with_pipeline};
use super::args::ConfigArgs;
use super::confirm::confirm;
use super::ledger::{history, open_read_only};
use super::output::Output;
use crate::error::{Exit, code};

#[derive(Debug, clap::Args)]
pub(super) struct ResolveArgs {
    /// The name of the pipeline
    pipeline: PipelineId,
    /// The ids of the questions to answer. Without one, the command lists the open questions. For
    /// `committed` and `lost`, you can also pass the label of any pending transaction
    #[arg(value_name = "ID", requires = "choice")]
    ids: Vec<String>,
    /// One of the question's choices
    #[arg(long = "as", value_name = "CHOICE", requires = "ids")]
    choice: Option<String>,
    /// For the choice `rewrite`: the maximum number of records in each new transaction
    #[arg(long, value_name = "N", requires = "choice")]
    records: Option<NonZeroU64>,
    #[command(flatten)]
    config: ConfigArgs,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

/// Runs `weir resolve`.
pub(super) async fn resolve(args: ResolveArgs, output: Output) -> Result<Exit, Failure> {
    let config = args.config.ledger()?;
    let pipeline = &args.pipeline;
    let Some(choice) = &args.choice else {
        let reader = open_read_only(&config).await?;
        let all = reader.questions().await?;
        if !all.contains_key(pipeline) {
            history(reader.as_ref(), pipeline).await?;
        }
        show(&all, pipeline, output);
        return Ok(Exit::Done);
    };
    with_pipeline(&config, pipeline, async |access| {
        for id in &args.ids {
            let answering = Answering {
                args: &args,
                access,
                id,
                choice,
            };
            answering.answer().await?;
            let message = if access.is_paused() {
                format!("{id}: recorded. It takes effect after `weir resume {pipeline}`")
            } else {
                format!(
                    "{id}: recorded. A host that waits for this answer continues now. Otherwise it \
                     takes effect when the pipeline starts next"
                )
            };
            output.result(
                &json!({ "pipeline": pipeline, "id": id, "choice": choice }),
                &message,
            );
        }
        Ok(Exit::Done)
    })
    .await
}

fn show(all: &Questions, pipeline: &PipelineId, output: Output) {
    let open = questions::open(all, pipeline);
    if output.json {
        output.value(&json!({ "pipeline": pipeline, "questions": open }));
    } else if open.is_empty() {
        output.tell(&format!("{pipeline}: no question is open"));
    } else {
        for asked in open {
            output.data(&describe(pipeline, asked));
        }
    }
}

/// An open question with its cause, and the command and the effect of each choice.
pub(super) fn describe(pipeline: &PipelineId, asked: &AskedQuestion) -> String {
    let AskedQuestion { code, message, .. } = asked;
    let instructions = asked.question.instructions(pipeline);
    format!("{pipeline}: {message} [{code}]{instructions}")
}

/// The routed table that the answer to this question leaves out, if it is such an answer.
pub(super) fn left_out_table(asked: &AskedQuestion) -> Option<&str> {
    asked.answer.as_ref().filter(|it| it.choice != RETRY)?;
    asked.question.events.first()?.strip_prefix(LEFT_OUT_TABLE)
}

/// The error for a removed command, whose work is now the `choice` of a question.
pub(super) fn replaces(choice: &str) -> Failure {
    Failure::usage(
        code::USAGE_REMOVED_COMMAND,
        format!(
            "this command was removed. Run `weir resolve PIPELINE` to list the open questions, and \
             answer with `--as {choice}`"
        ),
    )
}

/// One answer that is about to be recorded.
struct Answering<'a> {
    args: &'a ResolveArgs,
    access: &'a PipelineAccess,
    id: &'a str,
    choice: &'a str,
}

impl Answering<'_> {
    async fn answer(&self) -> Result<(), Failure> {
        let pipeline = &self.args.pipeline;
        let reader = open_read_only(&self.access.config).await?;
        if ![COMMITTED, LOST].contains(&self.choice) {
            return self.record(&reader.questions().await?).await;
        }
        // The facts are read before the questions. If a host starts the pipeline after that, the
        // generation in the facts is outdated, and the ledger refuses the notes.
        let facts = history(reader.as_ref(), pipeline).await?;
        let all = reader.questions().await?;
        let state = PipelineState::from_facts(&facts)?;
        let mut pending = state.unconfirmed();
        if let Some(handle) = pending.find(|it| it.transaction.label.as_str() == self.id) {
            self.resolve_transaction(handle, &facts).await?;
        } else if self.id == ABOUT_IDS {
            self.resolve_ids(&facts, &all).await?;
        } else if is_part_key(self.id) && facts.manifest.sinks.iter().any(is_deferred) {
            self.resolve_part(&facts).await?;
        } else if questions::find(&all, pipeline, self.id).is_some() {
            return self.record(&all).await;
        } else {
            return Err(not_pending(&facts, self.id)?);
        }
        // A host that waits for another answer then starts again, and sees this one.
        let ledger = self.access.ledger().await?;
        questions::withdraw_open(&*ledger, &all, pipeline).await?;
        Ok(())
    }

    /// Shows the effect of the choice, and asks for a confirmation.
    fn confirm(&self, question: &Question) -> Result<(), Failure> {
        let Self { id, choice, .. } = self;
        let Some(found) = question.choices.iter().find(|it| it.name == *choice) else {
            let names = list(question.choices.iter().map(|it| it.name.as_str()));
            return Err(not_open(format!(
                "{id} has no choice `{choice}`; it has {names}"
            )));
        };
        confirm(
            &format!("{id}, `{choice}`: {}", found.effect),
            self.args.yes,
        )
    }

    /// Records an answer on which the host acts.
    async fn record(&self, all: &Questions) -> Result<(), Failure> {
        let Self { id, .. } = self;
        let pipeline = &self.args.pipeline;
        let no_question = || {
            not_open(format!(
                "pipeline {pipeline} has no open question {id}; `weir resolve {pipeline}` lists \
                 the open ones"
            ))
        };
        let asked = questions::find(all, pipeline, id).ok_or_else(no_question)?;
        self.confirm(&asked.question)?;
        let answer = GivenAnswer {
            choice: self.choice.to_owned(),
            records: self.args.records.map(NonZeroU64::get),
        };
        let change = QuestionChange::Answer((*id).to_owned(), answer);
        let ledger = self.access.ledger().await?;
        if self.choice == RETRY && left_out_table(asked).is_some() {
            let reopen = QuestionChange::Ask(AskedQuestion {
                answer: None,
                ..asked.clone()
            });
            ledger.write_question(pipeline, &reopen).await?;
        }
        let was_open = ledger.write_question(pipeline, &change).await?;
        was_open.then_some(()).ok_or_else(no_question)
    }

    async fn resolve_transaction(
        &self,
        handle: &PreparedHandle,
        facts: &PipelineFacts,
    ) -> Result<(), Failure> {
        self.confirm(&questions::about_transaction(handle))?;
        let resolution = Resolution {
            label: handle.transaction.label.clone(),
            answer: if self.choice == LOST {
                Answer::Lost
            } else {
                Answer::Committed
            },
        };
        let ledger = self.access.ledger().await?;
        match ledger.resolve(&facts.pipeline, &resolution).await {
            // The transaction was settled in the meantime.
            Err(LedgerError::Protocol(ProtocolError::Unnamed { .. })) => {
                Err(not_pending(facts, self.id)?)
            }
            resolved => Ok(resolved?),
        }
    }

    /// Lets a pipeline continue although its idempotent sinks may hold other records under the ids
    /// that it will write next.
    async fn resolve_ids(&self, facts: &PipelineFacts, all: &Questions) -> Result<(), Failure> {
        self.confirm(&questions::about_ids())?;
        let forget = async |ledger: &Arc<dyn Ledger>| {
            ids::forget(&**ledger, facts).await.map_err(Failure::from)
        };
        let open = questions::open(all, &facts.pipeline);
        if open.iter().any(|it| it.question.id == ABOUT_IDS) {
            return forget(&self.access.ledger().await?).await;
        }
        // A running generation needs its note about undecided records. Taking the lease ensures
        // that no host runs the pipeline.
        self.access
            .with_lease(async |ledger, _| forget(ledger).await)
            .await
    }

    /// Records whether the target holds a deferred sink's part.
    async fn resolve_part(&self, facts: &PipelineFacts) -> Result<(), Failure> {
        let key = self.id.to_ascii_lowercase();
        self.confirm(&questions::about_part(&key))?;
        let note = |fact: PartFact| fact.note(&key, facts.head.epoch);
        let fact = if self.choice == LOST {
            PartFact::Missing
        } else {
            PartFact::Found
        };
        let change = QuestionChange::Close {
            id: key.clone(),
            generation: facts.generation,
            added: vec![note(fact)],
            removed: vec![note(PartFact::Found), note(PartFact::Missing)],
        };
        let ledger = self.access.ledger().await?;
        ledger.write_question(&facts.pipeline, &change).await?;
        Ok(())
    }
}

/// Whether `text` is a UUID, as the idempotency key of a part is.
fn is_part_key(text: &str) -> bool {
    text.split('-').map(str::len).eq([8, 4, 4, 4, 12])
        && text
            .bytes()
            .all(|byte| byte == b'-' || byte.is_ascii_hexdigit())
}

fn not_open(message: String) -> Failure {
    Failure::not_possible(code::QUESTION_NOT_OPEN, message)
}

/// The error for a `label` that names no pending transaction. The message says why, and lists the
/// pending ones.
fn not_pending(facts: &PipelineFacts, label: &str) -> Result<Failure, Failure> {
    let why = if facts
        .confirmations
        .iter()
        .any(|it| it.label.as_str() == label)
    {
        "its target has already confirmed it"
    } else if facts
        .replacements
        .iter()
        .any(|it| it.lost.as_str() == label)
    {
        "it was lost, and another transaction replaces it"
    } else {
        "it is already resolved, or it belongs to no completed checkpoint in the ledger"
    };
    let state = PipelineState::from_facts(facts)?;
    let pending = String::from_iter(state.unconfirmed().map(|handle| {
        let it = &handle.transaction;
        let is_lost = state.known_lost().any(|lost| lost.transaction == *it);
        let suffix = if is_lost { ", resolved as lost" } else { "" };
        format!(
            "\n  - {} of sink {}, epoch {}{suffix}",
            it.label, it.sink, it.epoch
        )
    }));
    let help = if pending.is_empty() {
        "the pipeline has no pending commits".to_owned()
    } else {
        format!("the transactions with a pending commit are:{pending}")
    };
    Ok(Failure::not_possible(
        code::TRANSACTION_NOT_OPEN,
        format!("cannot resolve transaction {label}: {why}; {help}"),
    ))
}
