//! Rows that PostgreSQL or MySQL refuses only at the commit. Each record ends in exactly one place:
//! the table, the dead letters, or the table of refused rows after an operator has skipped it.

use serde_json::json;
use weir_tests::host::{says, weir};
use weir_tests::letters;
use weir_tests::project::Project;

use super::target::{Kind, LETTERS, Target, dead_letters};

/// An upsert into a table whose column `mail` is unique by the time of the commit.
struct Load {
    project: Project,
    target: Target,
}

impl Load {
    fn new(kind: Kind, keys: &str) -> Self {
        let project = Project::default();
        let target = kind.open(&project);
        target.run("create table @ (id int primary key, mail varchar(9))");
        project.folder("in");
        project.quick_config(
            "file: { path: 'in/*', format: json }",
            &target.shortest_sink(&json!({ "mode": "upsert" })),
            keys,
        );
        Self { project, target }
    }

    /// Completes a checkpoint with three records from `first` on. The second repeats a `mail`.
    async fn decide(&self, first: u32) {
        let line = |(id, mail)| json!({ "id": id, "mail": format!("m{mail}") }).to_string() + "\n";
        let records = [(first, first), (first + 1, first), (first + 2, first + 2)];
        let lines = String::from_iter(records.map(line));
        self.project.write(&format!("in/{first}"), lines);
        // PostgreSQL's sink refuses such an index at the start, so it comes after the checkpoint.
        let is_late = matches!(self.target, Target::Postgres(_));
        let index = "create unique index one_mail on @ (mail)";
        if is_late {
            self.target.run("drop index if exists one_mail");
        } else if first == 1 {
            self.target.run(index);
        }
        self.project.crash_at("sink.commit.before").await;
        if is_late {
            self.target.run(index);
        }
    }

    /// Runs the pending commit, and returns the log. The exit code depends on the index.
    async fn commit(&self) -> String {
        let end = weir(&self.project.join("weir.yaml"), &["run"]).await;
        end.stderr
    }

    /// Lets a run go on, which PostgreSQL's sink does only without the index.
    async fn finish(&self) {
        if matches!(self.target, Target::Postgres(_)) {
            self.target.run("drop index if exists one_mail");
        }
        self.project.run(0).await;
    }

    fn ids(&self) -> Vec<String> {
        let mut ids = Vec::from_iter(self.target.rows().iter().map(|row| row["id"].clone()));
        ids.sort();
        ids
    }

    /// The number of rows in the tables of refused rows.
    fn kept(&self) -> usize {
        let admin = |sql: &str| match &self.target {
            Target::Postgres(db) => db.admin(sql),
            Target::MySql(db) => db.admin(sql),
            _ => panic!("this target refuses no row at the commit"),
        };
        let tables = match &self.target {
            Target::Postgres(db) => db.staged(),
            _ => admin("show tables like 'weir_refused%'"),
        };
        let rows = |table| admin(&format!("select id from {table}")).len();
        tables.iter().map(rows).sum()
    }
}

async fn a_refused_row_becomes_one_dead_letter_despite_a_crash(kind: Kind) {
    for point in [
        "sink.commit.after",
        "ledger.late-letters.before",
        "ledger.late-letters.after",
        "sink.commit.after:2",
    ] {
        let load = Load::new(kind, &dead_letters());
        load.decide(1).await;
        load.project.crash_at(point).await;
        load.finish().await;
        let letters = letters::in_folder(&load.project.join(LETTERS));
        let values = Vec::from_iter(letters.iter().map(letters::Letter::value));
        assert_eq!(values, [br#"{"id":2,"mail":"m1"}"#], "{point}");
        assert_eq!((load.ids(), load.kept()), (vec!["1".into(), "3".into()], 0));

        let config = load.project.join("weir.yaml");
        let status = weir(&config, &["status", "orders"]).await.stdout;
        let cells = Vec::from_iter(status.lines().nth(1).unwrap().split_whitespace());
        assert!(cells.ends_with(&["2", "1", "0"]), "{status}");
    }
}

async fn without_dead_letters_refused_rows_are_a_question(kind: Kind) {
    let load = Load::new(kind, "");
    for (first, skipped) in [(1, 1), (4, 2)] {
        load.decide(first).await;
        for _ in 0..2 {
            says(&load.commit().await, &["rows-refused", "--as skip"]);
        }
        load.project.answer("skip").await;
        load.finish().await;
        assert_eq!((load.ids().len(), load.kept()), (2 * skipped, skipped));
    }
}

macro_rules! suite {
    ($module:ident, $kind:ident) => {
        mod $module {
            use super::Kind;

            #[tokio::test(flavor = "multi_thread")]
            async fn a_refused_row_becomes_one_dead_letter_despite_a_crash() {
                super::a_refused_row_becomes_one_dead_letter_despite_a_crash(Kind::$kind).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            async fn without_dead_letters_refused_rows_are_a_question() {
                super::without_dead_letters_refused_rows_are_a_question(Kind::$kind).await;
            }
        }
    };
}

suite!(on_postgres, Postgres);
suite!(on_mysql, MySql);
