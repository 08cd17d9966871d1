//! A `map` that only renames, copies, sets or drops top-level fields looks at no value. So VRL runs
//! once for each layout, on placeholders. Its output is a template, into which the values of later
//! records are copied.

use vrl::compiler::Program;
use vrl::value::ObjectMap;
use weir_formats::short::append;
use weir_formats::{Value, json};

use crate::decode::Text;
use crate::each::Column;
use crate::input::{Cut, Form};
use crate::record::Record;
use crate::uses::Named;
use crate::{output, step};

/// Begins a placeholder. No literal of such a program has it.
pub(crate) const MARK: char = '\u{1}';

pub(crate) struct Template {
    /// A text, and the index of the value behind it.
    pieces: Vec<(Vec<u8>, usize)>,
    end: Vec<u8>,
}

impl Template {
    pub(crate) fn learn(program: &Program, named: &Named, cut: &Cut) -> Option<Self> {
        let kept = cut
            .order
            .kept()
            .map(|kept| (cut.order.name(kept), kept.index));
        let used = named
            .fields
            .iter()
            .zip(&cut.order.named)
            .filter_map(|(field, index)| Some((field.name.as_str(), (*index)?)));
        let fields: ObjectMap = kept
            .chain(used)
            .map(|(name, index)| (name.into(), format!("{MARK}{index}").into()))
            .collect();
        let (all, text, mut out) = (
            Named::all(),
            Text::default(),
            Column {
                bytes: Vec::new(),
                ends: Vec::new(),
                absent: Vec::new(),
            },
        );
        let mut record = Record::new(&all, &text);
        record.whole = Some(fields.into());
        step::run(program, &mut record).ok()?;
        output::write(&mut record, cut, &mut out).ok()?;
        let (mut pieces, mut done) = (Vec::new(), 0);
        for (_, written) in json::members(&out.bytes).ok()? {
            if let Some(Value::Text(text)) = json::value(written)
                && let Some(index) = text.strip_prefix(MARK)
            {
                let range = json::range_in(&out.bytes, written);
                let before = out.bytes.get(done..range.start)?;
                pieces.push((before.to_vec(), index.parse().ok()?));
                done = range.end;
            }
        }
        Some(Self {
            pieces,
            end: out.bytes.get(done..)?.to_vec(),
        })
    }

    /// `None` leaves the record to VRL. `out` may then hold a part of it.
    #[inline]
    pub(crate) fn fill(&self, cut: &Cut, out: &mut Vec<u8>) -> Option<()> {
        // VRL may reject the other values that it reads.
        let is_safe = |index: &usize| {
            cut.values
                .get(*index)
                .is_some_and(|location| matches!(location.form, Form::Spelt(_) | Form::Nested))
        };
        cut.order
            .named
            .iter()
            .flatten()
            .all(is_safe)
            .then_some(())?;
        for (text, index) in &self.pieces {
            append(out, text);
            output::write_located(cut, cut.values.get(*index)?, out).ok()?;
        }
        append(out, &self.end);
        Some(())
    }
}
