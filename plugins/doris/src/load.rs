//! One load: a request whose body goes out while records arrive, over any number of calls of the
//! sink.

use std::time::Duration;

use weir_sdk::error::{conflict, unavailable};
use weir_sdk::http::{Endpoint, Method, Request, Response, Transport, TransportError, Upload, Written};
use weir_sdk::{Error, ErrorKind, Prepared};

use crate::client::{Client, Deadline, TRY_LIMIT, redirect_error, transport_error};
use crate::endpoint::encode;
use crate::error::words;
use crate::prepared::prepared;
use crate::reply::{LabelState, LoadReply, Reply};
use crate::verdict::{load_failure, refusal};

/// How long a response may take when the connection has already ended.
const EARLY_RESPONSE_WAIT: Duration = Duration::from_secs(2);
/// Slightly below the default `streaming_load_max_mb` before Doris 4. A back end drops a longer
/// load without an error message.
const OLD_LOAD_LIMIT: u64 = 10_000_000_000;
/// Lines of a list of bad rows that go into a message.
const ERROR_LOG_LINES: usize = 3;

/// A batch of fewer bytes is small. A topic with gaps in its offsets gives one for each record.
const SMALL_BYTES: usize = 4 * 1024;
/// After this many small batches in a row, further ones are collected, because each write is an HTTP chunk.
const SMALL_IN_A_ROW: u32 = 4;
/// Collected batches are sent when they have this size.
const COLLECTED_BYTES: usize = 256 * 1024;
/// They are also sent with a batch that comes this long after the last write, so a slow load does not look idle.
const COLLECTED_MS: u64 = 100;

/// A load under way.
pub(crate) struct Load<U> {
    pub(crate) label: String,
    server: Endpoint,
    upload: U,
    rows: u64,
    bytes: u64,
    small_in_a_row: u32,
    collected: Vec<u8>,
    /// The deadline of the call that wrote last. Deadlines keep their distance from the clock.
    written: Deadline,
}

impl<T: Transport> Client<T> {
    /// Opens a load. Sends the headers to a front end and then to the back end that it names, which
    /// accepts or refuses the body. Retries only if no back end can have seen the label.
    pub(crate) fn begin_load(&mut self, label: &str, headers: &[(String, String)], deadline: Deadline) -> Result<Load<T::Upload>, Error> {
        let path = format!("/api/{}/{}/_stream_load", encode(&self.config.database), encode(&self.config.table));
        let mut all = self.identity();
        all.push(("label".into(), label.to_owned()));
        all.extend_from_slice(headers);
        for attempt in 0.. {
            let server = self.load_server(&path, &all, deadline)?;
            let request = Request { method: Method::Put, server, path: path.clone(), headers: all.clone() };
            let error = match self.open(label, request, deadline) {
                Ok(load) => return Ok(load),
                Err(Refusal::Unseen(error)) => transport_error(&error),
                Err(Refusal::Seen(error)) => return Err(error),
            };
            if error.kind == ErrorKind::Refused || attempt + 1 >= TRY_LIMIT || !self.wait_for_another_try(attempt, deadline) {
                return Err(error.while_doing("the load cannot start"));
            }
            weir_sdk::info!("the load {label} cannot start, trying again: {}", error.message);
        }
        Err(unavailable("the load cannot start"))
    }

    /// Sends a load's headers to a back end. Follows one more redirect, in case `be` lists a front
    /// end.
    fn open(&mut self, label: &str, mut request: Request, deadline: Deadline) -> Result<Load<T::Upload>, Refusal> {
        for _ in 0..2 {
            let upload = self.transport.upload(&request, self.load_limits()).map_err(|error| self.seen(error, label, deadline))?;
            if upload.accepted(deadline.work_until_ms()) {
                let (label, server) = (label.to_owned(), request.server);
                return Ok(Load { label, server, upload, rows: 0, bytes: 0, small_in_a_row: 0, collected: Vec::new(), written: deadline });
            }
            let response = upload.early_response(deadline.work_until_ms()).map_err(|error| self.seen(error, label, deadline))?;
            if !matches!(response.status, 307 | 308) {
                return Err(Refusal::Seen(self.refused_load(&response, &request.server, deadline)));
            }
            let next = self.redirect_of(&request, response.location.as_deref());
            request.server = next.map_err(|error| Refusal::Seen(redirect_error(&error)))?;
        }
        Err(Refusal::Seen(unavailable("Doris redirected a load twice")))
    }

    fn seen(&mut self, error: TransportError, label: &str, deadline: Deadline) -> Refusal {
        if error.nothing_sent() { Refusal::Unseen(error) } else { Refusal::Seen(self.unclear(label, &error.to_string(), true, deadline)) }
    }

    /// Writes rows, or collects them for a larger write. An error ends the load.
    pub(crate) fn write_rows(
        &mut self,
        mut load: Load<T::Upload>,
        bytes: &[u8],
        rows: u32,
        deadline: Deadline,
    ) -> Result<Load<T::Upload>, Error> {
        load.rows += u64::from(rows);
        load.small_in_a_row = if bytes.len() < SMALL_BYTES { load.small_in_a_row.saturating_add(1) } else { 0 };
        if load.small_in_a_row <= SMALL_IN_A_ROW {
            load = self.write_collected(load, deadline)?;
            return self.write(load, bytes, deadline);
        }
        load.collected.extend_from_slice(bytes);
        let is_due = load.collected.len() >= COLLECTED_BYTES || deadline.work_until_ms() >= load.written.work_until_ms() + COLLECTED_MS;
        if is_due { self.write_collected(load, deadline) } else { Ok(load) }
    }

