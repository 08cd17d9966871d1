//! What the pipeline is given: its settings, a source of made-up records, and sinks in front of the
//! targets.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use weir_pipeline::clock::WallClock;
use weir_pipeline::deferred::Folder;
use weir_pipeline::letter_limits::{Limits, Recent};
use weir_pipeline::settings::{CheckpointConfig, RestartConfig};
use weir_pipeline::window::StateStore;
use weir_pipeline::{Endpoints, Settings, Sink};
use weir_protocol::{LedgerId, Position, Positions, SinkId, SplitId};
use weir_records::source::{BatchLimits, Read, Source, SourceError, SplitReader, Undecodable};
use weir_records::{Batch, Framing, Input};
use weir_steps::Inputs;

use crate::Sabotage;
use crate::deferred::{HOOK, HostDisk};
use crate::folder::HostFolder;
use crate::host::Host;
use crate::kinds::Kind;
use crate::plan::{SinkPlan, name};
use crate::records::{Reader, Reading};
use crate::routing::Routing;
use crate::sink::HostSink;
use crate::time::{LONG_AFTER_MS, TimeOfDay};

weir_protocol::codes! {
    /// The simulation has changed the source.
    CHANGED = "made-up-changed", User, Never, "The records before a position are others now.";
    /// The simulation has damaged a record.
    UNDECODABLE = "made-up-undecodable", User, Never, "A record cannot be decoded.";
}

/// The ends of one host's pipeline.
pub(crate) struct Ends {
    pub(crate) host: Arc<Host>,
}

impl Ends {
    pub(crate) fn settings(&self) -> Settings {
        let (world, plan) = (&self.host.world, &self.host.world.plan);
        let most = if world.any_letters.get() {
            u64::MAX
        } else {
            plan.letters_allowed
        };
        let limits = Limits {
            stop_after: most,
            stop_at_share: None,
            window: Duration::from_secs(60),
            narrow_at_most: most,
            recent: Recent::default(),
        };
        Settings {
            lanes: self.host.lanes,
            steps: world.steps_of_plan(),
            checkpoint: CheckpointConfig {
                interval: Duration::from_millis(plan.epoch_interval),
                records: Some(plan.epoch_records),
                bytes: None,
            },
            delivery: self.host.delivery,
            restart: RestartConfig {
                backoff: Duration::from_millis(200),
                max_backoff: Duration::from_secs(10),
                attempts: None,
            },
            dead_letters: plan.has_letters().then_some(limits),
            same_target: Vec::new(),
            file: "weir.yaml".to_owned(),
            definition: weir_protocol::Hash::of(b"simulation"),
            record_ids: Default::default(),
            settles_only: false,
            stops_at_migrations: true,
            route: plan.routing.as_ref().map(Routing::settings),
            omitted_field: None,
            template: None,
        }
    }
}

impl Endpoints for Ends {
    fn source(&self) -> Result<Box<dyn Source>, SourceError> {
        Ok(Box::new(MadeUp {
            host: self.host.clone(),
            finished: BTreeSet::new(),
        }))
    }

    fn input(&self) -> Input {
        self.host.world.plan.input()
    }

    fn sinks(&self, _inputs: &Inputs) -> BTreeMap<SinkId, Arc<dyn Sink>> {
        let world = &self.host.world;
        let (hook, is_alone) = (
            (name(HOOK), SinkPlan::default()),
            world.deferred.borrow().is_alone,
        );
        let all = world.plan.sinks.iter().filter(|(id, plan)| {
            self.host.leaves_out.as_ref() != Some(*id) && (plan.dead_letters || !is_alone)
        });
        let all = all.chain(world.has_deferred.get().then_some((&hook.0, &hook.1)));
        all.map(|(id, plan)| {
            (
                id.clone(),
                Arc::new(HostSink::new(&self.host, id, plan)) as Arc<dyn Sink>,
            )
        })
        .collect()
    }

    fn is_routed(&self) -> bool {
        self.host.world.plan.routing.is_some()
    }

    fn sinks_of_table(&self, inputs: &Inputs, table: &str) -> Vec<Arc<dyn Sink>> {
        Vec::from_iter(self.sinks(inputs).remove(&name(table)))
    }

    fn state_store(&self, _ledger: LedgerId) -> Arc<dyn StateStore> {
        Arc::new(HostFolder {
            host: self.host.clone(),
        })
    }

    fn spool_folder(&self, _ledger: LedgerId) -> Option<Arc<dyn Folder>> {
        if self.host.world.has_deferred.get() {
            Some(Arc::new(HostDisk::of_spools(&self.host)))
        } else {
            None
        }
    }

