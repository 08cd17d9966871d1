//! The whole sink, natively, against a catalog and a store in memory.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test may stop at the first surprise"
)]

mod bounds;
mod merges;
mod schedules;
mod settings;
mod world;

use serde_json::{Value, json};
use weir_sdk::error::Cause;
use weir_sdk::{Error, Role, Setup, Sink as _, Transaction, Verdict, config, schema, testing};

use self::world::World;
use crate::sink::Sink;

const MERGE_FROM: &str = "commit.manifest.min-count-to-merge";

/// `keys` go into the config.
fn open(world: &World, keys: &Value) -> Result<Sink<World>, Error> {
    let mut config =
        json!({ "catalog": "http://catalog", "table": "shop.orders", "columns": { "id": "long" } });
    config
        .as_object_mut()
        .unwrap()
        .extend(keys.as_object().unwrap().clone());
    let setup = Setup {
        role: Role::Committer,
        ..testing::setup(config)
    };
    Ok(Sink::new(config::parse(&setup.config)?, &setup, world.clone())?.0)
}

fn sink(world: &World) -> Sink<World> {
    open(world, &json!({ "properties": { MERGE_FROM: "4" } })).unwrap()
}

/// Returns the handle.
fn prepare(
    sink: &mut Sink<World>,
    transaction: &Transaction,
    records: &[Value],
) -> Result<Vec<u8>, Error> {
    let (open, lines): (_, Vec<_>) = (
        sink.begin(transaction)?,
        records.iter().map(Value::to_string).collect(),
    );
    let (open, rejections) = sink.invoke(
        open,
        (&testing::batch("split", 0, lines.iter().map(String::as_str))).into(),
    )?;
    assert_eq!(rejections, []);
    Ok(sink.precommit(open)?.handle)
}

fn deliver(sink: &mut Sink<World>, label: &str, records: &[Value]) {
    let handle = prepare(sink, &label.into(), records).unwrap();
    assert_eq!(sink.commit(&label.into(), &handle), Ok(Verdict::Committed));
}

#[test]
fn one_snapshot_settles_several_transactions_each_by_its_own_files() {
    let world = World::default();
    let transactions = ["a", "b", "c"].map(Transaction::from);
    let mut sink = sink(&world);
    let all: Vec<_> = (0..)
        .zip(&transactions)
        .map(|(id, one)| {
            (
                one.clone(),
                prepare(&mut sink, one, &[json!({ "id": id })]).unwrap(),
            )
        })
        .collect();
    world
        .state()
        .objects
        .retain(|key, _| !key.contains("/data/b-"));
    for verdict in [Verdict::Committed, Verdict::AlreadyCommitted] {
        assert_eq!(
            sink.commit_all(&all),
            Ok(vec![verdict, Verdict::Lost, verdict])
        );
        let mut state = world.state();
        assert_eq!(
            (state.ids(), state.table["last-sequence-number"].as_i64()),
            (vec![0, 2], Some(2))
        );
        state.table["properties"] = json!({});
    }
}

#[test]
fn the_keys_of_the_catalog_are_renewed_before_they_end_and_reach_no_handle() {
    let world = World::default();
    let mut sink = sink(&world);
    let open = sink.begin(&"a".into()).unwrap();
    world.state().now_ms += 2 * world::KEY_LIFE_MS;
    assert!(
        !String::from_utf8(sink.precommit(open).unwrap().handle)
            .unwrap()
            .contains("secret")
    );
}

