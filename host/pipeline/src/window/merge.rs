//! Merges the lanes' sums into the state at each barrier. The state changes nowhere else.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::mpsc;
use weir_protocol::Epoch;
use weir_protocol::window::{StateChange, WindowState};
use weir_records::Column;
use weir_steps::output::Entry;
use weir_steps::window::{Groups, format_time};
use weir_steps::{Chain, RECORDS_BEFORE_WARNING};

use super::adding::Sums;
use super::clean::NeededFiles;
use super::watermark::BarrierTime;
use super::{FileKind, WindowProgress, WindowSetup, files};
use crate::lane::{Command, Report};
use crate::progress::Publisher;
use crate::stop::Stop;

/// A message from the driver.
#[derive(Debug)]
pub(super) enum Job {
    /// The reading lanes are told to end this epoch.
    Merge(Epoch, BarrierTime),
    /// This generation has made a decision.
    Clean(NeededFiles),
}

/// The channels of the merging task.
pub(super) struct Links {
    pub(super) jobs: mpsc::UnboundedReceiver<Job>,
    /// From each reading lane, once for each barrier.
    pub(super) sums: Vec<mpsc::UnboundedReceiver<Sums>>,
    /// The state after each barrier; `None` if it has not changed.
    pub(super) merged: mpsc::UnboundedSender<Option<Box<WindowState>>>,
    /// The lanes that write the rows and the late records.
    pub(super) outputs: Vec<mpsc::Sender<Command>>,
}

/// The open windows. They may be ahead of the newest decision, so they end with their generation.
pub(super) struct Merger {
    pub(super) setup: Arc<WindowSetup>,
    pub(super) groups: Groups,
    /// The newest state that was loaded or written.
    pub(super) state: WindowState,
    /// Whether the records of that state are given up.
    pub(super) abandons: bool,
    pub(super) after: Chain,
}

/// An epoch's result, with its files written.
#[derive(Default)]
struct Merged {
    state: Option<Box<WindowState>>,
    /// The rows and the late records.
    output: [Option<weir_protocol::SplitId>; 2],
}

impl Merger {
    /// Works until the jobs end.
    pub(super) async fn run(mut self, mut links: Links, reports: mpsc::Sender<Report>, progress: Publisher) {
        // A closed channel means that the generation is ending, and the driver knows why.
        let work = async {
            self.publish(&progress);
            while let Some(job) = links.jobs.recv().await {
                match job {
                    Job::Clean(needed) => needed.remove_others(&self.setup.files, &progress).await?,
                    Job::Merge(epoch, cut) => {
                        let sums: Option<Vec<_>> = join_all(links.sums.iter_mut().map(|lane| lane.recv())).await.into_iter().collect();
                        let Some(sums) = sums.filter(|_| !links.jobs.is_closed()) else { continue };
                        let Merged { state, output } = self.merge(epoch, cut, sums, &progress).await?;
                        self.publish(&progress);
                        let _ = links.merged.send(state);
                        for (lane, split) in links.outputs.iter().zip(output) {
                            let _ = lane.send(Command::Write(epoch, split)).await;
                        }
                    }
                }
            }
            Ok(())
        };
        let ended = AssertUnwindSafe(work).catch_unwind().await;
        if let Err(stop) = ended.unwrap_or_else(|_| Err(Stop::internal("the window panicked".to_owned()))) {
            let _ = reports.send(Report::Failed(stop)).await;
        }
    }

