//! The keys of a source's first JSON records, so that a probe can compare them with its target.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::de::IgnoredAny;
use weir_protocol::Positions;
use weir_records::source::{BatchLimits, MAX_BATCH_BYTES, MAX_RECORD_BYTES, Read, Source, SourceError};

const SAMPLE: BatchLimits = BatchLimits { bytes: MAX_BATCH_BYTES, record_bytes: MAX_RECORD_BYTES, records: 100, ends: true };
const TIME_LIMIT: Duration = Duration::from_secs(10);

/// Empty if no record is available. Invalid records are left for `weir run` to report.
pub(super) async fn json_keys(source: &mut dyn Source) -> Vec<String> {
    tokio::time::timeout(TIME_LIMIT, read_keys(source)).await.ok().and_then(Result::ok).into_iter().flatten().collect()
}

async fn read_keys(source: &mut dyn Source) -> Result<BTreeSet<String>, SourceError> {
    for split in source.discover(&Positions::new()).await? {
        let mut reader = source.open(&split, source.beginnings().get(&split)).await?;
        let mut read = Read::Skipped;
        while let Read::Skipped = read {
            read = reader.read(&SAMPLE).await?;
        }
        if let Read::Batch(batch) = read {
            let object = |index| serde_json::from_slice::<BTreeMap<String, IgnoredAny>>(&batch.record(index)?).ok();
            return Ok((0..batch.count).filter_map(object).flat_map(BTreeMap::into_keys).collect());
        }
    }
    Ok(BTreeSet::new())
}
