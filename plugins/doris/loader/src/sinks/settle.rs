//! Commits and aborts two-phase loads. Both may run in any process, at any later time, and any
//! number of times.

use weir_sdk::error::{conflict, refused, unavailable};
use weir_sdk::http::Transport;
use weir_sdk::{Error, ErrorKind, Verdict};

use crate::client::cluster::DorisClient;
use crate::client::deadline::CallDeadline;
use crate::client::operation::{abort_headers, commit_by_label_headers, commit_headers};
use crate::client::reply::LabelState;
use crate::client::statement_answer::{StatementAnswer, statement_answer};
use crate::client::verdict::{DorisAbortAnswer, DorisCommitAnswer, abort_answer, commit_answer};
use crate::sinks::prepared::Handle;

impl<T: Transport> DorisClient<T> {
    /// Commits the handle's transaction, and never another one.
    ///
    /// A recreated or restored cluster reuses transaction ids, so the id may now belong to another
    /// load. Labels are never reused, so the id is still ours if Doris knows the label. Otherwise
    /// the commit uses the label. Unclear results are retried on other servers within the call, and
    /// finally resolved by the label's state.
    pub(crate) fn commit(
        &mut self,
        handle: &Handle,
        deadline: CallDeadline,
    ) -> Result<Verdict, Error> {
        let mut by_id = match self.label_state(&handle.db, &handle.label, deadline) {
            Ok(LabelState::Visible) => return Ok(Verdict::AlreadyCommitted),
            Ok(
                LabelState::Prepare
                | LabelState::Precommitted
                | LabelState::Committed
                | LabelState::Aborted,
            ) => true,
            Ok(LabelState::Unknown) | Err(_) => false,
        };
        let mut attempt = 0;
        let last = loop {
            let headers = self.headers(if by_id {
                commit_headers(handle.txn)
            } else {
                commit_by_label_headers(&handle.label)
            });
            let error = match self.two_phase(&handle.db, &headers, deadline) {
                Ok(reply) => match commit_answer(&reply) {
                    DorisCommitAnswer::Committed => return Ok(Verdict::Committed),
                    DorisCommitAnswer::AlreadyCommitted => return Ok(Verdict::AlreadyCommitted),
                    DorisCommitAnswer::Aborted(reason) => return Ok(lost(handle, &reason)),
                    // Doris knows the label after all. A commit by id reports the outcome.
                    DorisCommitAnswer::NothingPrepared(_) if !by_id => {
                        by_id = true;
                        continue;
                    }
                    DorisCommitAnswer::Missing => return self.resolve_missing(handle, deadline),
                    DorisCommitAnswer::TableGone(message) => {
                        return Err(refused(format!(
                            "{message}. If the table was dropped, restore it with RECOVER TABLE. \
                             Weir can then commit the prepared rows, as long as Doris still keeps \
                             them ({} s)",
                            self.config.prepared_lifetime_s
                        )));
                    }
                    DorisCommitAnswer::Outdated(message) => {
                        return self.abort_as_lost(handle, &message, deadline);
                    }
                    DorisCommitAnswer::Refused(message) => return Err(refused(message)),
                    DorisCommitAnswer::NothingPrepared(message)
                    | DorisCommitAnswer::Retry(message) => unavailable(message),
                },
                Err(error) if error.kind == ErrorKind::Unavailable => error,
                Err(error) => return Err(error),
            };
            if !self.wait_before_retry(attempt, deadline) {
                break error;
            }
            weir_sdk::info!("retrying the commit of {}: {}", handle.label, error.message);
            attempt += 1;
        };
        self.resolve_after_retries(handle, last, deadline)
    }

    /// Decides the verdict by the label's state, after a commit has not found the transaction.
    fn resolve_missing(
        &mut self,
        handle: &Handle,
        deadline: CallDeadline,
    ) -> Result<Verdict, Error> {
        let state = self.label_state(&handle.db, &handle.label, deadline)?;
        Ok(match state {
            LabelState::Visible => Verdict::AlreadyCommitted,
            LabelState::Aborted => lost(handle, "not reported"),
            LabelState::Prepare
            | LabelState::Precommitted
            | LabelState::Committed
            | LabelState::Unknown => forgotten(handle),
        })
    }

