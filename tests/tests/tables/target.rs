//! A table that does not exist yet, with its target's own client.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::LazyLock;

use serde_json::{Value, json};
use weir_tests::clickhouse::{ClickHouse, PASSWORD};
use weir_tests::parquet::Place;
use weir_tests::project::Project;
use weir_tests::sql::with;
use weir_tests::{database, doris, iceberg, mysql, paths};

use super::cases::text;

pub(super) const KINDS: [Kind; 6] = [
    Kind::Doris,
    Kind::Postgres,
    Kind::MySql,
    Kind::ClickHouse,
    Kind::Parquet,
    Kind::Iceberg,
];
/// The folder for rejected records.
pub(super) const LETTERS: &str = "letters";

static CLICKHOUSE: LazyLock<ClickHouse> = LazyLock::new(ClickHouse::anywhere);

/// The text of each column that is not null.
pub(super) type Row = BTreeMap<String, String>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Doris,
    /// It has the outcomes of the other Doris sink.
    Decoupled,
    Postgres,
    /// The example in this language, which has the outcomes of the shipped PostgreSQL sink.
    Example(&'static str),
    MySql,
    ClickHouse,
    Parquet,
    Iceberg,
}

pub(super) enum Target {
    Doris(Box<doris::Table>),
    Postgres(database::Database),
    MySql(mysql::Database),
    /// With the table's name.
    ClickHouse(String),
    Parquet(PathBuf),
    Iceberg(iceberg::Table),
}

impl Kind {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Doris | Self::Decoupled => "Doris",
            Self::Postgres | Self::Example(_) => "PostgreSQL",
            Self::MySql => "MySQL",
            Self::ClickHouse => "ClickHouse",
            Self::Parquet => "Parquet",
            Self::Iceberg => "Iceberg",
        }
    }

    /// The others keep a log of changes.
    pub(super) fn applies_changes(self) -> bool {
        !matches!(self, Self::Parquet | Self::Iceberg)
    }

    pub(super) fn is_deferred(self) -> bool {
        matches!(self, Self::Decoupled | Self::ClickHouse)
    }

    pub(super) fn open(self, project: &Project) -> Target {
        project.folder(LETTERS);
        match self {
            Self::Doris => Target::Doris(doris::Table::anywhere("doris").into()),
            Self::Decoupled => Target::Doris(doris::Table::anywhere(doris::DECOUPLED).into()),
            Self::Postgres => Target::Postgres(database::Database::default()),
            Self::Example(language) => {
                let file = paths::guests().join(format!("postgres-{language}.wasm"));
                project.replace_plugin("postgres", &file);
                let mut database = database::Database::default();
                if language == "python" {
                    // Its driver cannot encrypt without verifying the server's certificate.
                    database.config["tls"] = false.into();
                }
                Target::Postgres(database)
            }
            Self::MySql => Target::MySql(mysql::Flavor::MySql.database()),
            Self::ClickHouse => Target::ClickHouse(format!("t{:x}", fastrand::u64(..))),
            Self::Parquet => Target::Parquet(project.folder("out")),
            Self::Iceberg => Target::Iceberg(iceberg::Catalog::shared().table(&json!({}))),
        }
    }

    /// Opens a target whose server, if it has one, uses a zone at +05:30. Also returns the sink's
    /// keys for a new table there.
    pub(super) fn open_in_zone(self, project: &Project, zone: &str) -> (Target, Value) {
        let mut keys = json!({ "create": true });
        let target = match self.open(project) {
            Target::Doris(table) => Target::Doris(
                doris::Table::emulated(table.plugin, &json!({ "time_zone": "+05:30" })).into(),
            ),
            target => target,
        };
        match &target {
            Target::Postgres(db) => {
                db.admin(&format!(
                    "alter database {} set timezone = '{zone}'",
                    db.name
                ));
            }
            Target::ClickHouse(_) => {
                keys["url"] = json!(format!(
                    "http://{}/?session_timezone={zone}",
                    CLICKHOUSE.address
                ));
            }
            Target::Parquet(_) => keys = json!({}),
            // MySQL's shared server has that offset.
            Target::Doris(_) | Target::MySql(_) | Target::Iceberg(_) => {}
        }
        (target, keys)
    }
}

impl Target {
    /// A sink that creates and extends its table, with times in UTC.
    pub(super) fn sink(&self, keys: &Value) -> String {
        let usual = json!({ "create": true, "add_columns": true, "time_zone": "UTC" });
        match self {
            Self::Parquet(_) => self.shortest_sink(&json!({ "time_zone": "UTC" })),
            _ => self.shortest_sink(&with(&usual, keys)),
        }
    }

