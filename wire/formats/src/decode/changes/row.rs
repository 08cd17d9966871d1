//! Writes the fields of one change.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use memchr::memmem;

use super::{Change, DELETED, Envelope, Members, Rules, UPDATE, placeholder};
use crate::decode::quoted;
use crate::json;

/// What happens to the fields of changes. By default, they stay as they are.
#[derive(Clone, Debug, Default)]
pub struct Shaping {
    /// The edition of the rules.
    pub rules: Rules,
    /// Whether Debezium's rows get the fields that only their key has.
    pub whole_key: bool,
    /// Whether an update loses the fields of unchanged large values.
    pub omits_unchanged: bool,
    /// Fields to leave out, by their old or their new names.
    pub omit: Vec<String>,
    /// Whether names become lower case.
    pub lowers_names: bool,
    /// Whether MySQL's date `0000-00-00` becomes null, in the messages of Canal and Maxwell.
    pub nulls_zero_dates: bool,
    /// Whether the [`Envelope`] has its `source`.
    pub reads_source: bool,
}

impl Shaping {
    /// A field's name in the row, unless it is left out.
    pub fn name<'a>(&self, given: &'a str) -> Option<Cow<'a, str>> {
        let name: Cow<'_, str> = if self.lowers_names {
            given.to_lowercase().into()
        } else {
            given.into()
        };
        (name != DELETED
            && !self
                .omit
                .iter()
                .any(|omitted| omitted == given || *omitted == name))
        .then_some(name)
    }

    /// One of the two rows in Debezium's envelope.
    pub(super) fn write_image<'a>(
        &self,
        image: &[u8],
        envelope: Envelope<'a>,
        out: &mut Vec<u8>,
    ) -> Result<Change<'a>, String> {
        let lacks = |name: &String| {
            let needs_no_escape = json::plain_text(name.as_bytes(), 0) == name.len();
            envelope.is_compact && needs_no_escape && memmem::find(image, name.as_bytes()).is_none()
        };
        match image.split_last() {
            Some((_, open))
                if !self.lowers_names
                    && self.omit.iter().all(lacks)
                    && !placeholder::may_be_in(image, self.rules) =>
            {
                out.extend_from_slice(open.trim_ascii_end());
                close(envelope.is_delete(), out);
                Ok(Change::Row(envelope))
            }
            _ => self.write_members(json::members(image)?.collect(), envelope, out),
        }
    }

    /// A row that is marked already stays a delete. Debezium's unwrapping transform writes that
    /// mark as a string.
    pub(super) fn write_members<'a>(
        &self,
        members: Members<'_>,
        envelope: Envelope<'a>,
        out: &mut Vec<u8>,
    ) -> Result<Change<'a>, String> {
        let is_mark =
            |name: &str| name == DELETED || self.lowers_names && name.eq_ignore_ascii_case(DELETED);
        let is_delete = envelope.is_delete()
            || members
                .iter()
                .any(|(name, written)| is_mark(name) && matches!(*written, "true" | r#""true""#));
        let (mut old, mut taken): (Option<BTreeMap<_, _>>, _) = (None, BTreeSet::new());
        out.push(b'{');
        for (given, mut written) in members {
            let Some(name) = self.name(&given) else {
                continue;
            };
            if self.lowers_names && !taken.insert(name.to_string()) {
                return Err(format!(
                    "two fields become {} in lower case; list one of them under `omit`",
                    quoted(&name)
                ));
            }
            if placeholder::is(written, self.rules) {
                let old = old.get_or_insert_with(|| {
                    envelope
                        .before
                        .and_then(|row| json::members(row).ok())
                        .into_iter()
                        .flatten()
                        .collect()
                });
                match old
                    .get(&*given)
                    .filter(|old| placeholder::may_stand_for(old, self.rules))
                {
                    _ if is_delete => continue,
                    Some(old) => written = old,
                    // After a change of its key, a row comes as an insert. No stored value waits
                    // for it.
                    None if self.omits_unchanged && matches!(envelope.op, None | Some(UPDATE)) => {
                        continue;
                    }
                    None => return Ok(Change::Incomplete(quoted(&given))),
                }
            }
            json::write_name(&name, out);
            out.extend_from_slice(written.as_bytes());
        }
        close(is_delete, out);
        Ok(Change::Row(Envelope {
            is_compact: true,
            ..envelope
        }))
    }
}

fn close(is_delete: bool, out: &mut Vec<u8>) {
    json::write_name(DELETED, out);
    out.extend_from_slice(if is_delete { b"true}" } else { b"false}" });
}
