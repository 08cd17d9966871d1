//! The order in which a map writes the fields of records that have the same names. It is made once
//! for those names, so that no record needs to sort, compare or escape one.

use std::ops::Range;

use weir_formats::short::{SPARE_BYTES, append_first};

use crate::uses::Named;
use crate::{decode, output};

pub(crate) struct Order {
    /// The fields of the record and those that the program names, sorted by name.
    pub(crate) entries: Vec<Entry>,
    /// For each field that the program names: the index of its value, if the record has it.
    pub(crate) named: Vec<Option<usize>>,
    names: String,
    labels: Vec<u8>,
}

pub(crate) enum Entry {
    Kept(Kept),
    /// With its place among the fields that the program names.
    Named(usize),
}

/// A field that the program does not name.
pub(crate) struct Kept {
    /// Of its value.
    pub(crate) index: usize,
    name: Range<usize>,
    label: Range<usize>,
}

impl Order {
    /// Takes each name with the index of its value. The last of two equal names wins.
    pub(crate) fn new(mut members: Vec<(usize, &str)>, program: &Named) -> Self {
        decode::sort(&mut members, |(_, name)| name);
        let entries = Vec::with_capacity(members.len() + program.fields.len());
        let mut order = Self {
            entries,
            named: Vec::new(),
            names: String::new(),
            labels: Vec::new(),
        };
        let mut members = members.into_iter().peekable();
        for (place, field) in program.fields.iter().enumerate() {
            while let Some(member) = members.next_if(|(_, name)| *name < field.name.as_str()) {
                order.keep(member);
            }
            order.entries.push(Entry::Named(place));
            order.named.push(
                members
                    .next_if(|(_, name)| *name == field.name)
                    .map(|(index, _)| index),
            );
        }
        members.for_each(|member| order.keep(member));
        order.labels.extend([0; SPARE_BYTES]);
        order
    }

    fn keep(&mut self, (index, name): (usize, &str)) {
        let starts = (self.names.len(), self.labels.len());
        self.names.push_str(name);
        output::write_label(name, &mut self.labels);
        self.entries.push(Entry::Kept(Kept {
            index,
            name: starts.0..self.names.len(),
            label: starts.1..self.labels.len(),
        }));
    }

    pub(crate) fn kept(&self) -> impl Iterator<Item = &Kept> {
        self.entries.iter().filter_map(|entry| {
            if let Entry::Kept(kept) = entry {
                Some(kept)
            } else {
                None
            }
        })
    }

    pub(crate) fn name(&self, kept: &Kept) -> &str {
        self.names.get(kept.name.clone()).unwrap_or_default()
    }

    /// See [`output::write_label`].
    #[inline(always)]
    pub(crate) fn write_label(&self, kept: &Kept, out: &mut Vec<u8>) {
        append_first(
            out,
            self.labels.get(kept.label.start..).unwrap_or_default(),
            kept.label.len(),
        );
    }
}
