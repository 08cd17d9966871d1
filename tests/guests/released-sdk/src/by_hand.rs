//! The calls of a native test.

use weir_sdk::*;

use crate::{Config, Failure, Log};

pub fn transaction(setup: &Setup, records: &RecordBatch) -> Result<Verdict, Failure> {
    let (mut sink, _): (Instance<Log>, Profile) = Instance::open(setup)?;
    sink.begin("one")?;
    let _: Vec<Rejection> = sink.invoke("one", records)?;
    sink.invoke(
        "one",
        Batch {
            count: 1,
            bytes: b"a\n",
            ends: &[2],
            ..Batch::EMPTY
        },
    )?;
    let prepared = sink.precommit("one")?;
    sink.abort(Transaction::from(&String::from("two")))?;
    let _: Option<u32> = Instance::new(
        Log(
            Config {
                prefix: config::schema::<Config>(),
            },
            Format::Json,
        ),
        Role::Committer,
    )
    .tick(true)?;
    sink.commit(
        Transaction {
            label: "one".into(),
            epoch: 1,
        },
        &prepared.handle,
    )
}

pub fn read(values: &Column, headers: &HeaderColumns) -> Result<usize, Error> {
    let batch = Batch {
        split: "split",
        first: 0,
        count: 1,
        framing: Framing::Bare,
        bytes: &values.bytes,
        ends: &values.ends,
        absent: &values.absent,
        timestamps: &[0],
        keys: Some(values),
        headers: Some(headers),
    };
    batch.check_ends()?;
    let _: (Option<&[u8]>, Option<&[u8]>, Option<i64>) =
        (batch.value(0), batch.key(0), batch.timestamp_ms(0));
    let _: Vec<(&[u8], Option<&[u8]>)> = batch.headers(0).clone().collect();
    Ok(batch.values()?.len())
}

pub fn errors() -> [Error; 6] {
    use error::{bad_data, broken, conflict, refused, unavailable};
    [
        unavailable(1),
        refused("a"),
        bad_data("b"),
        conflict("c"),
        broken("d"),
        Error::new(ErrorKind::Refused, "e").with_code(403),
    ]
}
