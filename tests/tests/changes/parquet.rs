//! Parquet without `columns`.

use serde_json::{Value, json};
use weir_tests::changes::Registry;
use weir_tests::host::weir;
use weir_tests::kafka::{Kafka, Record};
use weir_tests::parquet::{Place, READERS};
use weir_tests::project::Project;

use super::typed::{CHANGES, Typed};

const SINK: &str = "plugin: file, config: { directory: /out, prefix: orders, format: parquet }, \
                    grant: { folders: { /out: ./out } }";

/// Each file as its columns and its rows, sorted.
fn files(project: &Project) -> Vec<String> {
    let paths = project
        .join("out")
        .read_dir()
        .unwrap()
        .map(|file| file.unwrap().path());
    let mut all = Vec::from_iter(
        paths
            .filter(|path| path.extension().is_some_and(|end| end == "parquet"))
            .map(|path| {
                let table = Place::folder(&path).table("pyarrow");
                let rows = table.rows.into_iter().map(|row| {
                    Vec::from_iter(row.into_iter().map(Option::unwrap_or_default)).join("|")
                });
                format!(
                    "{}: {}",
                    Vec::from_iter(
                        table
                            .columns
                            .iter()
                            .map(|(name, kind)| format!("{name} {kind}"))
                    )
                    .join("|"),
                    Vec::from_iter(rows).join("; ")
                )
            }),
    );
    all.sort();
    all
}

#[tokio::test(flavor = "multi_thread")]
async fn avro_and_protobuf_keep_their_types_and_values() {
    let (registry, source) = (Registry::start(None), Project::default());
    let [avro, mut protobuf] = registry.serialize_orders(1500, &source.join("orders.parquet"));
    // The id and the message indexes can also be in a header.
    let Record {
        value: Some(value),
        headers,
        ..
    } = &mut protobuf[7]
    else {
        panic!()
    };
    headers.push((
        "__value_schema_id".into(),
        Some(value.drain(..8).map(char::from).collect()),
    ));
    for records in [avro, protobuf] {
        let (project, topic) = (Project::default(), Kafka::shared().topic(1));
        let out = project.folder("out");
        Kafka::shared().write_bytes(&topic, records);
        project.quick_config(
            &Kafka::shared().source(&format!(
                "topics: [{topic}], follow: false, {}",
                registry.keys()
            )),
            SINK,
            "",
        );
        project.run(0).await;
        for reader in READERS {
            let [found, expected] =
                [&out, source.path()].map(|folder| Place::folder(folder).table(reader));
            assert_eq!(
                (found.columns, found.rows.len()),
                (expected.columns, 1500),
                "{reader}"
            );
            found
                .rows
                .iter()
                .zip(&expected.rows)
                .for_each(|(found, expected)| assert_eq!(found, expected, "{reader}"));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_schema_begins_a_file_that_older_records_and_tombstones_share() {
    let typed = Typed::new();
    typed.project.folder("out");
    for (id, row) in [
        ("a", json!({ "n:int32": 1 })),
        ("b", json!({ "n:int64": 2, "m:string": "x" })),
        ("c", json!({ "n:int32": 3 })),
        ("d", Value::Null),
    ] {
        typed.send(0, id, row);
    }
    typed.configure(
        CHANGES,
        SINK,
        "steps: [{ map: 'del(.__version); del(.__deleted)' }]",
    );
    typed.run(0).await;
    assert_eq!(
        files(&typed.project),
        [
            "id string|n int32: a|1",
            "id string|n int64|m string: b|2|x; c|3|; d||"
        ]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn types_pass_steps_and_a_window_remembers_them() {
    let typed = Typed::new();
    typed.project.folder("out");
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    [1, 2, 4].into_iter().for_each(|n| {
        typed.send(
            0,
            "a",
            json!({ "at:int64": now, "shop:int32": 7, "n:int32": n, "old:string": "0.5" }),
        )
    });
    let window = "window: { every: 365d, at_end: keep, late: drop, by: [shop], rows: { all: \
                  count, total: sum n, least: min price } }";
    let steps = format!(
        "{{ filter: '.n != 2' }}, {{ map: '.price = del(.old)' }}, {{ {window} }}, {{ map: \
         'del(.window_start); del(.window_end)' }}"
    );
    let config = typed.configure(
        "",
        SINK,
        &format!("time: at, steps: [{steps}], types: {{ price: 'decimal(4,2)' }}"),
    );
    typed.run(0).await;
    assert_eq!(files(&typed.project), [""; 0]);
    let closed = weir(&config, &["close", "copy"]).await;
    assert_eq!(
        files(&typed.project),
        ["shop int32|all int64|total decimal128(38, 0)|least decimal128(4, 2): 7|2|5|0.50"],
        "{closed:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn declared_types_have_their_units_and_columns_wins() {
    let types = "types: { d: date(days), t: time(ms), u: uuid, b: bytes(hex), l: 'list<struct<at \
                 date(s), m map<list<int>>>>' }";
    let list = r#"[null,{""at"":86400,""m"":{""a"":[null,1],""b"":[],""c"":null}},{}]"#;
    for (keys, expected) in [
        (
            "",
            "1970-01-03|00:00:01.500000|00000000-0000-0000-0000-0000000000ff|b'\\x00\\xff'|[None, \
             {'at': datetime.date(1970, 1, 2), 'm': [('a', [None, 1]), ('b', []), ('c', None)]}, \
             {'at': None, 'm': None}]",
        ),
        (
            "columns: { d: long }, unknown_fields: ignore,",
            "d int64: ; 2",
        ),
    ] {
        let project = Project::default();
        project.folder("out");
        project.write(
            "in.csv",
            format!(
                "d,t,u,b,l\n2,1500,00000000-0000-0000-0000-0000000000FF,00FF,\"{list}\"\n,,,,[]\n"
            ),
        );
        project.quick_config(
            "file: { path: in.csv, format: csv }",
            &SINK.replace("prefix", &format!("{keys} prefix")),
            types,
        );
        project.run(0).await;
        weir_tests::host::says(&files(&project).concat(), &[expected]);
    }
}
