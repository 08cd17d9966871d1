//! Reads a source table and its copy, as often as it takes to judge each row.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::Mutex;
use weir_engine::TableReader;
use weir_protocol::SinkId;
use weir_rows::compare::{CutPage, Differences, Plan, Selection, Side, Snapshot, Sums, Suspects};
use weir_service::clock;

use super::catch_up::CatchUp;
use super::fix::Fixer;
use super::{not_possible, plugin_failure};
use crate::cli::Failure;
use crate::cli::output::Output;

/// About the most rows that are examined one by one at a time.
const MAX_EXAMINED_ROWS: usize = 100_000;
/// About the most bytes of those rows, which a fix holds in memory.
const MAX_EXAMINED_BYTES: u64 = 64 << 20;
/// How often a row is read again while the source changes it.
const ATTEMPTS: usize = 3;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// The outcome of the reads.
#[derive(Default)]
pub(super) struct Found {
    /// When the first read has begun, in milliseconds since 1970.
    pub(super) began_at: i64,
    /// The number of the source's rows.
    pub(super) rows: u64,
    pub(super) differences: Differences,
    /// Whether further rows may differ, which were not examined.
    pub(super) has_more: bool,
    /// The number of rows that the source has changed during every attempt.
    pub(super) changing: usize,
    /// Whether a row was judged although no event has shown that the producer had caught up.
    pub(super) has_unknown_position: bool,
}

/// One of the two tables.
pub(super) struct Table {
    reader: TableReader,
    side: Side,
    pipeline: weir_protocol::PipelineId,
    output: Output,
}

impl Table {
    pub(super) async fn scan(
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

    async fn sums(&mut self) -> Result<Sums, Failure> {
        let mut sums = Sums::default();
        self.scan(|side, page| sums.add(side, page)).await?;
        Ok(sums)
    }

    async fn snapshot(&mut self, selection: &Selection) -> Result<Snapshot, Failure> {
        let mut snapshot = Snapshot::default();
        self.scan(|side, page| snapshot.add(side, selection, page))
            .await?;
        Ok(snapshot)
    }
}

/// A source table and its copy.
pub(super) struct TablePair<'a> {
    plan: &'a Plan,
    source: Table,
    /// The lock lets the copy be read on a thread of its own.
    copy: Arc<Mutex<Table>>,
    /// The most by which the source's clock is ahead of this machine's. It is unknown for a replica,
    /// whose rows may be older than its clock.
    clock_lead_ms: Option<i64>,
    catch_up: &'a CatchUp<'a>,
}

impl<'a> TablePair<'a> {
    /// `opened_at` is a time before the source has told its own.
    pub(super) fn new(
        plan: &'a Plan,
        (source, copy): (TableReader, TableReader),
        opened_at: i64,
        catch_up: &'a CatchUp<'a>,
        output: Output,
    ) -> Self {
        let table = |reader, side: &Side| Table {
            reader,
            side: side.clone(),
            pipeline: catch_up.id.clone(),
            output,
        };
        let source_now = source.table.now_ms.filter(|_| !source.table.is_replica);
        Self {
            plan,
            clock_lead_ms: source_now.map(|now| now.saturating_sub(opened_at)),
            source: table(source, &plan.source),
            copy: Mutex::new(table(copy, &plan.copy)).into(),
            catch_up,
        }
    }

    /// Judges the rows. Without a fixer, it stops after the first selection in which rows differ.
    pub(super) async fn compare(
        &mut self,
        mut fixer: Option<&mut Fixer<'_>>,
    ) -> Result<Found, Failure> {
        let began_at = clock::now_ms();
        let copy = self.copy.clone();
        let of_copy = tokio::spawn(async move { copy.lock().await.sums().await });
        let source_sums = self.source.sums().await?;
        let copy_sums = of_copy.await;
        let copy_sums =
            copy_sums.map_err(|error| not_possible(self.catch_up.id, &error.to_string()))??;
        let mut found = Found {
            began_at,
            rows: source_sums.rows,
            ..Found::default()
        };
        let row_bytes = source_sums.bytes / source_sums.rows.max(1) + 1;
        let most_rows = MAX_EXAMINED_ROWS.min((MAX_EXAMINED_BYTES / row_bytes) as usize + 1);
        for selection in source_sums.differing(&copy_sums, most_rows) {
            if found.differences.rows() > 0 && fixer.is_none() {
                found.has_more = true;
                break;
            }
            self.judge(&selection, &mut found).await?;
            let fix = std::mem::take(&mut found.differences.unfixed);
            if let Some(fixer) = fixer.as_mut().filter(|_| !fix.is_empty()) {
                Box::pin(fixer.apply(fix, self.plan, &mut self.source)).await?;
            }
        }
        Ok(found)
    }

    async fn judge(&mut self, selection: &Selection, found: &mut Found) -> Result<(), Failure> {
        let Self {
            source, catch_up, ..
        } = self;
        source.output.tell(&format!(
            "{}: reading the rows that differ again",
            catch_up.id
        ));
        let mut suspects = Suspects::new(source.snapshot(selection).await?);
        let mut changing = 0;
        for _ in 0..ATTEMPTS {
            let source_time = self
                .clock_lead_ms
                .map(|lead| clock::now_ms().saturating_add(lead));
            found.has_unknown_position |= !catch_up.wait_for_producer(source_time).await?;
            catch_up.wait_for_pipeline().await?;
            let copied = self.copy.lock().await.snapshot(selection).await?;
            let later = source.snapshot(selection).await?;
            changing = suspects.judge(&self.plan.source, &copied, later, &mut found.differences);
            if changing == 0 {
                break;
            }
        }
        found.changing += changing;
        Ok(())
    }

    pub(super) async fn close(self, sink: &SinkId) -> Result<(), Failure> {
        let copy = Arc::into_inner(self.copy).map(Mutex::into_inner);
        for Table { reader, .. } in copy.into_iter().chain([self.source]) {
            reader
                .close()
                .await
                .map_err(|error| plugin_failure(sink, error))?;
        }
        Ok(())
    }
}
