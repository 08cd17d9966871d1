#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test may stop at the first surprise"
)]

use std::cell::RefCell;
use std::rc::Rc;

use serde_json::json;
use weir_contract::host::{self, Facts};
use weir_contract::migration::{Answers, Outcome, Request};
use weir_contract::schema::{self, Schema};
use weir_contract::{Batch, Error, Format, Framing, Input, Rejection, Role, Setup};
use weir_formats::json;
use weir_table::model::{self, Checker};
use weir_table::zone::TableZone;

use crate::column_rule::ColumnRule;
use crate::*;

/// A sink that keeps what it gets. It rejects each row at `refuses`.
#[derive(Default)]
struct Recorder {
    table: RefCell<TableDefinition>,
    statements: RefCell<Vec<String>>,
    planned: RefCell<Vec<(String, TableChange)>>,
    written: RefCell<Vec<Rows>>,
    refuses: Option<u32>,
}

impl TableSink for Recorder {
    fn read_table(&self) -> Result<TableDefinition, Error> {
        Ok(self.table.borrow().clone())
    }

    fn choose_type(&self, scalar: Scalar, _: bool) -> ColumnType {
        let sql = format!("{scalar:?}");
        ColumnType { sql, scalar }
    }

    fn statement(&self, change: TableChange, sql: String) -> Option<String> {
        self.planned.borrow_mut().push((sql.clone(), change));
        Some(sql)
    }

    fn execute(&self, statement: &str) -> Result<(), Error> {
        let columns = &mut self.table.borrow_mut().columns;
        match self.planned.borrow().iter().find(|it| it.0 == statement) {
            Some((_, TableChange::Create(all, _))) => columns.clone_from(all),
            Some((_, TableChange::AddColumn(new, _))) => columns.push(new.clone()),
            _ => {}
        }
        self.statements.borrow_mut().push(statement.to_owned());
        Ok(())
    }

    fn write(&self, rows: Rows) -> Result<Vec<Rejection>, Error> {
        let refused = self.refuses.filter(|index| *index < rows.count);
        self.written.borrow_mut().push(rows);
        let reason = "refused".to_owned();
        Ok(Vec::from_iter(
            refused.map(|index| Rejection { index, reason }),
        ))
    }
}

/// Reads fields such as `*id long; name string`, where the star marks the key.
fn fields(text: &str) -> Schema {
    let field = |field: &str| {
        let (name, kind) = field.split_once(' ').unwrap();
        let key = name.starts_with('*');
        schema::Column {
            key,
            required: key,
            ..schema::Column::new(name.trim_start_matches('*'), kind.parse().ok())
        }
    };
    text.split("; ").map(field).collect()
}

fn column(field: &schema::Column) -> TableColumn {
    let model = model::Column::of(&field.name, field.kind.as_ref().unwrap());
    TableColumn {
        is_primary: field.key,
        not_null: field.key,
        ..sink::from_model(&model)
    }
}

fn recorder(columns: &str, takes_json: bool) -> Recorder {
    let schema = if columns.is_empty() {
        Schema::default()
    } else {
        fields(columns)
    };
    let table = TableDefinition {
        name: "s.\"t.1\"".to_owned(),
        columns: schema.columns().iter().map(column).collect(),
        key: schema.key(),
        time_zone: Some("UTC".to_owned()),
        upserts: true,
        takes_json,
        ..TableDefinition::default()
    };
    Recorder {
        table: table.into(),
        ..Recorder::default()
    }
}

fn setup(config: &serde_json::Value) -> Setup {
    Setup {
        pipeline: "p".to_owned(),
        sink: "s".to_owned(),
        lane: 0,
        lanes: 1,
        role: Role::Writer,
        input: Input {
            format: Format::Json,
            columns: Vec::new(),
        },
        config: config.to_string(),
        call_limit_ms: 0,
    }
}

fn layer(sink: &Rc<Recorder>, config: &serde_json::Value) -> TableLayer {
    let (options, _) = TableOptions::take_from(&config.to_string()).unwrap();
    TableLayer::new(sink.clone(), options, setup(config), true)
}

