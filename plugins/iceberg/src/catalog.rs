//! The requests to a REST catalog, for one table. Only the caller repeats one that may have taken
//! effect.

use std::fmt;

use serde::Deserialize;
use serde_json::{Value, json};
use weir_s3::{Method, Request, Server, encode};
use weir_s3_link::{Link, Platform};
use weir_sdk::error::refused;
use weir_sdk::http::{Answer, REPLY_LIMIT};
use weir_sdk::{Error, ErrorKind};

use crate::session::Session;
use crate::signer::SigningConfig;
use crate::table::{Properties, text};

/// About 100,000 snapshots. Of a larger table, the sink loads only those that a branch or a tag
/// names.
const TABLE_BYTES: usize = 64 << 20;
const NO_URL: &str = "`catalog` must be the URL of a REST catalog, such as https://catalog.example:8181, without \
     credentials or a query";

pub(crate) struct Catalog {
    server: Server,
    root: String,
    warehouse: Option<String>,
    prefix: Option<String>,
    namespace: Vec<String>,
    pub(crate) name: String,
    pub(crate) session: Session,
    /// The answer to `GET /v1/config`.
    pub(crate) settings: Option<Properties>,
    /// From the last load of the table.
    pub(crate) signing: SigningConfig,
}

/// The table's name.
impl fmt::Display for Catalog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "table {}.{}", self.namespace.join("."), self.name)
    }
}

impl Catalog {
    pub(crate) fn new(
        url: &str,
        warehouse: Option<String>,
        prefix: Option<String>,
        mut namespace: Vec<String>,
        session: Session,
    ) -> Result<Self, Error> {
        let (server, root) = Server::parse(url)
            .filter(|(_, root)| !root.contains('?'))
            .ok_or_else(|| refused(NO_URL))?;
        let are_names = namespace.len() > 1
            && namespace.iter().all(|name| {
                !matches!(&**name, "" | "." | "..") && !name.contains(char::is_control)
            });
        let name = namespace
            .pop()
            .filter(|_| are_names)
            .ok_or_else(|| refused("`table` needs a namespace and a name, such as sales.orders"))?;
        if prefix.as_ref().is_some_and(|prefix| {
            !prefix
                .bytes()
                .all(|byte| byte.is_ascii_graphic() && !b"?#".contains(&byte))
        }) {
            return Err(refused(
                "`prefix` must be a part of a URL path, such as catalogs/shop; write a space as \
                 %20",
            ));
        }
        Ok(Self {
            server,
            root: root.to_owned(),
            warehouse,
            prefix,
            namespace,
            name,
            session,
            settings: None,
            signing: SigningConfig::default(),
        })
    }

    pub(crate) fn target(&self) -> String {
        let names: Vec<_> = self
            .prefix
            .iter()
            .chain(&self.warehouse)
            .chain(&self.namespace)
            .chain([&self.name])
            .map(|name| encode(name))
            .collect();
        format!("{}{}/{}", self.server, self.root, names.join("/"))
    }

    /// Whether secrets travel unencrypted.
    pub(crate) fn is_exposed(&self) -> bool {
        !self.server.https && !self.server.is_loopback() && self.session.has_secrets()
    }

    /// The whole answer, or `None` if the table is missing.
    pub(crate) fn load(&mut self, link: &Link<impl Platform>) -> Result<Option<Vec<u8>>, Error> {
        for query in ["", "?snapshots=refs"] {
            let url = self.table_url(link)? + query;
            match self.ask(link, "load", &url, None) {
                Ok(answer) if answer.is_cut => {}
                Err(error) if error.code == "404" => return Ok(None),
                answer => return answer.map(|answer| Some(answer.body)),
            }
        }
        Err(refused(format!(
            "the metadata of {self} has more than {} MiB; expire its snapshots",
            TABLE_BYTES >> 20
        )))
    }

    /// False if another writer came first. A proxy may have sent the request twice, so that writer
    /// may be this one.
    pub(crate) fn commit(
        &mut self,
        link: &Link<impl Platform>,
        requirements: Value,
        updates: Value,
    ) -> Result<bool, Error> {
        let url = self.table_url(link)?;
        let body = json!({ "identifier": { "namespace": self.namespace, "name": self.name }, "requirements": requirements, "updates": updates });
        // A commit to another branch passes the requirements, but takes the sequence number and the
        // ids of rows.
        let is_outdated = |error: &Error| {
            error.code == "400"
                && ["sequence number", "first-row-id"]
                    .iter()
                    .any(|words| error.message.contains(words))
        };
        match self.ask(link, "commit to", &url, Some(&body)) {
            Err(error) if error.code == "409" || is_outdated(&error) => Ok(false),
            // A page for logins may answer 200, too.
            Ok(answer) if !answer.body.trim_ascii_start().starts_with(b"{") => Err(self.strange()),
            answer => answer.map(|_| true),
        }
    }

