//! Keeps an epoch's records in a lane of a routed pipeline, and writes them table by table at the
//! barrier. docs/internals/design/routing.md gives the reasons.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::stream::{self, StreamExt as _};
use weir_protocol::routed::{LaneRoutes, RoutedShare};
use weir_protocol::{Epoch, PreparedHandle, SinkId, Slice};
use weir_records::{Batch, Rejection};

use super::LaneSetup;
use super::narrow::{RefusalSearch, RefusedTransaction};
use super::output::refuse;
use super::part::EpochPart;
use super::write::{self, PrecommitResult, WriterState};
use crate::base::stop::Stop;
use crate::effects::effect::RecordOrigin;
use crate::effects::router::{Destination, Router, TABLES_AT_ONCE};
use crate::effects::schemas::BatchShape;

/// The most writers that all lanes together keep for the next epoch. Each takes about a megabyte.
const KEPT_WRITERS: usize = 128;
/// The memory that a record takes besides its value, its key and its headers, in bytes.
const BYTES_PER_RECORD: u64 = 48;

/// The records that a lane has read in an epoch.
#[derive(Default)]
pub(super) struct RoutedRecords {
    batches: Vec<Batch>,
    /// For each table's index, its records as the index of a batch and the index within that batch.
    tables: BTreeMap<usize, Vec<(u32, u32)>>,
    skipped: u64,
    bytes: u64,
}

/// How one sink has taken the records of its table.
struct TableWrite {
    result: PrecommitResult,
    /// Each batch in which the sink has rejected records.
    rejections: Vec<(Batch, Vec<Rejection>)>,
}

impl RoutedRecords {
    /// Adds a batch, and returns its bad records.
    pub(super) fn add(
        &mut self,
        router: &Router,
        batch: &Batch,
        destinations: Vec<Destination>,
    ) -> Result<Vec<Rejection>, Stop> {
        let unrouted = || Stop::internal(format!("a batch of {} was not routed", batch.split));
        if destinations.len() != batch.count as usize {
            return Err(unrouted());
        }
        let mut bad = Vec::new();
        let schema_id = |batch: &Batch, index| batch.schema_at(index).map(|schema| schema.id());
        let number = self.batches.len() as u32;
        self.batches.push(batch.clone());
        for (index, destination) in (0..).zip(destinations) {
            match destination {
                Destination::Table(table) => {
                    let records = self.tables.entry(table).or_default();
                    let previous = records.last().and_then(|(number, index)| {
                        schema_id(self.batches.get(*number as usize)?, *index)
                    });
                    if let Some(schema) = batch.schema_at(index)
                        && previous != Some(schema.id())
                    {
                        router.note_schema(table, schema);
                    }
                    records.push((number, index));
                }
                Destination::Skipped => self.skipped += 1,
                Destination::Bad(reason) => bad.push(Rejection { index, reason }),
                Destination::NewTable(_) => return Err(unrouted()),
            }
        }
        let keys = batch.keys.iter();
        let headers = batch.headers.iter().flat_map(|it| [&it.names, &it.values]);
        let metadata: usize = keys.chain(headers).map(|column| column.bytes.len()).sum();
        self.bytes += (batch.bytes.len() + metadata) as u64;
        self.bytes += BYTES_PER_RECORD * u64::from(batch.count);
        Ok(bad)
    }

    pub(super) fn fill_an_epoch(&self, router: &Router) -> bool {
        self.bytes >= router.route.buffer_bytes
    }

    /// The batches of one table's records. They have gaps only with `spans_gaps`.
    fn of_table<'a>(
        &'a self,
        setup: &LaneSetup,
        table: usize,
        spans_gaps: bool,
    ) -> impl Iterator<Item = Batch> + use<'a> {
        let records = self.tables.get(&table).into_iter().flatten();
        let records =
            records.filter_map(|(batch, index)| Some((self.batches.get(*batch as usize)?, *index)));
        Batch::gather(records, setup.replay.limits, spans_gaps)
    }
}