    fn write_collected(&mut self, mut load: Load<T::Upload>, deadline: Deadline) -> Result<Load<T::Upload>, Error> {
        let collected = std::mem::take(&mut load.collected);
        if collected.is_empty() { Ok(load) } else { self.write(load, &collected, deadline) }
    }

    /// Sends bytes, and detects an early response.
    fn write(&mut self, mut load: Load<T::Upload>, bytes: &[u8], deadline: Deadline) -> Result<Load<T::Upload>, Error> {
        if load.upload.ended() {
            return Err(self.early_end(load, deadline));
        }
        match load.upload.write(bytes, deadline.work_until_ms()) {
            Written::All => {
                load.written = deadline;
                load.bytes += bytes.len() as u64;
                Ok(load)
            }
            Written::Ended => Err(self.early_end(load, deadline)),
            Written::Stalled => {
                Err(unavailable(format!("{} accepted no more data of the load within the host's limit for a call", load.server.authority)))
            }
        }
    }

    /// Ends the body and checks the load's result.
    pub(crate) fn finish_load(&mut self, load: Load<T::Upload>, deadline: Deadline) -> Result<Prepared, Error> {
        let Load { label, upload, rows, bytes, server, .. } = self.write_collected(load, deadline)?;
        let response = match upload.finish(deadline.work_until_ms()) {
            Ok(response) => response,
            Err(error) => return Err(self.unclear(&label, &broke_off(&error, bytes), false, deadline)),
        };
        let Reply::Load(reply) = Reply::of(&response) else { return Err(self.refused_load(&response, &server, deadline)) };
        let prepared = prepared(&reply, &self.config.database, &label, rows, self.config.may_drop());
        if prepared.is_ok() && reply.number_filtered_rows > 0 {
            let (lost, total) = (reply.number_filtered_rows, reply.number_total_rows);
            weir_sdk::info!("Doris dropped {lost} of {total} rows of {label}, as max_filter_ratio allows: {}", reply.error_url);
        }
        prepared.map_err(|error| {
            self.with_bad_rows(error, &reply, &server, deadline).while_doing(&format!("load {label} at {}", server.authority))
        })
    }

    /// The error for a load that ended before its body was complete.
    fn early_end(&mut self, load: Load<T::Upload>, deadline: Deadline) -> Error {
        let until_ms = deadline.work_until_ms().min(self.transport.now_ms() + EARLY_RESPONSE_WAIT.as_millis() as u64);
        let Load { label, upload, server, bytes, .. } = load;
        match upload.early_response(until_ms) {
            Ok(response) => self.refused_load(&response, &server, deadline),
            Err(error) => self.unclear(&label, &broke_off(&error, bytes), true, deadline),
        }
        .while_doing(&format!("load {label} at {}", server.authority))
    }

    /// Converts an early or unexpected response into an error.
    fn refused_load(&self, response: &Response, server: &Endpoint, deadline: Deadline) -> Error {
        match Reply::of(response) {
            Reply::Load(load) if load.status == "Success" => {
                unavailable("Doris ended the load before its last record was sent").with_code(load.status.clone())
            }
            Reply::Load(load) => self.with_bad_rows(load_failure(&load), &load, server, deadline),
            other => refusal(&other),
        }
    }

    /// Adds the first rejected rows to the error, if the error log is available.
    fn with_bad_rows(&self, mut error: Error, load: &LoadReply, server: &Endpoint, deadline: Deadline) -> Error {
        if error.kind != ErrorKind::BadData || load.error_url.is_empty() {
            return error;
        }
        error.message.push_str(&format!("; rows in error: {}", load.error_url));
        if let Some(log) = self.error_log(&load.error_url, server, deadline) {
            let first: Vec<String> = log.lines().filter(|line| !line.trim().is_empty()).take(ERROR_LOG_LINES).map(words).collect();
            error.message.push_str(&format!("; the first: {}", first.join(" | ")));
            if log.contains("src value is .") {
                error.message.push_str(". To load empty fields as NULL, set `null: \"\"` at the source");
            }
        }
        error
    }

    /// The error after an unknown outcome. The label's state decides whether it is retriable.
    /// `writing`: the body was incomplete, so a prepared transaction with this label is a conflict.
    fn unclear(&mut self, label: &str, said: &str, writing: bool, deadline: Deadline) -> Error {
        let database = self.config.database.clone();
        match self.label_state(&database, label, deadline) {
            Ok(state @ (LabelState::Committed | LabelState::Visible)) => {
                conflict(format!("{said}; and Doris has label {label} as {state:?}, although Weir never decided to commit it"))
            }
            Ok(state @ LabelState::Precommitted) if writing => {
                conflict(format!("{said}; and Doris has label {label} as {state:?} before its load has ended"))
            }
            Ok(state) => unavailable(format!("{said}; Doris has label {label} as {state:?}")),
            Err(error) => unavailable(format!("{said}; and the label's state cannot be queried: {}", error.message)),
        }
    }
}

/// Describes a load that ended without a response, with a hint if it may have hit the size limit.
fn broke_off(error: &TransportError, bytes: u64) -> String {
    if bytes < OLD_LOAD_LIMIT {
        return error.to_string();
    }
    format!(
        "{error}, after {} MiB: before version 4 Doris ends a load at 10 GiB. Make smaller epochs with the pipeline's `checkpoint: {{ bytes: 4GiB }}`, or raise \
         `streaming_load_max_mb` on every back end",
        bytes >> 20
    )
}

/// Why a load did not open.
enum Refusal {
    /// No back end has seen its label.
    Unseen(TransportError),
    Seen(Error),
}
