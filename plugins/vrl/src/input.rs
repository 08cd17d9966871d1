//! Cuts a record of any format into its values, and decodes none.

use std::ops::Range;

use weir_formats::{csv, json};

use crate::each::{Format, Shape};
use crate::layout::{Layout, Layouts};
use crate::order::Order;
use crate::paths::Span;
use crate::uses::Named;

/// The field that holds a record without fields.
pub(crate) const MESSAGE: &str = "message";

pub(crate) struct Reader {
    format: Reading,
    /// Of the current record, in its order.
    values: Vec<ValueLocation>,
    spans: Vec<Span>,
}

enum Reading {
    Json(Layouts),
    /// The count includes the columns without a name, which spreadsheets leave.
    Csv(Order, usize),
    Text(Order),
}

/// Where one top-level value lies in its record, and how to write that value as JSON.
#[derive(Clone)]
pub(crate) struct ValueLocation {
    /// The range of the value's bytes in the record, including any quotes.
    pub(crate) written: Range<usize>,
    pub(crate) form: Form,
}

/// What it takes to write a value as VRL would.
#[derive(Clone, Copy)]
pub(crate) enum Form {
    /// A copy of so many of its bytes.
    Spelt(usize),
    /// A copy between quotes.
    Bare,
    /// A [plain](json::quick::value) object or list, whose names must be sorted.
    Nested,
    /// Any other JSON.
    Other,
    /// Any other field of CSV.
    Csv,
    /// Any other text.
    Text,
}

/// A record, and where its values lie.
pub(crate) struct Cut<'r, 'a> {
    pub(crate) bytes: &'a [u8],
    /// The same. It is empty for a row of CSV that is not UTF-8.
    pub(crate) text: &'a str,
    pub(crate) values: &'r [ValueLocation],
    /// Where the [paths](crate::paths) lie in the record, for its objects and lists.
    pub(crate) spans: &'r [Span],
    pub(crate) order: &'r Order,
    /// For JSON.
    pub(crate) layout: Option<&'r Layout>,
}

impl Reader {
    pub(crate) fn new(shape: &Shape, program: &Named) -> Self {
        let format = match shape.format {
            Format::Json => Reading::Json(Layouts::default()),
            Format::Csv => {
                let names = shape
                    .columns
                    .iter()
                    .map(String::as_str)
                    .enumerate()
                    .filter(|(_, name)| !name.is_empty());
                Reading::Csv(Order::new(names.collect(), program), shape.columns.len())
            }
            Format::Lines | Format::Opaque => {
                Reading::Text(Order::new(vec![(0, MESSAGE)], program))
            }
        };
        Self {
            format,
            values: Vec::new(),
            spans: vec![Span::default(); program.spans],
        }
    }

    /// `checked` is the same as `bytes`, if that is known to be UTF-8.
    #[inline]
    pub(crate) fn cut<'a>(
        &mut self,
        bytes: &'a [u8],
        checked: Option<&'a str>,
        program: &Named,
    ) -> Result<Cut<'_, 'a>, String> {
        let (text, values) = (
            checked.map_or_else(|| json::utf8(bytes), Ok),
            &mut self.values,
        );
        let (order, layout) = match &mut self.format {
            Reading::Json(layouts) => layouts
                .cut(text?, program, values, &mut self.spans)
                .map(|layout| (&layout.order, Some(layout)))?,
            Reading::Csv(order, count) => {
                cut_row(bytes, text.is_ok(), *count, values).map(|()| (&*order, None))?
            }
            Reading::Text(order) => {
                checked
                    .map_or_else(|| str::from_utf8(bytes), Ok)
                    .map_err(|error| format!("the record is not UTF-8: {error}"))?;
                values.clear();
                values.push(ValueLocation {
                    written: 0..bytes.len(),
                    form: Form::Text,
                });
                (&*order, None)
            }
        };
        Ok(Cut {
            bytes,
            text: text.unwrap_or_default(),
            values,
            spans: &self.spans,
            order,
            layout,
        })
    }
}

fn cut_row(
    row: &[u8],
    is_utf8: bool,
    count: usize,
    values: &mut Vec<ValueLocation>,
) -> Result<(), String> {
    if count == 0 {
        return Err("the CSV columns have no names; set `columns` at the source".to_owned());
    }
    values.clear();
    // The next byte that JSON escapes. One search passes many fields.
    let (mut start, mut special) = (0, json::plain_text(row, 0));
    for written in csv::split(row) {
        let written =
            written.map_err(|_| format!("CSV field {} has a misplaced quote", values.len() + 1))?;
        let end = start + written.len();
        let form = match written {
            _ if !is_utf8 => Form::Csv,
            _ if special >= end => Form::Bare,
            [b'"', ..] if json::plain_text(row, start + 1) + 1 == end => Form::Spelt(written.len()),
            _ => Form::Csv,
        };
        values.push(ValueLocation {
            written: start..end,
            form,
        });
        (start, special) = (
            end + 1,
            if special < end {
                json::plain_text(row, end)
            } else {
                special
            },
        );
    }
    if values.len() == count {
        Ok(())
    } else {
        Err(format!(
            "the row has {} fields, but the CSV input has {count} columns",
            values.len()
        ))
    }
}

impl<'a> Cut<'_, 'a> {
    /// A value of JSON as it is written.
    #[inline(always)]
    pub(crate) fn written(&self, location: &ValueLocation) -> &'a str {
        self.text.get(location.written.clone()).unwrap_or_default()
    }

    /// `None` for text that is not Unicode.
    #[inline]
    pub(crate) fn value(&self, location: &ValueLocation) -> Option<weir_formats::Value<'a>> {
        match location.form {
            Form::Bare | Form::Text => {
                Some(weir_formats::Value::Text(self.written(location).into()))
            }
            Form::Csv => csv::value(self.bytes.get(location.written.clone())?),
            Form::Spelt(_) | Form::Nested | Form::Other => json::value(self.written(location)),
        }
    }
}
