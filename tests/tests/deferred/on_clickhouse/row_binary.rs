//! An insert in RowBinary stores what an insert in JSON stores.

use fastrand::Rng;
use weir_tests::clickhouse::{ClickHouse, PASSWORD};
use weir_tests::host::Host;
use weir_tests::project::Project;

use super::{ENGINE, dead_letters};

const BINARY: &str = "RowBinaryWithNamesAndTypes";
const JSON: &str = "JSONEachRow";
/// With this query in its `url`, the sink sends only JSON.
const ONLY_JSON: &str = "?input_format_with_types_use_header=1";

/// A column's type, the values that the encoder takes, and some that it leaves to the checks for
/// JSON. The values are separated by `|`, and each `~` becomes a random digit from 1 to 9.
#[rustfmt::skip]
const COLUMNS: &[(&str, &str, &str)] = &[
    ("Int8", r#"-128|127|0|~|"-~~"|~.0"#, r#"128|-129|0.5|"07"|true|null|"""#),
    ("UInt16", "0|65535|~~~~|1e3", "-1|65536"),
    ("Nullable(Int32)", "null|-2147483648|~~~~~~~~~", r#"2147483648|"1e3"|[]"#),
    ("UInt64", r#"18446744073709551615|"1~~~~~~~~~~~~~~~~~~""#, "18446744073709551616"),
    ("Int64", "-9223372036854775808|-~~~~~~~~~~~~~~~~~~", "9223372036854775808"),
    ("Float64", "0|-0.0|~.~~|-~~~.~~~~~~~~~~~~|~e-~~|0.30000000000000004|~.~e300", r#"0.1234567890123456789|1e999|"1.5"|"nan""#),
    ("Nullable(Float32)", "null|~.~~|-~~~|~e~", "0.123456789|1e39"),
    ("Decimal(9, 2)", r#"9999999.99|-~.~|0|"~~.~0"|~.500"#, r#"10000000|0.001|"2.000"|" 1""#),
    ("Decimal(18, 6)", "-~~~~~~~~~~~~.~~~~~~|0.000001", "1e12"),
    ("Nullable(Decimal(38, 10))", "null|~~~~~~~~~~~~~~~~~~~~~~~~~~~~.~~~~~~~~~~|-~", "1e28"),
    ("String", r#"""|"a~"|"Grüße 😀"|"\"\\\/\n\t\u0000\u00e9\ud83d\ude00"|{"a": [~, "}"]}|[1, {}]"#, r#"5|true|null|"\ud83d""#),
    ("LowCardinality(Nullable(String))", r#"null|"null"|"~""#, "1.50"),
    ("Bool", "true|false", r#"1|"true"|"yes""#),
    ("UUID", r#""0123abcd-~~~~-~~~~-~~~~-00000000ffff"|"0123ABCD-0000-0000-0000-~~~~~~~~~~~~""#, r#""0123abcd00000000000000000000ffff"|"x""#),
    ("Enum8('a' = -3, 'b, c' = 1, 'it\\'s' = 2)", r#""a"|"b, c""#, r#""it's"|"d"|1"#),
    ("Date", r#""1970-01-01"|"2149-06-06"|"20~~-0~-1~""#, r#""1969-12-31"|"2149-06-07"|19000|"2026-02-30""#),
    ("Date32", r#""1900-01-01"|"2299-12-31"|"19~~-0~-1~""#, r#""1899-12-31"|"2026/3/1""#),
    ("DateTime('UTC')", r#""20~~-0~-1~ 0~:1~:2~"|"2026-03-01T00:00:00.000-0~:30"|17~~~~~~~~"#, r#""2026-03-01 00:00:00.5"|"2026-03-01"|17~~~~~~~~~~~|"2107-01-01 00:00:00""#),
    ("DateTime64(3, 'Asia/Tokyo')", r#""19~~-0~-1~T0~:00:00.~~~Z"|"2026-03-01 12:00:00.~+0~00"|17~~~~~~~~~~~"#, r#""2026-03-01 12:00:00"|"2026-03-01T12:00:00.1234Z"|17~~~~~~~~"#),
    ("Nullable(DateTime64(9, 'UTC'))", r#"null|"19~~-12-31 23:59:59.~~~~~~"|"21~1-01-01T00:00:00Z""#, r#""2026-03-01T12:00:00.123456789Z"|"2026-06-30T23:59:60Z""#),
    ("Array(Nullable(Int16))", "[]|[ ~ , null,-~~~ ]|MANY", r#"[40000]|"[1]"|null|{}"#),
    ("Map(String, Array(String))", r#"{}|{"a":[],"\u00e9~":["x","\n"]}|{"a":["1"],"a":["2"]}"#, r#"{"a":null}|[]"#),
];

fn value(random: &mut Rng, choices: &str) -> String {
    let choice = random.choice(Vec::from_iter(choices.split('|'))).unwrap();
    let choice = choice.replace("MANY", &format!("[{}]", ["~"; 200].join(",")));
    let digit = |letter| {
        if letter == '~' {
            random.char('1'..='9')
        } else {
            letter
        }
    };
    choice.chars().map(digit).collect()
}

/// Some records lack the fields that may be null, and some have their fields in another order.
/// `odd` is the place of a column, and a value for it.
fn record(random: &mut Rng, id: usize, odd: Option<(usize, &str)>) -> String {
    let mut fields = vec![format!(r#""id":{id}"#)];
    for (place, (sql, ordinary, _)) in COLUMNS.iter().enumerate() {
        let is_nullable = sql.contains("Nullable") && !sql.starts_with("Array");
        if let Some((_, odd)) = odd.filter(|(odd_place, _)| *odd_place == place) {
            fields.push(format!(r#""c{place}":{}"#, value(random, odd)));
        } else if !is_nullable || random.u8(..4) > 0 {
            fields.push(format!(r#""c{place}":{}"#, value(random, ordinary)));
        }
    }
    if random.u8(..4) == 0 {
        random.shuffle(&mut fields);
    }
    format!(
        "{{{}}}\n",
        fields.join(random.choice([",", " , "]).unwrap())
    )
}

/// `query` is the end of the sink's `url`, and `keys` has more keys of its config.
fn configure(project: &Project, server: &ClickHouse, query: &str, keys: &str, follows: bool) {
    let address = &server.address;
    let sink = format!(
        "plugin: clickhouse, config: {{ url: \
         'http://{address}/{query}', table: t, user: weir, password: {PASSWORD}, {keys} }}, grant: {{ \
         http: ['{address}'] }}"
    );
    project.folder("in");
    project.folder("refused");
    let source = format!("file: {{ path: in/*, format: json, follow: {follows} }}");
    project.quick_config(&source, &sink, weir_tests::letters::TO_FOLDER);
}

/// What a load has left behind.
struct Loaded {
    rows: Vec<String>,
    /// The numbers of the records that are dead letters.
    refused: Vec<u64>,
    /// The format of each successful insert.
    formats: Vec<String>,
}

/// Loads records into a new table.
async fn load(server: &ClickHouse, records: &[String], query: &str, keys: &str) -> Loaded {
    let columns = COLUMNS.iter().zip(0..);
    let columns = String::from_iter(columns.map(|((sql, ..), place)| format!("c{place} {sql}, ")));
    server.sql(&format!(
        "CREATE OR REPLACE TABLE t (id UInt32, {columns} twice UInt32 DEFAULT 2 * id) {ENGINE}"
    ));
    let project = Project::default();
    configure(&project, server, query, keys, false);
    project.write("in/a.jsonl", records.concat());
    project.run(0).await;
    Loaded {
        rows: server.sql("SELECT * FROM t ORDER BY id"),
        refused: dead_letters(&project)
            .iter()
            .map(|it| it.record())
            .collect(),
        formats: server.take_formats(),
    }
}

/// Also loads the records only as JSON, and compares the results.
async fn load_and_compare(records: &[String], keys: &str) -> Loaded {
    let server = ClickHouse::start();
    let loaded = load(&server, records, "", keys).await;
    let as_json = load(&server, records, ONLY_JSON, keys).await;
    assert!(as_json.formats.iter().all(|format| format == JSON));
    assert_eq!(loaded.refused, as_json.refused);
    assert_eq!(loaded.rows.len() + loaded.refused.len(), records.len());
    assert_eq!(loaded.rows.len(), as_json.rows.len());
    for (row, json_row) in loaded.rows.iter().zip(&as_json.rows) {
        assert_eq!(row, json_row);
    }
    loaded
}

#[tokio::test(flavor = "multi_thread")]
async fn ordinary_values_go_as_row_binary_and_are_stored_as_from_json() {
    let mut random = Rng::with_seed(86);
    let records = Vec::from_iter((0..1000).map(|id| record(&mut random, id, None)));
    let loaded = load_and_compare(&records, "max_records: 100").await;
    assert_eq!(loaded.refused, [0; 0]);
    assert!(loaded.formats.iter().all(|format| format == BINARY));
}

/// The encoder compares a record's names with those of the part's first record, and must go on from
/// the first difference.
#[tokio::test(flavor = "multi_thread")]
async fn records_that_differ_from_the_first_one_at_any_place_are_stored_as_from_json() {
    let mut random = Rng::with_seed(86);
    let mut fields = |id: usize| {
        let values = COLUMNS.iter().map(|(_, ordinary, _)| ordinary).zip(0..);
        let values = values.map(|(it, place)| format!(r#""c{place}":{}"#, value(&mut random, it)));
        Vec::from_iter([format!(r#""id":{id}"#)].into_iter().chain(values))
    };
    let changes: [fn(&mut Vec<String>, usize); 5] = [
        |_, _| {},
        |fields, place| fields[place] = fields[place].replacen(':', ": ", 1),
        |fields, place| fields[place].push(' '),
        |fields, place| fields.swap(place - 1, place),
        |fields, place| fields[place] = fields[place].replacen('c', r"\u0063", 1),
    ];
    let mut records = Vec::new();
    for change in changes {
        for place in 1..=COLUMNS.len() {
            let mut fields = fields(records.len());
            change(&mut fields, place);
            records.push(format!("{{{}}}\n", fields.join(",")));
        }
    }
    let loaded = load_and_compare(&records, "max_records: 1000").await;
    assert_eq!(loaded.refused, [0; 0]);
    assert!(loaded.formats.iter().all(|format| format == BINARY));
}

#[tokio::test(flavor = "multi_thread")]
async fn each_odd_value_is_stored_or_refused_as_in_json() {
    let mut random = Rng::with_seed(86);
    let mut records = Vec::new();
    for (place, (_, _, odd_values)) in COLUMNS.iter().enumerate() {
        for odd in odd_values.split('|') {
            records.push(record(&mut random, records.len(), Some((place, odd))));
        }
    }
    let loaded = load_and_compare(&records, "max_records: 1").await;
    assert!(!loaded.refused.is_empty());
    assert!(loaded.formats.iter().any(|format| format == JSON));
}

/// Change streams often lack a value for a column that cannot be null: a delete may have only its
/// key, and an array may be null. Neither may send the whole insert as JSON.
#[tokio::test(flavor = "multi_thread")]
async fn deletes_and_null_lists_go_as_row_binary_and_are_stored_as_from_json() {
    let server = ClickHouse::start();
    let typed = || {
        COLUMNS
            .iter()
            .zip(0..)
            .filter(|((sql, ..), _)| !sql.starts_with("Enum"))
    };
    let columns = String::from_iter(typed().map(|((sql, ..), place)| format!("c{place} {sql}, ")));
    let mut random = Rng::with_seed(86);
    let change = |id: u32| {
        let is_delete = id.is_multiple_of(3);
        let field = |((sql, ordinary, _), place): (&(&str, &str, &str), u32)| {
            let is_null =
                id.is_multiple_of(2) && (sql.starts_with("Array") || sql.starts_with("Map"));
            let choices = if is_null { "null" } else { ordinary };
            format!(r#""c{place}":{},"#, value(&mut random, choices))
        };
        let fields = String::from_iter(typed().filter(|_| !is_delete).map(field));
        let tags = [r#""tags":["a"],"#, r#""tags":null,"#, ""][id as usize % 5 % 3];
        format!("{{\"id\":{id},{fields}{tags}\"v\":1,\"gone\":{is_delete}}}\n")
    };
    let records = String::from_iter((0..30).map(change));
    let mut tables = Vec::new();
    for (query, format) in [("", BINARY), (ONLY_JSON, JSON)] {
        server.sql(&format!(
            "CREATE OR REPLACE TABLE t (id UInt32, {columns} tags Array(String) DEFAULT [], \
             v UInt64, gone UInt8) ENGINE = \
             ReplacingMergeTree(v, gone) ORDER BY id SETTINGS non_replicated_deduplication_window = 10000"
        ));
        let project = Project::default();
        let keys = "deleted: gone, version: v, missing_fields: default";
        configure(&project, &server, query, keys, false);
        project.write("in/a.jsonl", &records);
        project.run(0).await;
        assert_eq!(server.take_formats(), [format]);
        tables.push(server.sql("SELECT * FROM t ORDER BY id"));
    }
    assert_eq!(tables[0].len(), 30);
    assert_eq!(tables[0], tables[1]);
}

/// Weir 0.5.0 sent JSON, and an upgrade can come between an insert and its confirmation.
#[tokio::test(flavor = "multi_thread")]
async fn the_server_drops_a_repeat_in_the_other_format() {
    let (server, project) = (ClickHouse::start(), Project::default());
    server.sql(
        "CREATE TABLE t (id UInt8, note Nullable(String)) ENGINE = MergeTree PARTITION BY id % 2 \
         ORDER BY id SETTINGS non_replicated_deduplication_window = 10000",
    );
    configure(&project, &server, ONLY_JSON, "", false);
    project.write("in/a.jsonl", "{\"id\":1}\n{\"id\":2,\"note\":\"x\"}\n");
    project.crash_at("sink.send.after").await;
    configure(&project, &server, "", "", false);
    project.run(0).await;
    assert_eq!(server.take_formats(), [JSON, BINARY]);
    assert_eq!(server.sql("SELECT id FROM t ORDER BY id"), ["1", "2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_changes_under_a_running_sink_gets_the_right_values() {
    let (server, project) = (ClickHouse::start(), Project::default());
    server.sql(&format!(
        "CREATE TABLE t (id UInt8, n Int32, at DateTime('UTC'), old Nullable(String), note \
         Nullable(String)) {ENGINE}"
    ));
    configure(&project, &server, "", "unknown_fields: ignore", true);
    let mut host = Host::start(&project.join("weir.yaml"), &[]);
    let whole = r#""old":"o","note":"x""#;
    #[rustfmt::skip]
    let changes = [
        ("MODIFY COMMENT 'the first record'", whole, "note", "x"),
        ("MODIFY COLUMN n Float32", whole, "n", "7"),
        ("MODIFY COLUMN note DEFAULT 'unknown'", r#""old":"o""#, "note", "unknown"),
        ("ADD COLUMN extra String DEFAULT 'none'", r#""old":"o","extra":"kept""#, "extra", "kept"),
        ("DROP COLUMN old", whole, "note", "x"),
        ("MODIFY COLUMN at DateTime('Asia/Tokyo')", r#""note":"x""#, "toString(at)", "2026-03-01 12:00:00"),
    ];
    for (id, (change, fields, column, expected)) in changes.into_iter().enumerate() {
        server.sql(&format!("ALTER TABLE t {change}"));
        let record = format!(r#"{{"id":{id},"n":7,"at":"2026-03-01 12:00:00",{fields}}}"#);
        project.write(&format!("in/{id}.jsonl"), record + "\n");
        let stored = || server.sql(&format!("SELECT {column} FROM t WHERE id = {id}"));
        host.runs_until(change, async || !stored().is_empty()).await;
        assert_eq!(stored(), [expected], "{change}");
    }
    let formats = server.take_formats();
    assert_eq!(formats, [BINARY, JSON, BINARY, BINARY, JSON, JSON]);
    assert!(dead_letters(&project).is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_column_that_is_renamed_under_a_running_sink_gets_no_null() {
    let (server, project) = (ClickHouse::start(), Project::default());
    server.sql(&format!(
        "CREATE TABLE t (id UInt8, note Nullable(String)) {ENGINE}"
    ));
    configure(&project, &server, "", "", true);
    let mut host = Host::start(&project.join("weir.yaml"), &[]);
    let stored = || server.sql("SELECT * FROM t");
    project.write("in/1.jsonl", "{\"id\":1,\"note\":\"a\"}\n");
    host.runs_until("a row arrives", async || !stored().is_empty())
        .await;
    server.sql("ALTER TABLE t RENAME COLUMN note TO remark");
    project.write(
        "in/2.jsonl",
        "{\"note\":\"b\",\"id\":2}\n{\"id\":3,\"note\":4}\n",
    );
    host.runs_until("both are rejected", async || {
        dead_letters(&project).len() == 2
    })
    .await;
    assert_eq!(stored(), ["1\ta"]);
}