    fn wall_clock(&self) -> Arc<dyn WallClock> {
        Arc::new(TimeOfDay {
            clock: self.host.world.clock,
            began_ms: LONG_AFTER_MS,
        })
    }
}

/// The source.
struct MadeUp {
    host: Arc<Host>,
    /// By the ledger's table.
    finished: BTreeSet<SplitId>,
}

#[async_trait]
impl Source for MadeUp {
    fn identity(&self) -> String {
        "made up".to_owned()
    }

    fn bounded(&self) -> bool {
        true
    }

    async fn prepare(&mut self) -> Result<Input, SourceError> {
        Ok(self.host.world.plan.input())
    }

    fn finishes_splits(&self) -> bool {
        self.host.world.plan.finishes_splits
    }

    fn finished(&self, positions: &Positions) -> BTreeSet<SplitId> {
        positions
            .iter()
            .filter(|(_, position)| self.finishes_splits() && crate::records::is_past_end(position))
            .map(|(split, _)| split.clone())
            .collect()
    }

    fn recall_finished(&mut self, positions: &Positions) -> Result<(), SourceError> {
        self.finished.extend(positions.keys().cloned());
        Ok(())
    }

    /// It trusts the table, so a row too many loses records.
    async fn discover(&mut self, _known: &Positions) -> Result<Vec<SplitId>, SourceError> {
        Ok(self
            .host
            .world
            .records
            .borrow()
            .splits()
            .into_iter()
            .filter(|split| !self.finished.contains(split))
            .collect())
    }

    async fn open(
        &self,
        split: &SplitId,
        from: Option<&Position>,
    ) -> Result<Box<dyn SplitReader>, SourceError> {
        self.host.crosses().await;
        let world = &self.host.world;
        let opened = world.records.borrow().open(split, from);
        let mut reader = opened.map_err(|changed| {
            world.count(Kind::PositionDiffers);
            SourceError::stop(CHANGED, changed.0)
        })?;
        if world.sabotages(Sabotage::ReadsAgain) && reader.next() > 0 {
            reader = Reader::at(split, reader.next() - 1);
        }
        Ok(Box::new(HostReader {
            host: self.host.clone(),
            split: split.clone(),
            reader,
        }))
    }

    async fn changed(&self) -> Result<(), SourceError> {
        std::future::pending().await
    }

    fn describe(&self, split: &SplitId, _position: Option<&Position>) -> String {
        split.to_string()
    }
}

/// Reads one split.
struct HostReader {
    host: Arc<Host>,
    split: SplitId,
    reader: Reader,
}

#[async_trait]
impl SplitReader for HostReader {
    async fn read(&mut self, limits: &BatchLimits) -> Result<Read, SourceError> {
        let world = &self.host.world;
        world
            .clock
            .sleep(world.dice.between(0..=world.plan.pace))
            .await;
        self.host.crosses().await;
        let first = self.reader.next();
        let most = world.plan.batch_records.min(u64::from(limits.records));
        let found = self.reader.read(&world.records.borrow(), most);
        Ok(match found {
            Reading::Batch(records) => Read::Batch(batch(
                &self.split,
                first,
                records.iter().map(|record| world.line(record)),
                limits.ends,
            )),
            Reading::Undecodable(record) => {
                world.count(Kind::Undecodable);
                let bytes = Bytes::from(world.line(&record));
                let error = SourceError::stop(
                    UNDECODABLE,
                    format!("record {first} of {} cannot be decoded", self.split),
                );
                Read::Undecodable(Undecodable {
                    source_record: None,
                    header: None,
                    split: self.split.clone(),
                    record: first,
                    bytes,
                    is_cut: false,
                    envelope: Default::default(),
                    error,
                })
            }
            Reading::End => Read::End,
        })
    }

    fn position(&self) -> Position {
        self.reader.position()
    }

    fn next_record(&self) -> u64 {
        self.reader.next()
    }
}

pub(crate) fn batch(
    split: &SplitId,
    first: u64,
    lines: impl Iterator<Item = String>,
    with_ends: bool,
) -> Batch {
    let mut bytes = Vec::new();
    let mut ends = Vec::new();
    for line in lines {
        bytes.extend_from_slice(line.as_bytes());
        bytes.push(b'\n');
        ends.push(u32::try_from(bytes.len()).unwrap());
    }
    let count = u32::try_from(ends.len()).unwrap();
    Batch::new(
        split.clone(),
        first,
        count,
        Framing::LineFeed,
        bytes.into(),
        with_ends.then(|| ends.into()),
    )
}
