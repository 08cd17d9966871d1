//! The stored text of notes, how long they are kept, and the decisions that depend on them.

use std::time::Duration;

use super::{sink, split};
use crate::notes::{EPOCHS_KEPT, Note, PartFact, SentRecords};
use crate::pieces::MAX_PIECES;
use crate::record_ids::{IdAction, IdCheck, RecordsToCompare};
use crate::rewrite::{RewriteCandidate, RewriteNotes, RewriteRefusal};
use crate::{Epoch, Generation, Hash, Label, PARTS_FORMAT, SinkManifest};

const KEY: &str = "516b0290-4990-8b2a-b11f-ba206ced0469";
const RECORDS: SentRecords = SentRecords {
    first: 3,
    end: 9,
    sum: u64::MAX,
};

fn label() -> Label {
    "orders-g2-e7-l0-a1".to_owned().try_into().unwrap()
}

fn note(text: &str) -> Note {
    Note::from_stored(text).unwrap()
}

/// Every kind of note with the text that released versions store. Never change a text: ledgers hold
/// them, and a note is deleted by its text.
fn stored_texts() -> Vec<(Note, &'static str)> {
    let epoch = Epoch(7);
    let numbering = || "0123456789abcdef".to_owned();
    let sent = |name| Note::IdsSent {
        numbering: numbering(),
        split: split(name),
        records: RECORDS,
        epoch,
    };
    vec![
        (
            PartFact::Split.note(KEY, epoch),
            "split 516b0290-4990-8b2a-b11f-ba206ced0469 7",
        ),
        (PartFact::Split.note("a b/c 1", epoch), "split a b/c 1 7"),
        (PartFact::Waits.note("key", epoch), "waits key 7"),
        (PartFact::WentOn.note("key", epoch), "went-on key 7"),
        (PartFact::SetAside.note("key", epoch), "set-aside key 7"),
        (
            Note::Refused {
                key: "key".to_owned(),
                sink: "out".parse().unwrap(),
                records: 3,
                epoch,
            },
            "refused key/out/3 7",
        ),
        (PartFact::Rekeyed.note("key", epoch), "rekeyed key 7"),
        (PartFact::Found.note("key", epoch), "found key 7"),
        (PartFact::Missing.note("key", epoch), "missing key 7"),
        (
            Note::Reached {
                target_key: "key".to_owned(),
            },
            "reached key 18446744073709551615",
        ),
        (
            Note::Rewrite {
                label: label(),
                max_records: 500,
                epoch,
            },
            "rewrite orders-g2-e7-l0-a1/500 7",
        ),
        (
            Note::Withdrawn {
                label: label(),
                max_records: 500,
                epoch,
            },
            "withdrawn orders-g2-e7-l0-a1/500 7",
        ),
        (
            Note::Unknown {
                label: label(),
                epoch,
            },
            "unknown orders-g2-e7-l0-a1 7",
        ),
        (
            Note::Filled {
                sink: sink("my_table-1"),
                target: Hash::of(b""),
            },
            "filled my_table-1/e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855 \
             18446744073709551615",
        ),
        (
            Note::IdsOpen {
                numbering: numbering(),
                generation: Generation(2),
            },
            "ids-open 0123456789abcdef/2 18446744073709551615",
        ),
        (
            sent("file:1"),
            "ids-sent 0123456789abcdef/3/9/18446744073709551615/file:1 7",
        ),
        (
            sent("/in/a b/ 2 "),
            "ids-sent 0123456789abcdef/3/9/18446744073709551615//in/a b/ 2  7",
        ),
        (
            Note::IdsUnknown {
                numbering: numbering(),
                epoch,
            },
            "ids-unknown 0123456789abcdef 7",
        ),
    ]
}

#[test]
fn every_kind_of_note_keeps_its_stored_text() {
    for (note, text) in stored_texts() {
        assert_eq!(note.to_stored(), text);
        assert_eq!(Note::from_stored(text), Some(note));
    }
}

#[test]
fn a_text_that_would_not_be_written_back_is_unreadable() {
    for text in [
        "",
        "split",
        "split 1",
        "split key",
        "split key -1",
        "split key 07",
        "quartered key 1",
        "reached key 1",
        "rewrite label 1",
        "withdrawn label/many 1",
        "unknown LABEL 1",
        "filled sink/hash 18446744073709551615",
        "ids-open n 18446744073709551615",
        "ids-sent n/1/2/3 1",
        "ids-sent n/1/2/3/ 1",
    ] {
        assert_eq!(Note::from_stored(text), None, "{text}");
    }
}

#[test]
fn a_note_expires_after_sixteen_epochs_unless_its_kind_stays() {
    for (note, text) in stored_texts() {
        let stays = ["reached ", "filled ", "ids-open "]
            .iter()
            .any(|kind| text.starts_with(kind));
        let expired = [0, 7 + EPOCHS_KEPT, 8 + EPOCHS_KEPT, u64::MAX]
            .map(|current| note.is_expired(Epoch(current)));
        let stays_longer = stays || text.starts_with("refused ");
        assert_eq!(expired, [false, false, !stays_longer, !stays], "{text}");
    }
}

