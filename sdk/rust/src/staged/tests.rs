//! Each rule of the pattern, against a target in memory.

use super::Outcome::{Abort, Commit};
use super::*;
use crate::{ErrorKind, Instance, testing};

const HANDLE: &[u8] = br#"{"label":"a","count":2}"#;

/// The state of one label. It rejects null values.
#[derive(Default)]
struct Target {
    kept_s: Option<u32>,
    hidden: u64,
    visible: u64,
    note: Option<Outcome>,
    settled: Vec<Outcome>,
    fault: Option<Fault>,
}

/// A fault lasts until the next `settle`.
#[derive(Clone, Copy)]
enum Fault {
    SettleFails,
    SettleWritesNoNote,
    /// Another process settles the label just before its records are counted.
    RivalBeforeCount(Outcome),
    /// Another process settles the label just before `settle`.
    RivalBeforeSettle(Outcome),
}

impl Target {
    fn end(&mut self, outcome: Outcome) {
        if self.note.is_none() && outcome == Commit {
            self.visible += self.hidden;
        }
        self.note.get_or_insert(outcome);
        self.hidden = 0;
    }
}

impl StagedSink for Target {
    const NAME: &'static str = "target";
    /// How long notes are kept.
    type Config = Option<u32>;

    fn open(kept_s: Option<u32>, _: &Setup) -> Result<Self, Error> {
        Ok(Self {
            kept_s,
            ..Self::default()
        })
    }
    fn target(&self) -> String {
        "memory".into()
    }
    fn stage(&mut self, _: &str, batch: Batch<'_>) -> Result<Vec<Rejection>, Error> {
        assert!(batch.count > 0);
        let nulls = batch.values()?.filter(|(_, value)| value.is_none());
        let rejections: Vec<_> = nulls
            .map(|(index, _)| Rejection {
                index,
                reason: "null".into(),
            })
            .collect();
        self.hidden += u64::from(batch.count) - rejections.len() as u64;
        Ok(rejections)
    }
    fn staged(&mut self, _: &str) -> Result<u64, Error> {
        if let Some(Fault::RivalBeforeCount(outcome)) = self.fault {
            self.end(outcome);
        }
        Ok(self.hidden)
    }
    fn settle(&mut self, _: &str, outcome: Outcome) -> Result<(), Error> {
        self.settled.push(outcome);
        match self.fault.take() {
            Some(Fault::SettleFails) => return Err(unavailable("down")),
            Some(Fault::SettleWritesNoNote) => return Ok(()),
            Some(Fault::RivalBeforeSettle(first)) => self.end(first),
            _ => {}
        }
        self.end(outcome);
        Ok(())
    }
    fn outcome(&mut self, _: &str) -> Result<Option<Outcome>, Error> {
        Ok(self.note)
    }
    fn profile(&self, default: Profile) -> Profile {
        Profile {
            labels_kept_s: self.kept_s,
            ..default
        }
    }
}

/// Opens the sink over a label in the given state.
fn sink(
    kept_s: Option<u32>,
    hidden: u64,
    note: Option<Outcome>,
    fault: Option<Fault>,
) -> Result<Staged<Target>, Error> {
    let (mut staged, _) = Staged::<Target>::open(kept_s, &testing::setup("null"))?;
    staged.sink = Target {
        hidden,
        note,
        fault,
        ..staged.sink
    };
    Ok(staged)
}

fn kind<T>(result: Result<T, Error>) -> Result<T, ErrorKind> {
    result.map_err(|error| error.kind)
}

#[test]
fn the_handle_counts_the_records_that_were_not_rejected() -> Result<(), Error> {
    let (mut sink, profile) = Instance::<Staged<Target>>::open(&testing::setup("null"))?;
    assert_eq!(
        profile,
        Profile {
            ends: true,
            settle_ms: 1000,
            ..Profile::new("memory".into())
        }
    );
    assert_eq!(Staged::<Target>::ABOUT.handle_formats, ["staged/1"]);
    sink.begin("a")?;
    sink.invoke("a", Batch::EMPTY)?;
    for first in [0, 2] {
        let rejections = sink.invoke("a", &testing::batch("split", first, [Some("x"), None]))?;
        assert_eq!(
            rejections,
            [Rejection {
                index: 1,
                reason: "null".into()
            }]
        );
    }
    assert_eq!(
        sink.precommit("a")?,
        Prepared {
            handle: HANDLE.into(),
            records: Some(2)
        }
    );
    Ok(())
}

#[test]
fn a_label_with_a_note_or_with_records_cannot_begin() -> Result<(), Error> {
    for (hidden, note) in [(1, None), (0, Some(Commit)), (0, Some(Abort))] {
        assert_eq!(
            kind(sink(None, hidden, note, None)?.begin(&"a".into())),
            Err(ErrorKind::Conflict)
        );
    }
    Ok(())
}

