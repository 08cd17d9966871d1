//! Copies chosen records of several batches into batches of their own, as routing needs them.

use std::sync::Arc;

use super::{Batch, BatchBuilder, Framing};
use crate::schema::Schema;
use crate::source::BatchLimits;

impl Batch {
    /// The schema of one record, also if the batch [mixes schemas](Batch::schemas).
    pub fn schema_at(&self, index: u32) -> Option<&Arc<Schema>> {
        match &self.schemas {
            Some(all) => all.get(index as usize)?.as_ref(),
            None => self.schema.as_ref(),
        }
    }

    /// Copies records into batches that each have one split and one schema. `records` gives a
    /// batch and an index for each, in reading order. They keep their numbers, so a batch has gaps
    /// if `spans_gaps` allows that, and otherwise ends at each gap.
    pub fn gather<'a>(
        records: impl IntoIterator<Item = (&'a Self, u32)>,
        limits: BatchLimits,
        spans_gaps: bool,
    ) -> impl Iterator<Item = Self> {
        let mut records = records.into_iter().peekable();
        std::iter::from_fn(move || {
            let &(head, head_index) = records.peek()?;
            let schema = head.schema_at(head_index);
            let first = head.number(head_index);
            let mut next = first;
            let mut builder = BatchBuilder::default();
            let mut gaps = Vec::new();
            let mut source_records = Vec::new();
            let mut count = 0;
            while let Some(&(batch, index)) = records.peek() {
                let number = batch.number(index);
                let value = batch.framed_value(index);
                let belongs = batch.split == head.split
                    && batch.framing == head.framing
                    && batch.schema_at(index).map(|it| it.id()) == schema.map(|it| it.id())
                    && (number == next || spans_gaps)
                    && builder.has_room(value, &limits);
                if !belongs {
                    break;
                }
                if number != next {
                    gaps.push((count, number));
                }
                builder.push(value, batch.metadata(index).as_ref());
                source_records.extend(batch.source_record(index));
                next = number + 1;
                count += 1;
                records.next();
            }
            Some(Self {
                framing: head.framing,
                gaps: (!gaps.is_empty()).then(|| gaps.into()),
                source_records: (!source_records.is_empty()).then(|| source_records.into()),
                schema: schema.cloned(),
                ..builder.finish(head.split.clone(), first)
            })
        })
    }

    /// One record with its line feed, if the batch's records have one. `None` if it is null.
    fn framed_value(&self, index: u32) -> Option<&[u8]> {
        let value = self.value(index)?;
        if self.framing == Framing::Bare {
            return Some(value);
        }
        let span = super::part::span(self.ends.as_ref()?, index..index + 1, self.bytes.len())?;
        self.bytes.get(span)
    }
}
