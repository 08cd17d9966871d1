//! Apache Iceberg's own REST catalog on MinIO, and its three readers. `scripts/iceberg.sh` runs
//! each. All calls block.

use std::sync::{Arc, LazyLock, Mutex};

use serde_json::{Value, json};
use weir_engine::Grants;
use weir_s3::Response;

use crate::rig::Target;
use crate::s3::{Bucket, Mock, Seen, Store, answer, fixed_keys};
use crate::script::{Served, script};
use crate::sql::with;

/// A catalog, with the programs around it.
pub struct Catalog {
    /// Without a path.
    pub url: String,
    /// It has the files of all tables.
    pub bucket: Bucket,
    /// A test may crash it.
    pub server: Mutex<Served>,
    engine: Served,
    readers: Mutex<Option<Served>>,
    _store: Served,
}

impl Catalog {
    /// With the namespace `shop`.
    pub fn start() -> Arc<Self> {
        let store = Store::MinIo.start(&[]);
        let bucket = Bucket::existing(&store, "iceberg", "us-east-1");
        let server = Served::start(script("iceberg.sh").args(["serve", &bucket.endpoint]));
        let (url, engine) = (
            server.address.clone(),
            Served::start(script("iceberg.sh").args(["engine", &server.address, &bucket.endpoint])),
        );
        let catalog = Self {
            url,
            bucket,
            server: server.into(),
            engine,
            readers: Mutex::default(),
            _store: store,
        };
        catalog.ask("POST", "", &json!({ "namespace": ["shop"] }));
        catalog.into()
    }

    /// For tests that do not crash it.
    pub fn shared() -> Arc<Self> {
        static SHARED: LazyLock<Arc<Catalog>> = LazyLock::new(Catalog::start);
        SHARED.clone()
    }

    /// A table that does not exist yet. `keys` go into the sink's config.
    pub fn table(self: &Arc<Self>, keys: &Value) -> Table {
        let name = format!("t{:x}", fastrand::u64(..));
        let config = json!({ "catalog": self.url, "table": format!("shop.{name}"), "endpoint": self.bucket.endpoint, "credentials": fixed_keys() });
        Table {
            catalog: self.clone(),
            name,
            config: with(&config, keys),
        }
    }

    /// A request below `/v1/namespaces`, which must succeed.
    pub fn ask(&self, method: &str, path: &str, body: &Value) -> Value {
        let body = if body.is_null() {
            String::new()
        } else {
            body.to_string()
        };
        let Response { status, body, .. } = send(
            method,
            &format!("{}/v1/namespaces{path}", self.url),
            body.as_bytes(),
        );
        assert!(status < 300, "{}", String::from_utf8_lossy(&body));
        serde_json::from_slice(&body).unwrap_or_default()
    }

    fn ask_python(&self, line: &str) -> String {
        let start =
            || Served::start(script("iceberg.sh").args(["read", &self.url, &self.bucket.endpoint]));
        self.readers
            .lock()
            .unwrap()
            .get_or_insert_with(start)
            .order(line)
    }

    /// Passes on a request that a proxy has got.
    pub fn forward(&self, request: &Seen) -> Response {
        send(
            &request.method,
            &format!("{}{}", self.url, request.path),
            &request.body,
        )
    }
}

fn send(method: &str, url: &str, body: &[u8]) -> Response {
    let agent = ureq::Agent::config_builder()
        .http_status_as_error(false)
        .proxy(None)
        .build()
        .new_agent();
    let request = ureq::http::Request::builder()
        .method(method)
        .uri(url)
        .header("content-type", "application/json");
    let mut response = if body.is_empty() {
        agent.run(request.body(()).unwrap())
    } else {
        agent.run(request.body(body).unwrap())
    }
    .unwrap();
    answer(
        response.status().as_u16(),
        response
            .body_mut()
            .with_config()
            .limit(1 << 30)
            .read_to_vec()
            .unwrap(),
    )
}

/// The target of the Iceberg sink.
#[derive(Clone)]
pub struct Table {
    /// Its catalog.
    pub catalog: Arc<Catalog>,
    /// Without its namespace.
    pub name: String,
    /// The sink's config.
    pub config: Value,
}

impl Table {
    /// Creates it from the fields of an Iceberg schema.
    pub fn create(self, fields: &Value, properties: &Value) -> Self {
        let table = json!({ "name": self.name, "schema": { "type": "struct", "fields": fields }, "properties": properties });
        self.catalog.ask("POST", "/shop/tables", &table);
        self
    }

    /// The same table, which the sink reaches through a proxy.
    pub fn behind(
        &self,
        handler: impl Fn(&Self, &Seen) -> Option<Response> + Send + Sync + 'static,
    ) -> (Self, Mock) {
        let direct = self.clone();
        let proxy = Mock::start(move |request| handler(&direct, request));
        (
            Self {
                config: with(&self.config, &json!({ "catalog": proxy.url() })),
                ..self.clone()
            },
            proxy,
        )
    }

