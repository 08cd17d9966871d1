//! Merges the lanes' aggregates into the state at each barrier. The state changes nowhere else.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::mpsc;
use weir_protocol::Epoch;
use weir_protocol::window::{StateChange, WindowState};
use weir_records::Column;
use weir_records::schema::Schema;
use weir_steps::output::Entry;
use weir_steps::window::{Groups, format_time};
use weir_steps::{AtEnd, Chain};

use super::aggregator::LaneAggregates;
use super::chain::{LatestState, StateChain, StateContents};
use super::clean::NeededFiles;
use super::output::with_schema;
use super::watermark::{BarrierTime, Closes};
use super::{FileKind, WindowProgress, WindowSetup, files, warnings};
use crate::base::stop::Stop;
use crate::status::progress::Publisher;
use crate::writing::lane::{LaneCommand, LaneReport};

/// A message from the driver to the window's merging task.
#[derive(Debug)]
pub(super) enum MergeJob {
    /// Merge this epoch, which the reading lanes have been told to end.
    Merge(Epoch, BarrierTime),
    /// Remove the files that are no longer needed. The driver sends this after each decision.
    Clean(NeededFiles),
}

/// The channels of the merging task.
pub(super) struct MergerChannels {
    pub(super) jobs: mpsc::UnboundedReceiver<MergeJob>,
    /// One channel from each reading lane, which sends its aggregates once for each barrier.
    pub(super) aggregates: Vec<mpsc::UnboundedReceiver<LaneAggregates>>,
    /// Sends the state after each barrier to the driver, or `None` if it has not changed.
    pub(super) merged: mpsc::UnboundedSender<Option<Box<WindowState>>>,
    /// The lanes that write the rows and the late records.
    pub(super) outputs: Vec<mpsc::Sender<LaneCommand>>,
}

/// The task that owns the open windows. They may be ahead of the newest decision, so they end with
/// their generation.
pub(super) struct WindowMerger {
    pub(super) setup: Arc<WindowSetup>,
    pub(super) groups: Groups,
    pub(super) chain: StateChain,
    /// The newest state that was loaded or written.
    pub(super) state: WindowState,
    /// Whether the configuration gives up the records in `state`.
    pub(super) abandons: bool,
    /// Whether a file of `state` is lost, so that even an idle epoch must write a new base.
    pub(super) needs_base: bool,
    pub(super) after: Chain,
    /// The merged schema of all records that the window has seen.
    pub(super) schema: Schema,
}

/// The result of merging an epoch, after its files are written.
#[derive(Default)]
struct Merged {
    state: Option<Box<WindowState>>,
    /// The splits of the two output files: the rows, and the late records.
    output: [Option<weir_protocol::SplitId>; 2],
}

impl WindowMerger {
    /// Runs the driver's jobs until their channel closes.
    pub(super) async fn run(
        mut self,
        mut channels: MergerChannels,
        reports: mpsc::Sender<LaneReport>,
        progress: Publisher,
    ) {
        // A closed channel means that the generation is ending, and the driver knows why.
        let work = async {
            self.publish(&progress);
            while let Some(job) = channels.jobs.recv().await {
                match job {
                    MergeJob::Clean(needed) => self.clean(&needed, &progress).await?,
                    MergeJob::Merge(epoch, cut) => {
                        let aggregates: Option<Vec<_>> =
                            join_all(channels.aggregates.iter_mut().map(|lane| lane.recv()))
                                .await
                                .into_iter()
                                .collect();
                        let Some(aggregates) = aggregates else {
                            continue;
                        };
                        if channels.jobs.is_closed() {
                            continue;
                        }
                        let Merged { state, output } =
                            self.merge(epoch, cut, aggregates, &progress).await?;
                        self.publish(&progress);
                        let _ = channels.merged.send(state);
                        for (lane, split) in channels.outputs.iter().zip(output) {
                            let _ = lane.send(LaneCommand::Write(epoch, split)).await;
                        }
                    }
                }
            }
            Ok(())
        };
        let ended = AssertUnwindSafe(work).catch_unwind().await;
        if let Err(stop) = ended.unwrap_or_else(|_| Err(Stop::internal("the window panicked"))) {
            let _ = reports.send(LaneReport::Failed(stop)).await;
        }
    }