    /// Decides the verdict by the label's state, after all attempts to commit have failed. Returns
    /// the `last` error if the state is not final.
    fn resolve_after_retries(
        &mut self,
        handle: &Handle,
        last: Error,
        deadline: CallDeadline,
    ) -> Result<Verdict, Error> {
        match self.label_state(&handle.db, &handle.label, deadline) {
            Ok(LabelState::Visible) => Ok(Verdict::AlreadyCommitted),
            Ok(LabelState::Aborted) => Ok(lost(handle, "not reported")),
            // A master reports COMMITTED before that is durable, and the next master may see the
            // transaction as prepared again (apache/doris#59990).
            Ok(
                LabelState::Prepare
                | LabelState::Precommitted
                | LabelState::Committed
                | LabelState::Unknown,
            )
            | Err(_) => Err(last.while_doing(&format!("commit of {}", handle.label))),
        }
    }

    /// Aborts a transaction that Doris will never commit, and reports it as lost. Weir writes the
    /// records of a lost transaction again, so this succeeds only when Doris confirms the abort.
    fn abort_as_lost(
        &mut self,
        handle: &Handle,
        why: &str,
        deadline: CallDeadline,
    ) -> Result<Verdict, Error> {
        self.two_phase(
            &handle.db,
            &self.headers(abort_headers(&handle.label)),
            deadline,
        )?;
        match self.label_state(&handle.db, &handle.label, deadline)? {
            LabelState::Aborted => Ok(lost(handle, why)),
            state => Err(unavailable(format!(
                "{why}; after its abort, {} is still {state:?}",
                handle.label
            ))),
        }
    }

    /// Aborts the label's transaction. Succeeds only when none of its data is pending or visible.
    pub(crate) fn abort(&mut self, label: &str, deadline: CallDeadline) -> Result<(), Error> {
        let database = self.config.database.clone();
        let headers = self.headers(abort_headers(label));
        let mut attempt = 0;
        loop {
            let response = match self.two_phase(&database, &headers, deadline) {
                // A database that does not exist has no transactions. Its name may be wrong, or no
                // writer has created it yet.
                Ok(reply) if statement_answer(&reply) == StatementAnswer::NoDatabase => {
                    return Ok(());
                }
                Ok(reply) => match abort_answer(&reply) {
                    DorisAbortAnswer::Gone => return Ok(()),
                    DorisAbortAnswer::Committed(message) => {
                        return Err(conflict(format!("{label} is committed: {message}")));
                    }
                    DorisAbortAnswer::Refused(message) => return Err(refused(message)),
                    DorisAbortAnswer::CheckState => reply.summary(),
                    DorisAbortAnswer::Retry(message) => message,
                },
                Err(error) if error.kind == ErrorKind::Unavailable => error.message,
                Err(error) => return Err(error),
            };
            let error = match self.label_state(&database, label, deadline) {
                Ok(LabelState::Aborted | LabelState::Unknown) => return Ok(()),
                Ok(LabelState::Visible) => {
                    return Err(conflict(format!("{label} is visible: {response}")));
                }
                // A COMMITTED transaction either becomes visible, or is prepared again under the
                // next master, so keep retrying.
                Ok(
                    state
                    @ (LabelState::Prepare | LabelState::Precommitted | LabelState::Committed),
                ) => unavailable(format!("{response}; {label} is still {state:?}")),
                // Retry even a refusal. One address can serve several front ends, and the next try
                // may reach another.
                Err(error) => error.while_doing(&response),
            };
            if !self.wait_before_retry(attempt, deadline) {
                return Err(error.while_doing(&format!("abort of {label}")));
            }
            weir_sdk::info!("retrying the abort of {label}: {}", error.message);
            attempt += 1;
        }
    }

    /// All headers of a commit or an abort: the credentials, and those of the operation.
    fn headers(&self, of_operation: Vec<(String, String)>) -> Vec<(String, String)> {
        let mut headers = self.common_headers();
        headers.extend(of_operation);
        headers
    }
}

/// The verdict on an aborted transaction. Logs the reason, such as a Doris timeout or a manual
/// abort.
fn lost(handle: &Handle, reason: &str) -> Verdict {
    weir_sdk::info!(
        "Doris has aborted transaction {} of {}; its reason: {reason}",
        handle.txn,
        handle.label
    );
    Verdict::Lost
}

/// The verdict on a transaction that Doris does not know.
fn forgotten(handle: &Handle) -> Verdict {
    weir_sdk::info!(
        "Doris does not know transaction {} of {}: the transaction has ended and Doris has \
         removed its record, or the cluster was recreated or restored from a backup",
        handle.txn,
        handle.label
    );
    Verdict::Unknown
}
