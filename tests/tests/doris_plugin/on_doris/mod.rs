//! Whole runs against the emulator. Where a message gives advice, the test follows it.

mod decoupled;
mod new_tables;
mod remedies;
mod values;
mod versions;

use std::path::PathBuf;

use serde_json::{Value, json};
use weir_tests::doris::Table;
use weir_tests::host::{CommandEnd, weir};
use weir_tests::project::Project;

/// Loads a folder of files into the table `t`.
struct Job {
    table: Table,
    project: Project,
    format: &'static str,
    files: usize,
}

impl Job {
    fn new(settings: Value) -> Self {
        Self::of("doris", settings)
    }

    fn of(plugin: &'static str, settings: Value) -> Self {
        Self {
            table: Table::emulated(plugin, &settings),
            project: Project::default(),
            format: "json",
            files: 0,
        }
    }

    /// The definition ends before its properties.
    fn with_table(self, definition: &str, properties: &str) -> Self {
        self.table.run(&format!(
            "CREATE TABLE @ {definition} PROPERTIES ({properties}'replication_num' = '1')"
        ));
        self
    }

    fn with_columns(self, columns: &str) -> Self {
        self.with_table(
            &format!("(id INT, {columns}) DUPLICATE KEY(id) DISTRIBUTED BY RANDOM"),
            "",
        )
    }

    fn add_file(&mut self, text: impl ToString) {
        self.files += 1;
        self.project
            .write(&format!("in/{}", self.files), text.to_string() + "\n");
    }

    fn add_loader(&self, may_select: bool) {
        let user = json!({ "name": "loader", "may_load": true, "may_select": may_select });
        self.table
            .control()
            .add_user(&serde_json::from_value(user).unwrap())
            .unwrap();
    }

    fn set(&self, settings: Value) {
        self.table.control().change_settings(&settings).unwrap();
    }

    /// `more` are keys of the pipeline.
    fn configure(&self, keys: &Value, more: &str) -> PathBuf {
        self.project.quick_config(
            &format!("file: {{ path: 'in/*', format: {} }}", self.format),
            &self.table.sink(keys),
            more,
        )
    }

    /// Returns the log of this run alone.
    async fn run(&self, keys: Value, more: &str, code: i32) -> String {
        self.command(&["run"], keys, more, code).await
    }

    async fn command(&self, arguments: &[&str], keys: Value, more: &str, code: i32) -> String {
        let CommandEnd {
            code: found,
            stdout,
            stderr,
            ..
        } = weir(&self.configure(&keys, more), arguments).await;
        assert_eq!(found, Some(code), "{stdout}{stderr}");
        stdout + &stderr
    }

    fn obey(&self, log: &str) {
        let error = log
            .lines()
            .rfind(|line| line.starts_with("error"))
            .expect(log);
        let (_, sql) = error.rsplit_once("run: ").expect(error);
        self.table.run(
            sql.split(" (target")
                .next()
                .unwrap()
                .split(" [")
                .next()
                .unwrap(),
        );
    }

    fn column(&self, name: &str) -> Vec<String> {
        self.table
            .rows()
            .into_iter()
            .map(|mut row| row.remove(name).unwrap_or("NULL".into()))
            .collect()
    }

    fn definition(&self) -> String {
        self.table
            .run("SHOW CREATE TABLE @")
            .remove(0)
            .remove(1)
            .unwrap()
    }
}
