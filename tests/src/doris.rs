//! A table in Doris, with a client for statements. Under `make real-doris`, it is in a real
//! cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use doris_emulator::{Client, Emulator, Options, Sql};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::sql::with;

/// `make real-doris` sets it.
const REAL_VARIABLE: &str = "WEIR_TEST_REAL_DORIS";
/// A real Doris shows a commit a moment after it has answered.
const PUBLISHING: Duration = Duration::from_secs(2);
/// The sink for decoupled storage.
pub const DECOUPLED: &str = "doris-decoupled";

/// Its database exists, and it does not yet.
pub struct Table {
    /// The sink's name.
    pub plugin: &'static str,
    /// Without its database.
    pub name: String,
    /// The keys that lead to the cluster.
    config: Value,
    /// The `host:port` of the front end, and then of each back end.
    pub servers: Vec<String>,
    emulator: Option<(Emulator, TempDir)>,
}

impl Table {
    /// In an emulator of its own, with these settings.
    pub fn emulated(plugin: &'static str, settings: &Value) -> Self {
        let folder = TempDir::with_prefix("weir-doris-").unwrap();
        let dialect = json!({ "dialect": if plugin == DECOUPLED { "cloud" } else { "4.1" } });
        let settings = serde_json::from_value(with(&dialect, settings)).unwrap();
        let emulator = Emulator::start(Options {
            settings,
            ..Options::new(folder.path())
        })
        .unwrap();
        let servers = vec![
            emulator.addresses().fe[0].to_string(),
            emulator.addresses().be[0].to_string(),
        ];
        let config = json!({ "fe": [format!("http://{}", servers[0])], "database": "shop", "user": "root", "password": "" });
        Self {
            plugin,
            name: "t".into(),
            config,
            servers,
            emulator: Some((emulator, folder)),
        }
        .with_database()
    }

    /// In the real cluster if there is one. tests/real-doris/README.md lists the variables.
    pub fn anywhere(plugin: &'static str) -> Self {
        if std::env::var_os(REAL_VARIABLE).is_none() {
            return Self::emulated(plugin, &json!({}));
        }
        let get = |name: &str, default: Option<&str>| {
            let value = std::env::var(format!("WEIR_DORIS_{name}"))
                .ok()
                .or(default.map(str::to_owned));
            value.unwrap_or_else(|| {
                panic!("WEIR_DORIS_{name} is not set; see tests/real-doris/README.md")
            })
        };
        let fe = get("FE", None);
        let servers = fe
            .split('/')
            .nth(2)
            .into_iter()
            .chain(get("BE", None).split(','))
            .map(str::to_owned)
            .collect();
        let [database, user, password] = [
            ("DATABASE", "weir_test"),
            ("USER", "root"),
            ("PASSWORD", ""),
        ]
        .map(|(name, usual)| get(name, Some(usual)));
        let config =
            json!({ "fe": [fe], "database": database, "user": user, "password": password });
        Self {
            plugin,
            name: format!("t{:x}", fastrand::u64(..)),
            config,
            servers,
            emulator: None,
        }
        .with_database()
    }

    fn with_database(self) -> Self {
        self.sql()
            .run(
                "information_schema",
                &format!("CREATE DATABASE IF NOT EXISTS `{}`", self.key("/database")),
            )
            .unwrap();
        self
    }

    /// The emulator's control API.
    pub fn control(&self) -> Client {
        self.emulator.as_ref().unwrap().0.client()
    }

    /// A command that prints the emulator's rows as JSON lines.
    pub fn read_command(&self) -> Vec<String> {
        let control = self.emulator.as_ref().unwrap().0.addresses().control;
        vec![
            crate::paths::binary("read_rows").display().to_string(),
            control.to_string(),
            "shop".into(),
            self.name.clone(),
        ]
    }

    /// As the contents of a YAML flow mapping.
    pub fn sink(&self, keys: &Value) -> String {
        let own = json!({ "table": self.name, "settle": 1, "table_properties": { "replication_num": "1" } });
        format!(
            "plugin: {}, config: {}, grant: {{ http: {:?} }}",
            self.plugin,
            with(&with(&self.config, &own), keys),
            self.servers
        )
    }

    /// Runs each statement, and returns the rows of the last. `@` stands for the table.
    pub fn run(&self, script: &str) -> Vec<Vec<Option<String>>> {
        if self.emulator.is_none() {
            std::thread::sleep(PUBLISHING);
        }
        let script = script.replace('@', &self.name);
        script.split("; ").fold(Vec::new(), |_, statement| {
            self.sql().run(self.key("/database"), statement).unwrap()
        })
    }

    /// The text of each column that is not null.
    pub fn rows(&self) -> Vec<BTreeMap<String, String>> {
        let names: Vec<_> = self
            .run("SHOW FULL COLUMNS FROM @")
            .into_iter()
            .filter_map(|mut row| row.swap_remove(0))
            .collect();
        let list =
            Vec::from_iter(names.iter().map(|name| format!("CAST(`{name}` AS STRING)"))).join(", ");
        let named = |row: Vec<Option<String>>| {
            names
                .iter()
                .zip(row)
                .filter_map(|(name, cell)| Some((name.clone(), cell?)))
                .collect()
        };
        self.run(&format!("SELECT {list} FROM @"))
            .into_iter()
            .map(named)
            .collect()
    }

    fn sql(&self) -> Sql {
        Sql::new(self.key("/fe/0"), self.key("/user"), self.key("/password"))
    }

    fn key(&self, pointer: &str) -> &str {
        self.config
            .pointer(pointer)
            .and_then(Value::as_str)
            .unwrap()
    }
}