#[test]
fn a_new_schema_adds_its_columns_within_the_transaction_also_inside_a_struct() {
    let types = |kind: &str| {
        schema::pretend([[("id", "long"), ("a", kind)]
            .into_iter()
            .map(|(name, kind)| schema::Column::declare(name, kind).unwrap())
            .collect()])
    };
    types("list<struct<b int>>");
    let world = World::default();
    let mut sink = open(
        &world,
        &json!({ "columns": null, "create": true, "add_columns": true }),
    )
    .unwrap();
    let mut open = sink.begin(&"a".into()).unwrap();
    for (kind, record) in [
        ("b int", r#"{"id":1,"a":[{"b":1}]}"#),
        ("b int, c json", r#"{"id":2,"a":[{"c":{}}]}"#),
        ("b int", r#"{"id":3}"#),
    ] {
        types(&format!("list<struct<{kind}>>"));
        open = sink
            .invoke(open, (&testing::batch("split", 0, [record])).into())
            .unwrap()
            .0;
    }
    let handle = sink.precommit(open).unwrap().handle;
    assert_eq!(sink.commit(&"a".into(), &handle), Ok(Verdict::Committed));
    let state = world.state();
    assert_eq!(
        (
            state.ids(),
            state.files().len(),
            state.table["last-column-id"].as_i64()
        ),
        (vec![1, 2, 3], 2, Some(5))
    );
}

#[test]
fn keys_that_cannot_work_are_refused_with_a_remedy_and_leave_no_table() {
    for (keys, remedy) in [
        (json!({ "table": "orders" }), "such as sales.orders"),
        (
            json!({ "catalog": "http://user:word@catalog" }),
            "without credentials",
        ),
        (
            json!({ "login": { "token": "a", "client_id": "b" } }),
            "needs one of",
        ),
        (
            json!({ "login": { "token": "Bearer a" } }),
            "without `Bearer`",
        ),
        (
            json!({ "login": { "aws": "glue" } }),
            "needs `credentials` and `region`",
        ),
        (json!({ "headers": { "x-key": "a\nb" } }), "of one line"),
        (
            json!({ "headers": { "Authorization": "a" }, "login": { "token": "b" } }),
            "remove one",
        ),
        (json!({ "prefix": "a shop" }), "%20"),
        (json!({ "endpoint": "store:9000" }), "`https://HOST`"),
        (json!({ "partition_by": ["bucket(16", "id)"] }), "in quotes"),
        (
            json!({ "partition_by": ["bucket(0, id)"] }),
            "bucket(16, id)",
        ),
        (json!({ "partition_by": ["day(id)"] }), "change the type"),
        (json!({ "partition_by": ["Id"] }), "check its spelling"),
        (
            json!({ "columns": { "id": "long", "ID": "long" } }),
            "rename one",
        ),
        (json!({ "create": false }), "`create: true`"),
        (json!({ "orphans_after": "3" }), "such as 3d"),
    ] {
        let world = World::default();
        let error = open(&world, &keys)
            .and_then(|mut sink| sink.begin(&"a".into()))
            .err()
            .unwrap();
        assert!(
            error.kind == weir_sdk::ErrorKind::Refused
                && error.message.contains(remedy)
                && world.state().table.is_null(),
            "{error:?}"
        );
    }
}

#[test]
fn a_confirmed_commit_that_stays_away_is_reported_by_the_same_call() {
    for (stale_loads, expected) in [
        (2, Ok(Verdict::Committed)),
        (usize::MAX, Err(Some(Cause::DataLost))),
    ] {
        let world = World::default();
        let mut sink = sink(&world);
        let handle = prepare(&mut sink, &"a".into(), &[json!({ "id": 1 })]).unwrap();
        let mut stale = std::iter::repeat_n(world.state().load(), stale_loads);
        world.intercept(move |_, call| {
            (call.method == "GET" && call.path.ends_with("/orders"))
                .then(|| Some((200, stale.next()?)))?
        });
        assert_eq!(
            sink.commit(&"a".into(), &handle)
                .map_err(|error| error.known_cause()),
            expected
        );
    }
}

#[test]
fn throttling_is_waited_for_and_never_final() {
    for (status, kind) in [(400, "ThrottlingException"), (429, "")] {
        let world = World::default();
        let mut sink = sink(&world);
        let answer = move || {
            (
                status,
                json!({ "error": { "type": kind } }).to_string().into(),
            )
        };
        let mut turns = [true, true, false].into_iter().cycle();
        world.intercept(move |_, call| {
            (call.server.authority == "catalog" && turns.next()?).then(answer)
        });
        deliver(&mut sink, "a", &[json!({ "id": 1 })]);
        world.intercept(move |_, _| Some(answer()));
        assert_eq!(
            sink.begin(&"b".into()).err().unwrap().kind,
            weir_sdk::ErrorKind::Unavailable
        );
    }
}

#[test]
fn many_partitions_get_few_files_also_when_the_memory_is_full() {
    let world = World::default();
    let keys = json!({ "columns": { "id": "long", "shop": "int" }, "partition_by": ["shop"], "buffer_bytes": 1 << 18 });
    let mut sink = open(&world, &keys).unwrap();
    let lines: Vec<_> = (0..18_000)
        .map(|id| json!({ "id": id, "shop": id % 1500 }).to_string())
        .collect();
    let mut open = sink.begin(&"a".into()).unwrap();
    for some in lines.chunks(1500) {
        open = sink
            .invoke(
                open,
                (&testing::batch("split", 0, some.iter().map(String::as_str))).into(),
            )
            .unwrap()
            .0;
    }
    let handle = sink.precommit(open).unwrap().handle;
    assert_eq!(sink.commit(&"a".into(), &handle), Ok(Verdict::Committed));
    let state = world.state();
    assert!(
        (1501..=3000).contains(&state.files().len()) && state.ids().into_iter().eq(0..18_000),
        "{}",
        state.files().len()
    );
}