    /// As the contents of a YAML flow mapping.
    pub(super) fn shortest_sink(&self, keys: &Value) -> String {
        let in_sql = with(&json!({ "table": "t" }), keys);
        let mut elsewhere = keys.clone();
        elsewhere
            .as_object_mut()
            .unwrap()
            .retain(|key, _| key != "mode" && key != "widen");
        match self {
            Self::Doris(table) => table.sink(&elsewhere),
            Self::Postgres(db) => db.sink(&in_sql),
            Self::MySql(db) => db.sink(&in_sql),
            Self::ClickHouse(table) => {
                let address = &CLICKHOUSE.address;
                let config = with(
                    &json!({ "url": format!("http://{address}"), "table": table, "user": "weir", "password": PASSWORD }),
                    &elsewhere,
                );
                format!("plugin: clickhouse, config: {config}, grant: {{ http: ['{address}'] }}")
            }
            Self::Parquet(_) => format!(
                "plugin: file, config: {}, grant: {{ folders: {{ /out: ./out }} }}",
                with(
                    &json!({ "directory": "/out", "prefix": "t", "format": "parquet" }),
                    keys
                )
            ),
            Self::Iceberg(table) => iceberg::Table {
                config: with(&table.config, keys),
                ..table.clone()
            }
            .sink(""),
        }
    }

    /// The URL for `weir init`, and the table's name.
    pub(super) fn url(&self) -> (String, &str) {
        match self {
            Self::Doris(table) => (
                format!("{}://root@{}/shop", table.plugin, table.servers[0]),
                &table.name,
            ),
            Self::Postgres(db) => (db.login_url(), "t"),
            Self::MySql(db) => (db.login_url(), "t"),
            Self::ClickHouse(table) => (
                format!("clickhouse://weir:{PASSWORD}@{}", CLICKHOUSE.address),
                table,
            ),
            Self::Parquet(folder) => (format!("parquet:{}", folder.display()), "t"),
            Self::Iceberg(_) => panic!("an Iceberg table has no URL"),
        }
    }

    /// `@` stands for the table's name.
    pub(super) fn run(&self, sql: &str) {
        match self {
            Self::Doris(table) => drop(table.run(sql)),
            Self::Postgres(db) => drop(db.sql(&sql.replace('@', "t").replace('`', "\""))),
            Self::MySql(db) => drop(db.sql(&sql.replace('@', "t"))),
            Self::ClickHouse(table) => drop(CLICKHOUSE.sql(&sql.replace('@', table))),
            Self::Parquet(_) => panic!("files take no statement: {sql}"),
            Self::Iceberg(table) => table.sql(&sql.replace('@', &format!("shop.{}", table.name))),
        }
    }

    /// The `Date32` of ClickHouse 26.7 and earlier ends with the year 2299.
    pub(super) fn has_narrow_dates(&self) -> bool {
        matches!(self, Self::ClickHouse(_))
            && CLICKHOUSE.sql("SELECT toDate32('9999-12-31')") != ["9999-12-31"]
    }

    pub(super) fn rows(&self) -> Vec<Row> {
        let lines = match self {
            Self::Doris(table) => return table.rows(),
            Self::Postgres(db) => db.admin(
                "set timezone = 'UTC'; select (select jsonb_object_agg(key, value) from \
                 json_each_text(to_json(t))) from t",
            ),
            Self::MySql(db) => of_mysql(db),
            Self::ClickHouse(table) => CLICKHOUSE.sql(&format!(
                "SELECT * FROM {table} SETTINGS final = 1, output_format_json_quote_decimals = 1, \
                 output_format_json_quote_denormals = 1, output_format_json_quote_64bit_floats = \
                 1 FORMAT JSONEachRow"
            )),
            Self::Parquet(folder) => Place::folder(folder).rows_of_each_file(),
            Self::Iceberg(table) => table.rows_in_python(),
        };
        let objects = lines
            .iter()
            .map(|line| serde_json::from_str::<BTreeMap<String, Value>>(line).expect(line));
        objects
            .map(|row| {
                row.into_iter()
                    .filter_map(|(name, value)| Some((name, text(&value)?)))
                    .collect()
            })
            .collect()
    }
}

/// Its client would escape the JSON, so that comes in hexadecimal.
fn of_mysql(db: &mysql::Database) -> Vec<String> {
    let columns = db.admin(
        "select column_name, data_type from information_schema.columns where table_schema = \
         database() and table_name = 't'",
    );
    let members = columns
        .iter()
        .map(|column| match column.split_once('|').unwrap() {
            (name, "longblob") => format!("'{name}', to_base64(`{name}`)"),
            (name, _) => format!("'{name}', cast(`{name}` as char character set utf8mb4)"),
        });
    let rows = db.admin(&format!(
        "select hex(json_object({})) from t",
        Vec::from_iter(members).join(", ")
    ));
    rows.iter()
        .map(|hex| {
            String::from_utf8(data_encoding::HEXUPPER.decode(hex.as_bytes()).unwrap()).unwrap()
        })
        .collect()
}

/// The keys of a pipeline that keeps each rejected record.
pub(super) fn dead_letters() -> String {
    format!(
        "dead_letter: {{ plugin: file, config: {{ directory: /dead, prefix: dead }}, grant: {{ \
         folders: {{ /dead: ./{LETTERS} }} }} }}"
    )
}