/// Writes and prepares the records of each table, and adds the rejected ones to the dead letters of
/// `part`. Afterwards, `writers` has only writers of tables that had records.
pub(super) async fn prepare(
    setup: &LaneSetup,
    router: &Router,
    part: &mut EpochPart,
    writers: &mut BTreeMap<SinkId, WriterState>,
    given_up: &AtomicBool,
) -> Result<(BTreeMap<SinkId, PreparedHandle>, Option<LaneRoutes>), Stop> {
    let records = std::mem::take(&mut part.routed);
    setup.counts.add_left_out(records.skipped);
    let mut routes = LaneRoutes {
        read: part.log.slices(),
        tables: BTreeMap::new(),
        skipped: records.skipped,
    };
    let mut due = Vec::new();
    for (index, own) in &records.tables {
        let unknown = || Stop::internal("a record was routed to an unknown table".to_owned());
        let (table, sinks) = router.tables.at(*index).ok_or_else(unknown)?;
        routes.tables.insert(table.clone(), own.len() as u64);
        for sink in sinks {
            let share = RoutedShare {
                field: router.route.field.clone(),
                table: table.clone(),
                records: own.len() as u64,
            };
            due.push((sink.clone(), *index, share, writers.remove(sink)));
        }
    }
    for (sink, unused) in std::mem::take(writers) {
        unused.close(&sink).await;
    }
    let epoch = part.epoch;
    let has_failed = AtomicBool::new(false);
    let mut calls = Vec::new();
    let kept = KEPT_WRITERS / setup.context.manifest().lanes as usize;
    for (place, (sink, table, share, writer)) in due.into_iter().enumerate() {
        let records = &records;
        let read = &routes.read;
        let has_failed = &has_failed;
        calls.push(async move {
            let writer = writer.unwrap_or(WriterState::Unopened);
            if has_failed.load(Ordering::Relaxed) || given_up.load(Ordering::Relaxed) {
                writer.close(&sink).await;
                return (sink, table, share, None);
            }
            let of_table = (records, router, table);
            let mut written = write_table(setup, epoch, (&sink, writer), of_table, read).await;
            if let Ok(PrecommitResult::All(writer, _)) = written.as_mut().map(|it| &mut it.result)
                && place >= kept
            {
                let surplus = std::mem::replace(&mut **writer, WriterState::Unopened);
                surplus.close(&sink).await;
            }
            has_failed.fetch_or(written.is_err(), Ordering::Relaxed);
            (sink, table, share, Some(written))
        });
    }
    let calls = stream::iter(calls).buffer_unordered(TABLES_AT_ONCE);
    let answers: Vec<_> = calls.collect().await;
    let mut failed = None;
    let mut is_complete = true;
    let mut finished = Vec::new();
    for (sink, table, share, answer) in answers {
        match answer {
            Some(Ok(TableWrite { result, rejections })) => {
                let outcome = match result {
                    PrecommitResult::All(writer, handle) => {
                        writers.insert(sink.clone(), *writer);
                        Ok(handle.map(|handle| *handle))
                    }
                    PrecommitResult::Refused(refused) => Err(refused),
                };
                finished.push((sink, table, share, outcome, rejections));
            }
            Some(Err(stop)) => failed = Some(stop.more_severe(failed)),
            None => is_complete = false,
        }
    }
    let cancelled = || Stop::internal("the epoch was cancelled".to_owned());
    if let Some(stop) = failed.or_else(|| (!is_complete).then(cancelled)) {
        return Err(stop);
    }
    let mut prepared = BTreeMap::new();
    for (sink, table, share, outcome, rejections) in finished {
        for (batch, rejected) in rejections {
            let by_sink = rejected.into_iter().map(|it| (Some(sink.clone()), it));
            refuse(setup, part, &batch, by_sink.collect()).await?;
        }
        let handle = match outcome {
            Ok(handle) => handle,
            Err(refused) => {
                let held = Vec::from_iter(records.of_table(setup, table, false));
                let search =
                    RefusalSearch::new(setup, &sink, part, given_up, &refused, Some(&held));
                let (writer, handle) = search.run(refused).await?;
                part.report_letters(setup);
                writers.insert(sink.clone(), WriterState::Idle(writer));
                handle
            }
        };
        if let Some(mut handle) = handle {
            handle.rejected = part.letters.rejected_only_by(&sink);
            handle.routed = Some(Box::new(share));
            prepared.insert(sink, handle);
        }
    }
    Ok((prepared, Some(routes).filter(|it| !it.read.is_empty())))
}

/// Writes the records of one table into a transaction of one sink, and prepares it.
async fn write_table(
    setup: &LaneSetup,
    epoch: Epoch,
    (sink, writer): (&SinkId, WriterState),
    (records, router, table): (&RoutedRecords, &Router, usize),
    read: &[Slice],
) -> Result<TableWrite, Stop> {
    let effects = &setup.context.effects;
    let mut writer = match writer {
        WriterState::Idle(writer) => writer,
        _ => write::open(setup, sink).await?,
    };
    let schemas = router.schemas_of(table).into_iter();
    let schemas = schemas.filter_map(|it| effects.schemas.of(sink, BatchShape::of_schema(it)));
    writer.announce(schemas.collect());
    let mut batches = records
        .of_table(setup, table, writer.profile().gaps)
        .peekable();
    let (transaction, mut open) = write::begin(setup, sink, epoch, writer, batches.peek()).await?;
    let mut rejections = Vec::new();
    for batch in batches {
        let error = match effects.invoke(RecordOrigin::Epoch, &mut open, &batch).await {
            Ok(rejected) => {
                rejections.extend((!rejected.is_empty()).then_some((batch, rejected)));
                continue;
            }
            Err(error) => error,
        };
        write::close(sink, open.close().await);
        let target_message = write::bad_data(setup, &error).ok_or_else(|| error.stop(sink))?;
        let result = PrecommitResult::Refused(RefusedTransaction {
            transaction,
            target_message,
            among: u64::MAX,
        });
        return Ok(TableWrite { result, rejections });
    }
    let open = WriterState::Open(transaction, open, None);
    let (_, result) = write::precommit(setup, sink.clone(), open, read).await;
    result.map(|result| TableWrite { result, rejections })
}
