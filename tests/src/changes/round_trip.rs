//! An Avro change stream goes from a host to Flink and back, while its table changes and gains
//! columns.

use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::Duration;

use fastrand::Rng;
use serde_json::json;

use super::growth::GROWN;
use super::replica::Replica as _;
use super::workload::Table;
use super::{Program, Registry, reading_postgres};
use crate::database::Database;
use crate::emulator::Emulator;
use crate::flink::Cluster;
use crate::flink::commands::outcome;
use crate::host::{Host, says, weir};
use crate::kafka::{Kafka, unique_name};
use crate::moments::Moments;
use crate::project::Project;
use crate::{postgres, sql};

const ITEMS: &Table = &GROWN[0];
const FIRST_COLUMNS: usize = 5;
const KILL_WITHIN: Duration = Duration::from_millis(1500);

/// Kills hosts, workers, TaskManagers and the way back. Both copies must equal the table, and files
/// must have the bytes that a host alone writes.
pub async fn run(kills: usize) -> anyhow::Result<()> {
    let (server, mut moments, prefix) = (
        postgres::Server::start_with(&["wal_level=logical"]),
        Moments::new("round trip"),
        unique_name().replace('-', "_"),
    );
    let (source, registry, project, db) = (
        Arc::new(Database::on(&server)),
        Registry::start(None),
        Project::default(),
        Database::default(),
    );
    source.admin(
        "set timezone = 'UTC'; create table marks (id serial primary key); insert into marks \
         default values; create temporary table shown (r jsonb)",
    );
    // The workload sets lists to null. Without the old rows, Weir would ask whether Debezium has
    // only left out a large list.
    source.admin(&format!(
        "create table items ({}); alter table items replica identity full",
        narrowed(FIRST_COLUMNS).definition()
    ));
    let [topic, _] = ["avro", "json"]
        .map(|format| Kafka::shared().create(&format!("{prefix}.public.items.{format}"), 4, &[]));
    let (mut debezium, doris) = (
        Program::debezium(&prefix, &registry, &reading_postgres(&source)),
        Emulator::start(&project.folder("doris")).await,
    );
    doris.create_table("shop", "other", &[]).await;
    let (keys, tables) = (
        format!("topics: [{topic}], {}", registry.keys()),
        table_sinks(&db, &doris),
    );
    let mut cluster = Cluster::of(&project, 2, 2)?;
    let ((grow, orders), rng, written) =
        (channel(), Rng::with_seed(moments.seed()), source.clone());
    let writer = std::thread::spawn(move || keep_writing(&written, rng, &orders));

    configure(&project, &keys, &tables);
    on_hosts(&project, &mut moments).await;
    finish_pending_aborts(&project).await;
    let mut job = outcome(cluster.submit(&project).arg("--parallelism=2"))?;
    for kill in 0..kills {
        if kill == kills / 2 {
            job = outcome(cluster.submit(&project).args([
                "--parallelism=3",
                "--savepoint",
                &cluster.stop(&job, false)?,
            ]))?;
        }
        grow.send(())?;
        let before = lines(&project).len();
        cluster.until("the job commits", || {
            Ok((lines(&project).len() > before).then_some(()))
        })?;
        tokio::time::sleep(moments.within(KILL_WITHIN)).await;
        cluster.kill(kill, &mut moments)?;
    }
    let table = narrowed(FIRST_COLUMNS + kills);
    cluster.until("the job has added the columns", || {
        Ok(
            (db.count("information_schema.columns where table_name = 'items'")
                > table.columns.len() as u64)
                .then_some(()),
        )
    })?;
    come_back(&cluster, &project, &cluster.stop(&job, false)?)?;
    on_hosts(&project, &mut moments).await;

    drop(grow);
    writer.join().unwrap();
    assert_eq!(
        source.admin("insert into marks default values returning id"),
        [debezium.line()]
    );
    let alone = Project::default();
    // Debezium does not report the default of the added list, so Weir marks both copies as possibly
    // different. The exit code 10 shows that these marks have come back from Flink.
    for (project, sinks, code) in [(&project, tables.as_str(), 10), (&alone, "", 0)] {
        configure(project, &format!("{keys}, follow: false"), sinks);
        project.run(code).await;
    }
    assert_eq!(
        [
            db.admin("select to_json(t) from items t"),
            doris.rows("items")
        ]
        .map(|rows| table.differences(&source, &rows)),
        [[""; 0]; 2]
    );
    assert_eq!(lines(&project), lines(&alone));
    assert_eq!((db.unfinished(), doris.unfinished().await), (0, 0));
    Ok(())
}