#[test]
fn only_the_notes_of_its_own_label_count_for_a_rewrite() {
    let table: [(&[&str], _, _, _); 5] = [
        (
            &[
                "rewrite b/1 7",
                "withdrawn b/1 7",
                "unknown b 7",
                "split a 7",
            ],
            None,
            false,
            false,
        ),
        (&["rewrite a/5 7", "rewrite a/30 7"], Some(5), false, false),
        (&["rewrite a/5 7", "withdrawn a/9 7"], Some(5), true, false),
        (&["withdrawn a/9 7"], Some(9), true, false),
        (&["unknown a 7", "unknown b 7"], None, false, true),
    ];
    for (texts, max_records, is_withdrawn, was_unknown) in table {
        let notes: Vec<Note> = texts.iter().map(|text| note(text)).collect();
        assert_eq!(
            RewriteNotes::of(&notes, &"a".to_owned().try_into().unwrap()),
            RewriteNotes {
                max_records,
                is_withdrawn,
                was_unknown
            },
            "{texts:?}"
        );
    }
}

#[test]
fn a_transaction_is_rewritten_only_if_its_abort_would_find_an_earlier_commit() {
    use RewriteRefusal::{Deferred, TooManyPieces, TooOld, WasUnknown};

    // An abort takes effect within 25 seconds: two calls, and the settle time.
    let manifest = |format: &str, labels_kept_s: Option<u64>| -> SinkManifest {
        let json = serde_json::json!({
            "sink": "a", "plugin": "p", "version": "1", "digest": "0".repeat(64), "target": "t",
            "handle_formats": [format], "call_ms": 10_000, "settle_ms": 5_000,
            "labels_kept_s": labels_kept_s,
        });
        serde_json::from_value(json).unwrap()
    };
    let forgets = manifest("f", Some(100));
    let remembers = manifest("f", None);
    let deferred = manifest(PARTS_FORMAT, None);
    // The columns: the sink, the age in seconds, `was_unknown`, `found_lost`, pieces, the result.
    let table = [
        (&forgets, 74, false, false, 2, Ok(())),
        (&forgets, 75, false, false, 2, Err(TooOld)),
        (&forgets, u64::MAX, false, false, 2, Err(TooOld)),
        (&remembers, u64::MAX, false, false, 2, Ok(())),
        (&remembers, 0, true, false, 2, Err(WasUnknown)),
        (&forgets, 75, true, false, 2, Err(WasUnknown)),
        (&forgets, 75, true, true, 2, Ok(())),
        (&forgets, 0, false, false, MAX_PIECES, Ok(())),
        (&forgets, 0, false, true, MAX_PIECES + 1, Err(TooManyPieces)),
        (&deferred, 0, false, true, MAX_PIECES + 1, Err(Deferred)),
    ];
    for (sink, age, was_unknown, found_lost, pieces, expected) in table {
        let candidate = RewriteCandidate {
            age: Duration::from_secs(age),
            was_unknown,
            found_lost,
            pieces,
        };
        assert_eq!(candidate.check(sink), expected, "{candidate:?}");
    }
}

#[test]
fn a_start_compares_sent_records_if_their_ids_may_have_changed() {
    let open = split("open");
    let compare = |numbering, epoch| {
        IdAction::Compare(RecordsToCompare {
            numbering,
            split: &open,
            records: SentRecords {
                first: 0,
                end: 5,
                sum: 1,
            },
            epoch: Epoch(epoch),
        })
    };
    let keep = |text| IdAction::Keep(note(text));
    // The start has the numbering `now` and is at epoch 20, so the notes of epoch 3 are expired.
    // The columns: the note, `is_correctable`, the action.
    let table = [
        ("ids-sent old/0/5/1/finished 4", true, IdAction::Delete),
        ("ids-sent now/0/5/1/open 4", true, compare("now", 4)),
        ("ids-sent now/0/5/1/open 3", true, compare("now", 3)),
        ("ids-sent old/0/5/1/open 4", false, compare("old", 4)),
        ("ids-sent old/0/5/1/open 3", false, IdAction::Delete),
        (
            "ids-sent now/0/5/1/open 4",
            false,
            keep("ids-sent now/0/5/1/open 4"),
        ),
        ("ids-sent now/0/5/1/open 3", false, IdAction::Delete),
        (
            "ids-open old/2 18446744073709551615",
            false,
            keep("ids-unknown old 20"),
        ),
        ("ids-unknown old 4", true, keep("ids-unknown old 4")),
        ("ids-unknown old 3", true, IdAction::Delete),
        ("split key 3", true, keep("split key 3")),
    ];
    for (text, is_correctable, expected) in table {
        let check = IdCheck {
            numbering: "now",
            head: Epoch(20),
            is_correctable,
        };
        assert_eq!(
            check.action(&note(text), |split| split.as_str() == "finished"),
            expected,
            "{text}"
        );
    }
}
