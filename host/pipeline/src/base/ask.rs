//! Retries ledger calls until they are answered. The writes are idempotent, so a call with an
//! unknown outcome is safe to repeat.

use std::pin::Pin;
use std::time::Duration;

use weir_ledger::LedgerError;

use crate::base::clock::{self, Backoff};
use crate::base::lease::Lease;
use crate::base::stop::Stop;

/// The first pause between two attempts of a ledger call.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// The longest pause between two attempts of a ledger call.
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

/// The future of one ledger call.
type LedgerCall<'a, T> = Pin<Box<dyn Future<Output = Result<T, LedgerError>> + Send + 'a>>;

/// Retries a call while it returns [`LedgerError::Unavailable`]. Each attempt waits for the lease,
/// and losing the lease ends the retries. `what` completes the log line "it is unknown whether
/// ...".
pub(crate) async fn until_answered<'a, T>(
    lease: &Lease,
    what: &str,
    call: impl FnMut() -> LedgerCall<'a, T>,
) -> Result<Result<T, LedgerError>, Stop> {
    let answer = until_answered_or(lease, what, std::future::pending(), call).await?;
    answer.ok_or_else(|| Stop::internal("a wait without a deadline timed out"))
}

/// Like [`until_answered`], but returns `None` (outcome unknown) after `out_of_time`. A running
/// call is always awaited.
pub(crate) async fn until_answered_or<'a, T>(
    lease: &Lease,
    what: &str,
    out_of_time: impl Future<Output = ()>,
    mut call: impl FnMut() -> LedgerCall<'a, T>,
) -> Result<Option<Result<T, LedgerError>>, Stop> {
    let mut out_of_time = std::pin::pin!(out_of_time);
    let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
    loop {
        // With a valid lease, ask once even if the time is up.
        tokio::select! {
            biased;
            ready = lease.ready() => ready?,
            () = &mut out_of_time => return Ok(None),
        }
        match call().await {
            Err(LedgerError::Unavailable { message }) => {
                tracing::warn!(
                    %message,
                    "Weir got no response and does not know whether {what}; retrying"
                );
                // A lost lease ends the host, so that branch has priority.
                tokio::select! {
                    biased;
                    lost = lease.lost() => return Err(Stop::from_lease(lost)),
                    () = &mut out_of_time => return Ok(None),
                    () = clock::sleep(backoff.pause()) => {}
                }
            }
            answer => return Ok(Some(answer)),
        }
    }
}
