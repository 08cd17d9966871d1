//! Each type and each partition transform, in full scans and with filters.

use serde_json::{Value, json};
use weir_tests::iceberg::Catalog;
use weir_tests::rig::Rig;

/// A column's name, its type, and its values as Java prints them. duckdb/duckdb-iceberg#1334 has
/// the long text, and #1401 the name with a space. ClickHouse/ClickHouse#119576 has negative
/// numbers, #120446 the UUIDs, and apache/iceberg#2065 the empty text.
fn columns() -> [(&'static str, &'static str, Value); 14] {
    [
        ("yes", "boolean", json!([true, false, true])),
        ("small", "int", json!([-1, 2_147_483_647, -12])),
        ("large", "long", json!([-9_000_000_000_i64, 0, 34])),
        ("single", "float", json!([0.5, -2.0, 7.25])),
        ("real", "double", json!([0.1, "NaN", -3.5])),
        ("price", "decimal(9,2)", json!([14.25, -0.01, 1.28])),
        ("wide", "decimal(20,0)", json!([u64::MAX, -129, 128])),
        (
            "a key",
            "string",
            json!(["", "a/b ü", format!("{}•😀", "z".repeat(63))]),
        ),
        ("raw", "bytes", json!(["AAECAw==", "/w==", "YQ=="])),
        (
            "token",
            "uuid",
            json!([
                "f79c3e09-677c-4bbd-a479-3f349cb785e7",
                "00000000-0000-4000-8000-000000000001",
                "7fffffff-0000-4000-8000-000000000001"
            ]),
        ),
        (
            "born",
            "date",
            json!(["1969-12-31", "1970-01-01", "2026-03-01"]),
        ),
        (
            "clock",
            "time",
            json!(["00:00:01", "23:59:59.999999", "22:31:08"]),
        ),
        (
            "created",
            "timestamp",
            json!([
                "1969-12-31 23:59:59.999999",
                "1970-01-01 00:00:00",
                "2026-03-01 12:00:00"
            ]),
        ),
        (
            "wall",
            "local_timestamp",
            json!([
                "1900-01-01T00:00:01",
                "2026-12-31T23:59:59",
                "2027-01-01T00:00:01"
            ]),
        ),
    ]
}

