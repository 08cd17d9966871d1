//! Checks that the target would accept this sink's loads, without writing anything.

use serde_json::Value;
use weir_sdk::error::refused;
use weir_sdk::http::Transport;
use weir_sdk::{Error, ErrorKind, Input};

use crate::client::{Client, Deadline};
use crate::endpoint::encode;
use crate::headers::{RowFormat, abort_headers, named};
use crate::reply::Reply;
use crate::verdict::{AbortAnswer, abort_answer, is_success, refusal};

/// The host never creates this label, because its labels end in generation, epoch, lane and
/// attempt.
const PROBE_LABEL: &str = "weir-probe";

impl<T: Transport> Client<T> {
    /// Checks the credentials, the schema, the right to load, and the connection to a back end.
    /// Also checks that label states can be queried, and that two-phase commit by label works, by
    /// aborting an unused label.
    pub(crate) fn probe(
        &mut self,
        format: RowFormat,
        input: &Input,
        load_headers: &[(String, String)],
        deadline: Deadline,
    ) -> Result<(), Error> {
        let reply = self.schema(deadline)?;
        match columns(&reply) {
            Some(columns) if !self.maps_columns() && !input.columns.is_empty() => {
                compare(format, named(&input.columns), &columns, &self.config.table)?
            }
            Some(_) => {}
            None if lacks_select(&reply) => {
                weir_sdk::info!(
                    "the user may not read the table {} (SELECT), so the sink cannot compare its columns with the input",
                    self.config.table
                );
            }
            None => return Err(refusal(&reply).while_doing("Doris does not show the table's schema")),
        }
        let path = format!("/api/{}/{}/_stream_load", encode(&self.config.database), encode(&self.config.table));
        let mut headers = self.identity();
        headers.push(("label".into(), PROBE_LABEL.into()));
        headers.extend_from_slice(load_headers);
        self.load_server(&path, &headers, deadline)?;
        self.two_phase_is_known(deadline)?;
        self.states_are_told(deadline)
    }

    /// Fetches the table's columns to check the input's names before a load. Doris accepts unknown
    /// names and fills the columns with NULL. Returns no columns if configured headers map the
    /// names, or if the schema is unavailable; the load then gives a better error.
    pub(crate) fn known_columns(&mut self, deadline: Deadline) -> Vec<Column> {
        if self.config.gives_header("hidden_columns") || self.config.gives_header("jsonpaths") {
            return Vec::new();
        }
        self.get_any(&self.schema_path(), deadline).ok().and_then(|reply| columns(&reply)).unwrap_or_default()
    }

    /// Whether the config says which field goes to which column.
    fn maps_columns(&self) -> bool {
        self.config.columns.is_some() || self.config.gives_header("hidden_columns") || self.config.gives_header("jsonpaths")
    }

    fn schema_path(&self) -> String {
        format!("/api/{}/{}/_schema", encode(&self.config.database), encode(&self.config.table))
    }

    /// Asks every front end, to detect each missing grant and wrong address now. Tolerates
    /// unavailable front ends if one answers.
    fn schema(&mut self, deadline: Deadline) -> Result<Reply, Error> {
        let path = self.schema_path();
        let mut good = None;
        let mut last = None;
        for server in self.config.fe.clone() {
            match self.get_from(&server, &path, deadline) {
                Ok(reply) => good = Some(reply),
                Err(error) if error.kind == ErrorKind::Unavailable => {
                    weir_sdk::info!("front end {} cannot be used now: {}", server.authority, error.message);
                    last = Some(error);
                }
                Err(error) => return Err(error),
            }
        }
        good.ok_or_else(|| last.unwrap_or_else(|| refused("no front end is given")))
    }

    /// Checks that at least one front end reports label states. Aborts need the state, and only the
    /// master knows it.
    fn states_are_told(&mut self, deadline: Deadline) -> Result<(), Error> {
        let mut told = false;
        let mut last = None;
        for server in self.config.fe.clone() {
            match self.label_state_from(&server, &self.config.database, PROBE_LABEL, deadline) {
                Ok(_) => told = true,
                Err(error) => {
                    weir_sdk::info!("front end {} does not report label states: {}", server.authority, error.message);
                    last = Some(error);
                }
            }
        }
        last.filter(|_| !told).map_or(Ok(()), Err)
    }

    fn two_phase_is_known(&mut self, deadline: Deadline) -> Result<(), Error> {
        match self.storage(deadline)? {
            Storage::Integrated => Ok(()),
            Storage::Decoupled => Err(decoupled()),
            Storage::Unclear(words) => Err(refused(format!("Doris does not abort by label, which requires version 2.1 or later: {words}"))),
        }
    }

