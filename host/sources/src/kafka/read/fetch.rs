//! One fetch from one partition, and what its answer means.

use weir_kafka::{Error, Fetch, Fetched, Isolation};

use super::cursor::Cursor;
use crate::kafka::brokers::Client;
use crate::kafka::partitions::losses::{Loss, behind, loss_in};

#[expect(
    clippy::large_enum_variant,
    reason = "most answers have records, and none is stored"
)]
pub(super) enum Answer {
    Records(Cursor),
    Nothing,
    Lost(Loss),
    /// No broker knows the topic at this moment.
    NoTopic,
}

/// `end`: an offset that the log is known to reach.
pub(super) fn fetch(
    cluster: &mut Client,
    wanted: &Fetch,
    end: Option<i64>,
    bytes: i32,
) -> Result<Answer, Error> {
    match cluster.fetch(wanted, Isolation::Committed, bytes)? {
        Fetched::Records { bytes, aborted, .. } if !bytes.is_empty() => {
            Ok(Answer::Records(Cursor::new(bytes, aborted)))
        }
        // A new leader briefly reports a lower stable offset. That is not the end.
        Fetched::Records { stable, .. } if end.is_some_and(|end| stable < end) => {
            Err(behind(wanted))
        }
        Fetched::Records { .. } => Ok(Answer::Nothing),
        Fetched::Deleted => Ok(Answer::NoTopic),
        lost @ (Fetched::Diverged { .. } | Fetched::OutOfRange) => {
            Ok(loss_in(cluster, wanted, &lost)?.map_or(Answer::Nothing, Answer::Lost))
        }
    }
}