    async fn merge(&mut self, epoch: Epoch, mut cut: BarrierTime, lanes: Vec<Sums>, progress: &Publisher) -> Result<Merged, Stop> {
        let setup = self.setup.clone();
        let WindowSetup { step, files, .. } = setup.as_ref();
        let has_input = lanes.iter().any(|sums| sums.has_read || !sums.newest.is_empty());
        let (mut late, mut late_entries) = (0, Vec::new());
        for mut sums in lanes {
            // A lane may have read on between the cut and its barrier.
            sums.newest.iter().for_each(|(split, time)| cut.seen.add(split, *time));
            if let Some(fields) = &sums.missing_fields {
                self.setup.step.missing.add(fields, || sums.groups.records());
            }
            late += sums.late;
            late_entries.append(&mut sums.late_entries);
            compute(|| self.groups.merge(&step.window, sums.groups));
        }
        let closed_ms = cut.closed.max(self.open_until().filter(|_| cut.is_last));
        let closed = closed_ms.map(|until| compute(|| self.groups.close(&step.window, until))).unwrap_or_default();
        self.state.time_ms = cut.time.max(closed_ms);
        self.warn(late, cut.is_last, progress);
        progress.warn(self.setup.step.take_warnings(if closed.records > 0 { 1 } else { RECORDS_BEFORE_WARNING }));
        if !has_input && closed.records == 0 && !self.abandons {
            return Ok(Merged::default());
        }
        self.check_memory()?;

        let (rows, row_entries) = self.apply_steps(closed.rows).await?;
        let output =
            [files.write_output(FileKind::Rows, epoch, row_entries).await?, files.write_output(FileKind::Late, epoch, late_entries).await?];
        let mut contents = Vec::new();
        let held = compute(|| files::append(&mut contents, &(&cut.seen, &self.groups)).map(|()| self.groups.records()))?;
        let change = StateChange {
            base: std::mem::take(&mut self.state.files),
            abandoned: std::mem::take(&mut self.abandons),
            // The seal takes these from the lanes, so that the account has two independent sides.
            read: Vec::new(),
            late,
            keeps_late: step.late.is_some(),
            closed: closed.records,
            rows,
        };
        self.state = WindowState {
            definition: step.window.to_string(),
            time_ms: self.state.time_ms,
            closed_ms,
            open_until_ms: self.open_until(),
            files: vec![files.write(FileKind::State, epoch, contents).await?],
            windows: self.groups.windows().count() as u64,
            keys: self.groups.windows().map(|(_, keys)| keys).sum(),
            held,
            late_total: self.state.late_total + late,
            change: Some(change),
        };
        Ok(Merged { state: Some(Box::new(self.state.clone())), output })
    }

    /// The end of the newest open window that has begun. Closing a window in the future would make
    /// every record late until then.
    fn open_until(&self) -> Option<i64> {
        let now = self.setup.wall_clock.now_ms();
        self.groups.windows().rev().find(|(start, _)| *start <= now).map(|(start, _)| start + self.setup.step.window.every_ms())
    }

    /// Passes the rows through the steps after the window. Returns the count and the file's contents.
    async fn apply_steps(&mut self, rows: Vec<Column>) -> Result<(u64, Vec<u8>), Stop> {
        let (mut count, mut entries) = (0, Vec::new());
        for rows in rows {
            let (passed, _) = self.after.apply(&rows).await.map_err(Stop::from_discovery)?;
            let rejected = passed.rejected.iter().map(|rejection| (rows.value(rejection.index), Some(rejection.reason.as_str())));
            for (value, rejected) in passed.values.values().map(|value| (value, None)).chain(rejected) {
                files::append(&mut entries, &Entry { value, metadata: None, rejected })?;
                count += 1;
            }
            tokio::task::yield_now().await;
        }
        Ok((count, entries))
    }

    fn check_memory(&self) -> Result<(), Stop> {
        let (memory, limit) = (self.groups.memory(), self.setup.step.memory);
        match self.groups.windows().max_by_key(|(_, keys)| *keys) {
            Some((start, keys)) if memory > limit => {
                let (windows, start) = (self.groups.windows().count(), format_time(start));
                let found = format!(
                    "the state takes {memory} bytes (open windows: {windows}; keys in the largest, which starts at {start}: {keys})"
                );
                Err(Stop::state_too_large(&self.setup.files.pipeline, &found, limit))
            }
            Some(_) | None => Ok(()),
        }
    }

    fn warn(&self, late: u64, is_last: bool, progress: &Publisher) {
        let pipeline = progress.pipeline();
        if late > 0 && progress.is_news("late records") {
            let fate = self.setup.step.late.as_ref().map_or("are dropped".to_owned(), |sink| format!("go to sink {sink}"));
            tracing::warn!(%pipeline, "late records {fate} ({late} in this epoch); `weir status` counts further ones");
        }
        if let Some((start, _)) = self.groups.windows().next().filter(|_| is_last) {
            tracing::warn!(%pipeline, "windows from {} on stay open, because they are in the future", format_time(start));
        }
    }

    fn publish(&self, progress: &Publisher) {
        let next_close_ms = self.groups.windows().next().map(|(start, _)| start + self.setup.step.window.every_ms());
        let figures = WindowProgress { next_close_ms, memory_bytes: Some(self.groups.memory()), ..(&self.state).into() };
        progress.update(|progress| {
            let held_back_by = progress.window.take().and_then(|before| before.held_back_by);
            progress.window = Some(WindowProgress { held_back_by, ..figures });
        });
    }
}

/// Runs a computation that grows with the state, while other threads take over this one's tasks.
/// The simulation has only one thread.
pub(super) fn compute<T>(work: impl FnOnce() -> T) -> T {
    if Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread { tokio::task::block_in_place(work) } else { work() }
}
