//! A real Debezium reads a table with every type. Weir copies it, from Avro and from JSON, into
//! tables with the same definition, and is killed meanwhile.

use std::time::Duration;

use serde_json::json;

use super::{Program, Registry, mysql_login, reading_postgres};
use crate::host::{Host, weir};
use crate::kafka::{Kafka, unique_name};
use crate::moments::Moments;
use crate::mysql::Flavor;
use crate::project::Project;
use crate::sql::{Database, Product};
use crate::{database, paths, postgres};

const SETTINGS: [&str; 6] = [
    "time.precision",
    "decimal.handling",
    "binary.handling",
    "interval.handling",
    "hstore.handling",
    "bigint.unsigned.handling",
];
/// Together they have each of Debezium's modes. The first has its defaults.
pub const MODES: [[&str; 6]; 5] = [
    ["", "precise", "bytes", "numeric", "json", "long"],
    ["connect", "double", "hex", "numeric", "json", "long"],
    ["isostring", "string", "base64", "string", "map", "precise"],
    [
        "nanoseconds",
        "precise",
        "base64-url-safe",
        "string",
        "json",
        "precise",
    ],
    ["microseconds", "precise", "bytes", "numeric", "map", "long"],
];
const FORMATS: [&str; 2] = ["avro", "json"];
const KILLS: usize = 10;
/// No type has more values.
const ROWS_PER_ROUND: usize = 6;

/// How one kind of database takes part.
struct Trial<'a, P> {
    db: &'a Database<P>,
    mode: [&'a str; 6],
    /// For Debezium.
    settings: String,
    /// The part of a topic's name before the table.
    schema: &'a str,
    /// The SQL that shows the column `@` exactly, in one line.
    shown: &'a str,
}

/// Panics unless the copies of a PostgreSQL table equal it.
pub async fn copy_postgres(mode: [&str; 6]) {
    let server = postgres::Server::start_with(&["wal_level=logical"]);
    let db = &database::Database::on(&server);
    db.admin("create extension hstore; create type mood as enum ('calm', 'busy')");
    let settings = format!("{} include.unknown.datatypes=true", reading_postgres(db));
    Trial {
        db,
        mode,
        settings,
        schema: "public",
        shown: "to_json(@::text)",
    }
    .run()
    .await;
}

/// The same for MySQL.
pub async fn copy_mysql(mode: [&str; 6]) {
    let server = Flavor::MySql.start(&["default-time-zone=+08:00"]);
    let db @ Database { name, .. } = &Flavor::MySql.database_on(&server);
    let settings = mysql_login(db)
        + " connector.class=io.debezium.connector.mysql.MySqlConnector database.server.id=77 \
           include.schema.changes=false \
           schema.history.internal=io.debezium.relational.history.MemorySchemaHistory";
    Trial {
        db,
        mode,
        settings,
        schema: name,
        shown: "hex(concat(@))",
    }
    .run()
    .await;
}

