//! `weir replay`.

use std::fs;
use std::path::PathBuf;

use serde_json::{Value, json};
use weir_tests::host::{Host, says, weir};
use weir_tests::paths;
use weir_tests::project::Project;

const DEAD: &str =
    "dead_letter: { plugin: file, config: { directory: dead, prefix: letters }, stop_after: 9999 }";
const OUT: &str = "out: { plugin: file, config: { directory: out, prefix: orders } }";

fn configure(project: &Project, ledger: &str, source: &str, sinks: &str, more: &str) -> PathBuf {
    let plugins = if more.contains("map") {
        paths::steps()
    } else {
        project.folder("plugins")
    };
    project.folder("out");
    project.folder("dead");
    project.config_with(
        &format!("ledger: {ledger}"),
        &plugins,
        &format!(
            "orders: {{ source: {{ file: {{ {source} }} }}, sinks: {{ {sinks} }}, {DEAD}, {more} \
             }}"
        ),
    )
}

async fn replay(project: &Project, more: &[&str], code: i32) -> String {
    let end = weir(
        &project.join("weir.yaml"),
        &[&["replay", "orders"], more].concat(),
    )
    .await;
    assert_eq!(end.code, Some(code), "{end:?}");
    end.stderr
}

fn files(project: &Project, folder: &str) -> Vec<PathBuf> {
    let all = fs::read_dir(project.join(folder)).unwrap().flatten();
    all.filter(|file| !file.file_name().to_string_lossy().starts_with('.'))
        .map(|file| file.path())
        .collect()
}

/// Sorted.
fn lines(project: &Project, folder: &str) -> Vec<String> {
    let text: String = files(project, folder)
        .iter()
        .map(|file| fs::read_to_string(file).unwrap())
        .collect();
    let mut lines: Vec<_> = text.lines().map(String::from).collect();
    lines.sort();
    lines
}

