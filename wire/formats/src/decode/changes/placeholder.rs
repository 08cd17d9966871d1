//! Debezium's stand-ins for a large value that an update has not changed, and that PostgreSQL
//! therefore does not send. Its class `UnchangedToastedPlaceholder` has one for each type.

use std::sync::LazyLock;

use memchr::memmem::Finder;

use super::Rules;
use crate::decode::temporal::{Temporal, Unit};

/// Without brackets and quotes: as text, in base64, in hexadecimal, as a UUID, as a list of
/// integers, and as an entry of a map.
const FORMS: [&str; 6] = [
    "__debezium_unavailable_value",
    "X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==",
    "5f5f646562657a69756d5f756e617661696c61626c655f76616c7565",
    "b68a35a7-17ad-35b3-af2a-ae46edb4545a",
    "95,95,100,101,98,101,122,105,117,109,95,117,110,97,118,97,105,108,97,98,108,101,95,118,97,\
     108,117,101",
    "__debezium_unavailable_value:__debezium_unavailable_value",
];
/// A piece of each form. The first also finds a field `__deleted`. The last two are for
/// [`Rules::Second`].
const PIECES: [&str; 7] = [
    "__de",
    "X19k",
    "5f5f6465",
    "b68a35a7",
    "95,95,100",
    "5F5F6465",
    "[\"",
];
/// PostgreSQL moves only a longer value out of its row.
const LONGEST_INLINE_BYTES: usize = 24;

/// The list of integers, as the decoder spells it for each kind of date and time.
static TIMES: LazyLock<Vec<Vec<u8>>> = LazyLock::new(|| {
    let kinds = [Unit::Milli, Unit::Micro, Unit::Nano].map(|unit| {
        [
            Temporal::Time,
            Temporal::Instant,
            Temporal::Local,
            Temporal::Duration,
        ]
        .map(|kind| kind(unit))
    });
    let spell = |kind: Temporal| {
        let mut list = Vec::new();
        for byte in FORMS[0].bytes() {
            list.push(if list.is_empty() { b'[' } else { b',' });
            kind.write(byte.into(), &mut list);
        }
        [list, vec![b']']].concat()
    };
    kinds
        .into_iter()
        .flatten()
        .chain([Temporal::Date])
        .map(spell)
        .collect()
});

/// False if a row has no placeholder and no field `__deleted`.
pub(super) fn may_be_in(row: &[u8], rules: Rules) -> bool {
    static FINDERS: LazyLock<[Finder<'_>; 7]> = LazyLock::new(|| PIECES.map(Finder::new));
    let [first @ .., hex, list] = &*FINDERS;
    let is_of_times = |at: usize| {
        TIMES
            .iter()
            .any(|form| row.split_at(at).1.starts_with(form))
    };
    first.iter().any(|finder| finder.find(row).is_some())
        || rules >= Rules::Second
            && (hex.find(row).is_some() || list.find_iter(row).any(is_of_times))
}

/// Takes a value as JSON.
pub(super) fn is(written: &str, rules: Rules) -> bool {
    let bare = || written.bytes().filter(|byte| !br#"[]{}"\"#.contains(byte));
    let is_respelled = || {
        TIMES.iter().any(|form| form == written.as_bytes())
            || bare().eq(FORMS[2].bytes().map(|digit| digit.to_ascii_uppercase()))
    };
    written.len() > LONGEST_INLINE_BYTES
        && (FORMS.iter().any(|form| bare().eq(form.bytes()))
            || rules >= Rules::Second && is_respelled())
}

/// Whether a value of the old row can be the missing one. For a column that it does not know,
/// Debezium invents null or an empty value there.
pub(super) fn may_stand_for(old: &str, rules: Rules) -> bool {
    old.len() > LONGEST_INLINE_BYTES && !is(old, rules)
}
