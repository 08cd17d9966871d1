//! What each sink does with its shortest configuration, and a table that the user has created.

use serde_json::{Value, json};
use weir_tests::host::{Host, says};
use weir_tests::letters::{self, Letter};
use weir_tests::project::Project;
use weir_tests::sql::with;

use super::cases::plain;
use super::job::Job;
use super::migrations::fields;
use super::source::events;
use super::target::{Kind, LETTERS, Target, dead_letters};

/// A zone without summer time, which is five and a half hours ahead of UTC.
const ZONE: &str = "Asia/Kolkata";

/// Loads the file `in` into a table with the columns `id`, `n`, `price`, `at`, `note` and `tag`.
struct Load {
    project: Project,
    target: Target,
}

impl Load {
    fn new(kind: Kind, input: &str) -> Self {
        let project = Project::default();
        let target = kind.open(&project);
        let in_sql = |time: &str| {
            format!(
                "create table @ (id int not null, n int, price decimal(9,2), `at` {time}, note \
                 varchar(9), tag varchar(9) default 'new')"
            )
        };
        match &target {
            Target::Doris(_) => target.run(&format!(
                "{} DUPLICATE KEY(id) DISTRIBUTED BY RANDOM PROPERTIES ('replication_num' = '1')",
                in_sql("datetime")
            )),
            Target::Postgres(_) => target.run(&in_sql("timestamp(0)")),
            Target::MySql(_) => target.run(&in_sql("datetime")),
            Target::ClickHouse(_) => target.run(
                "CREATE TABLE @ (id Int32, n Nullable(Int32), price Nullable(Decimal(9,2)), at \
                 Nullable(DateTime), note Nullable(String), tag Nullable(String) DEFAULT 'new') \
                 ENGINE = MergeTree ORDER BY id SETTINGS non_replicated_deduplication_window = 10000",
            ),
            Target::Parquet(_) => {}
            Target::Iceberg(table) => {
                let kinds = ["int", "int", "decimal(9,2)", "timestamp", "string", "string"];
                let fields = (1..).zip(["id", "n", "price", "at", "note", "tag"]).zip(kinds).map(
                    |((id, name), kind)| json!({ "id": id, "name": name, "type": kind, "required": false }),
                );
                table.clone().create(&fields.collect(), &json!({}));
            }
        }
        project.write("in", input);
        Self { project, target }
    }

    /// Returns the rejected records. `more` are keys of the pipeline.
    async fn run(&self, format: &str, keys: &Value, more: &str) -> Vec<Letter> {
        let keys = match self.target {
            Target::Parquet(_) => with(
                &json!({ "columns": {
                    "id": "int", "n": "int", "price": "decimal(9,2)", "at": "local_timestamp",
                    "note": "string", "tag": "string",
                } }),
                keys,
            ),
            _ => keys.clone(),
        };
        self.project.quick_config(
            &format!("file: {{ path: in, format: {format} }}"),
            &self.target.shortest_sink(&keys),
            &format!("{}, {more}", dead_letters()),
        );
        self.project.run(0).await;
        letters::visible_in_folder(&self.project.join(LETTERS))
    }
}

/// The values of one column, in the order of `id`.
fn column(target: &Target, name: &str, kind: &str) -> Vec<String> {
    let mut rows = target.rows();
    rows.sort_by(|one, other| one["id"].cmp(&other["id"]));
    let show = |value: Option<&String>| value.map_or("NULL".into(), |value| plain(kind, value));
    rows.iter().map(|row| show(row.get(name))).collect()
}

