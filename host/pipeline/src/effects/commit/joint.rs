//! Commits all transactions of a sink's epoch in one call.

use weir_protocol::{CommitPermit, SinkId, Verdict};
use weir_records::PluginError;

use super::{Committers, commit_backoff, retry_after, to_retry};
use crate::base::clock;
use crate::base::stop::Stop;

/// The number of attempts of a joint commit. After that, each transaction commits alone, so that
/// one of them cannot block the others.
const JOINT_ATTEMPTS: u32 = 3;

impl Committers {
    /// Commits several transactions of a sink in one call. Returns a verdict for each permit, or
    /// `None` after [`JOINT_ATTEMPTS`] failed attempts.
    pub(crate) async fn commit_all(
        &self,
        sink: &SinkId,
        permits: &[CommitPermit],
    ) -> Result<Option<Vec<Verdict>>, Stop> {
        let mut backoff = commit_backoff();
        for _ in 0..JOINT_ATTEMPTS {
            let error = match self.try_all(sink, permits).await? {
                Ok(verdicts) => return Ok(Some(verdicts)),
                Err(error) => to_retry(sink, error)?,
            };
            tracing::warn!(
                %sink,
                %error,
                "a joint commit failed; retrying, because the checkpoint of these transactions \
                 has completed"
            );
            clock::sleep(backoff.pause().max(retry_after(&error))).await;
        }
        Ok(None)
    }

    async fn try_all(
        &self,
        sink: &SinkId,
        permits: &[CommitPermit],
    ) -> Result<Result<Vec<Verdict>, PluginError>, Stop> {
        let pool = self.sink(sink)?;
        let _turn = self.may_call().await?;
        let mut committer = match pool.take().await? {
            Ok(committer) => committer,
            Err(error) => return Ok(Err(error)),
        };
        let answer = self.effects.commit_all(&mut committer, permits).await?;
        pool.put_back(committer, answer.is_ok()).await;
        Ok(answer)
    }
}