impl<P: Product> Trial<'_, P> {
    async fn run(self) {
        let file = std::fs::read_to_string(
            paths::root().join(format!("tests/debezium/{}.types", P::PLUGIN)),
        )
        .unwrap();
        let types: Vec<_> = file
            .lines()
            .filter(|line| !line.starts_with('#'))
            .map(|line| self.read(line))
            .collect();
        let (Self { db, schema, .. }, prefix, registry) = (
            &self,
            unique_name().replace('-', "_"),
            Registry::start(None),
        );
        let columns: String = types
            .iter()
            .enumerate()
            .map(|(at, (kind, _))| format!(", c{at} {kind}"))
            .collect();
        db.sql(&format!(
            "create table marks (id int primary key); insert into marks values (0); create table \
             t (id int primary key{columns})"
        ));
        for format in FORMATS {
            db.sql(&format!(
                "create table from_{format} (id int primary key{columns})"
            ));
            Kafka::shared().create(&format!("{prefix}.{schema}.t.{format}"), 2, &[]);
        }
        self.change(&types, 0);
        let modes = SETTINGS
            .iter()
            .zip(self.mode)
            .filter(|(_, mode)| !mode.is_empty())
            .map(|(name, mode)| format!(" {name}.mode={mode}"));
        let settings = format!(
            "{} table.include.list={schema}.(t|marks){}",
            self.settings,
            modes.collect::<String>()
        );
        let (mut debezium, project, mut moments) = (
            Program::debezium(&prefix, &registry, &settings),
            Project::default(),
            Moments::new("types"),
        );
        let serial = types.iter().position(|(kind, _)| *kind == "serial");
        let configure = |follow| {
            project.config(
                &paths::steps(),
                &self.pipelines(&prefix, &registry, serial, follow),
            )
        };
        for round in 1..=KILLS {
            let mut host = Host::start(&configure(true), &[]);
            let last = format!("from_json where id = {}", round * ROWS_PER_ROUND - 1);
            host.runs_until("the last round arrives", async || db.count(&last) == 1)
                .await;
            self.change(&types, round);
            db.admin(&format!("insert into marks values ({round})"));
            assert_eq!(debezium.line(), round.to_string());
            tokio::time::sleep(moments.within(Duration::from_millis(400))).await;
            assert!(host.kill().await);
        }
        configure(false);
        project.run(0).await;
        for (at, (kind, _)) in types.iter().enumerate() {
            let rows = |table: &str| {
                db.admin(&format!(
                    "select id, {} from {table} order by id",
                    self.shown.replace('@', &format!("c{at}"))
                ))
            };
            FORMATS.iter().for_each(|format| {
                assert_eq!(
                    rows(&format!("from_{format}")),
                    rows("t"),
                    "{kind} from {format} with {:?}",
                    self.mode
                )
            });
        }
        // In the other modes, Debezium sends some values in another form than the source has.
        if self.mode == MODES[0] {
            let url = db.login_url();
            let arguments = [
                "compare",
                "json",
                "--source",
                &url,
                "--source-table",
                "t",
                "--delay",
                "0s",
            ];
            let end = weir(&project.join("weir.yaml"), &arguments).await;
            assert_eq!(end.code, Some(0), "{end:?}");
        }
    }

    /// A type, and those of its values that Debezium keeps in this mode.
    fn read<'l>(&self, line: &'l str) -> (&'l str, Vec<&'l str>) {
        let (kind, values) = line.split_once(" | ").unwrap();
        let values = values
            .split(" | ")
            .map(|value| value.split_once(" ~ ").unwrap_or((value, "")));
        (
            kind,
            values
                .filter(|(_, modes)| {
                    !modes
                        .split_whitespace()
                        .any(|mode| self.mode.contains(&mode))
                })
                .map(|(value, _)| value)
                .collect(),
        )
    }

    /// Inserts each value. Then it updates one row of the round before, and deletes another.
    fn change(&self, types: &[(&str, Vec<&str>)], round: usize) {
        let (values, first) = (
            |row: usize| {
                types
                    .iter()
                    .map(move |(_, values)| values[row % values.len()])
            },
            round * ROWS_PER_ROUND,
        );
        for id in first..first + ROWS_PER_ROUND {
            self.db.admin(&format!(
                "insert into t values ({id}, {})",
                values(id).collect::<Vec<_>>().join(", ")
            ));
        }
        if round > 1 {
            let set: Vec<_> = values(round)
                .enumerate()
                .map(|(at, value)| format!("c{at} = {value}"))
                .collect();
            let changed = first - 1 - round % 5;
            self.db.admin(&format!(
                "update t set {} where id = {changed}; delete from t where id = {changed} - 1",
                set.join(", ")
            ));
        }
    }

    fn pipelines(
        &self,
        prefix: &str,
        registry: &Registry,
        serial: Option<usize>,
        follow: bool,
    ) -> String {
        let pipelines = FORMATS.map(|format| {
            let mut keys = json!({ "table": format!("from_{format}"), "mode": "upsert", "deleted": "__deleted" });
            serial.map(|at| format!("c{at}")).into_iter().for_each(|column| keys["columns"] = json!({ &column: column }));
            if self.mode.contains(&"hex") {
                keys["binary"] = json!("hex");
            }
            // These modes send a time without a zone as if it were in UTC.
            if matches!(self.mode[0], "connect" | "isostring") {
                keys["time_zone"] = json!("UTC");
            }
            let decoding = if format == "avro" { registry.keys() } else { "format: connect-json".to_owned() };
            let source = Kafka::shared()
                .source(&format!("topics: [{prefix}.{}.t.{format}], changes: debezium, follow: {follow}, {decoding}", self.schema));
            format!(
                "{format}: {{ source: {{ {source} }}, sinks: {{ db: {{ {} }} }}, checkpoint: {{ interval: 100ms }} }}",
                self.db.sink(&keys)
            )
        });
        pipelines.join("\n")
    }
}
