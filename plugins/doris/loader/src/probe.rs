//! Checks that the target would accept this sink's loads, without writing anything.

use weir_sdk::error::refused;
use weir_sdk::http::Transport;
use weir_sdk::table::changes::no_mark;
use weir_sdk::{Error, ErrorKind, Setup, schema};

use crate::client::{Client, Deadline};
use crate::headers::abort_headers;
use crate::reply::Reply;
use crate::verdict::{AbortAnswer, abort_answer, is_success};
use crate::writer::Writer;

/// A label for probing, which no real load has: the host's labels end in generation, epoch, lane
/// and attempt.
const PROBE_LABEL: &str = "weir-probe";

impl<T: Transport> Client<T> {
    /// Checks the credentials, the table, and the privileges to load and to run statements.
    pub(crate) fn probe_table(
        &mut self,
        writer: &mut Writer,
        setup: &Setup,
        deadline: Deadline,
    ) -> Result<(), Error> {
        let reply = self.schema(deadline)?;
        writer.see(self, reply, deadline)?;
        let headers = writer
            .open(&self.config, setup)?
            .map(|plan| plan.headers.clone());
        if self.config.ddl.are_set()
            && let Err(error) = self.try_a_statement(deadline)
        {
            match writer.due(&self.config)? {
                Some(statement) => return statement.report(Err(error)),
                None => weir_sdk::warn!(
                    "the pipeline will stop when the table has to change: {}",
                    error.message
                ),
            }
        }
        let Some(headers) = headers else {
            return Ok(());
        };
        if !writer.format.is_csv() {
            self.probe_keys(writer, &setup.input.columns)?;
        }
        schema::table::try_first_records(|schema, batch| {
            Ok(writer.encode(&self.config, schema, batch)?.rejections)
        })?;
        if self.config.strict
            && self.config.updates_fixed_columns()
            && !self.config.gives_header("partial_update_new_key_behavior")
        {
            weir_sdk::warn!(
                "in a strict partial update, older versions of Doris refuse each row with a new \
                 key; `strict: false` lets them insert such rows"
            );
        }
        self.load_server(
            &self.load_path(),
            &self.labelled(PROBE_LABEL, &headers),
            deadline,
        )
        .map(drop)
    }

    /// Compares the keys of the first JSON records with the table.
    fn probe_keys(&self, writer: &Writer, keys: &[String]) -> Result<(), Error> {
        if let Some(mark) = &self.config.deleted
            && !keys.is_empty()
            && !keys.contains(mark)
        {
            weir_sdk::warn!("the first records would be rejected: {}", no_mark(mark));
        }
        let table = &writer.catalogue.table;
        let typed = schema::expected();
        // The sink renames a typed or `renamed` field to its column, so check the column's name.
        let as_sent = |(key, respelled): (&String, String)| match table.column(&respelled) {
            Some(column)
                if writer.keeper.is_some()
                    && (typed.get(key).is_some() || self.config.renamed.contains_key(key)) =>
            {
                column.name.clone()
            }
            _ => key.clone(),
        };
        let respelled = table.respell(keys, &self.config);
        let sent: Vec<_> = keys.iter().zip(respelled).map(as_sent).collect();
        table.check_names(writer.format, &sent, &self.config)
    }

    /// Checks that two-phase commit by label works, by aborting an unused label, and that label
    /// states can be queried.
    pub(crate) fn probe_cluster(&mut self, deadline: Deadline) -> Result<(), Error> {
        self.two_phase_is_known(deadline)?;
        self.states_are_told(deadline)
    }

    /// Fetches `_schema` from every front end, to detect each missing grant and wrong address
    /// before a run. Tolerates unavailable front ends if one responds.
    fn schema(&mut self, deadline: Deadline) -> Result<Reply, Error> {
        let path = self.schema_path();
        let mut good = None;
        let mut last = None;
        for server in self.config.fe.clone() {
            match self.get_from(&server, &path, deadline) {
                Ok(reply) => good = Some(reply),
                Err(error) if error.kind == ErrorKind::Unavailable => {
                    weir_sdk::info!(
                        "front end {} cannot be used now: {}",
                        server.authority,
                        error.message
                    );
                    last = Some(error);
                }
                Err(error) => return Err(error),
            }
        }
        good.ok_or_else(|| last.unwrap_or_else(|| refused("no front end is given")))
    }

    /// Checks that at least one front end reports label states. Aborts need the state, and only the
    /// master knows it.
    pub(crate) fn states_are_told(&mut self, deadline: Deadline) -> Result<(), Error> {
        let mut told = false;
        let mut last = None;
        for server in self.config.fe.clone() {
            match self.label_state_from(&server, &self.config.database, PROBE_LABEL, deadline) {
                Ok(_) => told = true,
                Err(error) => {
                    weir_sdk::info!(
                        "front end {} does not report label states: {}",
                        server.authority,
                        error.message
                    );
                    last = Some(error);
                }
            }
        }
        match last {
            Some(error) if !told => Err(error),
            _ => Ok(()),
        }
    }

    fn two_phase_is_known(&mut self, deadline: Deadline) -> Result<(), Error> {
        match self.storage(deadline)? {
            Storage::Integrated => Ok(()),
            Storage::Decoupled => Err(decoupled()),
            Storage::Unclear(words) => Err(refused(format!(
                "Doris does not abort by label, which requires version 2.1 or later: {words}"
            ))),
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
            AbortAnswer::Committed(words)
            | AbortAnswer::Again(words)
            | AbortAnswer::Refused(words) => Storage::Unclear(words),
        })
    }
}

/// Where a Doris cluster stores the data of its tables.
pub(crate) enum Storage {
    /// The back ends store the data, and two-phase commit works.
    Integrated,
    /// A separate service stores the data. Doris calls this the compute-storage decoupled mode.
    Decoupled,
    /// Doris's reply, whose text this holds, does not show the mode.
    Unclear(String),
}

/// The error with which the two-phase sink refuses a cluster in decoupled mode.
pub(crate) fn decoupled() -> Error {
    refused(
        "this Doris runs in compute-storage decoupled mode, where it reports a prepared load as \
         aborted without aborting it, so loads left by a crash could not be cleaned up. Write \
         `plugin: doris-decoupled`, which takes the same config",
    )
}
