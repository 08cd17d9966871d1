//! Checks that the target would accept this sink's loads, without writing anything.

use weir_sdk::error::refused;
use weir_sdk::http::Transport;
use weir_sdk::{Error, ErrorKind, Setup, schema};

use crate::client::cluster::DorisClient;
use crate::client::deadline::CallDeadline;
use crate::client::operation::abort_headers;
use crate::client::reply::DorisReply;
use crate::client::verdict::{DorisAbortAnswer, abort_answer, is_success};
use crate::encode::plan::refuse_unchecked;
use crate::sinks::writer::TableWriter;

/// A label for probing, which no real load has: the host's labels end in generation, epoch, lane
/// and attempt.
const PROBE_LABEL: &str = "weir-probe";

impl<T: Transport> DorisClient<T> {
    /// Checks the credentials, the table, and the privileges to load and to run statements.
    pub(crate) fn probe_table(
        &mut self,
        writer: &mut TableWriter,
        setup: &Setup,
        deadline: CallDeadline,
    ) -> Result<(), Error> {
        let reply = self.schema(deadline)?;
        writer.catalogue.update_from_schema(self, reply, deadline)?;
        let is_json = !writer.format.is_csv();
        let plan = writer.open(&self.config, setup)?;
        if let Some(mapping) = plan
            .and_then(|plan| plan.mapping.as_ref())
            .filter(|_| is_json)
        {
            mapping.warn_of_misfit(&setup.input.columns);
        }
        let headers = plan.map(|plan| plan.headers.clone());
        if self.config.options.ddl.are_set()
            && let Err(error) = self.check_statements(deadline)
        {
            match writer.pending_statement(&self.config) {
                Ok(Some(statement)) => return statement.report(Err(error)),
                // No statement can be planned before the first records, but one will be needed.
                Err(_) => return Err(error),
                Ok(None) => weir_sdk::warn!(
                    "the pipeline will stop when the table has to change: {}",
                    error.message
                ),
            }
        }
        let Some(headers) = headers else {
            return Ok(());
        };
        refuse_unchecked(writer.format, &writer.catalogue, &self.config)?;
        schema::table::try_first_records(|schema, batch| {
            Ok(writer.encode(&self.config, schema, batch)?.rejections)
        })?;
        if self.config.strict
            && self.config.updates_fixed_columns()
            && !self.config.gives_header("partial_update_new_key_behavior")
        {
            weir_sdk::warn!(
                "in a strict partial update, older versions of Doris reject each row with a new \
                 key; `strict: false` lets them insert such rows"
            );
        }
        self.load_server(
            &self.load_path(),
            &self.all_load_headers(PROBE_LABEL, &headers),
            deadline,
        )
        .map(drop)
    }

    /// Checks that two-phase commit by label works, by aborting an unused label, and that label
    /// states can be queried.
    pub(crate) fn probe_cluster(&mut self, deadline: CallDeadline) -> Result<(), Error> {
        self.check_two_phase_commit(deadline)?;
        self.check_label_states(deadline)
    }

    /// Fetches `_schema` from every front end, to detect each missing grant and wrong address
    /// before a run. Tolerates unavailable front ends if one responds.
    fn schema(&mut self, deadline: CallDeadline) -> Result<DorisReply, Error> {
        let path = self.schema_path();
        let mut good = None;
        let mut last = None;
        for server in self.config.fe.clone() {
            match self.get_from(&server, &path, deadline) {
                Ok(reply) => good = Some(reply),
                Err(error) if error.kind == ErrorKind::Unavailable => {
                    weir_sdk::info!(
                        "frontend {} cannot be used now: {}",
                        server.authority,
                        error.message
                    );
                    last = Some(error);
                }
                Err(error) => return Err(error),
            }
        }
        good.ok_or_else(|| last.unwrap_or_else(|| refused("`fe` lists no frontend")))
    }

    /// Checks that at least one front end reports label states. Aborts need the state, and only the
    /// master knows it.
    pub(crate) fn check_label_states(&mut self, deadline: CallDeadline) -> Result<(), Error> {
        let mut has_answered = false;
        let mut last = None;
        for server in self.config.fe.clone() {
            match self.label_state_from(&server, &self.config.database, PROBE_LABEL, deadline) {
                Ok(_) => has_answered = true,
                Err(error) => {
                    weir_sdk::info!(
                        "frontend {} does not report label states: {}",
                        server.authority,
                        error.message
                    );
                    last = Some(error);
                }
            }
        }
        match last {
            Some(error) if !has_answered => Err(error),
            _ => Ok(()),
        }
    }

    fn check_two_phase_commit(&mut self, deadline: CallDeadline) -> Result<(), Error> {
        match self.storage_mode(deadline)? {
            StorageMode::Integrated => Ok(()),
            StorageMode::Decoupled => Err(decoupled()),
            StorageMode::Unclear(message) => Err(refused(format!(
                "Doris cannot abort a load by its label; that requires Doris 2.1 or later: \
                 {message}"
            ))),
        }
    }

    /// Detects the storage mode by aborting an unused label. In decoupled mode, the back end always
    /// answers `Success` (BE `cloud_stream_load_executor.cpp`, `operate_txn_2pc`), and the front
    /// end has no state for such a label.
    pub(crate) fn storage_mode(&mut self, deadline: CallDeadline) -> Result<StorageMode, Error> {
        let mut headers = self.common_headers();
        headers.extend(abort_headers(PROBE_LABEL));
        let database = self.config.database.clone();
        let reply = self.two_phase(&database, &headers, deadline)?;
        Ok(match abort_answer(&reply) {
            _ if is_success(&reply) => StorageMode::Decoupled,
            DorisAbortAnswer::Gone | DorisAbortAnswer::CheckState => StorageMode::Integrated,
            DorisAbortAnswer::Committed(message)
            | DorisAbortAnswer::Retry(message)
            | DorisAbortAnswer::Refused(message) => StorageMode::Unclear(message),
        })
    }
}

/// Where a Doris cluster stores the data of its tables.
pub(crate) enum StorageMode {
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
         aborted without aborting it, so loads left by a crash could not be cleaned up. Use \
         `plugin: doris-decoupled`, which accepts the same config",
    )
}
