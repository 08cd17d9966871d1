use super::*;
use crate::error::refused;
use crate::testing::{self, batch};
use crate::{ErrorKind, Format, Framing, Input, RecordBatch};

/// Notes the key, the id and the value of each record.
struct Notes(Vec<String>);

impl DeferredSink for Notes {
    const NAME: &'static str = "notes";
    type Config = bool;

    fn open(is_valid: bool, _: &Setup) -> Result<Self, Error> {
        if is_valid {
            Ok(Self(Vec::new()))
        } else {
            Err(refused("no"))
        }
    }
    fn target(&self) -> String {
        "memory".into()
    }
    fn profile(&self, default: Profile) -> Profile {
        Profile {
            max_batch_records: 7,
            ..default
        }
    }
    fn send(&mut self, key: &str, part: Part<'_>) -> Result<(), Error> {
        self.0.extend(part.records()?.map(|record| {
            format!(
                "{key} {} {}",
                record.id(),
                record.value().unwrap_or(b"-").escape_ascii()
            )
        }));
        Ok(())
    }
}

#[test]
fn the_profile_names_the_target_and_asks_for_ends() -> Result<(), Error> {
    let (_, profile) = open::<Notes>(&testing::setup(true))?;
    assert_eq!(
        profile,
        Profile {
            ends: true,
            max_batch_records: 7,
            ..Profile::new("memory".into())
        }
    );
    for config in ["false", "1"] {
        assert_eq!(
            testing::open_deferred::<Notes>(config)
                .err()
                .map(|error| error.kind),
            Some(ErrorKind::Refused)
        );
    }
    Ok(())
}

#[test]
fn a_part_joins_its_runs_and_keeps_their_ids() -> Result<(), Error> {
    let mut sink = testing::open_deferred::<Notes>(true)?;
    let lines = RecordBatch {
        framing: Framing::LineFeed,
        ..batch("b", 9, ["z\n"])
    };
    testing::send(
        &mut sink,
        "k",
        &[
            batch("a", 0, [Some("x\n"), None]),
            batch("a", 5, [""]),
            lines,
        ],
    )?;
    assert_eq!(sink.0, ["k a:0 x\\n", "k a:1 -", "k a:5 ", "k b:9 z"]);
    Ok(())
}

#[test]
fn a_record_has_the_columns_of_its_own_run() -> Result<(), Error> {
    let full = testing::Record {
        key: Some(b"k"),
        timestamp_ms: Some(3),
        headers: &[("h", None)],
        .."v".into()
    };
    let input = Input {
        format: Format::Json,
        columns: Vec::new(),
    };
    let batches = [batch("a", 0, ["u"]), batch("b", 0, [full])];
    let part = Part::new(&input, &batches);
    let columns: Vec<_> = part
        .records()?
        .map(|record| {
            (
                record.key(),
                record.timestamp_ms(),
                record.headers().count(),
            )
        })
        .collect();
    assert_eq!(
        (part.count(), columns),
        (2, vec![(None, None, 0), (full.key, Some(3), 1)])
    );
    assert!(part.values()?.eq([Some(&b"u"[..]), full.value]));
    Ok(())
}

#[test]
fn a_run_without_its_ends_fails_the_whole_part() -> Result<(), Error> {
    let mut sink = testing::open_deferred::<Notes>(true)?;
    let mut blind = batch("b", 0, ["y"]);
    blind.values.ends.clear();
    let sent = testing::send(&mut sink, "k", &[batch("a", 0, ["x"]), blind]);
    assert_eq!(
        (sent.map_err(|error| error.kind), sink.0.len()),
        (Err(ErrorKind::Broken), 0)
    );
    Ok(())
}
