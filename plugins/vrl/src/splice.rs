//! A `map` that only renames, copies, sets or drops top-level fields looks at no value. So VRL runs once for each layout,
//! on placeholders. Its output is a template, into which the values of later records are copied.

use vrl::compiler::Program;
use vrl::value::ObjectMap;
use weir_formats::short::append;
use weir_formats::{Value, json};

use crate::each::Column;
use crate::layout::{Member, Place};
use crate::record::{Record, Rest};
use crate::{output, step};

/// Begins a placeholder. No literal of such a program has it.
const MARK: char = '\u{1}';

/// Whether each statement of a valid program is `del(.a)`, `.a = del(.b)`, `.a = .b`, or `.a =` and a simple literal.
pub(crate) fn only_moves(source: &str) -> bool {
    let is_all = |text: &str, allowed: fn(char) -> bool| !text.is_empty() && text.chars().all(allowed);
    let is_string = |text: &str| {
        let inside = text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
        inside.is_some_and(|inside| !inside.contains(['"', '\\', '{', MARK]))
    };
    let is_name = |name: &str| is_string(name) || is_all(name, |letter| letter.is_ascii_alphanumeric() || "_@".contains(letter));
    let is_field = |text: &str| text.trim().strip_prefix('.').is_some_and(is_name);
    let is_deletion = |text: &str| text.strip_prefix("del(").and_then(|rest| rest.strip_suffix(')')).is_some_and(is_field);
    let is_literal = |text: &str| {
        is_string(text) || text.parse().is_ok_and(|json: serde_json::Value| json.is_number() || json.is_boolean() || json.is_null())
    };
    let lines = source.lines().filter(|line| !line.trim_start().starts_with('#'));
    lines.flat_map(|line| line.split(';')).map(str::trim).all(|statement| match statement.split_once('=') {
        Some((field, value)) => is_field(field) && (is_field(value) || is_deletion(value.trim()) || is_literal(value.trim())),
        None => statement.is_empty() || is_deletion(statement),
    })
}

pub(crate) struct Template {
    /// A text, and the index of the value behind it.
    pieces: Vec<(Vec<u8>, usize)>,
    end: Vec<u8>,
    /// The values that VRL would read. It may reject or respell those that are no plain copy.
    used: Vec<usize>,
}

impl Template {
    pub(crate) fn learn(program: &Program, members: &[Member]) -> Option<Self> {
        let fields: ObjectMap =
            members.iter().map(|member| (member.name.as_str().into(), format!("{MARK}{}", member.index).into())).collect();
        let (mut record, mut out) = (Record::new(fields, Rest::new()), Column { bytes: Vec::new(), ends: Vec::new(), absent: Vec::new() });
        step::run(program, &mut record).ok()?;
        output::write(record, &mut out).ok()?;
        let (mut pieces, mut done) = (Vec::new(), 0);
        for (_, written) in json::members(&out.bytes).ok()? {
            if let Some(Value::Text(text)) = json::value(written)
                && let Some(index) = text.strip_prefix(MARK)
            {
                let start = written.as_ptr().addr() - out.bytes.as_ptr().addr();
                pieces.push((out.bytes.get(done..start)?.to_vec(), index.parse().ok()?));
                done = start + written.len();
            }
        }
        let used = members.iter().filter(|member| member.is_used).map(|member| member.index).collect();
        Some(Self { pieces, end: out.bytes.get(done..)?.to_vec(), used })
    }

    /// `None` leaves the record to VRL. `out` may then hold a part of it.
    #[inline]
    pub(crate) fn fill(&self, record: &str, values: &[Place], out: &mut Vec<u8>) -> Option<()> {
        self.used.iter().try_for_each(|index| values.get(*index)?.spelt_end.map(drop))?;
        for (text, index) in &self.pieces {
            append(out, text);
            match values.get(*index)? {
                Place { written, spelt_end: Some(end) } => append(out, record.as_bytes().get(written.start..*end)?),
                Place { written, .. } => output::write_kept(record.get(written.clone())?, 1, out).ok()?,
            }
        }
        append(out, &self.end);
        Some(())
    }
}
