//! The requests to a REST catalog, for one table. Only the caller repeats one that may have taken effect.

use std::fmt;

use serde::Deserialize;
use serde_json::{Value, json};
use weir_s3::{Method, Request, Server, encode};
use weir_s3_link::{Link, Platform};
use weir_sdk::error::refused;
use weir_sdk::http::{Answer, REPLY_LIMIT};
use weir_sdk::{Error, ErrorKind};

use crate::login::{Login, hide};
use crate::table::{Properties, text};

/// About 100,000 snapshots. Of a larger table, the sink loads only those that a branch or a tag names.
const TABLE_BYTES: usize = 64 << 20;
const NO_URL: &str = "`catalog` takes the URL of a REST catalog, such as https://catalog.example:8181, without a login or a query";

pub(crate) struct Catalog {
    server: Server,
    root: String,
    warehouse: Option<String>,
    namespace: Vec<String>,
    pub(crate) name: String,
    login: Login,
    has_logged_in: bool,
    /// Whether it asks for the store's keys.
    pub(crate) wants_keys: bool,
    /// The answer to `GET /v1/config`.
    pub(crate) settings: Option<Properties>,
}

/// The table's name.
impl fmt::Display for Catalog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "table {}.{}", self.namespace.join("."), self.name)
    }
}

impl Catalog {
    pub(crate) fn new(url: &str, warehouse: Option<String>, mut namespace: Vec<String>, login: Login) -> Result<Self, Error> {
        let (server, root) = Server::parse(url).filter(|(_, root)| !root.contains('?')).ok_or_else(|| refused(NO_URL))?;
        let are_names =
            namespace.len() > 1 && namespace.iter().all(|name| !matches!(&**name, "" | "." | "..") && !name.contains(char::is_control));
        let name =
            namespace.pop().filter(|_| are_names).ok_or_else(|| refused("`table` needs a namespace and a name, such as sales.orders"))?;
        Ok(Self {
            server,
            root: root.to_owned(),
            warehouse,
            namespace,
            name,
            login,
            has_logged_in: false,
            wants_keys: false,
            settings: None,
        })
    }

    pub(crate) fn target(&self) -> String {
        let names: Vec<_> = self.warehouse.iter().chain(&self.namespace).chain([&self.name]).map(|name| encode(name)).collect();
        format!("{}{}/{}", self.server, self.root, names.join("/"))
    }

    /// Whether secrets travel unencrypted.
    pub(crate) fn is_exposed(&self) -> bool {
        !self.server.https && !self.server.is_loopback() && (self.wants_keys || !matches!(self.login, Login::None))
    }

    /// The whole answer, or `None` if the table is missing.
    pub(crate) fn load(&mut self, link: &Link<impl Platform>) -> Result<Option<Vec<u8>>, Error> {
        for query in ["", "?snapshots=refs"] {
            let url = format!("{}/{}{query}", self.tables(link)?, encode(&self.name));
            match self.ask(link, "load", &url, None) {
                Ok(answer) if answer.is_cut => {}
                Err(error) if error.code == "404" => return Ok(None),
                answer => return answer.map(|answer| Some(answer.body)),
            }
        }
        Err(refused(format!("the metadata of {self} has more than {} MiB; expire its snapshots", TABLE_BYTES >> 20)))
    }

    /// False if another writer came first. A proxy may have sent the request twice, so that writer may be this one.
    pub(crate) fn commit(&mut self, link: &Link<impl Platform>, requirements: Value, updates: Value) -> Result<bool, Error> {
        let url = format!("{}/{}", self.tables(link)?, encode(&self.name));
        let body =
            json!({ "identifier": { "namespace": self.namespace, "name": self.name }, "requirements": requirements, "updates": updates });
        // A commit to another branch passes the requirements, but takes the sequence number and the ids of rows.
        let is_outdated =
            |error: &Error| error.code == "400" && ["sequence number", "first-row-id"].iter().any(|words| error.message.contains(words));
        match self.ask(link, "commit to", &url, Some(&body)) {
            Err(error) if error.code == "409" || is_outdated(&error) => Ok(false),
            // A page for logins may answer 200, too.
            Ok(answer) if !answer.body.trim_ascii_start().starts_with(b"{") => Err(self.strange()),
            answer => answer.map(|_| true),
        }
    }

    /// False if it exists.
    pub(crate) fn create(&mut self, link: &Link<impl Platform>, table: &Value) -> Result<bool, Error> {
        let (namespaces, tables) = (self.namespaces(link)?, self.tables(link)?);
        let exists = |error: Error| if error.code == "409" { Ok(false) } else { Err(error) };
        match self.ask(link, "create", &tables, Some(table)) {
            Err(error) if error.code == "404" => {}
            answer => return answer.map_or_else(exists, |_| Ok(true)),
        }
        for depth in 1..=self.namespace.len() {
            let body = json!({ "namespace": self.namespace.get(..depth), "properties": {} });
            self.ask(link, "create the namespace of", &namespaces, Some(&body)).map_or_else(exists, |_| Ok(true))?;
        }
        self.ask(link, "create", &tables, Some(table)).map_or_else(exists, |_| Ok(true))
    }

