//! One fetch from one partition, and what its answer means.

use weir_kafka::{Error, Fetch, Fetched, Isolation, Moment};

use super::brokers::Client;
use super::codes;
use super::cursor::Cursor;
use super::losses::Loss;

pub(super) enum Answer {
    Records(Cursor),
    Nothing,
    Lost(Loss),
    /// No broker knows the topic at this moment.
    NoTopic,
}

/// `end`: an offset that the log is known to reach.
pub(super) fn fetch(cluster: &mut Client, wanted: &Fetch, end: Option<i64>, bytes: i32) -> Result<Answer, Error> {
    let fetched = cluster.fetch(wanted, Isolation::Committed, bytes)?;
    judge(cluster, wanted, end, fetched)
}

pub(super) fn judge(cluster: &mut Client, wanted: &Fetch, end: Option<i64>, fetched: Fetched) -> Result<Answer, Error> {
    match fetched {
        Fetched::Records { bytes, aborted, .. } if !bytes.is_empty() => Ok(Answer::Records(Cursor::new(bytes, aborted))),
        // A new leader briefly reports a lower stable offset. That is not the end.
        Fetched::Records { stable, .. } if end.is_some_and(|end| stable < end) => Err(behind(wanted)),
        Fetched::Records { .. } => Ok(Answer::Nothing),
        Fetched::Diverged { end } => Ok(truncated(end.min(wanted.offset))),
        Fetched::Deleted => Ok(Answer::NoTopic),
        Fetched::OutOfRange => out_of_range(cluster, wanted),
    }
}

/// Believes the broker only if the log's start or end confirms it. A leader that has just taken over
/// a partition with tiered storage may refuse an offset that it has.
fn out_of_range(cluster: &mut Client, wanted: &Fetch) -> Result<Answer, Error> {
    let Fetch { partition, offset, epoch } = wanted;
    let mut ask = |moment| cluster.offsets(std::slice::from_ref(partition), moment)?.get(partition).copied().ok_or_else(|| behind(wanted));
    let (start, stable, end) = (ask(Moment::Earliest)?, ask(Moment::Latest)?, ask(Moment::End)?);
    if start > *offset {
        let what = format!("Kafka has deleted the records before offset {start}");
        return Ok(Answer::Lost(Loss { code: codes::RECORDS_GONE, what, next: start }));
    }
    let mut is_refused = |epoch| {
        cluster.fetch(&Fetch { epoch, ..wanted.clone() }, Isolation::Committed, 1).map(|found| matches!(found, Fetched::OutOfRange))
    };
    // A log that never had the epoch of our last record is another log.
    if end < *offset || !is_refused(-1)? && is_refused(*epoch)? { Ok(truncated(stable.min(*offset))) } else { Err(behind(wanted)) }
}

fn truncated(end: i64) -> Answer {
    Answer::Lost(Loss { code: codes::LOG_TRUNCATED, what: format!("the log was truncated to offset {end} after Weir read it"), next: end })
}

fn behind(Fetch { partition, offset, .. }: &Fetch) -> Error {
    Error::unavailable(format!("the leader of {partition} has not caught up with offset {offset}"))
}