    /// A request for it.
    pub fn ask(&self, method: &str, body: &Value) -> Value {
        self.catalog
            .ask(method, &format!("/shop/tables/{}", self.name), body)
    }

    /// As the catalog has it.
    pub fn metadata(&self) -> Value {
        self.ask("GET", &Value::Null)["metadata"].take()
    }

    /// The keys of its data files, also of invisible ones.
    pub fn files(&self) -> Vec<String> {
        self.catalog
            .bucket
            .keys(&format!("shop/{}/data/", self.name))
    }

    /// As the contents of a YAML flow mapping. `columns` is YAML, which keeps its order.
    pub fn sink(&self, columns: &str) -> String {
        format!(
            "{}, grant: {{ http: {:?} }}",
            self.sink_without_grant(columns),
            self.servers()
        )
    }

    /// The addresses of catalog and store.
    pub fn servers(&self) -> [String; 2] {
        [
            self.config["catalog"]
                .as_str()
                .unwrap()
                .replace("http://", ""),
            self.catalog.bucket.address(),
        ]
    }

    /// For the built-in plugin, whose grant is implied.
    pub fn sink_without_grant(&self, columns: &str) -> String {
        let config = self.config.to_string();
        format!(
            "plugin: iceberg, config: {}",
            if columns.is_empty() {
                config
            } else {
                config.replacen('{', &format!("{{ columns: {columns}, "), 1)
            }
        )
    }

    /// The URL of an order for `tests/iceberg/Engine.java`.
    pub fn engine_url(&self, order: &str) -> String {
        format!(
            "{}/{}/{order}",
            self.catalog.engine.address,
            self.config["table"].as_str().unwrap()
        )
    }

    /// The lines of the engine's answer, or its error.
    pub fn try_java(&self, order: &str) -> Result<Vec<String>, String> {
        let Response { status, body, .. } = send("GET", &self.engine_url(order), &[]);
        let text = String::from_utf8(body).unwrap();
        if status == 200 {
            Ok(text.lines().map(str::to_owned).collect())
        } else {
            Err(text)
        }
    }

    /// Gives the engine orders, with spaces between them.
    pub fn java(&self, orders: &str) -> Vec<String> {
        orders
            .split(' ')
            .flat_map(|order| self.try_java(order).unwrap())
            .collect()
    }

    /// What Java reads, by `id`.
    pub fn rows(&self) -> Vec<Value> {
        let mut rows: Vec<Value> = self
            .java("rows")
            .iter()
            .map(|line| line.parse().unwrap())
            .collect();
        rows.sort_by_key(|row| row["id"].as_i64());
        rows
    }

    /// What pyiceberg reads, as lines of JSON.
    pub fn rows_in_python(&self) -> Vec<String> {
        self.python(&format!("rows shop.{}", self.name))
    }

    /// Runs statements that `tests/iceberg/statements.py` knows.
    pub fn sql(&self, statements: &str) {
        self.python(&format!("sql {statements}"));
    }

    fn python(&self, line: &str) -> Vec<String> {
        let [rows, problems]: [Vec<String>; 2] =
            serde_json::from_str(&self.catalog.ask_python(line)).unwrap();
        assert!(problems.is_empty(), "{line}: {}", problems.concat());
        rows
    }

    /// The sorted column `id`. Panics unless Java, pyiceberg and DuckDB agree, also with filters on
    /// so many values of each column.
    pub fn agreed_ids(&self, values: usize) -> Vec<i64> {
        let (ids, problems) = self.read_by_all(values);
        assert!(problems.is_empty(), "{}", problems.join("\n"));
        ids
    }

    /// The same, but it returns where the readers disagree.
    pub fn read_by_all(&self, values: usize) -> (Vec<i64>, Vec<String>) {
        let line = self
            .catalog
            .ask_python(&format!("shop.{} {values}", self.name));
        let (ids, mut problems): (Vec<i64>, Vec<String>) = serde_json::from_str(&line).unwrap();
        problems.extend(if values > 0 {
            self.java(&format!("filters/{values}"))
        } else {
            Vec::new()
        });
        assert!(
            self.rows().iter().map(|row| &row["id"]).eq(&ids),
            "Java reads other rows: {problems:?}"
        );
        (ids, problems)
    }
}

impl Target for Table {
    const PLUGIN: &'static str = "iceberg";

    fn config(&self) -> Value {
        self.config.clone()
    }

    fn grants(&self) -> Grants {
        Grants {
            http: self.servers().map(|server| server.parse().unwrap()).into(),
            ..Grants::default()
        }
    }

    fn visible(&self) -> Vec<String> {
        self.java("rows")
    }

    fn leftovers(&self) -> Vec<String> {
        self.java("orphans")
    }
}