    /// False if it exists.
    pub(crate) fn create(
        &mut self,
        link: &Link<impl Platform>,
        table: &Value,
    ) -> Result<bool, Error> {
        let namespaces = self.namespaces(link)?;
        let tables = self.tables(link)?;
        let is_new = |answer: Result<Answer, Error>| match answer {
            Err(error) if error.code == "409" => Ok(false),
            answer => answer.map(|_| true),
        };
        match self.ask(link, "create", &tables, Some(table)) {
            Err(error) if error.code == "404" => {}
            answer => return is_new(answer),
        }
        for depth in 1..=self.namespace.len() {
            let body = json!({ "namespace": self.namespace.get(..depth), "properties": {} });
            is_new(self.ask(link, "create the namespace of", &namespaces, Some(&body)))?;
        }
        is_new(self.ask(link, "create", &tables, Some(table)))
    }

    pub(crate) fn table_url(&mut self, link: &Link<impl Platform>) -> Result<String, Error> {
        Ok(format!("{}/{}", self.tables(link)?, encode(&self.name)))
    }

    fn tables(&mut self, link: &Link<impl Platform>) -> Result<String, Error> {
        let namespaces = self.namespaces(link)?;
        let levels = Vec::from_iter(self.namespace.iter().map(|name| encode(name)));
        Ok(format!(
            "{namespaces}/{}/tables",
            levels.join(self.setting("namespace-separator").unwrap_or("%1F"))
        ))
    }

    fn namespaces(&mut self, link: &Link<impl Platform>) -> Result<String, Error> {
        if self.settings.is_none() {
            self.settings = Some(self.ask_settings(link)?);
        }
        // Catalogs encode their prefix, but for Nessie's bar.
        let prefix: String = self
            .setting("prefix")
            .iter()
            .map(|prefix| format!("/{}", prefix.trim_matches('/').replace('|', "%7C")))
            .collect();
        Ok(format!("{}/v1{prefix}/namespaces", self.url()))
    }

    /// The sink's keys go before the catalog's defaults, and its overrides before both.
    fn ask_settings(&mut self, link: &Link<impl Platform>) -> Result<Properties, Error> {
        #[derive(Deserialize)]
        struct Settings {
            defaults: Option<Properties>,
            overrides: Option<Properties>,
        }
        let query: String = self
            .warehouse
            .iter()
            .map(|name| format!("?warehouse={}", encode(name)))
            .collect();
        let url = format!("{}/v1/config{query}", self.url());
        let answer =
            self.ask(link, "find the catalog of", &url, None)
                .map_err(|error| match (&*error.code, error.kind) {
                    ("400" | "404", _) | ("", ErrorKind::Unavailable) => error
                        .with_advice("check `warehouse`, and `catalog`, which ends before `/v1`"),
                    _ => error,
                })?;
        let Settings {
            defaults,
            overrides,
        } = serde_json::from_slice(&answer.body).map_err(|_| self.strange())?;
        let mut settings = defaults.unwrap_or_default();
        let overrides = overrides.unwrap_or_default();
        self.session.take_headers(&settings, false);
        self.session.take_headers(&overrides, true);
        settings.remove("uri");
        settings.extend(
            self.prefix
                .clone()
                .map(|prefix| ("prefix".to_owned(), prefix.into())),
        );
        settings.extend(overrides);
        Ok(settings)
    }

    /// Without `/v1`.
    pub(crate) fn url(&self) -> String {
        self.setting("uri").map_or_else(
            || format!("{}{}", self.server, self.root),
            |uri| uri.trim_end_matches('/').to_owned(),
        )
    }

    fn setting(&self, key: &str) -> Option<&str> {
        text(self.settings.as_ref()?, key)
    }

    pub(crate) fn strange(&self) -> Error {
        Error::new(
            ErrorKind::Unavailable,
            format!(
                "{} does not respond like an Iceberg REST catalog; check `catalog`",
                self.server
            ),
        )
    }

    /// The code of an error is its status. `verb` continues "cannot ".
    pub(crate) fn ask(
        &mut self,
        link: &Link<impl Platform>,
        verb: &str,
        url: &str,
        body: Option<&Value>,
    ) -> Result<Answer, Error> {
        self.ask_with_headers(link, verb, url, body, Vec::new())
    }

    /// `headers` replace the session's headers of the same names.
    pub(crate) fn ask_with_headers(
        &mut self,
        link: &Link<impl Platform>,
        verb: &str,
        url: &str,
        body: Option<&Value>,
        headers: Vec<(String, String)>,
    ) -> Result<Answer, Error> {
        let (server, path) = Server::parse(url).ok_or_else(|| self.strange())?;
        let (method, limit) = if body.is_some() {
            (Method::Post, REPLY_LIMIT)
        } else {
            (Method::Get, TABLE_BYTES)
        };
        let mut request = Request::new(
            method,
            &server,
            path.to_owned(),
            body.map(Value::to_string).unwrap_or_default().into(),
        );
        request.headers.extend(headers);
        self.session
            .send(link, &request, limit)
            .map_err(|error| error.while_doing(&format!("cannot {verb} {self}")))
    }
}