/// A JSON record with all fields. `field` comes last, and replaces the usual one of its name.
fn record(id: usize, field: &str) -> String {
    let usual = [
        r#""n":1"#,
        r#""price":1.5"#,
        r#""at":"2026-03-01 12:00:00""#,
        r#""note":"a""#,
        r#""tag":"b""#,
    ];
    let name = field.split(':').next().unwrap();
    let kept = Vec::from_iter(usual.into_iter().filter(|own| !own.starts_with(name)));
    format!(r#"{{"id":{id},{},{field}}}"#, kept.join(","))
}

pub(super) async fn check_values(kind: Kind) {
    // Each has words of the reason, and whether an option accepts it.
    let hard = [
        (r#""n":2.9"#, "set `round: [n", true),
        (r#""price":1.239"#, "price", true),
        (
            r#""at":"2026-03-01 12:00:00.1234567""#,
            "set `round: [",
            true,
        ),
        (r#""colour":"red""#, "`unknown_fields: ignore`", true),
        (r#""n":3000000000"#, "", false),
        (r#""n":"many""#, "", false),
        (r#""at":"01/02/2026""#, "", false),
        (r#""note":"x","note":"y""#, "note", false),
    ];
    let fields = [r#""n":1"#]
        .into_iter()
        .chain(hard.map(|(field, ..)| field));
    let records = Vec::from_iter(fields.enumerate().map(|(id, field)| record(id, field)));

    let load = Load::new(kind, &records.join("\n"));
    let letters = load.run("json", &json!({}), "").await;
    assert_eq!(column(&load.target, "id", "int"), ["0"]);
    for (record, (_, words, _)) in records[1..].iter().zip(hard) {
        let letter = letters.iter().find(|it| it.value() == record.as_bytes());
        says(letter.expect(record).reason(), &[words]);
    }

    let load = Load::new(kind, &records.join("\n"));
    let keys = json!({ "round": ["n", "price", "at"], "unknown_fields": "ignore" });
    let letters = load.run("json", &keys, "").await;
    let accepted = hard.iter().filter(|(.., is_accepted)| *is_accepted).count();
    assert_eq!(letters.len(), hard.len() - accepted);
    assert_eq!(column(&load.target, "n", "int"), ["1", "3", "1", "1", "1"]);
}

pub(super) async fn check_missing_fields(kind: Kind) {
    let load = Load::new(kind, "{\"id\":1}\n{\"id\":2,\"note\":\"a\",\"tag\":null}");
    let types = "types: { id: int, n: int, price: 'decimal(9,2)', at: local_timestamp, note: \
                 string, tag: string }";
    assert!(load.run("json", &json!({}), types).await.is_empty());
    let default = match kind {
        Kind::Parquet | Kind::Iceberg => "NULL",
        _ => "new",
    };
    assert_eq!(column(&load.target, "tag", "string"), [default, "NULL"]);
    assert_eq!(column(&load.target, "note", "string"), ["NULL", "a"]);
}

pub(super) async fn check_empty_cells(kind: Kind) {
    let rows = "id,n,price,at,note,tag\n1,,,,,\n2,\\N,\\N,\\N,\\N,\\N\n3,\"\",,,\"\",\"\"\n";
    let load = Load::new(kind, rows);
    assert!(load.run("csv", &json!({}), "").await.is_empty());
    assert_eq!(column(&load.target, "n", "int"), ["NULL"; 3]);
    for name in ["note", "tag"] {
        assert_eq!(column(&load.target, name, "string"), ["NULL", "NULL", ""]);
    }
}

/// Both records have the same time, if the first is read in the server's zone.
pub(super) async fn check_zones(kind: Kind) {
    let project = Project::default();
    let (target, keys) = kind.open_in_zone(&project, ZONE);
    project.write(
        "in",
        "{\"id\":1,\"at\":\"2026-03-01 12:00:00\"}\n{\"id\":2,\"at\":\"2026-03-01T06:30:00Z\"}",
    );
    let configure = |more: Value| {
        project.quick_config(
            "file: { path: in, format: json }",
            &target.shortest_sink(&with(&keys, &more)),
            &format!("types: {{ id: int, at: timestamp }}, {}", dead_letters()),
        )
    };
    configure(json!({}));
    says(
        &project.run(5).await,
        &["without a time zone", "`time_zone: "],
    );

    let (zone, stored) = match kind {
        Kind::Doris | Kind::Decoupled | Kind::MySql => ("server", "2026-03-01 12:00:00"),
        Kind::Postgres | Kind::Example(_) | Kind::ClickHouse => ("server", "2026-03-01 06:30:00"),
        Kind::Parquet | Kind::Iceberg => (ZONE, "2026-03-01 06:30:00"),
    };
    configure(json!({ "time_zone": zone }));
    project.run(0).await;
    assert_eq!(column(&target, "at", "timestamp"), [stored; 2]);
}

/// The same configuration runs again with a new ledger, as after a move to another machine.
pub(super) async fn check_new_ledger(kind: Kind) {
    let load = Load::new(kind, &record(1, r#""n":1"#));
    load.run("json", &json!({}), "").await;
    let config = load.project.join("weir.yaml");
    let elsewhere = load.project.folder("elsewhere").join("weir.db");
    let text = std::fs::read_to_string(&config).unwrap();
    let others = text.lines().filter(|line| !line.starts_with("ledger:"));
    let others = Vec::from_iter(others).join("\n");
    let moved = format!("ledger: sqlite://{}\n{others}", elsewhere.display());
    load.project.write("weir.yaml", moved);
    says(&load.project.run(5).await, &["earlier-run", "at sink out"]);
    assert_eq!(column(&load.target, "id", "int"), ["1"]);
    load.project.answer("load").await;
    for _ in 0..2 {
        load.project.run(0).await;
        assert_eq!(column(&load.target, "id", "int"), ["1", "1"]);
    }
}

/// Parquet files have no table, and so promise no key.
pub(super) async fn check_declared_key(kind: Kind) {
    let project = Project::default();
    let target = kind.open(&project);
    project.write("in", "{\"id\":1,\"n\":1}\n{\"id\":1,\"n\":2}\n");
    let configure = |keys: Value| {
        project.quick_config(
            "file: { path: in, format: json }",
            &target.sink(&keys),
            "types: { id: int key, n: int }",
        )
    };
    configure(json!({}));
    let mut host = Host::start(&project.join("weir.yaml"), &[]);
    host.says("could get a key twice").await;
    // A deferred sink tries again, and any other ends the run.
    if kind.is_deferred() {
        host.kill().await;
    } else {
        assert_eq!(host.wait().await.code, Some(5));
    }
    if matches!(kind, Kind::Postgres | Kind::Example(_) | Kind::MySql) {
        configure(json!({ "mode": "upsert" }));
        project.run(0).await;
        assert_eq!(column(&target, "n", "int"), ["2"]);
    }
}

/// A change stream with no option for deletes or versions, into a table that the sink creates.
pub(super) async fn check_shortest_copy(kind: Kind) {
    let mut job = Job::new(kind, &json!({}), 1);
    let config = std::fs::read_to_string(job.config()).unwrap();
    let options = [
        "metadata: { version: __version }, ",
        r#""deleted":"__deleted","#,
        r#""mode":"upsert","#,
        r#","version":"__version""#,
    ];
    // Without `deleted`, ClickHouse keeps a log of the changes.
    let is_needed = |option: &str| matches!(kind, Kind::ClickHouse) && option.contains("deleted");
    let needless = options.iter().filter(|option| !is_needed(option));
    let shortest = needless.fold(config, |it, option| it.replace(option, ""));
    assert!(!shortest.contains("version"), "{shortest}");
    job.project.write("weir.yaml", shortest);
    let schema = fields("n int");
    for (op, id, n) in [("c", 1, 1), ("c", 2, 2), ("u", 1, 3), ("d", 2, 2)] {
        job.send(events(op, &schema, &json!({ "id": id, "n": n })));
    }
    assert_eq!(job.run().await, None);
    let rows = job.target.rows();
    assert!(
        rows.iter().all(|row| row.contains_key("__version")),
        "{rows:?}"
    );
    if kind.applies_changes() {
        assert_eq!(column(&job.target, "n", "int"), ["3"]);
    }
}