    async fn clean(&mut self, needed: &NeededFiles, progress: &Publisher) -> Result<(), Stop> {
        let files = &self.setup.files;
        if let Some(name) = needed
            .remove_others(files, progress)
            .await?
            .and_then(|listed| self.chain.take_missing(&listed))
        {
            tracing::warn!(
                pipeline = %files.pipeline,
                "the state file {name} has disappeared from {}; writing the whole state again",
                files.store.describe()
            );
            self.needs_base = true;
        }
        Ok(())
    }

    async fn merge(
        &mut self,
        epoch: Epoch,
        mut cut: BarrierTime,
        lanes: Vec<LaneAggregates>,
        progress: &Publisher,
    ) -> Result<Merged, Stop> {
        let setup = self.setup.clone();
        let step = &setup.step;
        let LaneAggregates {
            groups: mut added,
            has_read,
            newest,
            late,
            late_time,
            late_entries,
            ..
        } = self.aggregate(lanes);
        // A lane may have read more records after the driver fixed the watermark, and before its
        // barrier.
        for (split, time) in &newest {
            cut.times.seen.add(split, *time);
        }
        let closed_ms = if cut.closes == Closes::All {
            cut.closed.max(self.last_bound(&added))
        } else {
            cut.closed
        };
        let until = closed_ms.unwrap_or(i64::MIN);
        let closed = compute(|| {
            self.groups.merge(&step.window, added.take_before(until));
            self.groups.close(&step.window, until)
        });
        let is_idle = !has_read
            && newest.is_empty()
            && closed.records == 0
            && !self.abandons
            && !self.needs_base;
        let change = (!is_idle)
            .then(|| StateContents::of(&cut.times, &added))
            .transpose()?;
        compute(|| self.groups.merge(&step.window, added));
        setup.watermark.set_full(self.groups.memory() > step.memory);
        self.state.time_ms = cut.time.max(closed_ms);
        if cut.closes == Closes::ForMemory && closed.records > 0 && !setup.may_close_early {
            return Err(Stop::closes_early(step.memory));
        }
        warnings::of_records(&setup, late_time.map(|time| (late, time)), progress);
        warnings::of_closing(&setup, cut.closes, &self.groups, progress);
        let Some(change) = change else {
            return Ok(Merged::default());
        };
        // If this barrier closed nothing, the next one closes windows to free memory, so the limit
        // is not enforced yet.
        if cut.closes != Closes::Nothing {
            self.check_memory()?;
        }

        let (rows, output) = self.write_output(epoch, closed.rows, late_entries).await?;
        self.chain
            .extend(
                &setup,
                epoch,
                change,
                LatestState {
                    times: &cut.times,
                    groups: &self.groups,
                    closed: closed_ms,
                    schema: &self.schema,
                },
            )
            .await?;
        self.needs_base = false;
        let change = StateChange {
            base: std::mem::take(&mut self.state.files),
            abandoned: std::mem::take(&mut self.abandons),
            // Sealing the epoch fills this in from the lanes' slices, so that the records read and
            // the records aggregated are counted independently.
            read: Vec::new(),
            late,
            keeps_late: step.late.is_some(),
            closed: closed.records,
            rows,
        };
        self.update_state(closed_ms, change);
        Ok(Merged {
            state: Some(Box::new(self.state.clone())),
            output,
        })
    }

    /// Writes an epoch's rows and late records to their files. Returns the number of rows that the
    /// steps after the window have made, and the splits of the two files.
    async fn write_output(
        &mut self,
        epoch: Epoch,
        closed_rows: Vec<Column>,
        late_entries: Vec<u8>,
    ) -> Result<(u64, [Option<weir_protocol::SplitId>; 2]), Stop> {
        let setup = self.setup.clone();
        let WindowSetup { step, files, .. } = setup.as_ref();
        let (rows, row_entries) = self.apply_steps(closed_rows).await?;
        let of_rows = setup.types.as_ref().and_then(|types| {
            self.after
                .schema(Some(&step.window.schema(&self.schema.with_declared(types))))
        });
        let row_entries = with_schema(row_entries, of_rows.as_deref())?;
        let late_entries = with_schema(late_entries, Some(&self.schema))?;
        let output = [
            files
                .write_output(FileKind::Rows, epoch, row_entries)
                .await?,
            files
                .write_output(FileKind::Late, epoch, late_entries)
                .await?,
        ];
        Ok((rows, output))
    }