    fn tables(&mut self, link: &Link<impl Platform>) -> Result<String, Error> {
        let (namespaces, levels): (_, Vec<_>) = (self.namespaces(link)?, self.namespace.iter().map(|name| encode(name)).collect());
        Ok(format!("{namespaces}/{}/tables", levels.join(self.setting("namespace-separator").unwrap_or("%1F"))))
    }

    fn namespaces(&mut self, link: &Link<impl Platform>) -> Result<String, Error> {
        #[derive(Deserialize)]
        struct Settings {
            defaults: Option<Properties>,
            overrides: Option<Properties>,
        }
        let own = format!("{}{}", self.server, self.root);
        if self.settings.is_none() {
            let query: String = self.warehouse.iter().map(|name| format!("?warehouse={}", encode(name))).collect();
            let answer =
                self.ask(link, "find the catalog of", &format!("{own}/v1/config{query}"), None).map_err(|error| match &*error.code {
                    "400" | "404" | "" if !error.message.contains("grant") => {
                        error.with_advice("check `warehouse`, and `catalog`, which ends before `/v1`")
                    }
                    _ => error,
                })?;
            let Settings { defaults, overrides } = serde_json::from_slice(&answer.body).map_err(|_| self.strange())?;
            self.settings =
                Some(defaults.into_iter().flatten().filter(|(key, _)| key != "uri").chain(overrides.into_iter().flatten()).collect());
        }
        // Catalogs encode their prefix, but for Nessie's bar.
        let prefix: String =
            self.setting("prefix").iter().map(|prefix| format!("/{}", prefix.trim_matches('/').replace('|', "%7C"))).collect();
        Ok(format!("{}/v1{prefix}/namespaces", self.setting("uri").unwrap_or(&own).trim_end_matches('/')))
    }

    fn setting(&self, key: &str) -> Option<&str> {
        text(self.settings.as_ref()?, key)
    }

    pub(crate) fn strange(&self) -> Error {
        Error::new(ErrorKind::Unavailable, format!("{} does not answer as a catalog of Iceberg does; check `catalog`", self.server))
    }

    /// The code of an error is its status. `verb` continues "cannot ".
    fn ask(&mut self, link: &Link<impl Platform>, verb: &str, url: &str, body: Option<&Value>) -> Result<Answer, Error> {
        let (server, path) = Server::parse(url).ok_or_else(|| self.strange())?;
        let (method, limit) = if body.is_some() { (Method::Post, REPLY_LIMIT) } else { (Method::Get, TABLE_BYTES) };
        let mut plain = Request::new(method, &server, path.to_owned(), body.map(Value::to_string).unwrap_or_default().into());
        plain.add("accept", "application/json");
        plain.add("content-type", "application/json");
        if self.wants_keys {
            plain.add("x-iceberg-access-delegation", "vended-credentials");
        }
        let (doing, mut has_renewed) = (format!("cannot {verb} {self}"), false);
        loop {
            let mut request = plain.clone();
            let answer = self.login.authorize(link, &mut request).and_then(|()| link.send(&request, limit));
            let answer = answer.map_err(|error| error.with_code("").while_doing(&doing))?;
            match answer.status {
                200 => {
                    self.has_logged_in = true;
                    return Ok(answer);
                }
                401 | 403 | 419 if !has_renewed && self.login.renew() => has_renewed = true,
                _ => return Err(refusal(&request, &answer, has_renewed && self.has_logged_in).while_doing(&doing)),
            }
        }
    }
}

/// `may_be_late`: the login has worked, and a newer token may still come.
fn refusal(request: &Request, answer @ Answer { status, .. }: &Answer, may_be_late: bool) -> Error {
    let body: Option<Value> = serde_json::from_slice(&answer.body).ok();
    let said = ["/error/message", "/message", "/Message"].iter().find_map(|place| body.as_ref()?.pointer(place)?.as_str());
    let (kind, advice) = match status {
        401 | 419 => (if may_be_late { ErrorKind::Unavailable } else { ErrorKind::Refused }, "; check `login`"),
        403 => (ErrorKind::Refused, "; check `login`, and give it that right"),
        300..=399 => (ErrorKind::Refused, "; Weir follows no redirect, so check `catalog`"),
        ..300 | 404 | 408 | 409 | 429 | 500.. => (ErrorKind::Unavailable, ""),
        _ => (ErrorKind::Refused, ""),
    };
    let words: String = said.iter().map(|words| format!(" ({:.300})", hide(words.replace(char::is_control, " "), request))).collect();
    let error = Error::new(kind, format!("{} answers {status}{words}{advice}", request.server.address()));
    // A proxy gives 404 while the server behind it is away.
    if *status == 404 && body.is_none() { error } else { error.with_code(status) }
}