fn with_batch<T>(records: &[&str], work: impl FnOnce(Batch<'_>) -> T) -> T {
    let ends = Vec::from_iter(records.iter().scan(0, |end, record| {
        *end += record.len() as u32;
        Some(*end)
    }));
    work(Batch {
        count: ends.len() as u32,
        framing: Framing::Bare,
        bytes: records.concat().as_bytes(),
        ends: &ends,
        ..Batch::EMPTY
    })
}

/// Writes one transaction, and returns the indexes of the rejected records.
fn write(layer: &mut TableLayer, records: &[&str]) -> Result<Vec<u32>, Error> {
    layer.prepare()?;
    let rejections = with_batch(records, |batch| layer.write(batch))?;
    Ok(rejections.iter().map(|it| it.index).collect())
}

fn lines(sink: &Recorder) -> Vec<String> {
    let written = sink.written.borrow();
    let text = |rows: &Rows| String::from_utf8(rows.json.clone()).unwrap();
    written.iter().map(text).collect()
}

#[test]
fn each_kind_has_one_form() {
    for (kind, written, in_json, in_buffer) in [
        ("boolean", r#""T""#, "true", vec![1]),
        ("int", r#""-3.0""#, "-3", (-3_i64).to_le_bytes().into()),
        ("float", "0.5", "0.5", 0.5_f32.to_le_bytes().into()),
        (
            "double",
            r#""-inf""#,
            r#""-Infinity""#,
            f64::NEG_INFINITY.to_le_bytes().into(),
        ),
        ("decimal(6,2)", "-5e-2", "-0.05", b"-0.05".into()),
        ("decimal(6,2)", "12", "12.00", b"12.00".into()),
        ("decimal", r#""nan""#, r#""NaN""#, b"NaN".into()),
        ("string", r#""\u00e9\n""#, r#""é\n""#, "é\n".into()),
        ("string", "1.50", r#""1.50""#, b"1.50".into()),
        ("bytes", r#""_w""#, r#""/w==""#, vec![255]),
        (
            "json",
            "{ \"a\":\n1.0 }",
            r#"{"a":1.0}"#,
            br#"{"a":1.0}"#.into(),
        ),
        (
            "date",
            r#""1969-12-31""#,
            r#""1969-12-31""#,
            (-1_i32).to_le_bytes().into(),
        ),
        (
            "time",
            r#""00:01""#,
            r#""00:01:00""#,
            60_000_000_i64.to_le_bytes().into(),
        ),
        (
            "timestamp",
            r#""1970-01-01 01:00:00.5+01:00""#,
            r#""1970-01-01T00:00:00.500Z""#,
            500_000_i64.to_le_bytes().into(),
        ),
        (
            "local_timestamp",
            r#""1970-01-01T00:00:01""#,
            r#""1970-01-01T00:00:01""#,
            1_000_000_i64.to_le_bytes().into(),
        ),
    ] {
        let record = format!(r#"{{"a":{written}}}"#);
        let [as_json, as_buffers] = [true, false].map(|takes_json| {
            let sink = Rc::new(recorder(&format!("a {kind}"), takes_json));
            assert_eq!(
                write(&mut layer(&sink, &json!({})), &[&record]),
                Ok(vec![]),
                "{record}"
            );
            sink
        });
        assert_eq!(lines(&as_json), [format!("{{\"a\":{in_json}}}\n")]);
        assert_eq!(
            as_buffers.written.borrow()[0].columns[0].data,
            in_buffer,
            "{record}"
        );
    }
}

#[test]
fn nulls_and_offsets_follow_arrow() {
    let sink = Rc::new(recorder("s string; n int; b boolean", false));
    let mut records = vec![r#"{"s":null,"n":null,"b":null}"#; 8];
    records.push(r#"{"s":"ab","n":7,"b":true}"#);
    assert_eq!(write(&mut layer(&sink, &json!({})), &records), Ok(vec![]));
    let columns = &sink.written.borrow()[0].columns;
    assert!(columns.iter().all(|values| values.validity == [0, 1]));
    assert_eq!(columns[0].offsets, [0, 0, 0, 0, 0, 0, 0, 0, 0, 2]);
    assert_eq!((columns[1].data.len(), columns[1].data[64]), (72, 7));
    assert_eq!(columns[2].data, [0, 1]);
}

/// The shipped sinks use the checker. A value that it refuses must not reach any other table sink.
#[test]
fn no_value_passes_that_the_checker_refuses() {
    const VALUES: &str = include_str!("../../../wire/table/src/model/ordinary/values.txt");
    let (options, _) = TableOptions::take_from("{}").unwrap();
    let schema = fields(
        "a boolean; b int; c long; d float; e double; f decimal(4,2); g decimal(50,2); h decimal; \
         i uuid; j date; k time; l timestamp",
    );
    for field in schema.columns() {
        let rule = ColumnRule::new(&column(field), &options, &TableZone::default());
        let model = model::Column::of("a", field.kind.as_ref().unwrap());
        for written in VALUES
            .lines()
            .filter(|it| json::check(it.as_bytes(), json::Depth::Any).is_ok())
        {
            let converted = weir_table::decode(written, |value| rule.convert(value).map(drop));
            if let (Ok(()), Some(value)) = (converted, json::value(written)) {
                assert_eq!(
                    Checker::default().check(&model, &value),
                    Ok(()),
                    "{written} as {}",
                    model.sql
                );
            }
        }
    }
}

#[test]
fn rows_that_leave_other_columns_to_their_defaults_are_written_apart() {
    let records = [
        r#"{"id":1,"n":1}"#,
        r#"{"id":2}"#,
        r#"{"id":"x"}"#,
        r#"{"id":3,"n":null}"#,
        "{}",
    ];
    let sink = Rc::new(Recorder {
        refuses: Some(1),
        ..recorder("id int; n int", true)
    });
    let rejected = write(
        &mut layer(&sink, &json!({ "missing_fields": "default" })),
        &records,
    );
    assert_eq!(rejected, Ok(vec![2, 4, 3]));
    assert_eq!(
        lines(&sink),
        [
            "{\"id\":1,\"n\":1}\n{\"id\":3,\"n\":null}\n",
            "{\"id\":2}\n"
        ]
    );
}

#[test]
fn changes_keep_their_order_and_a_delete_joins_its_neighbours() {
    let sink = Rc::new(recorder("*id int; n int; v long", true));
    let config =
        json!({ "mode": "upsert", "deleted": "gone", "version": "v", "missing_fields": "default" });
    let records = [
        r#"{"id":1,"n":1,"v":1,"gone":false}"#,
        r#"{"id":1,"n":"invented","v":2,"gone":true}"#,
        r#"{"id":1,"v":3,"gone":false}"#,
        r#"{"id":1,"n":4,"v":4,"gone":false}"#,
        r#"{"n":5,"v":5,"gone":false}"#,
    ];
    assert_eq!(write(&mut layer(&sink, &config), &records), Ok(vec![4]));
    assert_eq!(
        lines(&sink),
        [
            "{\"id\":1,\"n\":1,\"v\":1}\n{\"id\":1,\"n\":null,\"v\":2}\n",
            "{\"id\":1,\"v\":3}\n",
            "{\"id\":1,\"n\":4,\"v\":4}\n"
        ]
    );
    let written = sink.written.borrow();
    assert_eq!(
        (&written[0].deletes, &written[0].version),
        (&vec![0b10], &Some("v".to_owned()))
    );
    assert_eq!(
        [&written[0].updated[..], &written[1].updated],
        [&["n", "v"][..], &["v"]]
    );
}

#[test]
fn a_soft_delete_sets_only_its_marker() {
    let sink = Rc::new(recorder("*id int; n int; gone boolean", true));
    let config = json!({ "mode": "upsert", "deleted": "gone" });
    assert_eq!(
        write(
            &mut layer(&sink, &config),
            &[r#"{"id":1,"n":0,"gone":true}"#]
        ),
        Ok(vec![])
    );
    assert_eq!(lines(&sink), ["{\"id\":1,\"gone\":true}\n"]);
    assert_eq!(sink.written.borrow()[0].deletes, [0]);
}

#[test]
fn a_time_that_needs_a_zone_stops_before_any_row_is_written() {
    let sink = Rc::new(recorder("at timestamp", true));
    sink.table.borrow_mut().time_zone = Some("Asia/Tokyo".to_owned());
    let records = [
        r#"{"at":"2026-03-01T00:00:00Z"}"#,
        r#"{"at":"2026-03-01 09:00:00"}"#,
    ];
    let error = write(&mut layer(&sink, &json!({})), &records).unwrap_err();
    assert!(error.message.contains("`time_zone: server`"), "{error}");
    assert!(lines(&sink).is_empty());
    assert_eq!(
        write(
            &mut layer(&sink, &json!({ "time_zone": "server" })),
            &records
        ),
        Ok(vec![])
    );
    assert_eq!(
        lines(&sink),
        ["{\"at\":\"2026-03-01T00:00:00Z\"}\n".repeat(2)]
    );
}

#[test]
fn the_table_is_created_and_extended_in_standard_sql() {
    let sink = Rc::new(recorder("", true));
    let mut layer = layer(&sink, &json!({ "create": true, "add_columns": true }));
    for schema in ["a\" uuid", "a\" uuid; b date; c bytes"] {
        schema::pretend([fields(schema)]);
        assert_eq!(layer.prepare(), Ok(()));
    }
    assert_eq!(
        *sink.statements.borrow(),
        [
            r#"CREATE TABLE s."t.1" ("a""" Uuid)"#,
            r#"ALTER TABLE s."t.1" ADD COLUMN "b" Time(Date, 0)"#,
            r#"ALTER TABLE s."t.1" ADD COLUMN "c" Bytes"#
        ]
    );
    assert_eq!(
        layer.move_aside("_old"),
        Ok(Some(
            r#"ALTER TABLE s."t.1" RENAME TO "t.1_old""#.to_owned()
        ))
    );
}

#[test]
fn the_sink_gets_only_its_own_options() {
    let (options, own) =
        TableOptions::take_from(r#"{"table":"t","mode":"upsert","round":["a"]}"#).unwrap();
    assert!(options.is_keyed());
    assert_eq!(own, r#"{"table":"t"}"#);
    let mut schema = json!({ "properties": { "key": {} } });
    let clash = add_options_to_schema(schema.as_object_mut().unwrap()).unwrap_err();
    assert!(clash.contains("the option `key`"), "{clash}");
}

#[test]
fn the_guard_rejects_values_that_their_types_do_not_allow() {
    let facts = Facts {
        schemas: vec![Some(fields(
            "*id long; price decimal(6,2); at timestamp(ms)",
        ))],
        declared: ["id", "price", "at"].map(String::from).into(),
        ..Facts::default()
    };
    let records = [
        r#"{"id":1,"price":"1.50","at":1772366400000}"#,
        r#"{"id":2,"price":0.005}"#,
        r#"{"id":3,"at":"now"}"#,
    ];
    let check = || {
        with_batch(&records, |batch| {
            ChangeGuard::new(setup(&json!({}))).check(batch)
        })
    };
    let rejections = host::call(facts, check).0.unwrap();
    assert_eq!(Vec::from_iter(rejections.iter().map(|it| it.index)), [1, 2]);
    assert!(
        rejections[0].reason.ends_with("another type in `types`"),
        "{rejections:?}"
    );
}

#[test]
fn the_guard_stops_at_a_rename_until_the_operator_has_made_it() {
    schema::pretend([
        fields("*id long; lang string"),
        fields("*id long; language string"),
    ]);
    let guard = ChangeGuard::new(setup(&json!({ "deleted": "__deleted" })));
    let mut request = Request {
        may_stop: true,
        ..Request::default()
    };
    let Ok(Outcome::Stop { message, .. }) = guard.migrate(&request) else {
        panic!("the guard does not stop");
    };
    assert!(message.contains("rename the field in each row of the target of sink s, and then run `weir migration p --renamed lang=language`"), "{message}");
    let renamed = vec![("lang".to_owned(), "language".to_owned())];
    request.answers = Answers {
        renamed: renamed.clone(),
        ..Answers::default()
    };
    let Ok(Outcome::Applied(applied)) = guard.migrate(&request) else {
        panic!("the answer does not help");
    };
    assert_eq!((applied.renamed, applied.doubts), (renamed, vec![]));
}