    /// Builds the state that the epoch's decision will store. Call this after its files are
    /// written.
    fn update_state(&mut self, closed_ms: Option<i64>, change: StateChange) {
        let WindowSetup {
            step, wall_clock, ..
        } = self.setup.as_ref();
        self.state = WindowState {
            definition: step.window.to_string(),
            time_ms: self.state.time_ms,
            closed_ms,
            open_until_ms: self
                .groups
                .newest_start(wall_clock.now_ms())
                .map(|start| step.window.bounds(start).end),
            files: self.chain.files(),
            windows: self.groups.windows().count() as u64,
            keys: self.groups.windows().map(|(_, keys)| keys).sum(),
            held: self.groups.records(),
            late_total: self.state.late_total + change.late,
            change: Some(change),
        };
    }

    /// Merges the aggregates of all lanes.
    fn aggregate(&mut self, lanes: Vec<LaneAggregates>) -> LaneAggregates {
        let step = &self.setup.step;
        let mut all = LaneAggregates::default();
        for mut aggregates in lanes {
            if let Some(fields) = &aggregates.missing_fields {
                step.missing.add(fields, || aggregates.groups.records());
            }
            for schema in aggregates.schemas.values() {
                self.schema = self.schema.merged(schema);
            }
            // Each split has one lane.
            all.newest.append(&mut aggregates.newest);
            all.has_read |= aggregates.has_read;
            all.late += aggregates.late;
            all.late_time = all.late_time.or(aggregates.late_time);
            all.late_entries.append(&mut aggregates.late_entries);
            compute(|| all.groups.merge(&step.window, aggregates.groups));
        }
        all
    }

    /// The end of the newest window that the end of the input closes. Closing a window in the
    /// future would make every record late until then.
    fn last_bound(&self, added: &Groups) -> Option<i64> {
        let WindowSetup {
            step,
            wall_clock,
            began_ms,
            ..
        } = self.setup.as_ref();
        let keeps = step.at_end == AtEnd::Keep && !step.close_only;
        let until = if keeps {
            step.window.bounds(*began_ms).start - 1
        } else {
            wall_clock.now_ms()
        };
        self.groups
            .newest_start(until)
            .max(added.newest_start(until))
            .map(|start| step.window.bounds(start).end)
    }

    /// Passes the rows through the steps after the window. Returns the count and the file's
    /// contents.
    async fn apply_steps(&mut self, rows: Vec<Column>) -> Result<(u64, Vec<u8>), Stop> {
        let mut count = 0;
        let mut entries = Vec::new();
        for rows in rows {
            let (passed, _) = self
                .after
                .apply(&rows)
                .await
                .map_err(Stop::from_discovery)?;
            let rejected = passed
                .rejected
                .iter()
                .map(|rejection| (rows.value(rejection.index), Some(rejection.reason.as_str())));
            for (value, rejected) in passed
                .values
                .values()
                .map(|value| (value, None))
                .chain(rejected)
            {
                files::append(
                    &mut entries,
                    &Entry {
                        value,
                        metadata: None,
                        rejected,
                    },
                )?;
                count += 1;
            }
            tokio::task::yield_now().await;
        }
        Ok((count, entries))
    }

    fn check_memory(&self) -> Result<(), Stop> {
        let memory = self.groups.memory();
        let limit = self.setup.step.memory;
        if memory <= limit {
            return Ok(());
        }
        let (start, keys) = self
            .groups
            .windows()
            .max_by_key(|(_, keys)| *keys)
            .unwrap_or_default();
        let windows = self.groups.windows().count();
        let start = format_time(start);
        let found = format!(
            "the window's state uses {memory} bytes (open windows: {windows}; keys in the \
             largest, which starts at {start}: {keys})"
        );
        Err(Stop::state_too_large(
            &self.setup.files.pipeline,
            &found,
            limit,
        ))
    }

    fn publish(&self, progress: &Publisher) {
        let next_close_ms = self
            .groups
            .windows()
            .next()
            .map(|(start, _)| self.setup.step.window.bounds(start).end);
        let figures = WindowProgress {
            next_close_ms,
            memory_bytes: Some(self.groups.memory()),
            ..(&self.state).into()
        };
        progress.update(|progress| {
            let WindowProgress {
                held_back_by,
                waits_for_end,
                ..
            } = progress.window.take().unwrap_or_default();
            progress.window = Some(WindowProgress {
                held_back_by,
                waits_for_end,
                ..figures
            });
        });
    }
}

/// Runs a computation that grows with the state, while other threads take over this one's tasks.
/// The simulation has only one thread.
pub(super) fn compute<T>(work: impl FnOnce() -> T) -> T {
    if Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread {
        tokio::task::block_in_place(work)
    } else {
        work()
    }
}