    /// Detects the storage mode by aborting an unused label. In decoupled mode, the back end always
    /// answers `Success` (BE `cloud_stream_load_executor.cpp`, `operate_txn_2pc`), and the front
    /// end has no state for such a label.
    pub(crate) fn storage(&mut self, deadline: Deadline) -> Result<Storage, Error> {
        let mut headers = self.identity();
        headers.extend(abort_headers(PROBE_LABEL));
        let database = self.config.database.clone();
        let reply = self.two_phase(&database, &headers, deadline)?;
        Ok(match abort_answer(&reply) {
            _ if is_success(&reply) => Storage::Decoupled,
            AbortAnswer::Gone | AbortAnswer::CheckState => Storage::Integrated,
            AbortAnswer::Committed(words) | AbortAnswer::Again(words) | AbortAnswer::Refused(words) => Storage::Unclear(words),
        })
    }
}

/// Where a cluster keeps its tables.
pub(crate) enum Storage {
    /// On the back ends.
    Integrated,
    /// In a separate service: the compute-storage decoupled mode.
    Decoupled,
    /// The reply does not show the mode.
    Unclear(String),
}

/// Why the decoupled mode is refused.
pub(crate) fn decoupled() -> Error {
    refused(
        "this Doris runs in compute-storage decoupled mode, where it reports a prepared load as aborted without aborting it, so loads left by a crash could not be \
         cleaned up. Use a cluster whose back ends store the tables",
    )
}

/// A column in a `_schema` reply.
pub(crate) struct Column {
    pub(crate) name: String,
    /// The column has a non-text type, such as a number or a time.
    pub(crate) is_no_text: bool,
    /// Versions before 2025 do not report this.
    takes_null: Option<bool>,
}

/// A table's columns in a `_schema` reply.
fn columns(reply: &Reply) -> Option<Vec<Column>> {
    let Reply::Entity { code: 0, data, .. } = reply else { return None };
    let text = |column: &Value, key: &str| column.get(key).and_then(Value::as_str).map(str::to_owned);
    let is_text = |kind: &str| ["CHAR", "VARCHAR", "STRING", "TEXT"].iter().any(|text| kind.to_ascii_uppercase().starts_with(text));
    let column = |column: &Value| {
        Some(Column {
            name: text(column, "name")?,
            is_no_text: text(column, "type").is_some_and(|kind| !is_text(&kind)),
            takes_null: text(column, "is_nullable").map(|word| !word.eq_ignore_ascii_case("no")),
        })
    };
    Some(data.get("properties")?.as_array()?.iter().filter_map(column).collect())
}

/// A user who may load a table and not read it does not see its schema.
fn lacks_select(reply: &Reply) -> bool {
    let words = reply.words().to_ascii_lowercase();
    words.contains("access denied; you need") && words.contains("select")
}

/// Compares the input's names with the table's columns. CSV names become SQL, so they are
/// case-insensitive. JSON keys are case-sensitive, and Doris silently drops unknown keys (BE
/// `new_json_reader.cpp`).
pub(crate) fn compare(format: RowFormat, given: &[String], known: &[Column], table: &str) -> Result<(), Error> {
    let is_same = |column: &Column, name: &str| if format.is_csv() { column.name.eq_ignore_ascii_case(name) } else { column.name == name };
    let has = known.iter().map(|column| column.name.as_str()).collect::<Vec<_>>().join(", ");
    let missing: Vec<&String> = given.iter().filter(|name| !known.iter().any(|column| is_same(column, name))).collect();
    let is_filled = |column: &Column| given.iter().any(|name| is_same(column, name));
    let like = |name: &str| known.iter().find(|column| column.name.eq_ignore_ascii_case(name) && !is_filled(column));
    let of_another_case = missing.iter().find_map(|name| Some((*name, like(name)?)));
    if let Some((name, column)) = of_another_case {
        return Err(refused(format!(
            "the key `{name}` differs from the column `{}` of the table {table} in case, and Doris would drop its values: rename one of them, or map it with \
             `load_headers: {{ jsonpaths }}` and `columns`",
            column.name
        )));
    }
    let names = missing.iter().map(|name| name.as_str()).collect::<Vec<_>>().join(", ");
    match (missing.is_empty(), format.is_csv()) {
        (true, _) => {}
        (false, true) => {
            let other_separator = missing.iter().any(|name| name.contains([';', '\t', '|']));
            let hint = if other_separator {
                ". If the fields are not separated by commas, set `separator` at the source"
            } else if given.len() == 1 {
                ". If that is a title above the header, remove it"
            } else {
                ""
            };
            return Err(refused(format!(
                "the table {table} has no column {names}; it has {has}{hint}. Rename the columns in the CSV's header, or name them with `columns` at the source; for a file \
                 without a header, write `header: false` there, too"
            )));
        }
        (false, false) => {
            weir_sdk::warn!("the table {table} has no column {names}, and Doris drops the values of these keys; it has {has}")
        }
    }
    for column in known.iter().filter(|column| column.takes_null == Some(false) && !is_filled(column)) {
        weir_sdk::info!(
            "nothing in the input fills the column {} of the table {table}, which is NOT NULL: loads fail unless it has a default",
            column.name
        );
    }
    Ok(())
}
