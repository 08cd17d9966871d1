//! Reads a source table and its copy, as often as it takes to judge each row.

use std::time::{Duration, Instant};

use weir_engine::TableReader;
use weir_protocol::SinkId;
use weir_rows::compare::{CutPage, Differences, Plan, Selection, Side, Snapshot, Sums, Suspects};

use super::catch_up::CatchUp;
use super::{not_possible, plugin_failure};
use crate::cli::Failure;
use crate::cli::output::Output;

/// About the most rows that are examined one by one at a time.
const MAX_EXAMINED_ROWS: usize = 100_000;
/// How often a row is read again while the source changes it.
const ATTEMPTS: usize = 3;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// The outcome of the reads.
#[derive(Default)]
pub(super) struct Found {
    /// The number of the source's rows.
    pub(super) rows: u64,
    pub(super) differences: Differences,
    /// Whether further rows may differ, which were not examined.
    pub(super) has_more: bool,
    /// The number of rows that the source has changed during every attempt.
    pub(super) changing: usize,
}

/// One of the two tables. A scan owns it, so that both can run on their own threads.
struct Table {
    reader: TableReader,
    side: Side,
    pipeline: weir_protocol::PipelineId,
    output: Output,
}

impl Table {
    async fn scan(
        &mut self,
        mut take: impl FnMut(&Side, &[u8]) -> Result<(), CutPage>,
    ) -> Result<(), Failure> {
        let mut bytes = 0;
        let mut told_at = Instant::now();
        for number in 0.. {
            let page = self.reader.read_page(&self.side.columns, number).await;
            let name = &self.reader.table.name;
            let page = page.map_err(|error| {
                not_possible(&self.pipeline, &format!("{name} cannot be read: {error}"))
            })?;
            if page.is_empty() {
                break;
            }
            let is_cut =
                |CutPage| not_possible(&self.pipeline, &format!("a row of {name} is incomplete"));
            take(&self.side, &page).map_err(is_cut)?;
            bytes += page.len();
            if told_at.elapsed() > PROGRESS_INTERVAL {
                self.output.tell(&format!(
                    "{}: read {} MiB of {name}",
                    self.pipeline,
                    bytes >> 20
                ));
                told_at = Instant::now();
            }
        }
        Ok(())
    }

    async fn sums(mut self) -> Result<(Self, Sums), Failure> {
        let mut sums = Sums::default();
        self.scan(|side, page| sums.add(side, page)).await?;
        Ok((self, sums))
    }

    async fn snapshot(&mut self, selection: &Selection) -> Result<Snapshot, Failure> {
        let mut snapshot = Snapshot::default();
        self.scan(|side, page| snapshot.add(side, selection, page))
            .await?;
        Ok(snapshot)
    }
}

pub(super) async fn compare(
    plan: &Plan,
    (source, copy): (TableReader, TableReader),
    sink: &SinkId,
    catch_up: &CatchUp<'_>,
    output: Output,
) -> Result<Found, Failure> {
    let table = |reader, side: &Side| Table {
        reader,
        side: side.clone(),
        pipeline: catch_up.id.clone(),
        output,
    };
    let of_copy = tokio::spawn(table(copy, &plan.copy).sums());
    let (mut source, source_sums) = table(source, &plan.source).sums().await?;
    let of_copy = of_copy
        .await
        .map_err(|error| not_possible(catch_up.id, &error.to_string()))?;
    let (mut copy, copy_sums) = of_copy?;
    let mut found = Found {
        rows: source_sums.rows,
        ..Found::default()
    };
    for selection in source_sums.differing(&copy_sums, MAX_EXAMINED_ROWS) {
        if found.differences.rows() > 0 {
            found.has_more = true;
            break;
        }
        output.tell(&format!(
            "{}: reading the rows that differ again",
            catch_up.id
        ));
        let mut suspects = Suspects::new(source.snapshot(&selection).await?);
        let mut changing = 0;
        for _ in 0..ATTEMPTS {
            catch_up.wait().await?;
            let copied = copy.snapshot(&selection).await?;
            let later = source.snapshot(&selection).await?;
            changing = suspects.judge(&plan.source, &copied, later, &mut found.differences);
            if changing == 0 {
                break;
            }
        }
        found.changing += changing;
    }
    for Table { reader, .. } in [source, copy] {
        reader
            .close()
            .await
            .map_err(|error| plugin_failure(sink, error))?;
    }
    Ok(found)
}
