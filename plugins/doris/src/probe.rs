//! Checks that the target would accept this sink's loads, without writing anything.

use weir_sdk::error::refused;
use weir_sdk::http::Transport;
use weir_sdk::{Error, ErrorKind, Input};

use crate::changes::Changes;
use crate::client::{Client, Deadline};
use crate::endpoint::encode;
use crate::headers::{RowFormat, abort_headers, named};
use crate::reply::Reply;
use crate::table::Table;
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
        let table = table_of(&self.schema(deadline)?)?;
        table.check(format, named(&input.columns), &self.config)?;
        if let Some(changes) = Changes::new(&table, &self.config, format.is_csv().then_some(&*input.columns))? {
            changes.warn(&table, &self.config, &input.columns);
        }
        if table.columns.is_empty() {
            let table = &self.config.table;
            weir_sdk::info!("the user may not read the table {table} (SELECT), so the sink cannot compare its columns with the input");
        }
        if self.config.strict && self.config.updates_fixed_columns() && !self.config.gives_header("partial_update_new_key_behavior") {
            weir_sdk::warn!(
                "in a strict partial update, older versions of Doris refuse each row with a new key; `strict: false` lets them insert such rows"
            );
        }
        let path = format!("/api/{}/{}/_stream_load", encode(&self.config.database), encode(&self.config.table));
        let mut headers = self.identity();
        headers.push(("label".into(), PROBE_LABEL.into()));
        headers.extend_from_slice(load_headers);
        self.load_server(&path, &headers, deadline)?;
        self.probe_cluster(deadline)
    }

    /// The checks that need no table.
    pub(crate) fn probe_cluster(&mut self, deadline: Deadline) -> Result<(), Error> {
        self.two_phase_is_known(deadline)?;
        self.states_are_told(deadline)
    }

    /// The table's schema, from any front end.
    pub(crate) fn table(&mut self, deadline: Deadline) -> Result<Table, Error> {
        table_of(&self.get_any(&self.schema_path(), deadline)?)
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

fn table_of(reply: &Reply) -> Result<Table, Error> {
    Table::of(reply).ok_or_else(|| refusal(reply).while_doing("Doris does not show the table's schema"))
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