#[test]
fn precommit_fails_if_the_target_holds_another_number_of_records() -> Result<(), Error> {
    for hidden in [0, 1, 3] {
        assert_eq!(
            kind(sink(None, hidden, None, None)?.precommit(("a".into(), 2))),
            Err(ErrorKind::Unavailable)
        );
    }
    Ok(())
}

#[test]
fn any_other_handle_is_refused_and_changes_nothing() -> Result<(), Error> {
    let counts = [
        "02",
        "+2",
        "-2",
        "2.0",
        " 2",
        "",
        "\"2\"",
        "18446744073709551616",
    ]
    .map(|count| format!(r#"{{"label":"a","count":{count}}}"#));
    let others: [&[u8]; 5] = [
        b"",
        b"\xff",
        br#"{"label":"b","count":2}"#,
        br#"{"count":2,"label":"a"}"#,
        b"{\"label\":\"a\",\"count\":2}\n",
    ];
    for handle in counts.iter().map(String::as_bytes).chain(others) {
        let mut staged = sink(None, 2, None, None)?;
        assert_eq!(
            kind(staged.commit(&"a".into(), handle)),
            Err(ErrorKind::Refused),
            "{}",
            handle.escape_ascii()
        );
        assert_eq!(staged.sink.settled, []);
    }
    Ok(())
}

#[test]
fn the_verdict_follows_the_note_and_the_count() -> Result<(), Error> {
    use Fault::{RivalBeforeCount, RivalBeforeSettle, SettleWritesNoNote};
    use Verdict::{AlreadyCommitted, Committed, Lost, Unknown};
    // The notes' lifetime, the hidden records, the note and the fault; the verdict and what was
    // settled.
    for (row, (kept_s, hidden, note, fault, verdict, settled)) in [
        (None, 2, None, None, Ok(Committed), Some(Commit)),
        (None, 0, None, None, Ok(Lost), Some(Abort)),
        (None, 1, None, None, Ok(Lost), Some(Abort)),
        (None, 3, None, None, Ok(Lost), Some(Abort)),
        (
            None,
            2,
            Some(Commit),
            None,
            Ok(AlreadyCommitted),
            Some(Commit),
        ),
        (None, 2, Some(Abort), None, Ok(Lost), Some(Abort)),
        (
            None,
            2,
            None,
            Some(RivalBeforeCount(Commit)),
            Ok(AlreadyCommitted),
            Some(Abort),
        ),
        (
            None,
            2,
            None,
            Some(RivalBeforeSettle(Abort)),
            Ok(Lost),
            Some(Commit),
        ),
        (
            None,
            2,
            None,
            Some(SettleWritesNoNote),
            Err(ErrorKind::Broken),
            Some(Commit),
        ),
        (Some(60), 2, None, None, Ok(Committed), Some(Commit)),
        (Some(60), 1, None, None, Ok(Lost), Some(Abort)),
        (Some(60), 0, None, None, Ok(Unknown), None),
        (
            Some(60),
            2,
            None,
            Some(RivalBeforeCount(Commit)),
            Ok(AlreadyCommitted),
            Some(Commit),
        ),
    ]
    .into_iter()
    .enumerate()
    {
        let mut staged = sink(kept_s, hidden, note, fault)?;
        assert_eq!(
            kind(staged.commit(&"a".into(), HANDLE)),
            verdict,
            "row {row}"
        );
        assert_eq!(staged.sink.settled, settled.as_slice(), "row {row}");
    }
    Ok(())
}

#[test]
fn a_transaction_without_records_commits_even_if_notes_expire() -> Result<(), Error> {
    assert_eq!(
        sink(Some(60), 0, None, None)?.commit(&"a".into(), br#"{"label":"a","count":0}"#)?,
        Verdict::Committed
    );
    Ok(())
}

#[test]
fn the_records_show_if_settle_fails_once() -> Result<(), Error> {
    let mut staged = sink(None, 2, None, Some(Fault::SettleFails))?;
    assert_eq!(staged.commit(&"a".into(), HANDLE), Err(unavailable("down")));
    assert_eq!(staged.commit(&"a".into(), HANDLE)?, Verdict::Committed);
    assert_eq!((staged.sink.visible, staged.sink.hidden), (2, 0));
    Ok(())
}

#[test]
fn abort_removes_the_records_and_is_a_conflict_after_a_commit() -> Result<(), Error> {
    for (note, expected) in [
        (None, Ok(())),
        (Some(Abort), Ok(())),
        (Some(Commit), Err(ErrorKind::Conflict)),
    ] {
        let mut staged = sink(None, 2, note, None)?;
        assert_eq!(kind(staged.abort(&"a".into())), expected);
        assert_eq!(
            (staged.sink.visible, staged.sink.hidden, staged.sink.note),
            (0, 0, note.or(Some(Abort)))
        );
    }
    Ok(())
}

#[test]
fn a_note_is_one_of_two_words() {
    assert_eq!(
        ["commit", "abort", "Commit"].map(|note| kind(note.parse())),
        [Ok(Commit), Ok(Abort), Err(ErrorKind::Broken)]
    );
}