fn narrowed(columns: usize) -> Table {
    Table {
        columns: &ITEMS.columns[..columns.min(ITEMS.columns.len())],
        ..*ITEMS
    }
}

/// Each order adds a column.
fn keep_writing(source: &Database, mut rng: Rng, orders: &Receiver<()>) {
    let mut columns = FIRST_COLUMNS;
    loop {
        match (
            orders.recv_timeout(Duration::from_millis(40)),
            ITEMS.columns.get(columns),
        ) {
            (Err(RecvTimeoutError::Disconnected), _) => return,
            (Ok(()), Some((name, kind, _))) => {
                source.admin(&format!("alter table items add {name} {kind}"));
                columns += 1;
            }
            _ => drop(source.admin(&narrowed(columns).statement(&mut rng, 500))),
        }
    }
}

fn table_sinks(db: &Database, doris: &Emulator) -> String {
    let keys = json!({ "table": "items", "deleted": "__deleted", "version": "__version", "create": true, "add_columns": true });
    let own = json!({ "fe": [doris.fe()], "database": "shop", "user": "root", "settle": 1, "table_properties": { "replication_num": "1" } });
    let postgres = db.sink(&sql::with(&keys, &json!({ "mode": "upsert" })));
    format!(
        "postgres: {{ {postgres} }}, doris: {{ plugin: doris, config: {}, grant: {{ http: {} }} }}",
        sql::with(&keys, &own),
        doris.grants()
    )
}

fn configure(project: &Project, keys: &str, sinks: &str) {
    let source = Kafka::shared().source(&format!(
        "{keys}, changes: debezium, metadata: {{ version: __version }}"
    ));
    project.folder("out");
    project.write(
        "weir.yaml",
        format!(
            "pipelines: {{ shop: {{ source: {{ {source} }}, checkpoint: {{ interval: 1s }}, \
             on_migration: continue, restart: {{ backoff: 200ms, max_backoff: 1s }}, \
             sinks: {{ files: {{ plugin: file, \
             config: {{ directory: out, prefix: items }} }}, {sinks} }} }} }}"
        ),
    );
}

/// Kills two hosts, and stops the third.
async fn on_hosts(project: &Project, moments: &mut Moments) {
    for is_last in [false, false, true] {
        let (before, mut host) = (
            lines(project).len(),
            Host::start(&project.join("weir.yaml"), &[]),
        );
        host.runs_until("the host commits", async || lines(project).len() > before)
            .await;
        tokio::time::sleep(moments.within(KILL_WITHIN)).await;
        if is_last {
            host.terminate();
            let end = host.wait().await;
            assert_eq!(end.code, Some(0), "{}", end.log);
        } else {
            assert!(host.kill().await, "{}", host.read_log());
        }
    }
}

/// Aborts what the killed hosts have left at the targets. `weir flink submit` refuses a pipeline
/// with pending aborts, and a host that gets SIGTERM does not wait for them, but `weir pause` does.
/// The pipeline is resumed at once, so that hosts can run it again after it returns from Flink.
async fn finish_pending_aborts(project: &Project) {
    for command in ["pause", "resume"] {
        let end = weir(&project.join("weir.yaml"), &[command, "shop"]).await;
        assert_eq!(end.code, Some(0), "{end:?}");
    }
}

/// Kills the first command when it has barred a family.
fn come_back(cluster: &Cluster, project: &Project, savepoint: &str) -> anyhow::Result<()> {
    let mut revert = cluster.revert(project, "shop");
    let mut first = revert
        .args(["--savepoint", savepoint])
        .process_group(0)
        .stderr(Stdio::piped())
        .spawn()?;
    let families = || {
        std::fs::read_dir(project.join("checkpoints/weir/shop.doris"))
            .unwrap()
            .flatten()
    };
    while first.try_wait()?.is_none()
        && !families().any(|family| family.path().join("ended").exists())
    {
        std::thread::sleep(Duration::from_millis(1));
    }
    Command::new("bash")
        .arg("-c")
        .arg(format!("kill -KILL -- -{}", first.id()))
        .output()?;
    first.wait()?;
    if let Err(error) = outcome(&mut revert) {
        says(&error.to_string(), &["has not moved"]);
    }
    Ok(())
}

/// The visible records of the file sink, sorted.
fn lines(project: &Project) -> Vec<String> {
    let files = std::fs::read_dir(project.join("out"))
        .unwrap()
        .flatten()
        .filter(|file| !file.file_name().to_string_lossy().starts_with('.'));
    let mut lines = Vec::from_iter(
        String::from_iter(files.map(|file| std::fs::read_to_string(file.path()).unwrap()))
            .lines()
            .map(String::from),
    );
    lines.sort();
    lines
}
