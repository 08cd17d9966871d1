//! The ledger's notes about the undecided records of idempotent sinks.

use std::collections::BTreeSet;

use weir_ledger::{Ledger, LedgerError};
use weir_protocol::{Epoch, Generation, PipelineId, SplitId};

use crate::base::note::{FOR_EVER, Note, StoredNote, unreadable};
use crate::effects::context::Context;
use crate::effects::ids::Sent;

#[derive(Clone, Debug)]
pub(super) struct IdNote {
    /// A hash of the settings that have numbered the records.
    pub(super) numbering: String,
    pub(super) kind: Kind,
    /// The newest decided epoch at that time.
    pub(super) epoch: Epoch,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// This generation writes. If it ends in order, it replaces the note by what it has sent.
    Open(Generation),
    Sent(SplitId, Sent),
    /// A generation has not ended in order.
    Unknown,
}

impl IdNote {
    pub(super) fn open(numbering: &str, generation: Generation) -> Self {
        Self {
            numbering: numbering.to_owned(),
            kind: Kind::Open(generation),
            epoch: FOR_EVER,
        }
    }

    pub(super) fn unknown(numbering: &str, epoch: Epoch) -> Self {
        Self {
            numbering: numbering.to_owned(),
            kind: Kind::Unknown,
            epoch,
        }
    }

    pub(super) fn sent(&self) -> Option<(&SplitId, &Sent)> {
        if let Kind::Sent(split, sent) = &self.kind {
            Some((split, sent))
        } else {
            None
        }
    }

    pub(super) fn text(&self) -> String {
        let Self {
            numbering,
            kind,
            epoch,
        } = self;
        match kind {
            Kind::Open(generation) => {
                Note::IdsOpen.text(&format!("{numbering}/{generation}"), *epoch)
            }
            Kind::Sent(split, Sent { numbers, sum }) => Note::IdsSent.text(
                &format!(
                    "{numbering}/{}/{}/{sum}/{split}",
                    numbers.start, numbers.end
                ),
                *epoch,
            ),
            Kind::Unknown => Note::IdsUnknown.text(numbering, *epoch),
        }
    }

    fn parse(
        StoredNote {
            kind,
            subject,
            epoch,
        }: StoredNote<'_>,
    ) -> Option<Self> {
        let mut parts = subject.splitn(5, '/');
        let numbering = parts.next()?.to_owned();
        let mut number = || parts.next()?.parse::<u64>().ok();
        let kind = match kind {
            Note::IdsOpen => Kind::Open(Generation(number()?)),
            Note::IdsSent => {
                let sent = Sent {
                    numbers: number()?..number()?,
                    sum: number()?,
                };
                Kind::Sent(parts.next()?.to_owned().try_into().ok()?, sent)
            }
            _ => Kind::Unknown,
        };
        Some(Self {
            numbering,
            kind,
            epoch: Epoch(epoch),
        })
    }
}

pub(super) async fn read(
    ledger: &dyn Ledger,
    pipeline: &PipelineId,
) -> Result<Vec<IdNote>, LedgerError> {
    let prefixes = [Note::IdsOpen, Note::IdsSent, Note::IdsUnknown].map(|kind| kind.name(""));
    let texts = ledger.notes(pipeline).await?;
    let own = texts
        .iter()
        .filter(|text| prefixes.iter().any(|prefix| text.starts_with(prefix)));
    own.map(|text| {
        IdNote::parse(StoredNote::read(pipeline, text)?).ok_or_else(|| unreadable(pipeline, text))
    })
    .collect()
}

/// In one durable write.
pub(super) async fn replace(
    context: &Context,
    old: &[IdNote],
    new: &[IdNote],
) -> Result<(), LedgerError> {
    let [old, new] = [old, new].map(|notes| BTreeSet::from_iter(notes.iter().map(IdNote::text)));
    if old == new {
        return Ok(());
    }
    let [added, removed] =
        [new.difference(&old), old.difference(&new)].map(|texts| Vec::from_iter(texts.cloned()));
    context
        .ledger
        .write_notes(
            &context.pipeline,
            context.effects.generation,
            &added,
            &removed,
        )
        .await
}