fn correct(project: &Project, old: &str, new: &str) {
    files(project, "dead").iter().for_each(|file| {
        fs::write(file, fs::read_to_string(file).unwrap().replace(old, new)).unwrap()
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_corrected_row_arrives_once_through_a_running_host() {
    let project = Project::default();
    project.write("in.csv", "id,note\n1,a\nshort\n");
    let config = configure(
        &project,
        "sqlite://weir.db",
        "path: in.csv, format: csv, follow: true",
        OUT,
        "checkpoint: { interval: 100ms }",
    );
    let mut host = Host::start(&config, &[]);
    host.runs_until("the letter is there", async || {
        lines(&project, "dead").len() == 1
    })
    .await;
    says(&lines(&project, "dead")[0], &[r#""columns":["id","note"]"#]);
    says(
        &replay(&project, &[], 8).await,
        &["dead letter 1 of", "is not a row of 2 fields"],
    );
    correct(&project, "short", "2,b");
    let (one, other) = tokio::join!(replay(&project, &[], 0), replay(&project, &[], 0));
    says(
        &(one + &other),
        &["replayed 1 dead letter", "skipped 1 that earlier"],
    );
    correct(&project, "2,b", "2,c");
    says(
        &replay(&project, &[], 0).await,
        &["edited after they were replayed"],
    );
    assert_eq!(lines(&project, "out"), ["1,a", "2,b", "id,note", "id,note"]);
    says(&host.read_log(), &["orders-replay-out-"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn doubtful_letters_need_a_flag_and_files_may_be_as_people_save_them() {
    let project = Project::default();
    project.write("in.json", "{}\n");
    configure(
        &project,
        "sqlite://weir.db",
        "path: in.json, format: json",
        OUT,
        "",
    );
    project.run(0).await;
    let letter = |record: u64, keys: Value| {
        let usual = json!({ "pipeline": "orders", "split": "file:1", "record": record, "value": { "n": record }, "key": null, "refusals": [{ "sink": "out", "reason": "" }] });
        weir_tests::sql::with(&usual, &keys)
    };
    let all = [
        letter(1, json!({})),
        letter(2, json!({ "value_is_cut": true })),
        letter(3, json!({ "split": null })),
        letter(4, json!({ "pipeline": "other" })),
    ];
    project.write(
        "dead/by hand [1].json",
        format!("\u{feff}{:#}", json!(all)).replace('\n', "\r\n"),
    );
    project.write("dead/old.json~", letter(5, json!({})).to_string());
    let copy = project.write(
        "dead/copy.json",
        letter(1, json!({ "value": "{}" })).to_string(),
    );
    says(
        &replay(&project, &[], 8).await,
        &[
            "--accept cut",
            "--accept no-id",
            "a copy with another value",
        ],
    );
    assert_eq!(lines(&project, "out"), ["{}"]);
    fs::remove_file(copy).unwrap();
    for _ in 0..2 {
        replay(&project, &["--accept", "cut,no-id"], 0).await;
    }
    assert_eq!(
        lines(&project, "out").concat().replace(' ', ""),
        r#"{"n":1}{"n":2}{"n":3}{}"#
    );
}

mod with_vrl {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_record_that_a_step_rejected_passes_the_mended_steps() {
        let project = Project::default();
        project.write("in.json", "{\"n\":1}\n{\"n\":\"2\"}\n");
        let with = |map: &str| {
            configure(
                &project,
                "sqlite://weir.db",
                "path: in.json, format: json",
                OUT,
                &format!("steps: [{{ map: '{map}' }}]"),
            )
        };
        with(".n = int!(.n) * 10");
        project.run(0).await;
        says(&lines(&project, "dead")[0], &[r#""stage":"before-steps""#]);
        says(&replay(&project, &[], 8).await, &["still rejected"]);
        with(".n = to_int!(.n) * 10");
        replay(&project, &[], 0).await;
        assert_eq!(lines(&project, "out"), [r#"{"n":10}"#, r#"{"n":20}"#]);
    }

    /// The reason of a dead letter contains the file's name, and this name is also an error code.
    #[tokio::test(flavor = "multi_thread")]
    async fn the_words_of_a_reason_do_not_change_the_stage() {
        let project = Project::default();
        project.write("step-rejected.json", "{\"n\":1}\n{\"n\":two}\n");
        configure(
            &project,
            "sqlite://weir.db",
            "path: step-rejected.json, format: json, validate: true",
            OUT,
            "steps: [{ map: '.n = int!(.n) * 10' }]",
        );
        project.run(0).await;
        let letter: Value = serde_json::from_str(&lines(&project, "dead")[0]).unwrap();
        says(&letter["refusals"].to_string(), &["step-rejected"]);
        assert_eq!(letter["stage"], "undecoded");
        correct(&project, "two", "2");
        replay(&project, &[], 0).await;
        assert_eq!(lines(&project, "out"), [r#"{"n":10}"#, r#"{"n":20}"#]);
    }
}

mod on_postgres {
    use std::process::{Command, Stdio};

    use weir_tests::database::Database;
    use weir_tests::pipeline::edit;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_change_needs_soft_deletes_and_keeps_its_version() {
        let (project, db) = (Project::default(), Database::default());
        db.sql(
            "create table hard (id int primary key, note varchar(1), v int); create table soft \
             (like hard including all, gone bool)",
        );
        project.write("in.csv", "id,note,v,gone\n1,long,1,0\n1,,2,1\n2,long,3,0\n");
        let sinks = ["hard", "soft"].map(|table| {
            format!(
                "{table}: {{ {} }}",
                db.sink(
                    &json!({ "table": table, "mode": "upsert", "deleted": "gone", "version": "v" })
                )
            )
        });
        configure(
            &project,
            "sqlite://weir.db",
            "path: in.csv, format: csv",
            &sinks.join(", "),
            "",
        );
        project.run(0).await;
        correct(&project, ",long,", ",x,");
        says(
            &replay(&project, &[], 8).await,
            &[
                "skipped 2;",
                "is a change event for sink hard",
                "soft deletes",
            ],
        );
        assert_eq!(
            (
                db.count("hard"),
                db.sql("select id from soft where not gone")
            ),
            (0, vec!["2".to_owned()])
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_table_without_the_new_fields_takes_letters_and_its_export_is_replayed() {
        for create in [false, true] {
            replay_from_a_table(create).await;
        }
    }

    async fn replay_from_a_table(create: bool) {
        let (project, db) = (Project::default(), Database::default());
        db.sql(
            "create table letters (pipeline text, split text, place text, record bigint, value \
             text, refusals jsonb)",
        );
        project.write("in.csv", "id,note\nshort\n");
        let config = configure(
            &project,
            "sqlite://weir.db",
            "path: in.csv, format: csv",
            OUT,
            "",
        );
        edit(
            &config,
            DEAD,
            &format!(
                "dead_letter: {{ {} }}",
                db.sink(&json!({ "table": "letters", "create": create }))
            ),
        );
        says(&project.run(0).await, &["`stage` and `columns`"]);
        let export = project.write(
            "export.json",
            db.sql("select to_json(letters) from letters")
                .concat()
                .replace("short", "1,a"),
        );
        replay(&project, &[export.to_str().unwrap()], 0).await;
        assert_eq!(lines(&project, "out"), ["1,a", "id,note"]);
    }

    mod kills_long {
        use super::*;

        #[tokio::test(flavor = "multi_thread")]
        async fn a_thousand_letters_of_two_sinks_arrive_once_through_twenty_kills() {
            let (project, db) = (Project::default(), Database::default());
            db.sql(
                "create table a (id int constraint c check (id >= 700)); create table b (id int \
                 constraint c check (id not between 400 and 999))",
            );
            project.write(
                "in.csv",
                (0..1200).fold("id\n".to_owned(), |text, id| format!("{text}{id}\n")),
            );
            let sinks = format!(
                "a: {{ {} }}, b: {{ {} }}",
                db.sink(&json!({ "table": "a" })),
                db.sink(&json!({ "table": "b", "mode": "staged" }))
            );
            let (keys, address) = db.config(&json!({}));
            let password: String = keys["password"]
                .as_str()
                .unwrap()
                .bytes()
                .map(|byte| format!("%{byte:02X}"))
                .collect();
            let ledger = format!(
                "postgres://{0}:{password}@{address}/{0}",
                keys["user"].as_str().unwrap()
            );
            let config = configure(
                &project,
                &ledger,
                "path: in.csv, format: csv",
                &sinks,
                "checkpoint: { records: 1000 }",
            );
            project.run(0).await;
            assert_eq!(lines(&project, "dead").len(), 1000);
            db.sql(
                "alter table a drop constraint c; alter table b drop constraint c; alter table b \
                 add constraint c check (id <> 999)",
            );
            edit(&config, "records: 1000", "records: 20");
            let points = [
                "ledger.note",
                "sink.precommit",
                "ledger.decide",
                "sink.commit",
                "sink.invoke",
            ]
            .map(|step| ["before", "after"].map(|side| format!("{step}.{side}:2")));
            for point in points.as_flattened().iter().cycle().take(20) {
                let mut command = Command::new(paths::binary("weir-faults"));
                command
                    .args(["replay", "orders", "--config"])
                    .arg(&config)
                    .env("WEIR_CRASH_AT", point)
                    .stdin(Stdio::null());
                let end = command.output().unwrap();
                assert_eq!(end.status.code(), None, "{point}: {end:?}");
            }
            says(
                &replay(&project, &[], 8).await,
                &["sink b rejected 1 record again"],
            );
            db.sql("alter table b drop constraint c");
            for _ in 0..2 {
                replay(&project, &[], 0).await;
            }
            project.run(0).await;
            assert_eq!(
                [
                    "a",
                    "b",
                    "(select distinct id from a) t",
                    "(select distinct id from b) t"
                ]
                .map(|rows| db.count(rows)),
                [1200; 4]
            );
            let left = [
                "pg_prepared_xacts where database = current_database()",
                "pg_tables where tablename like 'stage%'",
                "weir.replay_record",
            ];
            assert_eq!(left.map(|rows| db.count(rows)), [0; 3]);
        }
    }
}