/// The last row has only nulls.
async fn round_trip(version: &str, partition_by: &[impl AsRef<str>]) {
    let terms: Vec<_> = partition_by.iter().map(AsRef::as_ref).collect();
    let used = || {
        columns()
            .into_iter()
            .filter(|(name, ..)| terms.is_empty() || terms.concat().contains(name))
    };
    let types: Value = [("id", "long")]
        .into_iter()
        .chain(used().map(|(name, kind, _)| (name, kind)))
        .collect();
    let row = |id: usize| {
        used()
            .filter_map(|(name, _, values)| Some((name, values.get(id)?.clone())))
            .chain([("id", id.into())])
            .collect()
    };
    let rows: Vec<Value> = (0..4).map(row).collect();
    let keys = json!({ "columns": types, "partition_by": terms, "properties": { "format-version": version } });
    let keys = weir_tests::sql::with(&keys, &json!({ "time_zone": "UTC" }));
    let mut rig = Rig::new(Catalog::shared().table(&keys)).await;
    rig.write(&Vec::from_iter(rows.iter().map(Value::to_string)), &[])
        .await;
    assert_eq!(rig.rows(), rows, "{terms:?}");
    // A reader may fail only where it also fails with Java's files. The plugin's README lists those
    // faults.
    let (_, problems) = rig.read_by_all(3);
    if !problems.is_empty() {
        println!("{terms:?}: {problems:#?}");
        rig.java("compact");
        let (_, with_java) = rig.read_by_all(3);
        assert!(
            problems
                .iter()
                .all(|problem| problem.contains("DuckDB") && with_java.contains(problem)),
            "{with_java:#?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_type_comes_back() {
    round_trip("3", &[""; 0]).await;
}

/// Floats and UUIDs leave out the ranges of all partition fields, so they have a table of their
/// own.
#[tokio::test(flavor = "multi_thread")]
async fn each_type_can_be_a_partition() {
    let (unordered, others): (Vec<_>, Vec<_>) = columns()
        .map(|(name, ..)| name)
        .into_iter()
        .partition(|name| ["single", "real", "token"].contains(name));
    round_trip("2", &others).await;
    round_trip("2", &unordered).await;
}

/// ClickHouse/ClickHouse#118905.
#[tokio::test(flavor = "multi_thread")]
async fn filters_find_the_rows_behind_each_transform() {
    let hashed = columns()
        .into_iter()
        .filter(|(_, kind, _)| !["boolean", "float", "double"].contains(kind));
    round_trip(
        "2",
        &Vec::from_iter(hashed.map(|(name, ..)| format!("bucket(1000, {name})"))),
    )
    .await;
    round_trip(
        "3",
        &["small", "large", "price", "wide", "a key", "raw"]
            .map(|name| format!("truncate({name}, 3)")),
    )
    .await;
    round_trip(
        "2",
        &["year(born)", "days(created)", "month(wall)", "void(small)"],
    )
    .await;
    round_trip("2", &["day(born)", "hour(created)", "year(wall)"]).await;
}

/// apache/iceberg#9767.
#[tokio::test(flavor = "multi_thread")]
async fn a_value_whose_partition_would_wrap_around_is_rejected() {
    let mut rig = Rig::new(
        Catalog::shared()
            .table(&json!({ "columns": { "id": "int" }, "partition_by": ["truncate(10000, id)"] })),
    )
    .await;
    rig.write(&[r#"{"id":-2147483648}"#], &[(0, "widen the column")])
        .await;
    assert_eq!(rig.agreed_ids(0), [0; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn required_parts_defaults_and_fixed_lengths_are_kept() {
    let point = json!({ "type": "struct", "fields": [
        { "id": 10, "name": "x", "type": "int", "required": true }, { "id": 11, "name": "y", "type": "string", "required": false },
    ] });
    let map = json!({ "type": "map", "key-id": 12, "key": "int", "value-id": 13, "value-required": false,
        "value": { "type": "list", "element-id": 14, "element": "long", "element-required": true } });
    let fields = json!([
        { "id": 1, "name": "id", "type": "long", "required": true },
        { "id": 2, "name": "point", "type": point, "required": false },
        { "id": 3, "name": "lists", "type": map, "required": true },
        { "id": 4, "name": "code", "type": "fixed[2]", "required": false, "write-default": "0AFF" },
        { "id": 5, "name": "price", "type": "decimal(9, 2)", "required": true, "write-default": "1.25" },
        { "id": 6, "name": "exact", "type": "timestamp_ns", "required": false },
    ]);
    let mut rig = Rig::new(
        Catalog::shared()
            .table(&json!({}))
            .create(&fields, &json!({ "format-version": "3" })),
    )
    .await;
    rig.java("bucket/point.x");
    let full = json!({ "id": 1, "point": { "x": 5 }, "lists": { "1": [7, 8], "2": [], "3": null }, "code": "AAE=", "price": 0.75 });
    let wrong = [
        (r#""id":null,"lists":{}"#, "is required"),
        (r#""id":3"#, r#""lists" is required"#),
        (r#""id":3,"lists":{"1":[null]}"#, r#""element" is required"#),
        (r#""id":3,"lists":{},"point":{}"#, r#""x" is required"#),
        (r#""id":3,"lists":{},"code":"AA==""#, "fixed length"),
        (r#""id":3,"lists":{},"exact":"2026-03-01""#, "cannot write"),
    ];
    let records: Vec<_> = wrong
        .iter()
        .map(|(fields, _)| format!("{{{fields}}}"))
        .chain([full.to_string(), r#"{"id":2,"lists":{}}"#.into()])
        .collect();
    rig.write(
        &records,
        &Vec::from_iter((0..).zip(wrong.map(|(_, reason)| reason))),
    )
    .await;
    assert_eq!(
        (rig.rows(), rig.agreed_ids(0)),
        (
            vec![
                full,
                json!({ "id": 2, "lists": {}, "code": "Cv8=", "price": 1.25 })
            ],
            vec![1, 2]
        )
    );
}
